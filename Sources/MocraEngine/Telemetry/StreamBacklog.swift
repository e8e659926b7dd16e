/// The unfinished tasks of a stream.
package struct StreamBacklog: Codable, Sendable, Equatable {
    package var tasks: Int
    /// When the oldest of them was accepted, in milliseconds since 1970.
    package var oldestMs: Int64?
}
