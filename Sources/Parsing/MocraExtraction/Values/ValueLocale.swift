internal import Foundation
internal import Synchronization

/// How a locale writes numbers and dates, from Foundation's CLDR data.
package struct ValueLocale: Sendable {
    enum DateOrder: Sendable, CaseIterable {
        case dayFirst, monthFirst, yearFirst
    }

    let decimalSeparator: Character
    /// Nil for `en` without a region, since the US and the UK differ.
    let dateOrder: DateOrder?
    /// Keys are lower case, without punctuation.
    let months: [String: Int]
    let weekdays: Set<String>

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
        let locale = ValueLocale(name)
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
        decimalSeparator = locale.decimalSeparator == "," ? "," : "."
        let pattern = DateFormatter.dateFormat(fromTemplate: "yMd", options: 0, locale: locale) ?? ""
        let orders: [Character: DateOrder] = ["d": .dayFirst, "M": .monthFirst, "y": .yearFirst]
        dateOrder = parts == ["en"] ? nil : pattern.compactMap { orders[$0] }.first
        var calendar = Calendar(identifier: .gregorian)
        calendar.locale = locale
        var months: [String: Int] = [:]
        for names in [
            calendar.monthSymbols, calendar.shortMonthSymbols, calendar.standaloneMonthSymbols,
            calendar.shortStandaloneMonthSymbols,
        ] {
            for (index, name) in names.enumerated() where !name.contains(where: \.isNumber) {
                months[Self.key(name)] = index + 1
            }
        }
        self.months = months
        weekdays = Set((calendar.weekdaySymbols + calendar.shortWeekdaySymbols).map(Self.key))
    }

    private static func key(_ name: String) -> String { name.lowercased().filter(\.isLetter) }
}
