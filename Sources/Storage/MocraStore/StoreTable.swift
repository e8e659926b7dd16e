// The store's tables, one column family each. Row formats are documented where the rows are written.

/// A table of the store: an ordered map of its own from bytes to bytes.
///
/// The raw value is the column family's name. It never changes: a directory is read by later versions.
package enum StoreTable: String, Sendable, CaseIterable {
    /// Format, runs, counters and cursors.
    case meta
    /// One row per discovered URL, with its state.
    case seen
    /// One row per queued or leased URL, with its request.
    case frontier
    /// Step inputs whose requests have not been generated yet.
    case tasks
    /// One row per known host, with its crawl state.
    case hosts
    /// One row per fetch, in completion order.
    case log
    /// Items not yet committed to a sink.
    case outbox
    /// One row per dead letter.
    case dead
    /// The messages of durable queues.
    case queue
    /// One row per cookie of each session.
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
