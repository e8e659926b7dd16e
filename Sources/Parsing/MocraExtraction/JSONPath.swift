/// A JSONPath query by RFC 9535: `$.items[?@.price < 10].id`.
///
/// The whole standard is supported: names, indices, slices, wildcards, descendants, filters, and the
/// functions `length`, `count`, `match`, `search` and `value`.
public struct JSONPath: Sendable, CustomStringConvertible {
    /// As it was written.
    public let description: String
    let query: JSONPathQuery
    /// `query.isSingular`.
    let isSingular: Bool

    /// Errors: `ExtractionError.selector`, with the position.
    public init(_ text: String) throws(ExtractionError) {
        description = text
        do throws(JSONPathFault) {
            query = try JSONPathParser.parse(text)
        } catch {
            // Errors report offsets in characters, not bytes.
            let offset = String(decoding: text.utf8.prefix(error.offset), as: UTF8.self).count
            throw .selector(text, offset: offset, reason: error.reason)
        }
        isSingular = query.isSingular
    }

    private static let cache = ExpressionCache<JSONPath>()

    static func known(_ text: String) throws(ExtractionError) -> JSONPath {
        try cache.expression(text) { text throws(ExtractionError) in try JSONPath(text) }
    }
}

/// A syntax error in a query.
struct JSONPathFault: Error {
    /// In bytes from the start of the query.
    var offset: Int
    var reason: String
}

/// A parsed query: its starting node and its segments.
struct JSONPathQuery: Sendable {
    /// Whether it starts at a filter's current node (`@`) instead of the root (`$`).
    var isRelative: Bool
    var segments: [JSONPathSegment]
    /// Where it ends in the text, which identifies a query inside a filter.
    var end: Int

    /// Whether it can find one value at most: names and indices alone.
    var isSingular: Bool {
        segments.allSatisfy { segment in
            guard !segment.isDescendant, segment.selectors.count == 1 else { return false }
            return switch segment.selectors[0] {
            case .name, .index: true
            case .wildcard, .slice, .filter: false
            }
        }
    }
}

struct JSONPathSegment: Sendable {
    /// Whether the selectors apply to the value and all its descendants (`..`).
    var isDescendant: Bool
    var selectors: [JSONPathSelector]
}

enum JSONPathSelector: Sendable {
    /// In UTF-8.
    case name([UInt8])
    case wildcard
    /// A negative index counts from the end.
    case index(Int)
    case slice(start: Int?, end: Int?, step: Int)
    case filter(JSONPathCondition)
}

/// The logical expression of a filter.
indirect enum JSONPathCondition: Sendable {
    case any([JSONPathCondition])
    case all([JSONPathCondition])
    case not(JSONPathCondition)
    case exists(JSONPathQuery)
    case comparison(JSONPathOperand, JSONPathComparison, JSONPathOperand)
    /// `match()` of the whole text, `search()` of any part.
    case matches(JSONPathOperand, JSONPathPattern, isWhole: Bool)
}

enum JSONPathComparison: Sendable {
    case equal, unequal, less, lessOrEqual, greater, greaterOrEqual
}

/// An operand of a comparison or function, which evaluates to at most one value.
indirect enum JSONPathOperand: Sendable {
    case null
    case bool(Bool)
    /// As written.
    case number([UInt8])
    case string([UInt8])
    /// A singular query, which selects at most one node.
    case query(JSONPathQuery)
    case length(JSONPathOperand)
    case count(JSONPathQuery)
    case value(JSONPathQuery)
}

/// The second argument of `match()` and `search()`.
enum JSONPathPattern: Sendable {
    /// Nil for an invalid pattern, which matches nothing.
    case compiled(TextPattern?)
    /// A pattern that is read from the document.
    case found(JSONPathOperand)
}
