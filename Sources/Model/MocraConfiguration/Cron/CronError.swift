/// An invalid cron expression.
public struct CronError: Error, Sendable, Equatable {
    /// The whole text, as it was given.
    public let text: String
    /// The column of the error, from 1; nil if it concerns the whole expression.
    public let column: Int?
    /// What is wrong.
    public let reason: String
    /// What to write instead.
    public let wayOut: String
}

extension CronError: CustomStringConvertible {
    /// One line with the cause and the remedy.
    public var description: String {
        let place = column.map { ", column \($0)" } ?? ""
        return "\(text.debugDescription)\(place): \(reason); \(wayOut)"
    }
}
