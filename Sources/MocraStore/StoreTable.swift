// The tables of a node's store, one column family each. What their keys and values look like is written where
// they are made; this file must not know.

/// A table of the store: an ordered map of its own from bytes to bytes.
///
/// The raw value is the column family's name. It never changes: a directory is read by later versions.
package enum StoreTable: String, Sendable, CaseIterable {
    /// Format, runs, counters and cursors.
    case meta
    /// One row a discovered URL: what became of it.
    case seen
    /// One row a URL that waits to be fetched or is being fetched, with all it takes to fetch it.
    case frontier
    /// Inputs of nodes whose requests are still to be generated.
    case tasks
    /// One row a known host: what it asked for and what it was given.
    case hosts
    /// One row a fetch, in the order in which they ended.
    case log
    /// Items that a sink has not taken yet.
    case outbox
    /// One row a dead letter.
    case dead
    /// The messages of durable queues.
    case queue
    /// One row a cookie of a session.
    case cookies
    /// Cached responses in a cache's store. In any other, the history of modules that track changes.
    case responses

    /// The table's bit in a set of tables.
    var mask: UInt32 { 1 << UInt32(truncatingIfNeeded: index) }

    /// The table's place in `allCases`, without a search.
    package var index: Int {
        switch self {
        case .meta: 0
        case .seen: 1
        case .frontier: 2
        case .tasks: 3
        case .hosts: 4
        case .log: 5
        case .outbox: 6
        case .dead: 7
        case .queue: 8
        case .cookies: 9
        case .responses: 10
        }
    }
}
