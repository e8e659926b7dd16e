internal import Dispatch
import MocraFastPath
import Synchronization

/// A thread that writes a store. While a batch is being written the next one gathers, so one sync
/// serves all who wait for it.
package final class GroupCommitter: Sendable {
    enum Work: Sendable {
        case submission(StoreWriter.Apply, StoreWriter.Then, StoreWriter.Series?)
        case body(@Sendable () -> Void)
        /// Refuses the client's later submissions.
        case leave(@Sendable () -> Void)
        /// Ends the thread.
        case end(@Sendable () -> Void)
    }

    struct Job: Sendable {
        let client: CommitClient
        let work: Work
        var timing: StoreWriter.Timing = .now
    }

    /// Tells whether runs or tasks arrive so quickly that other changes can share their syncs.
    private struct AcceptanceRhythm {
        /// The longest interval between two acceptances of a series.
        let gapMs: Int
        var seriesEnd: LoopInstant = LoopInstant(nanoseconds: 0)
        var isSeries: Bool = false

        mutating func add() {
            let now = LoopInstant.now()
            isSeries = now < exchange(&seriesEnd, with: now.advanced(byMs: gapMs))
        }

        mutating func expectsMore() -> Bool {
            isSeries = isSeries && LoopInstant.now() < seriesEnd
            return isSeries
        }
    }

    private struct State {
        var jobs: [Job] = []
        /// Whether the thread is working or has been woken.
        var isAwake = false
        var isEnded = false
        /// Whether one of the jobs must not wait for more.
        var isDue: Bool = false
        /// Whether the thread waits for `due`, and nobody has signalled that yet.
        var isLingering: Bool = false
        /// Whether one of the jobs waits for the next acceptance, and so for no longer than `shareMs`.
        var isSharing: Bool = false
        var acceptances: AcceptanceRhythm

        /// Returns whether the thread must be woken, or its lingering ended.
        mutating func add(_ job: Job) -> (wakes: Bool, hurries: Bool) {
            let isFull = jobs.count + 1 >= GroupCommitter.lingerJobsMax
            switch job.timing {
            case .acceptance:
                acceptances.add()
                isDue = true
            case .soon: isDue = isDue || isFull
            case .withOthers where isDue || jobs.contains { $0.timing == .soon && $0.client === job.client }:
                break
            case .now, .withOthers:
                // A wait that has begun for `soon` jobs cannot be shortened.
                if case .submission = job.work, !isFull, isSharing || !isLingering, acceptances.expectsMore()
                {
                    isSharing = true
                } else {
                    isDue = true
                }
            case .withNext: break
            }
            jobs.append(job)
            return (
                job.timing != .withNext && !exchange(&isAwake, with: true),
                isDue && exchange(&isLingering, with: false)
            )
        }
    }

    /// With this many jobs, a write's fixed cost is a small part of each.
    private static let lingerJobsMax: Int = 64

    /// How long submissions gather when a busy crawl allows it.
    private let gatherUs: UInt32
    /// The longest wait of a job whose timing is `soon`.
    private let lingerMs: Int
    /// The longest wait of any other job for the next acceptance.
    private let shareMs: Int
    private let due: DispatchSemaphore = DispatchSemaphore(value: 0)
    let mayGather = Atomic<Bool>(false)
    private let state: Mutex<State>
    /// How many jobs wait, readable without the lock.
    private let waiting = Atomic<Int>(0)
    private let thread = NamedThread(name: "mocra-store")
    private let rounds: CommitRounds

    var path: String { rounds.store.path }

    /// Starts the thread. `onFailure` is called once, at the first write that fails.
    ///
    /// - Parameter keptBytesMax: The most memory that the thread keeps between batches.
    package init(
        _ store: any Store, batchBytesMax: Int = 4 << 20, keptBytesMax: Int = .max, gatherUs: UInt32 = 10_000,
        lingerMs: Int = 200, shareMs: Int = 2,
        onFailure: @escaping @Sendable (StoreError) -> Void = { _ in }
    ) {
        precondition(batchBytesMax > 0)
        self.gatherUs = gatherUs
        self.lingerMs = lingerMs
        self.shareMs = shareMs
        state = Mutex(State(acceptances: AcceptanceRhythm(gapMs: 5 * shareMs)))
        rounds = CommitRounds(store, batchBytesMax: batchBytesMax, onFailure: onFailure)
        rounds.keptBytesMax = keptBytesMax
    }

    deinit { thread.stop() }

    /// Queues a job. Returns false if the thread has ended.
    func push(_ job: Job) -> Bool {
        let action = state.withLock { state -> (wakes: Bool, hurries: Bool)? in
            if state.isEnded { return nil }
            defer { waiting.store(state.jobs.count, ordering: .relaxed) }
            return state.add(job)
        }
        guard let (wakes, hurries) = action else { return false }
        // A thread that is at work looks for more before it sleeps, so only the first of many wakes it.
        if wakes { thread.post { self.work() } }
        if hurries { due.signal() }
        return true
    }

    func hurry() {
        let hurries = state.withLock { state in
            state.isDue = !state.jobs.isEmpty
            return exchange(&state.isLingering, with: false)
        }
        if hurries { due.signal() }
    }

    private func work() {
        rounds.lookout.woke(byMail: true)
        while take() {
            if let ended = rounds.run(takeMore: { self.takeWaiting() }) { return end(ended) }
            // A backlog needs no gathering, and a thread that has one must not rest.
            if mayGather.exchange(false, ordering: .relaxed), waiting.load(ordering: .relaxed) < 32 {
                thread.pause(us: gatherUs)
            }
        }
    }

    /// Takes the waiting jobs, spinning briefly if there are none. False if the thread should sleep.
    private func take() -> Bool {
        if waiting.load(ordering: .relaxed) == 0, rounds.lookout.isDue { rounds.lookout.ended(found: look()) }
        let (isAwake, waitMs) = state.withLock { state -> (Bool, Int?) in
            state.isAwake = !state.jobs.isEmpty
            state.isLingering = state.isAwake && !state.isDue
            return (state.isAwake, !state.isLingering ? nil : state.isSharing ? shareMs : lingerMs)
        }
        if let waitMs { linger(ms: waitMs) }
        return isAwake && takeWaiting()
    }

    private func linger(ms: Int) {
        guard due.wait(timeout: .now() + .milliseconds(ms)) == .timedOut else { return }
        // A signal that is on its way must not end the next wait.
        if !state.withLock({ exchange(&$0.isLingering, with: false) }) { due.wait() }
    }

    private func takeWaiting() -> Bool {
        guard waiting.load(ordering: .relaxed) > 0 else { return false }
        return state.withLock { state in
            swap(&state.jobs, &rounds.jobs)
            (state.isDue, state.isSharing) = (false, false)
            waiting.store(0, ordering: .relaxed)
            return !rounds.jobs.isEmpty
        }
    }

    private func look() -> Bool {
        let end = CommitRounds.nanoseconds() + CommitRounds.lookNanosecondsMax
        repeat {
            if waiting.load(ordering: .relaxed) > 0 { return true }
        } while CommitRounds.nanoseconds() < end
        return false
    }

    /// Refuses what came after the end, and stops the thread.
    private func end(_ first: @Sendable () -> Void) {
        let late = state.withLock { state in
            state.isEnded = true
            defer { state.jobs = [] }
            return rounds.jobs + state.jobs
        }
        rounds.jobs = []
        for job in late {
            switch job.work {
            case .submission(_, let then, _): then(.closed(path: path))
            case .body(let body), .leave(let body), .end(let body): body()
            }
        }
        thread.stop()
        first()
    }
}

/// One `StoreWriter` as its committer knows it.
///
/// Guard of `@unchecked Sendable`: only the committer's thread touches the variables.
final class CommitClient: @unchecked Sendable {
    let isDurable: Bool
    /// The run whose prefix the client's keys get.
    let run: RunStore?
    let diskGuard: DiskGuard?
    let statistics = Mutex(StoreWriterStatistics())
    /// Submissions that wait for the current batch.
    fileprivate var pendingCount = 0
    /// One of its jobs waits for the next round, so all later ones must.
    fileprivate var isDeferred = false
    fileprivate var hasLeft = false
    /// Its first submission also stores the run's number, so that no row is ever without one.
    fileprivate var hasStoredNumber = false

    init(isDurable: Bool, run: RunStore?, diskGuard: DiskGuard?) {
        self.isDurable = isDurable
        self.run = run
        self.diskGuard = diskGuard
    }
}

/// Builds and writes the batches.
///
/// Guard of `@unchecked Sendable`: used on the committer's thread only.
private final class CommitRounds: @unchecked Sendable {
    private typealias Series = StoreWriter.Series

    private struct Outcome {
        let client: CommitClient
        let then: StoreWriter.Then
        /// The submission's own error. Nil: it shares the fate of the batch.
        var error: StoreError?
    }

    /// The last submissions in the batch, whose series is not finished.
    private struct OpenSeries {
        let series: StoreWriter.Series
        let client: CommitClient
        let start: StoreBatch.Mark
        let firstOutcome: Int
    }

    /// The longest spin for new jobs. It is about what a wake-up costs both threads together.
    static let lookNanosecondsMax: UInt64 = 50_000

    let store: any Store
    var lookout = MailboxSpin()
    var keptBytesMax: Int = .max
    var jobs: [GroupCommitter.Job] = []
    private let batchBytesMax: Int
    private let onFailure: @Sendable (StoreError) -> Void
    /// Jobs that must see the current batch written. They wait for the next round rather than end the batch,
    /// so that one run's read does not cost the others a sync.
    private var deferred: [GroupCommitter.Job] = []
    private var batch = StoreBatch()
    private var outcomes: [Outcome] = []
    private var open: OpenSeries?
    private var failure: StoreError?
    private var hasUnsyncedWrites = false

    init(_ store: any Store, batchBytesMax: Int, onFailure: @escaping @Sendable (StoreError) -> Void) {
        self.store = store
        self.batchBytesMax = batchBytesMax
        self.onFailure = onFailure
    }

    /// Runs the jobs that were taken, and those that arrive meanwhile as long as the batch is not large.
    /// At an `end` job it returns that job's callback, and leaves the later jobs in `jobs`.
    func run(takeMore: () -> Bool) -> (@Sendable () -> Void)? {
        if let ended = runJobs() { return ended }
        while true {
            while deferred.isEmpty, !batch.isEmpty || open != nil, takeMore() {
                if let ended = runJobs() { return ended }
            }
            write()
            if deferred.isEmpty { return nil }
            for job in deferred { job.client.isDeferred = false }
            _ = takeMore()
            jobs.insert(contentsOf: deferred, at: 0)
            deferred.removeAll(keepingCapacity: true)
            if let ended = runJobs() { return ended }
        }
    }

    private func runJobs() -> (@Sendable () -> Void)? {
        for index in jobs.indices {
            let client = jobs[index].client
            switch jobs[index].work {
            case .submission(let apply, let then, let series) where !client.isDeferred:
                add(apply, then, in: series, from: client)
            case .body(let body) where !client.isDeferred && client.pendingCount == 0: body()
            case .leave(let left) where !client.isDeferred && client.pendingCount == 0:
                client.hasLeft = true
                left()
            case .end(let ended) where deferred.isEmpty:
                write()
                syncAtEnd(for: client)
                jobs.removeFirst(index + 1)
                return ended
            case .submission, .body, .leave, .end:
                client.isDeferred = true
                deferred.append(jobs[index])
            }
        }
        jobs.removeAll(keepingCapacity: true)
        return nil
    }

    private func add(
        _ apply: StoreWriter.Apply, _ then: @escaping StoreWriter.Then, in series: StoreWriter.Series?,
        from client: CommitClient
    ) {
        if let open, open.series !== series || outcomes.count - open.firstOutcome == Series.lengthMax {
            finishSeries()
        }
        client.pendingCount += 1
        if let error = client.hasLeft ? .closed(path: store.path) : failure {
            return outcomes.append(Outcome(client: client, then: then, error: error))
        }
        if !exchange(&client.hasStoredNumber, with: true) { client.run?.putNumber(&batch) }
        let mark = batch.mark
        if open == nil, let series {
            open = OpenSeries(series: series, client: client, start: mark, firstOutcome: outcomes.count)
        }
        batch.beginChanges(under: client.run?.prefix)
        do throws(StoreError) {
            try apply(&batch)
            client.run?.noteChanges(to: batch.changedTables)
            outcomes.append(Outcome(client: client, then: then))
        } catch {
            let failed = open.take()
            batch.rewind(to: failed?.start ?? mark)
            for index in (failed?.firstOutcome ?? outcomes.count)..<outcomes.count {
                outcomes[index].error = error
            }
            outcomes.append(Outcome(client: client, then: then, error: error))
        }
        if batch.byteCount >= batchBytesMax { write() }
    }

    private func finishSeries() {
        guard let open = open.take() else { return }
        open.series.finish(&batch)
        open.client.run?.noteChanges(to: batch.changedTables)
    }

    /// Writes the batch and tells all who wait. Without changes nothing is written.
    private func write() {
        finishSeries()
        if !batch.isEmpty { writeBatch() }
        for outcome in outcomes {
            let error = outcome.error ?? failure
            outcome.client.pendingCount = 0
            outcome.client.statistics.withLock { statistics in
                statistics.submissions += 1
                if error != nil { statistics.failures += 1 }
            }
            outcome.then(error)
        }
        outcomes.removeAll(keepingCapacity: true)
    }

    private func writeBatch() {
        let isDurable = outcomes.contains { $0.error == nil && $0.client.isDurable }
        let start = Self.nanoseconds()
        do throws(StoreError) {
            try store.write(batch, durably: isDurable)
            hasUnsyncedWrites = !isDurable
        } catch {
            failure = error
            onFailure(error)
        }
        let end = Self.nanoseconds()
        let first = outcomes.first { $0.client.run != nil } ?? outcomes.first
        first?.client.statistics.withLock { statistics in
            statistics.writeNanoseconds += end - start
            statistics.writeTimes.add(us: Int((end - start) / 1_000))
            guard failure == nil else { return }
            statistics.writes += 1
            if isDurable { statistics.syncs += 1 }
            statistics.bytes += batch.byteCount
            statistics.records += batch.count
            statistics.largestBatchBytes = max(statistics.largestBatchBytes, batch.byteCount)
            statistics.largestBatchSubmissions = max(
                statistics.largestBatchSubmissions, outcomes.count { $0.error == nil })
        }
        batch.removeAll(keptBytesMax: keptBytesMax)
        first?.client.diskGuard?.look(at: end)
    }

    /// One sync for all batches that had none. A failure shows only in the statistics, since async mode
    /// promises nothing against a power cut.
    private func syncAtEnd(for client: CommitClient) {
        guard failure == nil, hasUnsyncedWrites else { return }
        do throws(StoreError) {
            try store.write(StoreBatch(), durably: true)
            client.statistics.withLock { $0.syncs += 1 }
        } catch {
            failure = error
            client.statistics.withLock { $0.failures += 1 }
        }
    }

    /// The monotonic time. It uses `LoopInstant`, because in a target with several C modules the compiler
    /// attributes `timespec` to a module other than Glibc.
    static func nanoseconds() -> UInt64 { LoopInstant.now().nanoseconds }
}
