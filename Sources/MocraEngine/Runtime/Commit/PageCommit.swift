import MocraFastPath

/// One page's change, on its way to its partition's store thread and back.
///
/// Guard of `@unchecked Sendable`: the store thread sets the results before `end` is told, and the lane reads
/// them afterwards.
final class PageCommit: @unchecked Sendable {
    let completion: DurableRun.Completion
    let end: CommitEnd = CommitEnd()
    var admission: FrontierStore.Admission = FrontierStore.Admission()
    private(set) var tasks: [StoredTask.Place] = []
    /// Its items, with their outbox row.
    private(set) var items: (sequence: UInt64, batch: ItemBatch)?

    init(_ completion: DurableRun.Completion) { self.completion = completion }

    func apply(to frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError) {
        let log = try completion.settle(in: frontier, &batch)
        admission = try frontier.admit(
            completion.found, plain: completion.plain, known: completion.known, parentLog: log, &batch)
        tasks = completion.tasks.map { frontier.putTask($0, parentLog: log, &batch) }
        let steps = StepInputs(
            parts: completion.parts, followers: completion.followers, held: completion.held)
        try frontier.accept(steps, parentLog: log, &batch, &admission)
        let emitted = try completion.history?(frontier, &batch) ?? completion.items
        if !emitted.isEmpty { items = (frontier.putItems(emitted, &batch), emitted) }
        frontier.count(completion.delta, &batch)
    }
}
