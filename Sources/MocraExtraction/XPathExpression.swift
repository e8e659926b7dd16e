// An XPath expression whose syntax has been validated.
internal import CMocraXML

/// An XPath 1.0 expression: `//li[@class='next']/a/@href`.
///
/// In HTML, names are lower case and in no namespace, also those of SVG and MathML. In XML, names keep their
/// case, the document's prefixes can be used, and a name without a prefix also matches in the default
/// namespace.
public struct XPathExpression: Sendable, CustomStringConvertible {
    struct Source: Hashable {
        var text: String
        var namespaces: [String: String]
    }

    /// As it was written.
    public let description: String
    let source: Source
    let names: XPathNames
    /// Whether the result is the same from every node.
    let isAbsolute: Bool

    private static let bytesMax = 1 << 14

    /// Errors: `ExtractionError.selector`, with the position.
    public init(_ text: String) throws(ExtractionError) { try self.init(text, namespaces: [:]) }

    /// - Parameter namespaces: Namespace URIs by prefix. They override the document's prefixes.
    ///
    /// Errors: `ExtractionError.selector`, with the position.
    public init(_ text: String, namespaces: [String: String]) throws(ExtractionError) {
        description = text
        source = Source(text: text, namespaces: namespaces)
        guard text.utf8.count <= Self.bytesMax else {
            throw .selector(text, offset: Self.bytesMax, reason: "the expression is too long")
        }
        // Threads cannot share a compiled expression, so this only validates it. Each page compiles it again.
        let status = unsafe mocra_xml_check(text)
        if let error = unsafe ExtractionError(status, in: text) { throw error }
        isAbsolute = unsafe status.is_absolute
        names = try XPathNames(text)
    }

    private static let cache = ExpressionCache<XPathExpression>()

    static func known(_ text: String) throws(ExtractionError) -> XPathExpression {
        try cache.expression(text) { text throws(ExtractionError) in try XPathExpression(text) }
    }
}

extension ExtractionError {
    /// Nil for success.
    init?(_ status: mocra_xml_status, in expression: String) {
        guard let message = unsafe status.error else { return nil }
        let (reason, bytes, isTooCostly) = unsafe (
            String(cString: message), status.offset, status.is_too_costly
        )
        // Errors report offsets in characters, not bytes.
        let offset = String(decoding: expression.utf8.prefix(bytes), as: UTF8.self).count
        self =
            isTooCostly
            ? .tooCostly(selector: expression) : .selector(expression, offset: offset, reason: reason)
    }
}
