internal import CMocraHTML

/// The namespace declarations of an XML document. HTML has none.
///
/// Source: Namespaces in XML 1.0, section 6.
final class Namespaces {
    struct Declaration {
        /// Empty for the default namespace.
        let prefix: [UInt8]
        let uri: String
        /// The declaration in scope before this one, or -1.
        let outer: Int
    }

    private let index: NodeIndex
    /// The first is the implied one of the prefix `xml`.
    private(set) var declarations = [
        Declaration(prefix: Array("xml".utf8), uri: "http://www.w3.org/XML/1998/namespace", outer: -1)
    ]
    /// By entry, the innermost declaration in scope. Empty for HTML.
    private var scopes: [Int32] = []

    init(_ index: NodeIndex) throws(XPathError) {
        self.index = index
        let markup = index.markup
        guard markup.isXML else { return }
        scopes = Array(repeating: 0, count: index.entries.count)
        for (at, entry) in index.entries.enumerated() where entry.isElement {
            var scope = Int(scopes[Int(entry.parent)])
            var rest = markup[entry.number].attributes
            var own: [Declaration] = []
            while let attribute = markup.takeAttribute(from: &rest) {
                guard let prefix = Self.prefix(declaredBy: attribute.name, in: markup) else { continue }
                try index.spend(32)
                let name = Array(markup.string(prefix, MOCRA_HTML_FORM_RAW).utf8)
                let uri = markup.string(attribute.value, MOCRA_HTML_FORM_ATTRIBUTE)
                if name != declarations[0].prefix {
                    own.append(Declaration(prefix: name, uri: uri, outer: 0))
                }
            }
            // Of two declarations of a prefix in one tag the first counts, so it has to be innermost.
            for declaration in own.reversed() {
                declarations.append(
                    Declaration(prefix: declaration.prefix, uri: declaration.uri, outer: scope))
                scope = declarations.count - 1
            }
            scopes[at] = Int32(scope)
        }
    }

    /// The prefix that an attribute named `xmlns` or `xmlns:prefix` declares. Nil for other names.
    static func prefix(declaredBy name: SourceRange, in markup: Markup) -> SourceRange? {
        guard name.count >= 5, markup.byte(at: name.start) == UInt8(ascii: "x"),
            markup.name(name, startsWith: xmlns.span, folds: false),
            name.count == 5 || markup.byte(at: name.start + 5) == UInt8(ascii: ":")
        else { return nil }
        return SourceRange(start: min(name.start + 6, name.end), end: name.end)
    }

    private static let xmlns = Array("xmlns".utf8)

    /// The namespace and local name of an element or attribute. Nil if it is in no namespace: an undeclared
    /// prefix stays part of the name.
    func resolve(_ node: Node) throws(XPathError) -> (uri: String, local: SourceRange)? {
        let markup = index.markup
        let name = index.name(of: node)
        guard markup.isXML, name.count > 0 else { return nil }
        let colon = (name.start..<name.end).first { markup.byte(at: $0) == UInt8(ascii: ":") }
        guard colon != nil || node.isEntry, colon != name.start else { return nil }
        let prefix = SourceRange(start: name.start, end: colon ?? name.start)
        var at = Int(scopes[node.entry])
        while at >= 0 {
            try index.spend(1 + name.count / 64)
            let declaration = declarations[at]
            if markup.name(prefix, equals: declaration.prefix.span, folds: false) {
                let local = SourceRange(start: colon.map { $0 + 1 } ?? name.start, end: name.end)
                return declaration.uri.isEmpty ? nil : (declaration.uri, local)
            }
            at = declaration.outer
        }
        return nil
    }

    /// The namespace nodes of an element, in document order.
    func nodes(of entry: Int) throws(XPathError) -> [Node] {
        var nodes: [Node] = []
        var seen: Set<[UInt8]> = []
        var at = scopes.isEmpty ? 0 : Int(scopes[entry])
        while at >= 0 {
            let declaration = declarations[at]
            try index.spend(16 + declaration.prefix.count / 16)
            if seen.insert(declaration.prefix).inserted, !declaration.uri.isEmpty {
                nodes.append(Node(entry: entry, namespace: at))
            }
            at = declaration.outer
        }
        return nodes.reversed()
    }
}
