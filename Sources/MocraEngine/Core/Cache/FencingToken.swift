/// A number that grows with every grant of a lock.
///
/// A holder can lose its lock without noticing, for example while its process is frozen. Pass the token with
/// each write to an external system, and have that system reject tokens lower than the highest it has seen.
public struct FencingToken: Comparable, Codable, Sendable, Hashable, CustomStringConvertible {
    /// Grows when a cluster is recovered or restored. It is 0 for the local backend.
    public let generation: UInt64
    /// Grows with every grant within a generation.
    public let counter: UInt64

    public init(generation: UInt64, counter: UInt64) {
        self.generation = generation
        self.counter = counter
    }

    public static func < (left: FencingToken, right: FencingToken) -> Bool {
        (left.generation, left.counter) < (right.generation, right.counter)
    }

    public var description: String { "\(generation).\(counter)" }
}

/// A lock that `SharedCache` has granted. It is `Codable`, so one step can pass it to another.
public struct CacheLock: Codable, Sendable, Hashable {
    public let name: String
    public let token: FencingToken
}
