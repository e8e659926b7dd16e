internal import MocraXPath

/// An XPath 1.0 expression: `//li[@class='next']/a/@href`.
///
/// In HTML, names are lower case and in no namespace, also those of SVG and MathML. In XML, names keep their
/// case, the document's prefixes can be used, and a name without a prefix also matches in the default
/// namespace.
public struct XPathExpression: Sendable, CustomStringConvertible {
    /// As it was written.
    public let description: String
    let program: XPathProgram
    /// The same expression, which stops early because only its first result is needed.
    let programForFirst: XPathProgram

    /// Errors: `ExtractionError.selector`, with the position.
    public init(_ text: String) throws(ExtractionError) { try self.init(text, namespaces: [:]) }

    /// - Parameter namespaces: Namespace URIs by prefix. They override the document's prefixes.
    ///
    /// Errors: `ExtractionError.selector`, with the position.
    public init(_ text: String, namespaces: [String: String]) throws(ExtractionError) {
        description = text
        do {
            program = try XPathProgram(text, namespaces: namespaces)
            programForFirst = try XPathProgram(text, namespaces: namespaces, wantsFirst: true)
        } catch {
            throw ExtractionError(error, in: text)
        }
    }

    /// Whether the result is the same from every node.
    var isAbsolute: Bool { program.isAbsolute }

    private static let cache = ExpressionCache<XPathExpression>()

    static func known(_ text: String) throws(ExtractionError) -> XPathExpression {
        try cache.expression(text) { text throws(ExtractionError) in try XPathExpression(text) }
    }
}

extension ExtractionError {
    init(_ error: XPathError, in expression: String) {
        switch error {
        case .tooCostly: self = .tooCostly(selector: expression)
        case .invalid(let bytes, let reason):
            // Errors report offsets in characters, not bytes.
            let offset = String(decoding: expression.utf8.prefix(bytes), as: UTF8.self).count
            self = .selector(expression, offset: offset, reason: reason)
        }
    }
}

extension HTMLNode {
    init(_ match: XPathDocument.Match, in document: HTMLDocument) {
        switch match {
        case .node(let number): self.init(document: document, number: number)
        case .attribute(let number, let value): self.init(document: document, number: number, value: value)
        case .string(let text, let origin):
            self.init(document: document, number: 0, computed: text, computedFrom: origin)
        case .number(let text): self.init(document: document, number: 0, computed: text, isNumber: true)
        }
    }
}
