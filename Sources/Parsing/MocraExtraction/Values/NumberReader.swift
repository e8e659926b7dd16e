/// Reads a number as sites write it: `$1,299.00`, `1.234,56 €`, `CHF 1'299.–`, `(22 available)`.
///
/// Results are in the notation that `Int` and `Double` parse, so that no digit is lost here.
package struct NumberReader {
    /// Digits with separators.
    private struct Numeral {
        let groups: [String]
        let separators: [Character]

        init(_ text: ArraySlice<Character>) {
            groups = text.split(omittingEmptySubsequences: false) { !$0.isASCIIDigit }.map { String($0) }
            separators = text.filter { !$0.isASCIIDigit }
        }

        /// The reading in which every separator groups thousands.
        var whole: String? { Self.joined(groups[...], separators[...]) }

        /// The reading in which the last separator is the decimal one.
        var fractional: String? {
            guard let mark = separators.last, ".,".contains(mark), !separators.dropLast().contains(mark)
            else {
                return nil
            }
            return Self.joined(groups.dropLast(), separators.dropLast()).map {
                "\($0).\(groups[groups.count - 1])"
            }
        }

        private static func joined(_ groups: ArraySlice<String>, _ separators: ArraySlice<Character>)
            -> String?
        {
            guard let separator = separators.first else { return groups[0].isEmpty ? "0" : groups[0] }
            let inner = Set(groups.dropFirst().dropLast().map(\.count))
            // India writes 12,34,567.
            guard separators.allSatisfy({ $0 == separator }), (1...3).contains(groups[0].count),
                groups[0].first != "0", groups.last?.count == 3,
                inner.isSubset(of: [3]) || (inner == [2] && separator == ",")
            else { return nil }
            return groups.joined()
        }
    }

    private static let bytesMax = 512
    private static let exponents = [
        "k": 3, "thousand": 3, "tsd": 3, "tausend": 3, "тыс": 3, "tys": 3, "千": 3, "万": 4, "萬": 4, "만": 4,
        "lakh": 5, "lakhs": 5, "million": 6, "millions": 6, "millionen": 6, "millones": 6, "mio": 6, "mln": 6,
        "млн": 6, "crore": 7, "crores": 7, "亿": 8, "億": 8, "억": 8, "billion": 9, "bn": 9, "mrd": 9, "млрд": 9,
    ]
    /// Multipliers after an amount of money. Elsewhere they may be units: kelvin, metres, bytes.
    private static let moneyExponents = ["k": 3, "m": 6, "b": 9]
    /// Words that may multiply the number. A number before one is invalid, since it could be read too small.
    private static let doubtfulWord = TextPattern(
        literal:
            "^(?:(?:[kmb]|mi|mn|mil|mila|md|mds|mld|cr|lacs?|bin|rb|ribu|jt|juta|tn|tr|tis|тис"
            + "|mill|mia|[kmt](?:eur|usd|chf|sek|nok|dkk|gbp|kr)|مليون|مليار|ألف|लाख|करोड़"
            + "|triệu|tỷ|nghìn)$|[mb]il(?:l?i[oaóö]|l[oó]|[hjy])|mille|trill|hundred|dozen|thousand"
            + "|тысяч|милли[оа]|[百千万萬亿億兆천만억조])"
    )
    /// Prices that start with one of these never have a decimal comma followed by three digits.
    private static let commaGroupingCurrencies: Set = [
        "$", "US$", "A$", "C$", "£", "¥", "￥", "₹", "₩", "USD", "GBP", "JPY", "INR", "Rs", "Rs.",
    ]

    package var locale: ValueLocale?
    package var wantsInteger: Bool

    package init(locale: ValueLocale? = nil, wantsInteger: Bool) {
        self.locale = locale
        self.wantsInteger = wantsInteger
    }

    /// - Parameter context: The text before `text` on the page, if a pattern selected it.
    package func read(_ text: String, after context: String = "") -> Conversion<String> {
        let isPlain = Double(text) != nil
        if isPlain, text.utf8.dropLast(3).last != UInt8(ascii: ".") || text.contains(where: \.isLetter) {
            return Conversion(text)
        }
        guard text.utf8.count <= Self.bytesMax else { return Conversion(nil) }
        let characters = text.compactMap(\.simplified)
        let ranges = Self.numerals(in: characters)
        guard ranges.count == 1, let range = ranges.first else { return Conversion(nil) }
        let (before, after) = (
            String(characters[..<range.lowerBound]), String(characters[range.upperBound...])
        )
        guard let sign = Self.sign(before, after), let exponent = Self.exponent(before, after) else {
            return Conversion(nil)
        }
        let numeral = Numeral(characters[range])
        // Accountants write a negative amount as (12.00); shops write counts and ratings as (12) and (4.5).
        if before.hasPrefix("("), after.hasSuffix(")"), numeral.whole == nil,
            numeral.groups.last?.count == 2 || numeral.groups.count > 2
        {
            return Conversion(nil)
        }
        let signed = { (digits: String) in sign + digits + (exponent == 0 ? "" : "e\(exponent)") }
        guard let whole = numeral.whole, let fractional = numeral.fractional else {
            return Conversion((numeral.whole ?? numeral.fractional).map(signed))
        }
        let mark = numeral.separators[0]
        // In 1.299,- the dash stands for the decimals.
        if after.hasPrefix(mark == "." ? ",-" : ".-") { return Conversion(signed(whole)) }
        if let locale { return Conversion(signed(mark == locale.decimalSeparator ? fractional : whole)) }
        let currency = (context + before).split { $0.isWhitespace || "-+(:>".contains($0) }.last ?? ""
        if mark == ",", exponent == 0, wantsInteger || Self.commaGroupingCurrencies.contains(String(currency))
        {
            return Conversion(signed(whole))
        }
        // Programs write a plain 1.234 as a decimal.
        return Conversion(isPlain ? text : nil, .ambiguous)
    }

    /// Reads what a pattern matched, and reports a sign or multiplier that it left out.
    package func read(_ match: TextMatch) -> Conversion<String> {
        var number = readExtending(match)
        guard number.problem == nil else { return number }
        let context = match.context
        let lead = context.before.suffix(3).compactMap(\.simplified).filter { !$0.isCurrencySymbol }
        let losesSign = context.startsMatch && lead.last == "-" && " (".contains(lead.dropLast().last ?? " ")
        let rest = String(context.after.drop { $0.isASCIIDigit || ".,".contains($0) })
        let exponent = Self.exponent(String(context.before.suffix(1)), rest)
        let losesMultiplier = context.endsMatch && (exponent.map { $0 > 0 } ?? (rest.first != " "))
        if losesSign || losesMultiplier { number.problem = .partialMatch }
        return number
    }

    /// `[0-9.]+` stops at the comma of `$1,299.00`: such a match is extended if the text is clearly one
    /// number, and reported if it may be.
    private func readExtending(_ match: TextMatch) -> Conversion<String> {
        let context = match.context
        let literal = read(String(match.value[...].trimmed), after: context.before)
        guard
            context.before.suffix(2).first?.isNumber == true
                || context.after.prefix(2).last?.isNumber == true,
            match.value.utf8.count <= Self.bytesMax
        else { return literal }
        let (before, value) = (context.before.compactMap(\.simplified), match.value.compactMap(\.simplified))
        let text = before + value + context.after.compactMap(\.simplified)
        let matched = before.count..<before.count + value.count
        guard let range = Self.numerals(in: text).first(where: { $0.overlaps(matched) }) else {
            return literal
        }
        let extended = min(range.lowerBound, matched.lowerBound)..<max(range.upperBound, matched.upperBound)
        let (left, right) = (
            text[extended.lowerBound..<matched.lowerBound], text[matched.upperBound..<extended.upperBound]
        )
        let cuts = [left.last, right.first].compactMap { $0 }
        let numeral = Numeral(text[range])
        // A pattern that counts digits, or matches the separator outside its group, splits on purpose.
        guard !cuts.isEmpty, !cuts.contains(where: \.isASCIIDigit), left.isEmpty || context.startsMatch,
            right.isEmpty || context.endsMatch, numeral.whole != nil || numeral.fractional != nil
        else { return literal }
        let isFractional = numeral.whole == nil
        if wantsInteger, isFractional, cuts.allSatisfy({ $0 == numeral.separators.last }) { return literal }
        let followsCurrency = text[..<range.lowerBound].suffix(2).contains(where: \.isCurrencySymbol)
        let unit = text[range.upperBound...].drop { $0 == " " }.prefix(3)
        let isMoney =
            followsCurrency || unit.first?.isCurrencySymbol == true || unit.count(where: \.isUppercase) == 3
        let isClear =
            cuts.contains(" ")
            ? isFractional && !wantsInteger && (followsCurrency || numeral.separators.last == ",")
            : isFractional || isMoney || (!wantsInteger && numeral.fractional == nil)
        guard isClear || locale != nil else { return Conversion(literal.value, .partialMatch) }
        return read(String(text[extended]), after: String(text[..<extended.lowerBound]))
    }

    private static func numerals(in text: [Character]) -> [Range<Int>] {
        var ranges: [Range<Int>] = []
        var end = 0
        while var start = text[end...].firstIndex(where: \.isASCIIDigit) {
            end = text[start...].prefix(while: \.isASCIIDigit).endIndex
            var allowsSpace = end - start <= 3
            while end < text.count {
                let digits = text[(end + 1)...].prefix(while: \.isASCIIDigit)
                guard
                    text[end] == " "
                        ? allowsSpace && digits.count == 3 : ".,'".contains(text[end]) && !digits.isEmpty
                else { break }
                allowsSpace = text[end] == " "
                end = digits.endIndex
            }
            // The point belongs to ".5", but not to "Rs.5", "S/.5" or "...5".
            if start > 0, ".,".contains(text[start - 1]),
                start == 1 || !(text[start - 2].isLetter || "./".contains(text[start - 2]))
            {
                start -= 1
            }
            ranges.append(start..<end)
        }
        return ranges
    }

    /// Nil if the sign is unclear, as in `($5.00)` and `5.00-`, or the digits are part of a code like `A4`.
    private static func sign(_ before: String, _ after: String) -> String? {
        let letters = String(before.reversed().prefix(while: \.isCased).reversed())
        let isCurrency =
            ["R", "Rs", "Rp", "RM", "kr"].contains(letters)
            || (letters.count == 3 && letters.allSatisfy(\.isUppercase))
        let isBracketedMoney = before.contains("(") && (before + after).contains(where: \.isCurrencySymbol)
        guard letters.isEmpty || isCurrency, after.prefix(while: { $0 != " " }) != "-", !isBracketedMoney
        else { return nil }
        guard let dash = before.lastIndex(of: "-") else { return "" }
        let (label, gap) = (before[..<dash], before[dash...].dropFirst())
        // The dash belongs to the label in "Pre-order 5".
        if gap.count(where: \.isLetter) > 3 || gap.contains(":") { return "" }
        if label.last?.isCased == true || (gap.first == " " && label.contains(where: \.isLetter)) {
            return nil
        }
        return "-"
    }

    /// The power of ten that a word after the number stands for; nil if that is unclear.
    private static func exponent(_ before: String, _ after: String) -> Int? {
        let rest = after.drop { $0 == " " || $0 == "+" }
        let word = rest.prefix(while: \.isLetter)
        // A fraction or superscript after the digits, as in 1½, makes the number unclear.
        if word.isEmpty { return rest.first?.isNumber == true ? nil : 0 }
        if rest[word.endIndex...].first?.isNumber == true { return 0 }
        let key = word.lowercased().filter { !"円元원人件".contains($0) }
        let isMoney = (before + after).contains(where: \.isCurrencySymbol)
        if let exponent = moneyExponents[key], isMoney, after.first != " " { return exponent }
        if let exponent = exponents[key], word != "K" { return exponent }
        // Other letters attached to a price, as in $1.2T.
        if before.last?.isCurrencySymbol == true, after.first?.isCased == true, word.count <= 2 { return nil }
        return doubtfulWord.firstMatch(in: key) == nil ? 0 : nil
    }
}
