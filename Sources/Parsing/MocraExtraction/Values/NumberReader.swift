/// A number in the notation that `Int` and `Double` parse, so that no digit is lost.
package struct NumberReading {
    package var value: String?
    package var problem: ConversionProblem?
    /// The decimal mark of the text's notation, if its digits alone show it.
    package var decimalMark: Character?
    /// Whether the text has one mark before three digits, which the field's other values may decide.
    package var dependsOnField = false

    /// A nil value is invalid.
    package init(_ value: String?, _ problem: ConversionProblem? = nil) {
        self.value = value
        self.problem = problem ?? (value == nil ? .invalid : nil)
    }
}

/// Reads a number as sites write it: `$1,299.00`, `1.234,56 €`, `CHF 1'299.–`, `(22 available)`.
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

        /// The decimal mark that a numeral with only one reading implies.
        var decimalMark: Character? {
            guard let mark = separators.last, ".,".contains(mark) else { return nil }
            return fractional != nil ? mark : whole == nil ? nil : mark == "." ? "," : "."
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

    /// The locale that the module declares.
    package var locale: ValueLocale?
    package var wantsInteger: Bool
    /// The language that the page declares for the text.
    package var language: TextLanguage?
    /// Whether readers see the text, unlike that of an attribute or of JSON.
    package var isVisible = true
    /// The decimal marks that the field's other values on the page show.
    package var fieldMarks: Set<Character> = []

    package init(locale: ValueLocale? = nil, wantsInteger: Bool) {
        self.locale = locale
        self.wantsInteger = wantsInteger
    }

    /// Whether the text is a number as programs write it, with only one reading.
    package static func isPlain(_ text: String) -> Bool {
        Double(text) != nil
            && (text.utf8.dropLast(3).last != UInt8(ascii: ".") || text.contains(where: \.isLetter))
    }

    /// - Parameter context: The text around `text` on the page, if a pattern selected it.
    package func read(_ text: String, between context: (String, String) = ("", "")) -> NumberReading {
        if Self.isPlain(text) {
            var number = NumberReading(text)
            if text.utf8.dropLast().contains(UInt8(ascii: ".")) { number.decimalMark = "." }
            return number
        }
        guard text.utf8.count <= Self.bytesMax else { return NumberReading(nil) }
        let characters = text.compactMap(\.simplified)
        let ranges = Self.numerals(in: characters)
        guard ranges.count == 1, let range = ranges.first else { return NumberReading(nil) }
        let (before, after) = (
            String(characters[..<range.lowerBound]), String(characters[range.upperBound...])
        )
        guard let sign = Self.sign(before, after), let exponent = exponent(before, after) else {
            return NumberReading(nil)
        }
        let numeral = Numeral(characters[range])
        // Accountants write a negative amount as (12.00); shops write counts and ratings as (12) and (4.5).
        if before.hasPrefix("("), after.hasSuffix(")"), numeral.whole == nil,
            numeral.groups.last?.count == 2 || numeral.groups.count > 2
        {
            return NumberReading(nil)
        }
        let signed = { (digits: String) in sign + digits + (exponent == 0 ? "" : "e\(exponent)") }
        guard let whole = numeral.whole, let fractional = numeral.fractional else {
            var number = NumberReading((numeral.whole ?? numeral.fractional).map(signed))
            // Scripts print 1.2k with a point, whatever the page's notation is.
            if exponent == 0 { number.decimalMark = numeral.decimalMark }
            return number
        }
        let mark = numeral.separators[0]
        // In 1.299,- the dash stands for the decimals.
        if after.hasPrefix(mark == "." ? ",-" : ".-") { return NumberReading(signed(whole)) }
        // The Arabic decimal separator never groups.
        if text.contains("\u{66B}") { return NumberReading(signed(fractional)) }
        if let locale { return NumberReading(signed(mark == locale.decimalSeparator ? fractional : whole)) }
        let isBare = Double(text) != nil
        // Programs write 12 as 12.000.
        if wantsInteger, exponent == 0, isVisible || !isBare || !text.hasSuffix("000") {
            return NumberReading(signed(whole))
        }
        let surroundings = NumberSurroundings(
            before: String(context.0.compactMap(\.simplified)) + before,
            after: after + String(context.1.compactMap(\.simplified)))
        let groups = groups(with: mark, exponent == 0 ? surroundings : nil)
        var number = groups.map { NumberReading(signed($0 ? whole : fractional)) }
        // Programs write a plain 1.234 as a decimal.
        if number == nil, isBare, fieldMarks.isEmpty, language?.hasDecimalPoint != false {
            number = NumberReading(text, .ambiguous)
        }
        var reading = number ?? NumberReading(nil, .ambiguous)
        reading.dependsOnField = true
        return reading
    }

    /// Whether one mark before three digits groups them. Nil if the page has no evidence, or contradicts
    /// itself.
    ///
    /// - Parameter surroundings: Nil before a multiplier, where any amount may have a fraction.
    private func groups(with mark: Character, _ surroundings: NumberSurroundings?) -> Bool? {
        let currencyGroups = surroundings?.currencyGroups(with: mark, in: language) == true
        if fieldMarks == [mark] {
            // A rating of 4.5 in the same field does not give a German price three decimals.
            let isPrice: Bool =
                language.map { surroundings?.isPrice(groupedWith: mark, in: $0) == true } ?? false
            return currencyGroups || isPrice ? nil : false
        }
        if currencyGroups || fieldMarks.count == 1 { return true }
        guard fieldMarks.isEmpty, let language else { return nil }
        return surroundings?.languageGroups(with: mark, in: language) == true ? true : nil
    }

    private func exponent(_ before: String, _ after: String) -> Int? {
        Multipliers.exponent(before: before, after: after, in: locale?.language ?? language)
    }

    /// Reads what a pattern matched, and reports a sign or multiplier that it left out.
    package func read(_ match: TextMatch) -> NumberReading {
        var number = readExtending(match)
        guard number.problem == nil else { return number }
        let context = match.context
        let lead = context.before.suffix(3).compactMap(\.simplified).filter { !$0.isCurrencySymbol }
        let losesSign = context.startsMatch && lead.last == "-" && " (".contains(lead.dropLast().last ?? " ")
        let rest = String(
            context.after.compactMap(\.simplified).drop { $0.isASCIIDigit || ".,".contains($0) })
        // A pattern is the way to read "5 m", and to pick one of several numbers.
        let isLeftOut =
            rest.first == " " && (rest.dropFirst().first?.isNumber == true || rest.letterRuns.first == "m")
        let losesMultiplier =
            context.endsMatch && (exponent(context.before, rest).map { $0 > 0 } ?? !isLeftOut)
        if losesSign || losesMultiplier { number.problem = .partialMatch }
        return number
    }

    /// `[0-9.]+` stops at the comma of `$1,299.00`: such a match is extended if the text is clearly one
    /// number, and reported if it may be.
    private func readExtending(_ match: TextMatch) -> NumberReading {
        let context = match.context
        let literal = read(String(match.value[...].trimmed), between: (context.before, context.after))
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
        // In another language than English, only an integer may be meant to stop at the mark.
        let isLocal =
            language.map { language in
                !language.isEnglish
                    && (!wantsInteger || cuts.allSatisfy { $0 == " " || language.groups(with: $0) })
            } ?? false
        guard isClear || isLocal || locale != nil else { return NumberReading(literal.value, .partialMatch) }
        return read(
            String(text[extended]),
            between: (String(text[..<extended.lowerBound]), String(text[extended.upperBound...])))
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
}
