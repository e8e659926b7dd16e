/// The names and namespaces that a document uses, and what the names in an XPath expression mean there.
///
/// Plain XPath 1.0 finds nothing for `//entry` in an Atom feed. Here a name without a prefix also matches in
/// the default namespace, and a lower-case name that the document lacks matches in any case.
struct XMLVocabulary {
    /// An expression, rewritten for one document.
    struct Resolution {
        var text = ""
        var bindings: [String: String] = [:]
        var unknownPrefixes: Set<String> = []
    }

    /// The usual URIs of common prefixes, used if neither the expression nor the document binds the prefix.
    private static let customary = [
        "atom": "http://www.w3.org/2005/Atom", "content": "http://purl.org/rss/1.0/modules/content/",
        "dc": "http://purl.org/dc/elements/1.1/", "itunes": "http://www.itunes.com/dtds/podcast-1.0.dtd",
        "media": "http://search.yahoo.com/mrss/", "sitemap": "http://www.sitemaps.org/schemas/sitemap/0.9",
    ]
    private static let spellingsMax = 8

    private var elements: Set<String> = []
    private var attributes: Set<String> = []
    private var declarations: [String: Set<String>] = [:]

    mutating func add(_ name: String, isAttribute: Bool) {
        if isAttribute { attributes.insert(name) } else { elements.insert(name) }
    }

    mutating func declare(_ prefix: String, _ uri: String) { declarations[prefix, default: []].insert(uri) }

    func resolve(_ expression: XPathExpression) -> Resolution {
        var resolution = Resolution()
        var characters = Array(expression.description)
        for test in expression.names.tests.reversed() {
            guard let text = replacement(test, expression.source.namespaces, &resolution) else { continue }
            characters.replaceSubrange(test.range, with: text)
        }
        resolution.text = String(characters)
        return resolution
    }

    /// Nil if the name test can stay as it is.
    private func replacement(
        _ test: XPathNames.Test, _ namespaces: [String: String], _ resolution: inout Resolution
    ) -> String? {
        let names = test.isAttribute ? attributes : elements
        guard let prefix = test.prefix else {
            let spellings = Self.spellings(of: test.name, in: names)
            let isPlain = spellings == [test.name] && (test.isAttribute || declarations[""] == nil)
            return isPlain || spellings.isEmpty ? nil : Self.nodeTest(spellings)
        }
        let declared = declarations[prefix] ?? []
        let isUsed = names.contains { $0.hasPrefix(prefix + ":") }
        let implied = declared.count == 1 ? declared.first : isUsed ? nil : Self.customary[prefix]
        if let uri = namespaces[prefix] ?? implied, !uri.isEmpty {
            resolution.bindings[prefix] = uri
            return nil
        }
        if !isUsed, declared.isEmpty, prefix != "xml" { resolution.unknownPrefixes.insert(prefix) }
        return test.name.hasSuffix("*") ? "*[starts-with(name(),'\(prefix):')]" : Self.nodeTest([test.name])
    }

    /// The document's spellings of `name`. They differ from it only in case, so they are safe to quote.
    private static func spellings(of name: String, in names: Set<String>) -> [String] {
        if names.contains(name) { return [name] }
        return Array(names.filter { $0.lowercased() == name }.sorted().prefix(spellingsMax))
    }

    private static func nodeTest(_ spellings: [String]) -> String {
        "*[" + spellings.map { "name()='\($0)'" }.joined(separator: " or ") + "]"
    }
}
