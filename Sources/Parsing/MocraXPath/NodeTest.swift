internal import CMocraHTML

/// What a step's test means in one document. Its ranges are of the expression's text.
///
/// Plain XPath 1.0 finds nothing for `//entry` in an Atom feed. Here a name without a prefix also matches in
/// the default namespace, and a lower-case name that an XML document lacks matches in any case.
enum NodeTest {
    /// The entries whose kind is in this range. Attributes and namespaces count as elements on their axes.
    case kinds(ClosedRange<UInt8>)
    case anyNode
    case nothing
    /// The name as it is written, with its prefix.
    case name(Range<Int>, folds: Bool)
    /// A lower-case name that is not ASCII, in any case.
    case foldedName(Range<Int>)
    /// Any name that starts with this prefix and colon.
    case prefix(Range<Int>)
    /// A local name, or any if the range is empty, in the namespace at this index of `NameResolver.uris`.
    case namespaced(uri: Int, local: Range<Int>)

    static let anyElement = NodeTest.kinds(0...Entry.root - 1)
}

/// Resolves the node tests of a program for one document.
struct NameResolver {
    /// The usual URIs of common prefixes, used if neither the expression nor the document binds the prefix.
    private static let customary = [
        "atom": "http://www.w3.org/2005/Atom", "content": "http://purl.org/rss/1.0/modules/content/",
        "dc": "http://purl.org/dc/elements/1.1/", "itunes": "http://www.itunes.com/dtds/podcast-1.0.dtd",
        "media": "http://search.yahoo.com/mrss/", "sitemap": "http://www.sitemaps.org/schemas/sitemap/0.9",
    ]

    let program: XPathProgram
    let document: XPathDocument
    private(set) var uris: [String] = []

    init(_ program: XPathProgram, _ document: XPathDocument) {
        self.program = program
        self.document = document
    }

    mutating func resolve(_ step: Step) throws(XPathError) -> NodeTest {
        switch step.test {
        case .node: return .anyNode
        case .text: return .kinds(Entry.text...Entry.text)
        case .nothing: return .nothing
        case .container: return .kinds(0...Entry.root)
        case .anyName: return .anyElement
        case .name(let whole, _) where step.axis == .namespace: return .name(whole, folds: false)
        case .name(let whole, let local):
            let isAttribute = step.axis == .attribute
            if whole == local { return try unprefixed(whole, isAttribute: isAttribute) }
            return try prefixed(whole, local, isAttribute: isAttribute)
        }
    }

    private func unprefixed(_ range: Range<Int>, isAttribute: Bool) throws(XPathError) -> NodeTest {
        let markup = document.index.markup
        let text = program.text
        let name = text.span.extracting(range)
        let isLowercase = range.allSatisfy { text[$0] == text[$0].lowercased }
        guard markup.isXML else {
            let code = isAttribute || !isLowercase ? 0 : Markup.element(named: name)
            return code != 0 ? .kinds(code...code) : .name(range, folds: true)
        }
        guard isLowercase,
            try !hasName(isAttribute: isAttribute, { markup.name($0, equals: name, folds: false) })
        else { return .name(range, folds: false) }
        return text[range].allSatisfy { $0 < 0x80 } ? .name(range, folds: true) : .foldedName(range)
    }

    private mutating func prefixed(_ whole: Range<Int>, _ local: Range<Int>, isAttribute: Bool)
        throws(XPathError) -> NodeTest
    {
        let markup = document.index.markup
        let text = program.text
        let withColon = whole.lowerBound..<local.lowerBound
        let bytes = Array(text[withColon].dropLast())
        let prefix = String(decoding: bytes, as: UTF8.self)
        let isAny = text[local.lowerBound] == UInt8(ascii: "*")
        var uri = program.namespaces[prefix]
        let declarations = try document.namespaces().declarations.dropFirst()
        try document.index.spend(declarations.count)
        let declared = Set(declarations.lazy.filter { $0.prefix == bytes }.map(\.uri))
        if uri == nil, declared.count == 1 { uri = declared.first }
        if uri == nil, prefix != "xml",
            try !hasName(
                isAttribute: isAttribute,
                { markup.name($0, startsWith: text.span.extracting(withColon), folds: !markup.isXML) })
        {
            uri = Self.customary[prefix]
            if uri == nil, declared.isEmpty { document.unknownPrefixes.append(prefix) }
        }
        guard let uri, !uri.isEmpty else {
            return isAny ? .prefix(withColon) : .name(whole, folds: !markup.isXML)
        }
        uris.append(uri)
        return .namespaced(uri: uris.count - 1, local: isAny ? 0..<0 : local)
    }

    private func hasName(isAttribute: Bool, _ isWanted: (SourceRange) -> Bool) throws(XPathError) -> Bool {
        let index = document.index
        for entry in index.entries.indices {
            try index.spend(1)
            if isAttribute {
                let own = try index.attributes(of: entry)
                try index.spend(own.count)
                if own.contains(where: { isWanted(index.attributes[$0].name) }) { return true }
            } else if isWanted(index.name(of: Node(entry: entry))) {
                return true
            }
        }
        return false
    }
}
