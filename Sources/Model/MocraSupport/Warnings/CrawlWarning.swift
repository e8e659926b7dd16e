/// A reason why the result of a crawl may be incomplete or wrong, and what to do about it.
///
/// A run adds up warnings that have the same `code` and `subject`, and keeps the texts of the first.
public struct CrawlWarning: Sendable, Equatable, Codable {
    /// How a warning affects the exit code of `mocra crawl`.
    public enum Severity: String, Sendable, Codable {
        /// The exit code does not change.
        case warning
        /// A limit that the user did not set left pages out: exit code 4.
        case limit
        /// A sink refused items: exit code 3.
        case refused
    }

    /// A stable name in snake case, such as `pagination_limit`.
    public var code: String
    /// What is affected, such as a host, a field or a sink. Empty for the whole run.
    public var subject: String
    public var severity: Severity
    /// The number of affected URLs, values or items.
    public var count: Int
    /// One affected URL or value. May be empty.
    public var example: String
    public var cause: String
    /// The flag, key or action that helps.
    public var remedy: String

    public init(
        code: String, subject: String = "", severity: Severity = .warning, count: Int = 1,
        example: String = "", cause: String, remedy: String
    ) {
        self.code = code
        self.subject = subject
        self.severity = severity
        self.count = count
        self.example = example
        self.cause = cause
        self.remedy = remedy
    }
}

extension CrawlWarning: CustomStringConvertible {
    /// One line, with control characters escaped.
    public var description: String {
        let place = subject.isEmpty ? "" : " \(subject)"
        let sample = example.isEmpty ? "" : " (example: \(HumanText.printable(example)))"
        return HumanText.printable(
            "\(code)\(place) (\(HumanText.count(count))): \(cause)\(sample); \(remedy)", charactersMax: 2_000)
    }
}

extension CrawlWarning: JSONRepresentable {
    /// Writes an object with one member for each property.
    public func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("code", code)
        writer.field("subject", subject)
        writer.field("severity", severity.rawValue)
        writer.field("count", count)
        writer.field("example", example)
        writer.field("cause", cause)
        writer.field("remedy", remedy)
        writer.endObject()
    }
}

/// A sink that reports warnings. The engine reads them for each progress report and after closing the sink.
package protocol WarningSource: Sendable {
    /// The totals so far. Isolation: any thread.
    var warnings: [CrawlWarning] { get }
}
