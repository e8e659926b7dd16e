// What is wrong with a cron expression, and what to write instead.
// Must not know how expressions are read.

/// Why a text is no time to run at.
public struct CronError: Error, Sendable, Equatable {
    /// The whole text, as it was given.
    public let text: String
    /// Where the fault begins, from 1; nil when it is the whole.
    public let column: Int?
    /// What is wrong.
    public let reason: String
    /// What to write instead.
    public let wayOut: String
}

extension CronError: CustomStringConvertible {
    /// One line: where, what, what to do.
    public var description: String {
        let place = column.map { ", column \($0)" } ?? ""
        return "\(text.debugDescription)\(place): \(reason); \(wayOut)"
    }
}
