// A run that is kept: what lanes ask of its store, each request one change that happens whole or not at all.
// Must not know sockets or modules; what a change consists of is FrontierStore's.

import MocraFastPath
import Synchronization

/// The store of a run as its lanes see it.
///
/// Isolation: every function may be called from any thread; the changes run on the store's writer thread in
/// the order of the calls.
final class DurableRun: Sendable {
    typealias Candidate = FrontierStore.Candidate

    /// What a lane is told of the queue rows of its hosts, in the order in which the store's writer did it.
    enum Delivery: Sendable {
        /// Committed as new, or under a smaller depth from now on.
        case queued([FrontierStore.Queued])
        /// The response to the lane's query.
        case result(FrontierStore.QueryResult)
    }

    /// What a page came to, all of which is committed together.
    struct Completion: Sendable {
        var candidate: Candidate
        var tries: RequestTries
        var settlement: FrontierStore.Settlement
        /// Nil: it ended without a fetch.
        var record: FetchRecord?
        var items = ItemBatch()
        /// What it led to, with the reason where a URL is not to be taken.
        var found: [(candidate: Candidate, refusal: SkipReason?)] = []
        /// URLs beside these that its lane knew.
        var known = 0
        var tasks: [StoredTask] = []
        var parts: [JoinPart] = []
        /// For nodes that start once.
        var followers: [StoredTask] = []
        /// What waits for a person.
        var held: [HeldInput] = []
        /// What is known of its host, where its budget changed.
        var host: (name: String, row: StoredHost)?
        /// What its lane counted beside.
        var delta = RunCounters()
    }

    /// What a commit made of what a page led to.
    struct Commit: Sendable {
        /// Already delivered to their lanes.
        var queued: [FrontierStore.Queued] = []
        var refusedStarts: [(candidate: Candidate, reason: SkipReason)] = []
        /// The rows of `tasks`, in order.
        var tasks: [StoredTask.Place] = []
        /// What `parts` and `followers` started.
        var started: [(task: StoredTask, place: StoredTask.Place)] = []
    }

    let writer: StoreWriter
    let frontier: FrontierStore
    let outbox: Outbox
    /// Nil for a store that is on no disk.
    let intake: DiskIntake?
    let suspensions = SuspensionMeter()
    private let coordinator: RunCoordinator
    /// What a change met half way. Its counts are not taken back, so nothing may be written after it.
    private let fault = Mutex<StoreError?>(nil)
    /// The lanes' mailboxes, by lane.
    private let lanes = Mutex<[@Sendable (Delivery) -> Void]>([])

    init(
        writer: StoreWriter, frontier: FrontierStore, outbox: Outbox, intake: DiskIntake?,
        coordinator: RunCoordinator
    ) {
        self.writer = writer
        self.frontier = frontier
        self.outbox = outbox
        self.intake = intake
        self.coordinator = coordinator
    }

    // MARK: Lanes

    /// Says where what is queued goes. Before the first change; with none at the end, since lanes know the
    /// run.
    func connect(_ lanes: [@Sendable (Delivery) -> Void]) {
        self.lanes.withLock { $0 = lanes }
    }

    /// Runs a lane's query after the changes that were submitted before it.
    func read(_ query: FrontierStore.Query, for lane: Int) {
        writer.perform { [self] in
            let lanes = lanes.withLock { $0 }
            guard lane < lanes.count else { return }
            let isOwn = { (url: WebURL) in RunContext.lane(of: url, count: lanes.count) == lane }
            do throws(StoreError) {
                lanes[lane](.result(try frontier.run(query, isOwn: lanes.count > 1 ? isOwn : nil)))
            } catch {
                coordinator.end(.failed(.store(error)))
            }
        }
    }

    /// On the writer's thread, so that a lane hears of commits and readings in their order. New URLs are
    /// outstanding before the page that led to them is not.
    private func deliver(_ admission: FrontierStore.Admission) {
        guard !admission.queued.isEmpty else { return }
        coordinator.addOutstanding(admission.newCount)
        let lanes = lanes.withLock { $0 }
        guard lanes.count > 1 else {
            lanes.first?(.queued(admission.queued))
            return
        }
        var batches: [[FrontierStore.Queued]] = Array(repeating: [], count: lanes.count)
        for queued in admission.queued {
            batches[RunContext.lane(of: queued.url, count: lanes.count)].append(queued)
        }
        for (lane, batch) in batches.enumerated() where !batch.isEmpty { lanes[lane](.queued(batch)) }
    }

    // MARK: Changes

    /// Commits a page with everything that it led to; returns once that is durable. `executor`: the caller's.
    ///
    /// Errors: `StoreError`, after which the run can only end.
    func complete(
        _ completion: Completion, on executor: (any TaskExecutor)?
    ) async throws(StoreError) -> Commit {
        let result = Box<Commit>()
        let items = Box<UInt64>()
        let admission = Box<FrontierStore.Admission>()
        try await commit(on: executor) { [frontier] batch throws(StoreError) in
            var commit = Commit()
            let log = try Self.settle(completion, in: frontier, &batch)
            let admitted = try frontier.admit(
                completion.found, known: completion.known, parentLog: log, &batch)
            commit.refusedStarts = admitted.refusedStarts
            commit.queued = admitted.queued
            admission.value = admitted
            for task in completion.tasks {
                commit.tasks.append(frontier.putTask(task, parentLog: log, &batch))
            }
            if !completion.parts.isEmpty || !completion.followers.isEmpty {
                let start = try frontier.workflow.change(&batch) { rows throws(StoreError) in
                    try rows.take(completion.parts, completion.followers)
                }
                if start.late > 0 { frontier.counts.counters.skips[.late, default: 0] += start.late }
                commit.started = start.tasks.map { ($0, frontier.putTask($0, parentLog: log, &batch)) }
            }
            if !completion.held.isEmpty { try frontier.hold(completion.held, parentLog: log, &batch) }
            if !completion.items.isEmpty { items.value = frontier.putItems(completion.items, &batch) }
            frontier.count(completion.delta, &batch)
            result.value = commit
        } then: { [self] in
            if let admitted = admission.value { deliver(admitted) }
            if !completion.held.isEmpty { suspensions.began(completion.held) }
            if let sequence = items.value { outbox.push(sequence, completion.items) }
        }
        guard let commit = result.value else { preconditionFailure("a commit that did not run succeeded") }
        return commit
    }

    /// Commits requests of a node's input, and with the last ones that the input is dealt with. Returns the
    /// starts that were refused.
    func complete(
        _ task: StoredTask.Place, isLast: Bool, found: [(candidate: Candidate, refusal: SkipReason?)],
        known: Int,
        origins: [String], module: Int, delta: RunCounters, on executor: (any TaskExecutor)?
    ) async throws(StoreError) -> [(candidate: Candidate, reason: SkipReason)] {
        let result = Box<FrontierStore.Admission>()
        try await commit(on: executor) { [frontier] batch throws(StoreError) in
            let admission = try frontier.admit(found, known: known, parentLog: task.parentLog, &batch)
            if !origins.isEmpty { frontier.putOrigins(origins, module: module, &batch) }
            if isLast { batch.delete(.tasks, StoredTask.key(task.sequence)) }
            frontier.count(delta, &batch)
            result.value = admission
        } then: { [self] in
            if let admission = result.value { deliver(admission) }
        }
        guard let admission = result.value else { preconditionFailure("a commit that did not run succeeded") }
        return admission.refusedStarts
    }

    /// Takes URLs in that no page led to. `isAgain`: also those that were dealt with.
    ///
    /// Errors: `StoreError`, after which the run can only end.
    func add(
        _ found: [(candidate: Candidate, refusal: SkipReason?)], known: Int, isAgain: Bool
    ) async throws(StoreError) -> FrontierStore.Admission {
        let result = Box<FrontierStore.Admission>()
        try await commit(on: nil) { [frontier] batch throws(StoreError) in
            var admission = FrontierStore.Admission()
            if isAgain {
                for (candidate, refusal) in found {
                    _ = try frontier.admitAgain(candidate, refusal, &batch, &admission)
                }
            } else {
                admission = try frontier.admit(found, known: known, parentLog: 0, &batch)
            }
            frontier.count(RunCounters(), &batch)
            result.value = admission
        } then: { [self] in
            if let admission = result.value { deliver(admission) }
        }
        return result.value ?? FrontierStore.Admission()
    }

    /// As `FrontierStore.fallbackGates`.
    func fallbackGates(of module: String, resets: Bool) async throws(StoreError) -> [String: Int] {
        let used = Box<[String: Int]>()
        try await commit(on: nil) { [frontier] batch throws(StoreError) in
            used.value = try frontier.fallbackGates(of: module, resets: resets, &batch)
        } then: {
        }
        return used.value ?? [:]
    }

    /// Starts what waits of the workflows, since nothing else is left to do; `begin` gets it once it is
    /// committed. What waits for a person comes first: more may come of it.
    func takeRest(
        _ rest: WorkflowRest, _ begin: @escaping @Sendable ([(StoredTask, StoredTask.Place)]) -> Void
    ) {
        guard suspensions.waiting == 0 else {
            return release(.due(.now())) { [self] release, tasks in
                guard release != nil, suspensions.waiting == 0, tasks.isEmpty else { return begin(tasks) }
                takeRest(rest, begin)
            }
        }
        let started = Box<[(StoredTask, StoredTask.Place)]>()
        submit { frontier, batch throws(StoreError) in
            // Nobody else changes anything now, so the store has all rows.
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

    /// Lets inputs go on that waited for a person; `then` gets what starts once that is committed, or nil
    /// when the store failed, which ends the run.
    func release(
        _ choice: HeldChoice,
        _ then: @escaping @Sendable (HeldRelease?, [(StoredTask, StoredTask.Place)]) -> Void
    ) {
        let released = Box<(HeldRelease, [(StoredTask, StoredTask.Place)])>()
        writer.submit { [self] batch throws(StoreError) in
            try apply(
                { batch throws(StoreError) in released.value = try frontier.release(choice, &batch) }, &batch)
        } then: { [self] error in
            if let error { coordinator.end(.failed(.store(error))) }
            guard error == nil, let (release, tasks) = released.value else { return then(nil, []) }
            suspensions.ended(release, of: choice)
            then(release, tasks)
        }
    }

    /// The inputs that wait for a person, by their numbers.
    func held() async throws(StoreError) -> [Int: HeldInput] {
        let result = await withCheckedContinuation { continuation in
            let isRunning = writer.perform { [frontier] in continuation.resume(returning: frontier.held()) }
            if !isRunning { continuation.resume(returning: .success([:])) }
        }
        return try result.get()
    }

    /// Queues what dead letters hold again, each exactly once, and hands it to the lanes; `begin` gets
    /// inputs, on the writer's thread.
    ///
    /// Errors: for a letter that cannot be read, or whose node the run does not have; those before it are
    /// done.
    func requeue(
        _ ids: [UUIDv7], _ begin: @escaping @Sendable ([(StoredTask, StoredTask.Place)]) -> Void
    ) async throws(StoreError) -> DeadLetterChange {
        var change = DeadLetterChange()
        for start in stride(from: 0, to: ids.count, by: Self.requeuedMax) {
            let part = ids[start..<min(start + Self.requeuedMax, ids.count)]
            let taken = Box<[Result<FrontierStore.Requeued?, StoreError>]>()
            try await commit(on: nil) { [frontier] batch throws(StoreError) in
                // A letter that is damaged is no fault of the run.
                taken.value = part.map { frontier.take($0, &batch) }
            } then: { [self] in
                for case .success(let requeued?) in taken.value ?? [] {
                    switch requeued {
                    case .request(let row, let key): deliver(row, key)
                    case .input(let task, let place): begin([(task, place)])
                    case .known: break
                    }
                }
            }
            frontier.letters.settled(part)
            for (id, result) in zip(part, taken.value ?? []) {
                if try result.get() == nil { change.gone.append(id) } else { change.done.append(id) }
            }
        }
        return change
    }

    /// Letters that one commit takes out.
    private static let requeuedMax = 256

    /// On the writer's thread.
    private func deliver(_ row: FrontierRow, _ key: FrontierKey) {
        do throws(RowError) {
            let queued = FrontierStore.Queued(candidate: try frontier.candidate(row, key))
            deliver(FrontierStore.Admission(queued: [queued], newCount: 1))
        } catch {
            preconditionFailure("a requeued URL of a node that is not registered: \(error)")
        }
    }

    /// Settles a page that led to nothing. Does not wait; the page counts as outstanding until it is durable.
    func settle(_ completion: Completion) {
        submit { frontier, batch throws(StoreError) in
            _ = try Self.settle(completion, in: frontier, &batch)
            frontier.count(completion.delta, &batch)
        } then: { [coordinator] in
            coordinator.removeOutstanding(1)
        }
    }

    /// Gives up an input that its node made no requests of, or asks the page again that it came from; waits
    /// as little as `settle`. `isOver` is called, on the writer's thread, when it was given up.
    func bury(
        _ task: StoredTask.Place, _ kind: ErrorKind, _ text: String, delta: RunCounters,
        isOver: @escaping @Sendable () -> Void = {}
    ) {
        let again = Box<FrontierStore.Admission>()
        submit { frontier, batch throws(StoreError) in
            again.value = try frontier.fallBack(from: task, &batch)
            if again.value == nil {
                guard try frontier.bury(task: task.sequence, kind, text, at: .now(), &batch) else {
                    preconditionFailure("an input without a row was given up")
                }
                frontier.counts.counters.errors[kind, default: 0] += 1
            }
            frontier.count(delta, &batch)
        } then: { [self] in
            if let again = again.value { deliver(again) } else { isOver() }
            coordinator.removeOutstanding(1)
        }
    }

    /// Notes that a page is tried again, not before so long.
    func retry(_ completion: Completion, notBefore: WallClockInstant) {
        submit { frontier, batch throws(StoreError) in
            var candidate = completion.candidate
            if let log = Self.log(completion, .retried, in: frontier, &batch) {
                candidate.payload.place?.lastLog = log
            }
            try frontier.update(candidate, completion.tries, notBefore: notBefore, &batch)
            if let (name, row) = completion.host { batch.put(.hosts, Array(name.utf8), row.encoded) }
            frontier.count(completion.delta, &batch)
        }
    }

    /// Remembers what is known of a host.
    func note(_ name: String, _ host: StoredHost) {
        submit { _, batch throws(StoreError) in batch.put(.hosts, Array(name.utf8), host.encoded) }
    }

    /// Writes down what an answer beside the pages did to cookies.
    func note(_ changes: CookieChanges) {
        submit { _, batch throws(StoreError) in changes.write(&batch) }
    }

    /// The numbers of the run as last committed.
    func counts() async -> StoredCounts {
        await withCheckedContinuation { continuation in
            let isRunning = writer.perform { [frontier] in continuation.resume(returning: frontier.counts) }
            // Once the writer has ended nobody changes them.
            if !isRunning { continuation.resume(returning: frontier.counts) }
        }
    }

    /// `then` runs before whoever waits goes on, in the order of the commits.
    private func commit(
        on executor: (any TaskExecutor)?,
        _ apply: @escaping @Sendable (inout StoreBatch) throws(StoreError) -> Void,
        then: @escaping @Sendable () -> Void
    ) async throws(StoreError) {
        let end = CommitEnd()
        // Before anything is waited for: changes are made in the order of the calls.
        writer.submit { batch throws(StoreError) in
            try self.apply(apply, &batch)
        } then: { error in
            if error == nil { then() }
            end.tell(error)
        }
        // Without a preference the caller would go on by way of the shared pool: one more thread to wake.
        let failure =
            if let executor {
                await withTaskExecutorPreference(executor) { await end.wait() }
            } else {
                await end.wait()
            }
        if let failure { throw failure }
    }

    /// Commits a change without waiting for it.
    func submit(
        _ apply: @escaping @Sendable (FrontierStore, inout StoreBatch) throws(StoreError) -> Void,
        then: @escaping @Sendable () -> Void = {}
    ) {
        writer.submit { [self] batch throws(StoreError) in
            try self.apply({ batch throws(StoreError) in try apply(frontier, &batch) }, &batch)
        } then: { [coordinator] error in
            if let error { coordinator.end(.failed(.store(error))) } else { then() }
        }
    }

    private func apply(
        _ change: (inout StoreBatch) throws(StoreError) -> Void, _ batch: inout StoreBatch
    ) throws(StoreError) {
        if let fault = fault.withLock({ $0 }) { throw fault }
        do throws(StoreError) {
            try change(&batch)
            let ledger = frontier.counts.ledger
            guard ledger.isBalanced else {
                // Nothing of it is written: what the disk has stays right.
                coordinator.end(.failed(.ledger(ledger)))
                throw .closed(path: frontier.store.path)
            }
        } catch {
            fault.withLock { $0 = error }
            throw error
        }
    }

    // MARK: Parts of changes

    /// Says the number of the log row, or of the last one where this end has none.
    private static func settle(
        _ completion: Completion, in frontier: FrontierStore, _ batch: inout StoreBatch
    ) throws(StoreError) -> UInt64 {
        guard let place = completion.candidate.payload.place else {
            preconditionFailure("a request without a place in the store was settled")
        }
        let end: LogRow.End
        switch completion.settlement {
        case .done: end = .done
        case .filtered(let reason):
            end = .filtered
            if reason == .trap {
                DeferredURLs(frontier: frontier).add(completion.candidate, at: place.key, &batch)
            }
        case .dead(let kind):
            end = .dead
            try frontier.addLetter(
                completion.candidate, kind, completion.record, tries: completion.tries, &batch)
        }
        let log = log(completion, end, in: frontier, &batch) ?? frontier.lastLog(place)
        try frontier.settle(
            completion.candidate.payload.request, at: place, identity: completion.candidate.identity,
            depth: completion.candidate.depth,
            completion.settlement, log: log, &batch)
        if let (name, row) = completion.host { batch.put(.hosts, Array(name.utf8), row.encoded) }
        if end != .filtered, completion.tries.starts > 0 { frontier.counts.fetched += 1 }
        if completion.settlement == .done, let record = completion.record, record.status > 0 {
            frontier.count(page: record)
        }
        return log
    }

    private static func log(
        _ completion: Completion, _ end: LogRow.End, in frontier: FrontierStore, _ batch: inout StoreBatch
    ) -> UInt64? {
        guard let record = completion.record, let place = completion.candidate.payload.place else {
            return nil
        }
        let candidate = completion.candidate
        var row = LogRow(
            end: end, at: record.at,
            node: frontier.modules.number(
                module: candidate.payload.moduleIndex, node: candidate.payload.nodeIndex),
            url: candidate.url.href)
        row.status = record.status
        row.error = record.error
        row.bytes = record.bytes
        row.wireBytes = record.wireBytes
        row.fetchMs = record.fetchMs
        row.depth = candidate.depth
        row.attempt = completion.tries.starts
        row.message = record.message
        frontier.counts.receivedBytes += record.wireBytes
        record.cookies?.write(&batch)
        return frontier.log(row, of: place, &batch)
    }
}

/// How a commit ended, on its way from the writer's thread to whoever waits for that.
private final class CommitEnd: Sendable {
    private enum State: Sendable {
        case running
        case awaited(Awaiter<StoreError?>)
        case over(StoreError?)
    }

    private let state = Mutex(State.running)

    func tell(_ error: StoreError?) {
        let awaiter = state.withLock { state -> Awaiter<StoreError?>? in
            if case .awaited(let awaiter) = state { return awaiter }
            state = .over(error)
            return nil
        }
        awaiter?.resume(error)
    }

    func wait() async -> StoreError? {
        await Awaiter.wait { awaiter in
            let known = state.withLock { state -> StoreError?? in
                if case .over(let error) = state { return .some(error) }
                state = .awaited(awaiter)
                return nil
            }
            if let error = known { awaiter.resume(error) }
        }
    }
}

/// A result on its way from the writer's thread to whoever waits for the commit.
///
/// Guard of `@unchecked Sendable`: written before the commit is answered, read after.
final class Box<Value: Sendable>: @unchecked Sendable {
    var value: Value?
}
