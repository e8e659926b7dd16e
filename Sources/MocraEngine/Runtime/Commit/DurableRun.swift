import MocraFastPath
import Synchronization

/// The lanes' interface to the store of a persistent run. Each change to a partition is atomic.
///
/// Isolation: every function may be called from any thread; the changes of one host run on its partition's
/// store thread, in the order of the calls.
final class DurableRun: Sendable {
    typealias Candidate = FrontierStore.Candidate

    /// If more links than this are in transit between partitions, a page waits for its transfers.
    private static let transitMax: Int = 16_384

    let outbox: Outbox
    /// Nil for a store that is not on disk.
    let intake: DiskIntake?
    let suspensions = SuspensionMeter()
    let sieve: LinkSieve
    let partitions: StorePartitions
    private let coordinator: RunCoordinator
    private let transit: Atomic<Int> = Atomic(0)
    private let isRetrying: Atomic<Bool> = Atomic(false)
    /// Releases outbox rows to the sinks in sequence. Partitions commit in any order, and a sink's position
    /// must not pass a row that it has not received.
    private let committedItems: Mutex<ReorderBuffer<ItemBatch>>

    /// The writer of partition 0, which owns the rows that have no host.
    var writer: StoreWriter { partitions.all[0].writer }
    /// Partition 0. Other threads may use only its constants.
    var frontier: FrontierStore { partitions.all[0].frontier }
    var statistics: [StoreWriterStatistics] { partitions.all.map(\.writer.statistics) }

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
    /// and reads in order. New URLs become outstanding before their parent page stops being so.
    private func deliver(_ admission: FrontierStore.Admission) {
        if !admission.held.isEmpty { suspensions.began(admission.held) }
        if !admission.waiting.isEmpty { sieve.add(admission.waiting) }
        guard let first = admission.queued.first else { return }
        coordinator.addOutstanding(admission.newCount)
        let lanes = partitions.lanes.withLock { $0 }
        guard !lanes.isEmpty else { return }
        let lane = frontier.layout.lane(ofHostKey: first.key.host, count: lanes.count)
        let index = partitions.all[lane].frontier.index
        lanes[lane](.queued(index?.withoutHeld(admission.queued) ?? admission.queued))
    }

    // MARK: Changes

    /// Commits a page with everything that it led to. Other partitions may apply their share after the
    /// returned `CommitEnd` has completed, so an error there ends the run.
    @inline(never)
    func complete(_ page: PageCommit) -> CommitEnd {
        let (owner, end) = (owner(of: page.candidate), CommitEnd())
        partitions.submit(to: owner) { frontier, batch throws(StoreError) in
            try page.apply(to: frontier, &batch)
        } then: { [self] error in
            if let error { return end.tell(error) }
            page.admission.endedAt = .now()
            deliver(page.admission)
            written(page)
            if page.admission.transfers.isEmpty { return end.tell(nil) }
            carry(page.admission.transfers, from: owner, end)
        }
        return end
    }

    private func written(_ page: PageCommit) {
        emit(page.emitted)
        emit(page.records)
        rewriteCookies(of: page)
        page.participant?.commitWasWritten(lastSequence: (page.records ?? page.emitted)?.sequence ?? 0)
    }

    /// Hands a written outbox row to the sinks.
    private func emit(_ row: (sequence: UInt64, items: ItemBatch)?) {
        guard let (sequence, items) = row else { return }
        committedItems.withLock { $0.add(items, number: sequence, release: outbox.push) }
    }

    /// Passes a page's transfers on. They keep the run from ending, and their results go to the page's lane.
    private func carry(_ transfers: [Transfer], from owner: Int, _ end: CommitEnd) {
        let count = transfers.reduce(0) { $0 + $1.content.count }
        let waits = transit.add(count, ordering: .relaxed).newValue > Self.transitMax
        coordinator.addOutstanding(1)
        coordinator.began()
        if !waits { end.tell(nil) }
        partitions.carry(transfers) { [self] in
            deliver($0)
        } completion: { [self] result in
            transit.subtract(count, ordering: .relaxed)
            if waits { end.tell(result.failure) }
            switch (result, partitions.lanes.withLock { $0.dropFirst(owner).first }) {
            case (.failure(let error), _): coordinator.end(.failed(.store(error)))
            case (.success(let sum), let lane?) where !sum.started.isEmpty || !sum.refusedStarts.isEmpty:
                lane(.transferred(sum))
            case (.success, _): coordinator.removeOutstanding(1)
            }
            coordinator.ended()
        }
    }

    /// Commits a change to the rows of `host`, with the items that it yields.
    func commit(host: Substring, _ change: @escaping PageCommit.Change) async throws(StoreError) {
        let items = Box<(sequence: UInt64, items: ItemBatch)>()
        _ = try await admit(to: partitions.owner(ofHost: host), on: nil) {
            frontier, batch throws(StoreError) in
            var emitted = ItemBatch()
            try change(frontier, &batch, &emitted)
            if !emitted.isEmpty { items.value = (frontier.putItems(emitted, &batch), emitted) }
            frontier.count(RunCounters(), &batch)
            return FrontierStore.Admission()
        } afterFirst: { [self] in
            emit(items.value)
        }
    }

    /// Commits a change that admits URLs and may yield records for the sinks. It runs on partition 0.
    func admit(
        _ change:
            @escaping @Sendable (FrontierStore, inout StoreBatch, inout ItemBatch?) throws(StoreError) ->
            FrontierStore.Admission
    ) async throws(StoreError) {
        let row = Box<(sequence: UInt64, items: ItemBatch)>()
        _ = try await admit(to: 0, on: nil) { frontier, batch throws(StoreError) in
            var records: ItemBatch?
            let admission = try change(frontier, &batch, &records)
            if let records { row.value = (frontier.putRecords(records, &batch), records) }
            frontier.count(RunCounters(), &batch)
            return admission
        } afterFirst: { [self] in
            emit(row.value)
        }
    }

    /// Commits a change that may yield records, without waiting. The run does not end before `then`, which
    /// gets their outbox row or 0. The caller has work outstanding, or the run has not begun.
    func submitRecords(
        _ change: @escaping StorePartitions.Change<ItemBatch?>,
        then: @escaping @Sendable (UInt64) -> Void
    ) {
        let row = Box<(sequence: UInt64, items: ItemBatch)>()
        coordinator.addOutstanding(1)
        submit { frontier, batch throws(StoreError) in
            if let records = try change(frontier, &batch) {
                row.value = (frontier.putRecords(records, &batch), records)
            }
            frontier.count(RunCounters(), &batch)
        } then: { [self] in
            emit(row.value)
            then(row.value?.sequence ?? 0)
            coordinator.removeOutstanding(1)
        }
    }

    /// Commits a batch of a step input's requests. With `isLast`, it also deletes the input. Returns the
    /// seeds that were refused.
    func complete(
        _ task: StoredStepInput.Position, isLast: Bool, found: [FrontierStore.Found], known: Int,
        origins: [String],
        module: Int, delta: RunCounters, on executor: (any TaskExecutor)?
    ) async throws(StoreError) -> [(candidate: Candidate, reason: SkipReason)] {
        // Any partition can delete the input's row. This one needs no transfer if there is only one host.
        let first = found.first.map { owner(of: $0.candidate) } ?? 0
        return try await admit(to: first, on: executor) { frontier, batch throws(StoreError) in
            frontier.outbox.share(origins: origins, module: module, &frontier.counts, &batch)
            let admission = try frontier.admit(found, known: known, parentLog: task.parentLog, &batch)
            if !origins.isEmpty { frontier.putOrigins(origins, module: module, &batch) }
            if isLast { batch.delete(.tasks, StoredStepInput.key(task.sequence)) }
            frontier.count(delta, &batch)
            return admission
        }.refusedStarts
    }

    /// Commits seed origins for their shards. Returns the sequence of each shard's row.
    func share(origins: [String], module: Int) async throws(StoreError) -> [Int: UInt64] {
        let rows = Box<[Int: UInt64]>()
        _ = try await admit(to: 0, on: nil) { frontier, batch throws(StoreError) in
            rows.value = frontier.outbox.share(origins: origins, module: module, &frontier.counts, &batch)
            frontier.count(RunCounters(), &batch)
            return FrontierStore.Admission()
        }
        return rows.value ?? [:]
    }

    /// Admits URLs that no page linked to. With `isAgain`, settled URLs are queued again.
    ///
    /// Errors: `StoreError`, which must end the run.
    func add(
        _ found: [FrontierStore.Found], known: Int, isAgain: Bool
    ) async throws(StoreError) -> FrontierStore.Admission {
        guard isAgain else {
            return try await admit(to: 0, on: nil) { frontier, batch throws(StoreError) in
                let admission = try frontier.admit(found, known: known, parentLog: 0, &batch)
                frontier.count(RunCounters(), &batch)
                return admission
            }
        }
        var total = FrontierStore.Admission()
        for (owner, found) in Dictionary(grouping: found, by: { owner(of: $0.candidate) }) {
            let admission = try await admit(to: owner, on: nil) { frontier, batch throws(StoreError) in
                var admission = FrontierStore.Admission()
                for (candidate, refusal) in found {
                    _ = try frontier.admitAgain(candidate, refusal, &batch, &admission)
                }
                frontier.count(RunCounters(), &batch)
                return admission
            }
            total.newCount += admission.newCount
            total.refusedStarts += admission.refusedStarts
        }
        return total
    }

    /// Commits what another shard has sent, and returns the step inputs that it starts.
    func receive(
        _ messages: [(sequence: UInt64, message: ShardMessage)], from sender: Int,
        notes receiver: (any ShardNoteReceiver)?
    ) async throws(StoreError) -> [(task: StoredStepInput, place: StoredStepInput.Position)] {
        let (row, written) = (Box<(sequence: UInt64, items: ItemBatch)>(), Box<@Sendable () -> Void>())
        return try await admit(to: 0, on: nil) { frontier, batch throws(StoreError) in
            var total = try frontier.receive(messages, from: sender, &batch)
            guard !total.notes.isEmpty else { return total }
            guard let effects = try receiver?.apply(total.notes, frontier, &batch) else {
                throw .corrupt(
                    path: frontier.store.path, reason: "no feature takes the notes of shard \(sender)")
            }
            let admission = try frontier.admit(effects.found, known: effects.known, parentLog: 0, &batch)
            (total.queued, total.newCount) = (
                total.queued + admission.queued, total.newCount + admission.newCount
            )
            if let records = effects.records { row.value = (frontier.putRecords(records, &batch), records) }
            written.value = effects.written
            frontier.count(RunCounters(), &batch)
            return total
        } afterFirst: { [self] in
            emit(row.value)
            written.value?()
        }.started
    }

    /// As `FrontierStore.fallbackGates`.
    func fallbackGates(of module: String, resets: Bool) async throws(StoreError) -> [String: Int] {
        let used = Box<[String: Int]>()
        _ = try await admit(to: 0, on: nil) { frontier, batch throws(StoreError) in
            used.value = try frontier.fallbackGates(of: module, resets: resets, &batch)
            return FrontierStore.Admission()
        }
        return used.value ?? [:]
    }

    /// Starts the open joins and unstarted steps when the run has no other work. `begin` gets their inputs
    /// after the commit. Approvals are resolved first, because they may lead to more parts.
    func takeRest(
        _ rest: IdleSteps,
        _ begin: @escaping @Sendable ([(StoredStepInput, StoredStepInput.Position)]) -> Void
    ) {
        // The pages of an absent shard may still send parts.
        guard frontier.absent.isEmpty else { return begin([]) }
        guard suspensions.waiting == 0 else {
            return release(.due(.now())) { [self] release, tasks in
                guard release != nil, suspensions.waiting == 0, tasks.isEmpty else { return begin(tasks) }
                takeRest(rest, begin)
            }
        }
        let started = Box<[(StoredStepInput, StoredStepInput.Position)]>()
        submit { frontier, batch throws(StoreError) in
            // No other change is in progress, so the store has all the rows.
            let joins = !rest.hasJoins ? [] : try frontier.workflow.openJoins()
            let tasks = try frontier.workflow.change(&batch) { rows throws(StoreError) in
                try rows.takeRest(joins, rest)
            }
            started.value = tasks.map { ($0, frontier.putTask($0, parentLog: 0, &batch)) }
            frontier.count(RunCounters(), &batch)
        } then: {
            begin(started.value ?? [])
        }
    }

    /// Decides on inputs that wait for approval. `then` gets the result and the approved inputs after the
    /// commit, or nil if the store failed, which ends the run.
    func release(
        _ choice: HeldChoice,
        _ then: @escaping @Sendable (HeldRelease?, [(StoredStepInput, StoredStepInput.Position)]) -> Void
    ) {
        let released = Box<(HeldRelease, [(StoredStepInput, StoredStepInput.Position)])>()
        partitions.submit(to: 0) { frontier, batch throws(StoreError) in
            released.value = try frontier.release(choice, &batch)
        } then: { [self] error in
            if let error { coordinator.end(.failed(.store(error))) }
            guard error == nil, let (release, tasks) = released.value else { return then(nil, []) }
            suspensions.ended(release, of: choice)
            then(release, tasks)
        }
    }

    /// The inputs that wait for approval, by number.
    func held() async throws(StoreError) -> [Int: HeldInput] {
        let result = await withCheckedContinuation { continuation in
            let isRunning = writer.perform { [frontier] in continuation.resume(returning: frontier.held()) }
            if !isRunning { continuation.resume(returning: .success([:])) }
        }
        return try result.get()
    }

    /// Requeues dead letters, each exactly once. URLs go to their lanes, and `begin` gets the step inputs on
    /// the store thread.
    ///
    /// Errors: for a dead letter that is unreadable, or whose step the run lacks. The earlier ones stay
    /// requeued.
    func requeue(
        _ ids: [UUIDv7], _ begin: @escaping @Sendable ([(StoredStepInput, StoredStepInput.Position)]) -> Void
    ) async throws(StoreError) -> DeadLetterChange {
        var change = DeadLetterChange()
        for start in stride(from: 0, to: ids.count, by: Self.requeuedMax) {
            let part = ids[start..<min(start + Self.requeuedMax, ids.count)]
            var results: [Int: Result<DeadLetterWriter.Requeued?, StoreError>] = [:]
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

    private func requeue(
        _ ids: [UUIDv7], on owner: Int,
        _ begin: @escaping @Sendable ([(StoredStepInput, StoredStepInput.Position)]) -> Void
    ) async throws(StoreError) -> [Result<DeadLetterWriter.Requeued?, StoreError>] {
        let taken = Box<[Result<DeadLetterWriter.Requeued?, StoreError>]>()
        _ = try await admit(to: owner, on: nil) { frontier, batch throws(StoreError) in
            // A corrupt dead letter must not fail the run.
            taken.value = ids.map { DeadLetterWriter(frontier).take($0, &batch) }
            return FrontierStore.Admission()
        } afterFirst: { [self] in
            for case .success(let requeued?) in taken.value ?? [] {
                switch requeued {
                case .request(let row, let key): deliver(row, key)
                case .input(let task, let place): begin([(task, place)])
                case .known: break
                }
            }
        }
        // Only the dead letters that were taken here are settled. Another thread may have claimed the rest.
        frontier.letters.settled(zip(ids, taken.value ?? []).filter { (try? $1.get()) != nil }.map(\.0))
        return taken.value ?? []
    }

    /// Queues the stored `FailedURLs` again, and returns their number. 0 while another call is doing that.
    func retryFailed() async throws(StoreError) -> Int {
        guard !isRetrying.exchange(true, ordering: .acquiring) else { return 0 }
        defer { isRetrying.store(false, ordering: .releasing) }
        var (count, last): (Int, FrontierKey?) = (0, nil)
        // A URL that fails again meanwhile gets a later number, and must not be queued without end.
        let numberMax = await counts().frontierSequence
        while case let keys = try FailedURLs.keys(in: frontier.store, after: last), !keys.isEmpty {
            last = keys.last
            let earlier = keys.filter { FrontierTable.number(of: $0, in: frontier.layout) <= numberMax }
            let owners = Dictionary(grouping: earlier) {
                frontier.layout.lane(ofHostKey: $0.host, count: partitions.all.count)
            }
            for (owner, keys) in owners {
                let queued = Box<[(row: FrontierRow, key: FrontierKey)]>()
                _ = try await admit(to: owner, on: nil) { frontier, batch throws(StoreError) in
                    queued.value = try FailedURLs(frontier: frontier)
                        .requeue(keys, where: frontier.modules.isRegistered, &batch)
                    return FrontierStore.Admission()
                } afterFirst: { [self] in
                    for (row, key) in queued.value ?? [] { deliver(row, key) }
                }
                count += queued.value?.count ?? 0
            }
        }
        return count
    }

    /// Commits a change that queues rows of a lane's partition again, and sends them to the lane.
    func requeue(on lane: Int, _ change: @escaping StorePartitions.Change<[DeferredURLs.Row]>)
        async throws(StoreError)
    {
        let queued = Box<[DeferredURLs.Row]>()
        _ = try await admit(to: lane, on: nil) { frontier, batch throws(StoreError) in
            queued.value = try change(frontier, &batch)
            return FrontierStore.Admission()
        } afterFirst: { [self] in
            for (key, row) in queued.value ?? [] { deliver(row, key) }
        }
    }

    /// Gives a queued URL the key of its new priority, and sends it to its lane again.
    func move(_ candidate: Candidate) {
        guard let place = candidate.payload.place else { preconditionFailure("a request without a place") }
        let (row, key) = (frontier.frontierRow(candidate, RequestTries(), notBefore: nil), Box<FrontierKey>())
        submit(to: owner(of: candidate)) { frontier, batch throws(StoreError) in
            try frontier.remove(at: place, &batch)
            key.value = try frontier.enqueue(row, &batch)
            frontier.count(RunCounters(), &batch)
        } then: { [self] in
            if let key = key.value { deliver(row, key) }
            coordinator.removeOutstanding(1)
        }
    }

    private func owner(ofLetter id: UUIDv7) -> Int {
        // Partition 0 takes step inputs, and reports a letter that cannot be read.
        guard partitions.all.count > 1, let work = try? frontier.letters.letter(id)?.work() else { return 0 }
        return partitions.owner(ofHost: work.request.url.host)
    }

    /// The most dead letters that one commit requeues.
    private static let requeuedMax = 256

    /// Sends a requeued URL to its lane. Call it on the store thread.
    private func deliver(_ row: FrontierRow, _ key: FrontierKey) {
        do throws(RowError) {
            let queued = QueuedURL(candidate: try frontier.candidate(row, key))
            deliver(FrontierStore.Admission(queued: [queued], newCount: 1))
        } catch {
            preconditionFailure("a requeued URL of a node that is not registered: \(error)")
        }
    }

    /// Commits a page that has no output, without waiting. It stays outstanding until it is durable.
    func settle(_ page: PageCommit) {
        submit(to: owner(of: page.candidate)) { frontier, batch throws(StoreError) in
            try page.applyEnd(to: frontier, &batch)
        } then: { [self] in
            written(page)
            coordinator.removeOutstanding(1)
        }
    }

    /// Handles a failed step input without waiting: refetches the page that produced it, or else dead-letters
    /// it. In that case `isOver` is called on a store thread.
    func bury(
        _ task: StoredStepInput.Position, _ kind: ErrorKind, _ text: String, delta: RunCounters,
        isOver: @escaping @Sendable () -> Void = {}
    ) {
        let isBuried = Box<Bool>()
        // A drain must wait for the page's transfer.
        coordinator.began()
        partitions.admit(to: 0) { frontier, batch throws(StoreError) in
            let again = try frontier.fallBack(from: task, &batch)
            isBuried.value = again == nil
            if again == nil {
                guard try DeadLetterWriter(frontier).bury(task: task.sequence, kind, text, at: .now(), &batch)
                else {
                    preconditionFailure("an input without a row was given up")
                }
                frontier.counts.counters.errors[kind, default: 0] += 1
            }
            frontier.count(delta, &batch)
            return again ?? FrontierStore.Admission()
        } written: { [self] admission in
            deliver(admission)
        } completion: { [coordinator] result in
            defer { coordinator.ended() }
            if case .failure(let error) = result { return coordinator.end(.failed(.store(error))) }
            if isBuried.value == true { isOver() }
            coordinator.removeOutstanding(1)
        }
    }

    /// Records a failed attempt, and the earliest time for the page's retry.
    func retry(_ page: PageCommit, notBefore: WallClockInstant) {
        submit(to: owner(of: page.candidate)) { frontier, batch throws(StoreError) in
            var candidate = page.candidate
            if let log = page.log(.retried, in: frontier, &batch) {
                candidate.payload.place?.lastLog = log
            }
            try frontier.update(candidate, page.tries, notBefore: notBefore, &batch)
            try page.chargeBudgets(in: frontier, &batch)
            frontier.count(page.delta, &batch)
        } then: { [self] in
            rewriteCookies(of: page)
        }
    }

    /// Stores a host's row.
    func note(_ name: String, _ host: StoredHost) {
        submit(host: name[...]) { _, batch in batch.put(.hosts, Array(name.utf8), host.encoded) }
    }

    /// Stores cookie changes that belong to no page's commit.
    func note(_ changes: CookieChanges) {
        submit { _, batch throws(StoreError) in changes.write(&batch) }
    }

    /// The run's counters as last committed.
    func counts() async -> StoredCounts { await partitions.counts() }

    /// Commits a change without waiting for it, in order with the other changes of `host`. Nil: it touches no
    /// host's rows.
    func submit(host: Substring?, _ change: @escaping StorePartitions.Change<Void>) {
        submit(to: host.map(partitions.owner(ofHost:)) ?? 0, change)
    }

    // MARK: Commits

    private func owner(of candidate: borrowing Candidate) -> Int {
        partitions.all.count == 1 ? 0 : partitions.owner(ofHost: candidate.subject.url.host)
    }

    /// Two partitions can write one cookie, and the older value may land last. Partition 0 therefore writes
    /// its current value again afterwards.
    private func rewriteCookies(of page: PageCommit) {
        if partitions.all.count > 1, let cookies = page.record?.cookies { note(cookies) }
    }

    /// Commits a change and its transfers, and waits for them. `afterFirst` runs once the change itself is
    /// written, on its partition's thread.
    func admit(
        to owner: Int, on executor: (any TaskExecutor)?,
        _ change: @escaping StorePartitions.Change<FrontierStore.Admission>,
        afterFirst: (@Sendable () -> Void)? = nil
    ) async throws(StoreError) -> FrontierStore.Admission {
        let (end, total) = (CommitEnd(), Box<FrontierStore.Admission>())
        // Transfers are submitted only after the first call of `written`.
        let first = Box<@Sendable () -> Void>()
        first.value = afterFirst
        // Before anything is waited for: changes are made in the order of the calls.
        partitions.admit(to: owner, change) { [self] admission in
            deliver(admission)
            if first.value != nil { first.value.take()?() }
        } completion: { result in
            if case .success(let admission) = result { total.value = admission }
            end.tell(result.failure)
        }
        try await end.wait(on: executor)
        return total.value ?? FrontierStore.Admission()
    }

    func submit(
        to owner: Int = 0, _ change: @escaping StorePartitions.Change<Void>,
        then: @escaping @Sendable () -> Void = {}
    ) {
        partitions.submit(to: owner, change) { [coordinator] error in
            if let error { coordinator.end(.failed(.store(error))) } else { then() }
        }
    }
}

extension Result {
    fileprivate var failure: Failure? { if case .failure(let error) = self { error } else { nil } }
}
