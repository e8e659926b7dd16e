/// The unfinished tasks of a stream.
package struct StreamBacklog: Codable, Sendable, Equatable {
    package var tasks: Int
    /// When the oldest of them was accepted, in milliseconds since 1970.
    package var oldestMs: Int64?

    package init(tasks: Int, oldestMs: Int64? = nil) {
        self.tasks = tasks
        self.oldestMs = oldestMs
    }

    /// Combines this backlog with that of another shard or stream.
    package func adding(_ other: StreamBacklog?) -> StreamBacklog {
        guard let other else { return self }
        return StreamBacklog(
            tasks: tasks + other.tasks, oldestMs: [oldestMs, other.oldestMs].compactMap(\.self).min())
    }
}
