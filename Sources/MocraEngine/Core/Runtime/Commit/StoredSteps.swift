import MocraFastPath

/// The commits of a persistent run's step inputs, joins and approvals.
///
/// Isolation: any thread.
package struct StoredSteps: Sendable {
    typealias Started = [(StoredStepInput, StoredStepInput.Position)]

    let durable: DurableRun

    /// Commits a batch of a step input's requests. With `isLast`, it also deletes the input. Returns the
    /// seeds that were refused.
    func complete(
        _ task: StoredStepInput.Position, isLast: Bool, found: [FoundCandidate], known: Int,
        origins: [String],
        module: Int, delta: RunCounters, on executor: (any TaskExecutor)?
    ) async throws(StoreError) -> [(candidate: QueueCandidate, reason: SkipReason)] {
        // Any partition can delete the input's row. This one needs no transfer if there is only one host.
        let first = found.first.map { durable.owner(of: $0.candidate) } ?? 0
        return try await durable.commit(to: first, on: executor) {
            frontier, batch, transaction throws(StoreError) in
            frontier.outbox.share(origins: origins, module: module, &frontier.counts, &batch)
            transaction.admission = try frontier.admit(found, known: known, parentLog: task.parentLog, &batch)
            if !origins.isEmpty { frontier.putOrigins(origins, module: module, &batch) }
            if isLast { batch.delete(.tasks, StoredStepInput.key(task.sequence)) }
            transaction.counters = delta
        }.admission.refusedStarts
    }

    /// Commits seed origins for their shards. Returns the sequence of each shard's row.
    func share(origins: [String], module: Int) async throws(StoreError) -> [Int: UInt64] {
        try await durable.commit { frontier, batch, _ in
            frontier.outbox.share(origins: origins, module: module, &frontier.counts, &batch)
        }.value
    }

    /// Handles a failed step input without waiting: refetches the page that produced it, or else dead-letters
    /// it. In that case `isOver` is called on a store thread. The caller has work outstanding.
    func bury(
        _ task: StoredStepInput.Position, _ kind: ErrorKind, _ text: String, delta: RunCounters,
        isOver: @escaping @Sendable () -> Void
    ) {
        let hold = RunHold(durable.coordinator)
        // A drain must wait for the page's transfer.
        durable.coordinator.began()
        durable.submit { frontier, batch, transaction throws(StoreError) -> Bool in
            transaction.counters = delta
            if let again = try frontier.fallBack(from: task, &batch) {
                transaction.admission = again
                return false
            }
            guard try DeadLetterWriter(frontier).bury(task: task.sequence, kind, text, at: .now(), &batch)
            else { preconditionFailure("an input without a row was given up") }
            frontier.counts.counters.errors[kind, default: 0] += 1
            return true
        } then: { isBuried in
            if isBuried.value { isOver() }
            hold.release()
            durable.coordinator.ended()
        }
    }

    /// As `FrontierStore.fallbackGates`.
    package func fallbackGates(of module: String, resets: Bool) async throws(StoreError) -> [String: Int] {
        try await durable.partitions.commit(to: 0) { frontier, batch throws(StoreError) in
            try frontier.fallbackGates(of: module, resets: resets, &batch)
        }
    }

    /// Starts the open joins and unstarted steps when the run has no other work. `begin` gets their inputs
    /// after the commit. Approvals are resolved first, because they may lead to more parts.
    func takeRest(_ rest: IdleSteps, _ begin: @escaping @Sendable (Started) -> Void) {
        // The pages of an absent shard may still send parts.
        guard durable.frontier.absent.isEmpty else { return begin([]) }
        guard durable.suspensions.waiting == 0 else {
            return release(.due(.now())) { release, tasks in
                guard release != nil, durable.suspensions.waiting == 0, tasks.isEmpty else {
                    return begin(tasks)
                }
                takeRest(rest, begin)
            }
        }
        durable.submit { frontier, batch, _ throws(StoreError) -> Started in
            // No other change is in progress, so the store has all the rows.
            let joins = !rest.hasJoins ? [] : try frontier.workflow.openJoins()
            let tasks = try frontier.workflow.change(&batch) { rows throws(StoreError) in
                try rows.takeRest(joins, rest)
            }
            return tasks.map { ($0, frontier.putTask($0, parentLog: 0, &batch)) }
        } then: {
            begin($0.value)
        }
    }

    /// Decides on inputs that wait for approval. `then` gets the result and the approved inputs after the
    /// commit, or nil if the store failed, which ends the run.
    func release(_ choice: HeldChoice, _ then: @escaping @Sendable (HeldRelease?, Started) -> Void) {
        durable.partitions.submit(to: 0) { frontier, batch throws(StoreError) in
            try frontier.release(choice, &batch)
        } then: { result in
            switch result {
            case .success(let (release, tasks)):
                durable.suspensions.ended(release, of: choice)
                then(release, tasks)
            case .failure(let error):
                durable.coordinator.end(.failed(.store(error)))
                then(nil, [])
            }
        }
    }

    /// The inputs that wait for approval, by number.
    func held() async throws(StoreError) -> [Int: HeldInput] {
        let result = await withCheckedContinuation { continuation in
            let isRunning = durable.writer.perform { continuation.resume(returning: durable.frontier.held()) }
            if !isRunning { continuation.resume(returning: .success([:])) }
        }
        return try result.get()
    }
}
