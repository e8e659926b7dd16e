/// Why a query on a page failed.
public enum ExtractionError: Error, Sendable, Equatable, CustomStringConvertible {
    /// Nothing on the page matches the selector.
    case missing(selector: String)
    /// The selector is invalid, at this character offset.
    case selector(String, offset: Int, reason: String)
    /// The page takes too long to search, or too much memory.
    case tooCostly(selector: String)
    /// The text is not JSON.
    case malformed(line: Int, column: Int, reason: String)
    /// A value cannot be decoded as the requested type. The first field is its JSONPath.
    case value(String, reason: String)

    public var description: String {
        switch self {
        case .missing(let selector): "nothing on the page matches \"\(selector)\""
        case .selector(let text, let offset, let reason):
            "the selector \"\(text)\" is invalid at character \(offset + 1): \(reason)"
        case .tooCostly(let selector): "the page takes too long to search for \"\(selector)\""
        case .malformed(let line, let column, let reason):
            "invalid JSON at line \(line), column \(column): \(reason)"
        case .value(let path, let reason): "the value at \(path) cannot be converted: \(reason)"
        }
    }
}
