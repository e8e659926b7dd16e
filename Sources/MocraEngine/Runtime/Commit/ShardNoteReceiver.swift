/// A feature whose instances in the shards of a run send each other notes, with `LinkOutbox.send(note:)`.
/// Like a link, a note commits with its sender's change, and is applied exactly once.
protocol ShardNoteReceiver: Sendable {
    /// Applies notes in the commit that receives them, on the store thread.
    func apply(_ notes: [[UInt8]], _ frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError)
        -> ShardNoteEffects
}

struct ShardNoteEffects: Sendable {
    /// The requests to admit.
    var found: [FrontierStore.Found] = []
    /// The duplicates that the feature has dropped.
    var known: Int = 0
    /// Records for the sinks, which do not count as items.
    var records: ItemBatch?
    /// Called once the commit is written.
    var written: @Sendable () -> Void = {}
}
