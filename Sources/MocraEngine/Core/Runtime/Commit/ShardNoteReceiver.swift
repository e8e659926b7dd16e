/// A feature whose instances in the shards of a run send each other `CommitEffects.notes`. Like a link, a
/// note commits with its sender's change, and is applied exactly once.
package protocol ShardNoteReceiver: Sendable {
    /// Applies notes in the commit that receives them, on the store thread. Returns what to call once that is
    /// written.
    func apply(_ notes: [[UInt8]], _ batch: inout StoreBatch, _ effects: inout CommitEffects)
        throws(StoreError)
        -> @Sendable () -> Void
}
