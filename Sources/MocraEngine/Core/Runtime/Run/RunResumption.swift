import MocraFastPath

/// Hands the work in a run's store to its lanes: that of an earlier process, or the seeds of a new run.
struct RunResumption: Sendable {
    /// If more URLs than this are queued, only `mocra verify` counts their rows.
    private static let rowsCountedMax = 20_000

    let state: RunState
    let lanes: [CrawlLane]
    let context: RunContext
    /// Keeps the run open until the stored work is dispatched.
    let hold: RunHold

    private var queued: Int { state.ledger.queued - state.opening.absent.queued }

    /// Dispatches the stored work.
    func begin() {
        if context.plan.movedOverrides != nil { RunHandle(lanes: lanes, context: context).apply([:]) }
        if let inputs = state.firstInputs { return open { () throws(StoreError) in try start(inputs) } }
        state.writer.perform { open { () throws(StoreError) in try start(try restore()) } }
    }

    private func open(after body: () throws(StoreError) -> Void) {
        do throws(StoreError) {
            try body()
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
        context.durable?.open()
    }

    /// Reads what an earlier process left, and returns its step inputs.
    private func restore() throws(StoreError) -> [(place: StoredStepInput.Position, task: StoredStepInput)] {
        let opening = state.opening
        for (index, module) in context.modules.enumerated() where !module.nodes.isEmpty {
            context.seeds.addStartOrigins(try state.frontier.origins(module: index), module: index)
        }
        if context.lifeCycle.isReplicated { try context.durable?.outbox.marks.load(from: opening.store) }
        try context.durable?.outbox.restore(from: opening.store, isPaged: context.lifeCycle.isReplicated)
        let held = try state.frontier.held().get()
        let undecidable = held.values.count { !state.frontier.modules.isRegistered($0.task.node) }
        context.storage.suspensions.began(Array(held.values), undecidable: undecidable)
        // A shard skips the count: it would lengthen the handover, and the journal's checksums already cover
        // the rows.
        if queued <= Self.rowsCountedMax, !context.lifeCycle.isReplicated {
            // After a shard is dropped, the next start expands the small hosts of the others.
            let small = opening.absent.isEmpty ? state.frontier.counts.smallURLs : 0
            try FrontierReader(state.frontier).checkRowCount(queued - small)
        }
        return try opening.tasks()
    }

    private func start(_ tasks: [(place: StoredStepInput.Position, task: StoredStepInput)]) throws(StoreError)
    {
        let coordinator = context.coordinator
        let urlCount = queued - state.heldCount
        context.durable?.partitions.queuedURLs.change(by: urlCount)
        if context.budgets.isByteBudgetUsed, urlCount + tasks.count > 0 {
            _ = coordinator.noteStop(.maxBytes)
            for lane in lanes { lane.requestStop() }
            return
        }
        for lane in lanes where queued > 0 {
            lane.post(.frontier(.resumed(hasHeldHosts: state.heldCount > 0, RunHold(coordinator))))
        }
        for (place, task) in tasks { try restore(task, at: place) }
        context.lifeCycle.resumed(context, hold)
    }

    private func restore(_ task: StoredStepInput, at place: StoredStepInput.Position) throws(StoreError) {
        do {
            // `StepInput` traps on a step that is not registered.
            _ = try state.opening.modules.position(task.node)
            let input = try StepInput(task, at: place, context)
            lanes[input.moduleIndex % lanes.count].post(.input(input))
        } catch {
            throw .corrupt(path: state.store.path, reason: "a queued step input: \(error)")
        }
    }
}
