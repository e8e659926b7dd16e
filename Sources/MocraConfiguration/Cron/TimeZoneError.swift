// What keeps a time zone from being known, as a person reads it.

/// Why there is no such time zone here.
public struct TimeZoneError: Error, Sendable, Equatable {
    /// What is wrong.
    public let reason: String
    /// What to do about it.
    public let wayOut: String
}

extension TimeZoneError: CustomStringConvertible {
    /// One line: what, what to do.
    public var description: String { "\(reason); \(wayOut)" }
}
