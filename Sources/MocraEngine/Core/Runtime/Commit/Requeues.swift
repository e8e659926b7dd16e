import MocraFastPath
import Synchronization

/// The commits that queue URLs which no page has just linked to.
///
/// Isolation: any thread. Errors: `StoreError`, which must end the run unless a function says otherwise.
struct Requeues: Sendable {
    private typealias Taken = Result<DeadLetterWriter.Requeued?, StoreError>

    /// The most dead letters that one commit requeues.
    private static let lettersMax: Int = 256

    let durable: DurableRun

    /// Admits URLs. With `isAgain`, settled URLs are queued again.
    ///
    /// - Parameter copiesQueued: Whether one that is still queued then gets a second request, which may have
    ///   another priority.
    func add(_ found: [FoundCandidate], known: Int, isAgain: Bool, copiesQueued: Bool = false)
        async throws(StoreError) -> FrontierStore.Admission
    {
        guard isAgain else {
            return try await durable.commit { _, _, transaction in
                (transaction.effects.found, transaction.effects.known) = (found, known)
            }.admission
        }
        var total = FrontierStore.Admission()
        for (owner, found) in Dictionary(grouping: found, by: { durable.owner(of: $0.candidate) }) {
            let admission = try await durable.commit(to: owner) {
                frontier, batch, transaction throws(StoreError) in
                for (candidate, refusal) in found {
                    guard try !frontier.admitAgain(candidate, refusal, &batch, &transaction.admission),
                        copiesQueued
                    else { continue }
                    var copy = candidate
                    copy.identity = nil
                    copy.payload.request.dontFilter = true
                    transaction.effects.found.append((copy, refusal))
                }
            }.admission
            total.newCount += admission.newCount
            total.refusedStarts += admission.refusedStarts
        }
        return total
    }

    /// Requeues dead letters, each exactly once. URLs go to their lanes, and `begin` gets the step inputs on
    /// the store thread.
    ///
    /// Errors: also for a dead letter that is unreadable, or whose step the run lacks, which does not end the
    /// run. The earlier ones stay requeued.
    func requeue(_ ids: [UUIDv7], _ begin: @escaping @Sendable (StoredSteps.Started) -> Void)
        async throws(StoreError) -> DeadLetterChange
    {
        var change = DeadLetterChange()
        for start in stride(from: 0, to: ids.count, by: Self.lettersMax) {
            let part = ids[start..<min(start + Self.lettersMax, ids.count)]
            var results: [Int: Taken] = [:]
            for (owner, indices) in Dictionary(grouping: part.indices, by: { owner(ofLetter: ids[$0]) }) {
                let taken = try await requeue(indices.map { ids[$0] }, on: owner, begin)
                for (index, result) in zip(indices, taken) { results[index] = result }
            }
            for index in part.indices {
                if try results[index]?.get() == nil {
                    change.gone.append(ids[index])
                } else {
                    change.done.append(ids[index])
                }
            }
        }
        return change
    }

    /// Queues the stored `FailedURLs` again, and returns their number. 0 while another call is doing that.
    func retryFailed() async throws(StoreError) -> Int {
        guard !durable.isRetrying.exchange(true, ordering: .acquiring) else { return 0 }
        defer { durable.isRetrying.store(false, ordering: .releasing) }
        let (store, layout) = (durable.frontier.store, durable.frontier.layout)
        var (count, last): (Int, FrontierKey?) = (0, nil)
        for partition in durable.partitions.all.indices {
            _ = try await durable.commit(to: partition) { frontier, batch, _ in
                FailedURLs(frontier: frontier).removeWarnings(&batch)
            }
        }
        // A URL that fails again meanwhile gets a later number, and must not be queued without end.
        let numberMax = await durable.counts().frontierSequence
        while case let keys = try FailedURLs.keys(in: store, after: last), !keys.isEmpty {
            last = keys.last
            let earlier = keys.filter { FrontierTable.number(of: $0, in: layout) <= numberMax }
            let owners = Dictionary(grouping: earlier) {
                layout.lane(ofHostKey: $0.host, count: durable.partitions.all.count)
            }
            for (owner, keys) in owners {
                count += try await durable.commit(to: owner) {
                    frontier, batch, transaction throws(StoreError) in
                    let rows = try FailedURLs(frontier: frontier)
                        .requeue(keys, where: frontier.modules.isRegistered, &batch)
                    for (row, key) in rows { transaction.queued(row, at: key, frontier.modules) }
                }.admission.newCount
            }
        }
        return count
    }

    /// Gives a queued URL the key of its new priority, and sends it to its lane again.
    func move(_ candidate: QueueCandidate) {
        guard let place = candidate.payload.place else { preconditionFailure("a request without a place") }
        let row = durable.frontier.modules.row(of: candidate)
        durable.submit(to: durable.owner(of: candidate)) { frontier, batch, transaction throws(StoreError) in
            try frontier.remove(at: place)
            transaction.queued(row, at: try frontier.enqueue(row, &batch), frontier.modules)
        }
    }

    private func requeue(
        _ ids: [UUIDv7], on owner: Int, _ begin: @escaping @Sendable (StoredSteps.Started) -> Void
    )
        async throws(StoreError) -> [Taken]
    {
        let taken = try await durable.commit(to: owner) { frontier, batch, transaction -> [Taken] in
            // A corrupt dead letter must not fail the run.
            let taken = ids.map { DeadLetterWriter(frontier).take($0, &batch) }
            for case .success(.request(let row, let key)?) in taken {
                transaction.queued(row, at: key, frontier.modules)
            }
            return taken
        } written: { taken in
            for case .success(.input(let task, let place)?) in taken { begin([(task, place)]) }
        }.value
        // Only the dead letters that were taken here are settled. Another thread may have claimed the rest.
        durable.frontier.letters.settled(zip(ids, taken).filter { (try? $1.get()) != nil }.map(\.0))
        return taken
    }

    private func owner(ofLetter id: UUIDv7) -> Int {
        // Partition 0 takes step inputs, and reports a letter that cannot be read.
        guard durable.partitions.all.count > 1, let work = try? durable.frontier.letters.letter(id)?.work()
        else { return 0 }
        return durable.partitions.owner(ofHost: work.request.url.host)
    }
}
