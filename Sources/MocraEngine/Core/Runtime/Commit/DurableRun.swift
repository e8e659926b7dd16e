import MocraFastPath
import Synchronization

/// Commits changes to the store of a persistent run, and hands the URLs to their lanes and the items to the
/// sinks. Each change to a partition is atomic.
///
/// Isolation: every function may be called from any thread; the changes of one host run on its partition's
/// store thread, in the order of the calls.
package final class DurableRun: Sendable {
    typealias Change<Value> =
        @Sendable (FrontierStore, inout StoreBatch, inout Transaction) throws(StoreError) -> Value

    /// If more links than this are in transit between partitions, a page waits for its transfers.
    private static let transitMax: Int = 16_384

    let outbox: Outbox
    /// Nil for a store that is not on disk.
    package let intake: DiskIntake?
    let suspensions = SuspensionMeter()
    let sieve: LinkSieve
    let partitions: StorePartitions
    let coordinator: RunCoordinator
    /// Set during `Requeues.retryFailed`.
    let isRetrying: Atomic<Bool> = Atomic(false)
    private let transit: Atomic<Int> = Atomic(0)
    /// Releases outbox rows to the sinks in sequence. Partitions commit in any order, and a sink's position
    /// must not pass a row that it has not received.
    private let committedItems: Mutex<ReorderBuffer<ItemBatch>>

    /// The writer of partition 0, which owns the rows that have no host.
    var writer: StoreWriter { partitions.all[0].writer }
    /// Partition 0. Other threads may use only its constants.
    package var frontier: FrontierStore { partitions.all[0].frontier }
    var statistics: [StoreWriterStatistics] { partitions.all.map(\.writer.statistics) }
    package var steps: StoredSteps { StoredSteps(durable: self) }
    var requeues: Requeues { Requeues(durable: self) }

    /// - Parameter partitions: One for each lane.
    init(_ partitions: [StorePartition], outbox: Outbox, intake: DiskIntake?, coordinator: RunCoordinator) {
        self.partitions = StorePartitions(partitions, coordinator: coordinator)
        sieve = LinkSieve(self.partitions, coordinator)
        self.outbox = outbox
        self.intake = intake
        self.coordinator = coordinator
        committedItems = Mutex(ReorderBuffer(after: outbox.openedAt))
    }

    // MARK: Lanes

    /// Sets the lanes' mailboxes, before the first change. Pass an empty array at the end, to break the
    /// reference cycle with the lanes.
    func connect(_ lanes: [@Sendable (StoreDelivery) -> Void]) {
        partitions.lanes.withLock { $0 = lanes }
        // A run that is cancelled at its start has not opened its partitions, so calls may still be waiting.
        if lanes.isEmpty { partitions.open() }
    }

    /// Lets changes and queries begin, once the resume has read the store.
    func open() { partitions.open() }

    /// Lets a lane's store thread pause briefly after its next write, so that one sync serves more pages.
    func allowGathering(lane: Int) { partitions.all[lane].writer.allowGathering() }

    /// Makes the commits that wait in a lane's partition due.
    func hurry(lane: Int) { partitions.all[lane].writer.hurry() }

    /// Runs a lane's query after the changes that were submitted to its partition before.
    func read(_ query: FrontierReader.Query, for lane: Int) {
        partitions.read(lane) { [self] frontier in
            let lanes = partitions.lanes.withLock { $0 }
            guard lane < lanes.count else { return }
            do throws(StoreError) {
                let result = try FrontierReader(frontier).run(query, lane: lane, of: lanes.count)
                HostChanges(durable: self, lane: lane).expand(result.page?.small ?? [])
                lanes[lane](.result(result))
            } catch {
                coordinator.end(.failed(.store(error)))
            }
        }
    }

    /// Sends admitted URLs to their lane. It runs on their partition's thread, so that the lane sees commits
    /// and reads in order.
    private func deliver(_ admission: FrontierStore.Admission) {
        if !admission.held.isEmpty { suspensions.began(admission.held) }
        if !admission.waiting.isEmpty { sieve.add(admission.waiting) }
        guard let first = admission.queued.first else { return }
        let lanes = partitions.lanes.withLock { $0 }
        guard !lanes.isEmpty else { return }
        let lane = frontier.layout.lane(ofHostKey: first.key.host, count: lanes.count)
        let index = partitions.all[lane].frontier.index
        lanes[lane](.queued(index?.withoutHeld(admission.queued) ?? admission.queued))
    }

    // MARK: Pages

    /// Commits a page with everything that it led to. Other partitions may apply their share after the
    /// returned `CommitEnd` has completed, so an error there ends the run.
    @inline(never)
    func complete(_ page: PageCommit, timing: StoreWriter.Timing) -> CommitEnd<Void> {
        let (owner, end) = (owner(of: page.candidate), CommitEnd<Void>())
        partitions.submit(to: owner, isPage: true, timing: timing) { frontier, batch throws(StoreError) in
            try page.apply(to: frontier, &batch)
        } then: { [self] result in
            guard case .success = result else { return end.tell(result) }
            page.hold = RunHold(coordinator)
            page.admission.endedAt = .now()
            deliver(page.admission)
            written(page)
            if page.admission.transfers.isEmpty { return end.tell(result) }
            carry(page.admission.transfers, from: owner, end)
        }
        return end
    }

    /// Commits a page that has no output, without waiting.
    func settle(_ page: PageCommit) {
        // A drain waits for it, since it may complete the run.
        coordinator.began()
        partitions.write(to: owner(of: page.candidate), isPage: true) { frontier, batch throws(StoreError) in
            try page.applyEnd(to: frontier, &batch)
        } then: { [self] in
            written(page)
            coordinator.ended()
        }
    }

    /// Records a failed attempt, and the earliest time for the page's retry.
    func retry(_ page: PageCommit, notBefore: WallClockInstant) {
        submit(to: owner(of: page.candidate)) { frontier, batch, transaction throws(StoreError) in
            var candidate = page.candidate
            if let log = page.log(.retried, in: frontier, &batch) {
                candidate.payload.place?.lastLog = log
            }
            try frontier.update(candidate, page.tries, notBefore: notBefore, &batch)
            try page.chargeBudgets(in: frontier, &batch)
            transaction.counters = page.delta
        } then: { [self] _ in
            rewriteCookies(of: page)
        }
    }

    private func written(_ page: PageCommit) {
        if let row = page.emitted { emit(row) }
        if let row = page.records { emit(row) }
        rewriteCookies(of: page)
        page.participant?.commitWasWritten(lastSequence: (page.records ?? page.emitted)?.sequence ?? 0)
    }

    /// Hands a written outbox row to the sinks.
    private func emit(_ row: NumberedItems) {
        committedItems.withLock { $0.add(row.items, number: row.sequence, release: outbox.push) }
    }

    /// Passes a page's transfers on. They keep the run from ending, and their results go to the page's lane.
    private func carry(_ transfers: [Transfer], from owner: Int, _ end: CommitEnd<Void>) {
        let count = transfers.reduce(0) { $0 + $1.content.count }
        let waits = transit.add(count, ordering: .relaxed).newValue > Self.transitMax
        let hold = RunHold(coordinator)
        coordinator.began()
        if !waits { end.tell(.success(())) }
        partitions.carry(after: FrontierStore.Admission(transfers: transfers)) { [self] in
            deliver($0)
        } completion: { [self] result in
            transit.subtract(count, ordering: .relaxed)
            if waits { end.tell(result.map { _ in }) }
            switch (result, partitions.lanes.withLock { $0.dropFirst(owner).first }) {
            case (.failure(let error), _): coordinator.end(.failed(.store(error)))
            case (.success(let sum), let lane?) where !sum.started.isEmpty || !sum.refusedStarts.isEmpty:
                lane(.transferred(sum, hold))
            case (.success, _): hold.release()
            }
            coordinator.ended()
        }
    }

    /// Two partitions can write one cookie, and the older value may land last. Partition 0 therefore writes
    /// its current value again afterwards.
    private func rewriteCookies(of page: PageCommit) {
        if partitions.all.count > 1, let cookies = page.record?.cookies { save(cookies) }
    }

    // MARK: Other changes

    /// Commits a change with its effects and the counters, and waits for it and for its transfers.
    ///
    /// - Parameters:
    ///   - executor: As for `CommitEnd.wait`.
    ///   - written: Called on the partition's thread once the change itself is written.
    @discardableResult
    func commit<Value: Sendable>(
        to partition: Int = 0, on executor: (any TaskExecutor)? = nil, timing: StoreWriter.Timing = .now,
        _ change: @escaping Change<Value>, written: @escaping @Sendable (Value) -> Void = { _ in }
    ) async throws(StoreError) -> Committed<Value> {
        let end = CommitEnd<Committed<Value>>()
        // Before anything is waited for: changes are made in the order of the calls.
        start(on: partition, timing: timing, change, written: written, completion: end.tell)
        return try await end.wait(on: executor)
    }

    /// As `commit`, without waiting. An error ends the run.
    func submit<Value: Sendable>(
        to partition: Int = 0, _ change: @escaping Change<Value>,
        then: @escaping @Sendable (Committed<Value>) -> Void = { _ in }
    ) {
        start(
            on: partition, change, written: { _ in },
            completion: { [coordinator] result in
                switch result {
                case .success(let committed): then(committed)
                case .failure(let error): coordinator.end(.failed(.store(error)))
                }
            })
    }

    /// Writes rows that the ledger does not count, without waiting, in order with the other changes of
    /// `host`. Nil: they belong to no host.
    func write(
        host: Substring?, timing: StoreWriter.Timing = .now,
        _ rows: @escaping @Sendable (inout StoreBatch) -> Void
    ) {
        partitions.write(to: host.map(partitions.owner(ofHost:)) ?? 0, timing: timing) { _, batch in
            rows(&batch)
        }
    }

    /// Stores cookie changes that belong to no page's commit.
    func save(_ changes: CookieChanges) { write(host: nil) { changes.write(&$0) } }

    /// Returns once the partition is open, and its earlier changes are written.
    func waitForChanges(of partition: Int) async throws(StoreError) {
        try await partitions.commit(to: partition) { _, _ in }
    }

    /// The run's counters as last committed.
    func counts() async -> StoredCounts { await partitions.counts() }

    func owner(of candidate: borrowing QueueCandidate) -> Int {
        partitions.all.count == 1 ? 0 : partitions.owner(ofHost: candidate.subject.url.host)
    }

    private func start<Value: Sendable>(
        on partition: Int, timing: StoreWriter.Timing = .now, _ change: @escaping Change<Value>,
        written: @escaping @Sendable (Value) -> Void,
        completion: @escaping @Sendable (Result<Committed<Value>, StoreError>) -> Void
    ) {
        partitions.submit(to: partition, timing: timing) {
            frontier, batch throws(StoreError) -> (Value, Transaction) in
            var transaction = Transaction()
            let value = try change(frontier, &batch, &transaction)
            try transaction.finish(in: frontier, &batch)
            return (value, transaction)
        } then: { [self] result in
            switch result {
            case .failure(let error): completion(.failure(error))
            case .success(let (value, transaction)):
                deliver(transaction.admission)
                for row in transaction.outboxRows { emit(row) }
                written(value)
                let sequence = transaction.outboxRows.last?.sequence ?? 0
                partitions.carry(after: transaction.admission) { [self] in
                    deliver($0)
                } completion: { sum in
                    completion(sum.map { Committed(value: value, admission: $0, lastSequence: sequence) })
                }
            }
        }
    }
}
