/// The currency, unit or rate around a number such as `1,299`, which may show that its mark groups digits.
struct NumberSurroundings {
    /// Prices that start with one of these never have a decimal comma followed by three digits.
    private static let commaGroupingCurrencies: Set = [
        "$", "US$", "A$", "C$", "£", "¥", "￥", "₹", "₩", "USD", "GBP", "JPY", "INR", "Rs", "Rs.",
    ]
    /// Currencies without fractions, with some usual spellings that CLDR lacks or also gives to others.
    private static let wholeCurrencies = CLDRTable.currencies["whole"].union([
        "Rp", "Ft", "đ", "VNĐ", "vnđ", "円", "원",
    ])

    private let before: String
    private let after: Substring
    /// The currency symbol or word on each side of the number; empty if there is none.
    private let leading: String
    private let trailing: String

    init(before: String, after: String) {
        self.before = before
        self.after = after.drop { $0 == " " }
        leading = String(Self.token(before.reversed().drop { " .-+/".contains($0) }).reversed())
        trailing = Self.token(self.after)
    }

    /// Whether the currency rules out a fraction of three digits.
    func currencyGroups(with mark: Character, in language: TextLanguage?) -> Bool {
        let prefix = before.split { $0.isWhitespace || "-+(:>".contains($0) }.last ?? ""
        if mark == ",", Self.commaGroupingCurrencies.contains(String(prefix)) { return true }
        // A Japanese page writes an exchange rate as 151.235円.
        if mark == ".", let language, language.hasDecimalPoint, !language.isEnglish { return false }
        return Self.wholeCurrencies.contains(leading) || Self.wholeCurrencies.contains(trailing)
    }

    /// Whether the language groups with this mark, and the number is a plain one or a price. Rates and
    /// measurements often have three decimals, which programs print with a point in any language.
    func languageGroups(with mark: Character, in language: TextLanguage) -> Bool {
        guard !language.isEnglish, language.groups(with: mark), !isRate(in: language) else { return false }
        let tokens = [leading, trailing]
        if language.isDisputed {
            return tokens.contains { CLDRTable.homeCurrencies[language.code].contains($0.lowercased()) }
        }
        if tokens.contains(where: CLDRTable.currencies["mills"].contains) { return false }
        // Any other word or symbol after the number may be a unit.
        return tokens.contains { Self.isCurrency($0, in: language) }
            || after.first.map(".,;:!?)]*|-".contains) ?? true
    }

    /// As `languageGroups`, only for an amount of money.
    func isPrice(groupedWith mark: Character, in language: TextLanguage) -> Bool {
        [leading, trailing].contains { Self.isCurrency($0, in: language) }
            && languageGroups(with: mark, in: language)
    }

    private func isRate(in language: TextLanguage) -> Bool {
        let label = before.suffix(12)
        let rest = after.prefix(24).prefix { !$0.isASCIIDigit }
        // The slash of "S/ 1,299" belongs to the currency.
        return rest.contains("/") || label.last == "%"
            || zip(label, label.dropFirst()).contains { $0 == "/" && $1.isLetter }
            || rest.letterRuns.prefix(3).contains {
                $0 == "per" || CLDRTable.rateWords[language.code].contains($0.lowercased())
            }
    }

    private static func isCurrency(_ token: String, in language: TextLanguage) -> Bool {
        token.first?.isCurrencySymbol == true || token == "TL"
            || CLDRTable.currencies["cents"].contains(token)
            || CLDRTable.currencyWords[language.code].contains(token.lowercased())
    }

    private static func token(_ text: some Collection<Character>) -> String {
        String(text.first?.isCurrencySymbol == true ? text.prefix(1) : text.prefix(while: \.isLetter))
    }
}
