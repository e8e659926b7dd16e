/// What one run is told about its history.
package struct HistoryOptions: Sendable {
    /// Each account has its own history.
    package var account = ""
    /// A job's name, to which its history belongs. Nil for the history of each module.
    package var name: String?
    /// The time limit of a sharded run, which its coordinator enforces.
    package var shardedMaxTimeMs: Int?
    /// What every node that may get the run's shard can read.
    package var commandVersion: Int = .max
    /// Whether a mass removal is emitted instead of withheld.
    package var confirmsRemovals = false
    /// Whether the crawl takes over the rows that other directories have written for it in upsert tables.
    package var adoptsRows = false
    /// Whether a run without a store emits all items, instead of being refused.
    package var isOptional = false
    /// When a node that may have lost the files with this shard's changes was last replaced.
    package var lostUntilMs: Int64?

    package init(account: String = "", confirmsRemovals: Bool = false) {
        (self.account, self.confirmsRemovals) = (account, confirmsRemovals)
    }
}
