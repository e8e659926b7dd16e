/// What a lane of a persistent run keeps in the store, besides the results of its pages.
///
/// Isolation: the lane that owns it.
final class LaneStore {
    let durable: DurableRun
    let queue: StoredQueue
    let pages: StoredPages
    let marks: CrashMarks
    private let lane: Int

    init(_ durable: DurableRun, _ board: LeaseBoard?, lane: Int, _ context: RunContext) {
        self.durable = durable
        self.lane = lane
        queue = StoredQueue(durable, lane: lane, context)
        pages = StoredPages(durable: durable, queue: queue)
        marks = CrashMarks(board, context)
    }

    /// Called when the lane stops. Releases the workers that wait for slow sinks, or for a fuller batch.
    func stop() {
        queue.stop()
        durable.hurry(lane: lane)
        durable.outbox.letPass()
    }
}
