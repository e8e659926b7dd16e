/// A generated table of words by key, such as a language.
struct CLDRTable: Sendable {
    private(set) var rows: [String: Set<String>] = [:]

    /// Each row is one or more keys, which end in a colon, and then their entries.
    init(_ text: String) {
        var tokens = text.utf8.split(whereSeparator: ASCII.isWhitespace)[...]
        let isKey = { (token: Substring.UTF8View) in token.last == UInt8(ascii: ":") }
        while !tokens.isEmpty {
            let keys = tokens.prefix(while: isKey)
            let entries = tokens[keys.endIndex...].prefix { !isKey($0) }
            let row = Set(entries.map { String(decoding: $0, as: UTF8.self) })
            for key in keys { rows[String(decoding: key.dropLast(), as: UTF8.self)] = row }
            tokens = tokens[entries.endIndex...]
        }
    }

    subscript(key: String) -> Set<String> { rows[key] ?? [] }
}

/// The language of a page's text, and what CLDR says about its numbers.
package struct TextLanguage: Sendable {
    /// The language's subtag.
    let code: String
    /// The keys that a table may have for it, the most specific first.
    let keys: [String]
    private let notation: Set<String>

    /// Nil for an unknown language, and for a list of languages.
    package init?(_ tag: String) {
        guard tag.utf8.count <= 64, !tag.contains(",") else { return nil }
        let parts = tag.lowercased().split { "-_.".contains($0) || $0.isWhitespace }.prefix(3)
        guard let language = parts.first else { return nil }
        code = String(language)
        keys =
            [parts.joined(separator: "_")] + parts.dropFirst().reversed().map { "\(language)_\($0)" } + [code]
        guard let notation = keys.compactMap({ CLDRTable.notations.rows[$0] }).first else { return nil }
        self.notation = notation
    }

    /// Templates declare English whatever the text is, so it decides nothing.
    var isEnglish: Bool { code == "en" }

    /// Whether the tag has no region, and some of the language's regions group with a point and some with a
    /// comma.
    var isDisputed: Bool { notation.contains("disputed") }

    var hasDecimalPoint: Bool { !isDisputed && (notation.contains(",") || notation.contains("d.")) }

    func groups(with mark: Character) -> Bool { notation.contains(String(mark)) }
}
