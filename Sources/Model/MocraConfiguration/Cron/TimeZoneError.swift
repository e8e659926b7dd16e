/// An unknown or unreadable time zone.
public struct TimeZoneError: Error, Sendable, Equatable {
    /// What is wrong.
    public let reason: String
    /// What to do about it.
    public let wayOut: String
}

extension TimeZoneError: CustomStringConvertible {
    /// One line with the cause and the remedy.
    public var description: String { "\(reason); \(wayOut)" }
}
