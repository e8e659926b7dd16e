internal import Foundation
internal import Synchronization

/// How a locale writes numbers and dates, from Foundation's CLDR data.
package struct ValueLocale: Sendable {
    /// The raw value is the first field of a CLDR date pattern.
    enum DateOrder: String, Sendable, CaseIterable {
        case dayFirst = "d"
        case monthFirst = "M"
        case yearFirst = "y"
    }

    let language: TextLanguage?
    let decimalSeparator: Character
    /// Nil for `en` without a region, since the US and the UK differ.
    private(set) var dateOrder: DateOrder?
    /// Keys are lower case, without punctuation.
    let months: [String: Int]
    /// The month names of several words, the longest first. Each word has a space on both sides.
    let monthPhrases: [(words: String, month: Int)]
    let weekdays: Set<String>
    /// Its AM and PM, as `DateReader.normalized` gives them.
    let dayPeriods: [String]
    /// Whether its usual calendar is not the Gregorian one, as in Thai and Persian.
    let hasOtherCalendar: Bool
    let isRightToLeft: Bool

    /// Month names of widely used languages. A name that means two different months is left out.
    static let commonMonths: [String: Int] = {
        let languages = "bg ca cs da de de-AT el es et fi fr hr hu id it lv nb nl pl pt ro ru sk sl sv tr uk"
        let names = languages.split(separator: " ").compactMap { ValueLocale(String($0)) }.flatMap(\.months)
        return Dictionary(names.map { ($0.key, $0.value) }) { $0 == $1 ? $0 : 0 }.filter { $0.value != 0 }
    }()

    private static let known = Set(Locale.availableIdentifiers.map { $0.lowercased() })
    /// Its keys are in `known`, which bounds it.
    private static let ofPages = Mutex<[String: ValueLocale]>([:])

    /// The locale for a page's language tag, without the subtags that are unknown. Nil for a list of
    /// languages, and for English, which templates declare whatever the text is.
    package static func ofPage(language tag: String) -> ValueLocale? {
        guard tag.utf8.count <= 64, !tag.contains(",") else { return nil }
        let parts = tag.lowercased().split { $0 == "-" || $0 == "_" || $0.isWhitespace }
        guard let language = parts.first, language != "en" else { return nil }
        let candidates = [parts.prefix(3), parts.prefix(2), parts.prefix(1)].map { $0.joined(separator: "_") }
        guard let name = candidates.first(where: known.contains) else { return nil }
        if let locale = ofPages.withLock({ $0[name] }) { return locale }
        guard var locale = ValueLocale(name) else { return nil }
        // Where CLDR's patterns or versions disagree on the order, so do the pages.
        let short = locale.language?.keys.compactMap { CLDRTable.dateOrders.rows[$0]?.first }.first
        if short != locale.dateOrder?.rawValue { locale.dateOrder = nil }
        ofPages.withLock { $0[name] = locale }
        return locale
    }

    /// Takes `de`, `pt-BR` or `en_GB.UTF-8`; nil for an unknown language or region.
    package init?(_ name: String) {
        let parts = name.prefix { $0 != "." }.split { $0 == "-" || $0 == "_" }.map { $0.lowercased() }
        guard let language = parts.first, Self.known.contains(language),
            parts.dropFirst().allSatisfy({ part in Self.known.contains { $0.hasSuffix("_" + part) } })
        else { return nil }
        let locale = Locale(identifier: parts.joined(separator: "_") + "@calendar=gregorian")
        let usual = Locale(identifier: parts.joined(separator: "_"))
        self.language = TextLanguage(name)
        hasOtherCalendar = usual.calendar.identifier != .gregorian
        isRightToLeft = usual.language.characterDirection == .rightToLeft
        decimalSeparator = locale.decimalSeparator == "," ? "," : "."
        let pattern = DateFormatter.dateFormat(fromTemplate: "yMd", options: 0, locale: locale) ?? ""
        dateOrder = parts == ["en"] ? nil : pattern.compactMap { DateOrder(rawValue: String($0)) }.first
        var calendar = Calendar(identifier: .gregorian)
        calendar.locale = locale
        var months: [String: Int] = [:]
        var phrases: [(words: String, month: Int)] = []
        for names in [
            calendar.monthSymbols, calendar.shortMonthSymbols, calendar.standaloneMonthSymbols,
            calendar.shortStandaloneMonthSymbols,
        ] {
            for (index, name) in names.enumerated() where !name.contains(where: \.isNumber) {
                months[Self.key(name)] = index + 1
                let words = name.lowercased().split { !$0.isLetter }
                if words.count > 1 { phrases.append((" \(words.joined(separator: " ")) ", index + 1)) }
            }
        }
        self.months = months
        monthPhrases = phrases.sorted { $0.words.count > $1.words.count }
        weekdays = Set((calendar.weekdaySymbols + calendar.shortWeekdaySymbols).map(Self.key))
        dayPeriods = [calendar.amSymbol, calendar.pmSymbol].compactMap(DateReader.normalized)
    }

    private static func key(_ name: String) -> String { name.lowercased().filter(\.isLetter) }
}
