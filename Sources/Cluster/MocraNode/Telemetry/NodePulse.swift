import Logging
import MocraEngine
import MocraFastPath
import Synchronization

/// Samples a node's active runs once a second, and sums all runs since the process started. Readers get the
/// latest sample, so they cost the runs nothing.
///
/// Isolation: any thread.
final class NodePulse: Sendable {
    /// The latest sample of an active run.
    struct Run: Sendable {
        var modules: String
        var account: String
        /// The names of the item sinks. Never a path or a URL, which could contain a run's id or a secret.
        var sinkNames: [String]
        var archiveNames: [String] = []
        /// The name of the run's job.
        var name: String?
        /// By sink, why it says that its deliveries are failing.
        var reportedErrors: [String: String] = [:]
        var progress = RunProgress()
        var pause: IntakePause?
        /// The estimated remaining time, as text; nil without an estimate.
        var forecast: String?
        /// Updated only every `looksPerCount` samples, because counting reads them all.
        var deadLetters = 0
        /// The rate since the previous sample.
        var pagesPerSecond = 0.0

        var sinks: [(String, SinkProgress)] { Array(zip(sinkNames, progress.sinks)) }

        /// By sink, why it takes no data.
        var outputErrors: [String: String] { stalls.merging(reportedErrors) { $1 } }

        /// The sinks for which items or pages have waited too long, whatever they report.
        var stalls: [String: String] {
            var stalls: [String: String] = [:]
            for (name, sink) in sinks where sink.isStalled {
                stalls[name] = "sink \(name) has accepted no item for \(HumanText.duration(ms: sink.idleMs))"
            }
            for name in archiveNames where progress.archives.isStalled {
                stalls[name] =
                    "sink \(archiveNames.joined(separator: " or ")) has accepted no page for "
                    + HumanText.duration(ms: progress.archives.idleMs)
            }
            return stalls
        }

        /// What keeps the run from fetching or finishing, if anything.
        var waitsFor: String? {
            if let fault = RunActivity(self).fault { return fault }
            if progress.ledger.queued + progress.ledger.leased == 0 {
                guard let (name, sink) = sinks.max(by: { $0.1.waitingBytes < $1.1.waitingBytes }),
                    sink.waitingBytes > 0
                else { return nil }
                return "sink \(name) has \(sink.waitingBytes) bytes of items left to write"
            }
            guard progress.inFlight == 0, let nextMs = progress.nextMs, nextMs >= Self.longMs else {
                return nil
            }
            return "all hosts are delayed for \(HumanText.duration(ms: nextMs)): see GET /frontier"
        }

        /// Adds another shard of the same run.
        mutating func add(_ other: Run) {
            progress.add(other.progress)
            progress.elapsedMs = max(progress.elapsedMs, other.progress.elapsedMs)
            for (index, sink) in zip(progress.sinks.indices, other.progress.sinks) {
                progress.sinks[index].waitingBytes += sink.waitingBytes
                progress.sinks[index].idleMs = max(progress.sinks[index].idleMs, sink.idleMs)
            }
            progress.backlog = other.progress.backlog?.adding(progress.backlog) ?? progress.backlog
            (pause, forecast) = (pause ?? other.pause, nil)
            deadLetters += other.deadLetters
            pagesPerSecond += other.pagesPerSecond
        }

        /// A shorter wait may be a host's normal delay. Units: milliseconds.
        private static let longMs = 15_000
    }

    private struct Watched {
        let engine: Engine
        var run: Run
        var forecast: ForecastMachine
        /// The baseline for the run's persistent counters. If nil, a resumed run's first sample sets it.
        var counted: RunProgress?
        var lookedAt: LoopInstant
    }

    private struct State {
        var runs: [String: Watched] = [:]
        /// The keys in `runs` of each sharded run.
        var parts: [String: Set<String>] = [:]
        /// By run, as `Run.reportedErrors`. A sink can fail before the run's engines have begun.
        var outputErrors: [String: [String: String]] = [:]
        /// By key in `runs`, the names of an engine's stalled sinks, if it has any.
        var stalledSinks: [String: [String]] = [:]
        /// By the id of their set in the pool.
        var loops: [Int: [LoopStatistics]] = [:]
        var totals: RunTotals = RunTotals()
        var accounts: AccountMetrics = AccountMetrics()
        /// The last progress of runs that have ended or paused, as the baseline if they resume.
        var before: [String: RunProgress] = [:]
        /// Whether the fallback from io_uring has been logged.
        var hasToldDriver = false
        var looks = 0
        var histories = MetricsHistory.Range.allCases.map { MetricsHistory($0) }

        func isActive(_ run: String) -> Bool { runs[run] != nil || parts[run] != nil }

        /// As `RunTotals.add`. The run still holds its previous sample.
        mutating func add(_ now: RunProgress, of run: Run, counted: RunProgress?) {
            totals.add(
                now, since: run.progress, counted: counted, modules: run.modules, sinkNames: run.sinkNames)
            if let counted { accounts.add(now, since: counted, to: run.account) }
        }
    }

    /// The most entries in `before`.
    private static let beforeMax = 1_000

    /// Whether this member is still copying the lists of the cluster's jobs.
    let isCopyingLists: Atomic<Bool> = Atomic(false)
    /// How often a job's scheduled pass could not start.
    let missedPasses: Atomic<Int> = Atomic(0)
    private let state = Mutex(State())
    private let log: Logger
    private let pool: LoopPool
    private let startedAt = LoopInstant.now()

    init(_ log: Logger, loops: LoopPool) {
        self.log = log
        pool = loops
    }

    /// A consistent snapshot.
    struct Look: Sendable {
        var runs: [String: Run]
        var loops: [[LoopStatistics]]
        var totals: RunTotals
        var accounts: AccountMetrics
    }

    /// The latest snapshot. In it, a sharded run is the sum of its shards on this node.
    var last: Look {
        state.withLock { state in
            let runs = Dictionary(state.runs.map { (Self.run(ofKey: $0.key), $0.value.run) }) {
                first, other in
                var sum = first
                sum.add(other)
                return sum
            }
            return Look(
                runs: runs, loops: Array(state.loops.values), totals: state.totals, accounts: state.accounts)
        }
    }

    /// The sinks that fail in any active run. Unlike `last`, it does not visit every run.
    var failingSinks: Set<String> {
        state.withLock { state in
            Set(state.outputErrors.filter { state.isActive($0.key) }.values.flatMap(\.keys))
                .union(state.stalledSinks.values.joined()).subtracting([Self.savedFiles])
        }
    }

    /// Stands for a run's saved files among its sinks.
    static let savedFiles: String = "saved files"

    /// The key of an engine that crawls one shard of a run. Any other engine's key is its run's id.
    static func key(ofPart part: String, in run: String) -> String { "\(run)/\(part)" }

    private static func run(ofKey key: String) -> String { String(key.prefix { $0 != "/" }) }

    /// As `last.runs[id]`, without visiting other runs.
    func run(_ id: String) -> Run? {
        state.withLock { state in
            (state.parts[id] ?? [id]).compactMap { state.runs[$0]?.run }.reduce(into: nil) { sum, run in
                if sum?.add(run) == nil { sum = run }
            }
        }
    }

    func sample(_ key: String) -> Run? { state.withLock { $0.runs[key]?.run } }

    /// - Parameter isNew: Whether the engine's counters start from zero.
    func began(
        _ record: RunRecord, _ engine: Engine, key: String, isNew: Bool, deadLetters: Int
    ) {
        let pagesMax = engine.configuration.frontier.maxPages
        state.withLock { state in
            if key != record.id { state.parts[record.id, default: []].insert(key) }
            state.runs[key] = Watched(
                engine: engine,
                run: Run(
                    modules: record.modules.joined(separator: "+"), account: record.account,
                    sinkNames: engine.itemSinkNames, archiveNames: engine.archiveNames, name: record.name,
                    reportedErrors: state.outputErrors[record.id] ?? [:], deadLetters: deadLetters),
                forecast: ForecastMachine(pagesMax: pagesMax, maxTimeMs: nil),
                counted: isNew ? RunProgress() : state.before[key],
                lookedAt: .now())
        }
    }

    /// - Parameter progress: The run's final progress. Nil if it failed; the last sample then stands.
    func ended(_ key: String, _ progress: RunProgress?) {
        state.withLock { state in
            guard let watched = state.runs.removeValue(forKey: key) else { return }
            state.stalledSinks[key] = nil
            if let progress { state.add(progress, of: watched.run, counted: watched.counted) }
            // A shard's engine needs no baseline in `before`, because its key is never reused.
            let id = Self.run(ofKey: key)
            guard key == id else {
                state.parts[id]?.remove(key)
                if state.parts[id]?.isEmpty == true { state.parts[id] = nil }
                return
            }
            if state.before.count >= Self.beforeMax { state.before = [:] }
            state.before[key] = progress ?? watched.counted
        }
    }

    /// Adds a finished in-memory run, which was not watched.
    func count(_ progress: RunProgress, since earlier: RunProgress, module: String, account: String) {
        let run = Run(modules: module, account: account, sinkNames: [], progress: earlier)
        state.withLock { $0.add(progress, of: run, counted: run.progress) }
    }

    /// Removes an erased account from the metrics.
    func forget(account: String) { state.withLock { $0.accounts.forget(account) } }

    /// - Parameter error: Nil once the sink works, or has been opened again.
    func sink(_ name: String, of run: String, error: String?) {
        state.withLock { state in
            var errors = state.outputErrors[run] ?? [:]
            guard exchange(&errors[name], with: error) != error else { return }
            state.outputErrors[run] = errors.isEmpty ? nil : errors
            for key in state.parts[run] ?? [run] { state.runs[key]?.run.reportedErrors = errors }
        }
    }

    /// Samples once a second, until the task is cancelled.
    func beat() async {
        while !Task.isCancelled {
            await look()
            recordHistory()
            // Cancellation ends the sleep and the loop.
            try? await Task.sleep(for: .seconds(1))
        }
    }

    private func recordHistory() {
        let reading = MetricsHistory.Reading(last, uptimeMs: startedAt.milliseconds(to: .now()))
        state.withLock { state in
            for index in state.histories.indices { state.histories[index].record(reading) }
        }
    }

    func history(_ range: MetricsHistory.Range) -> [MetricsHistory.Sample] {
        let startMs = Int(WallClockInstant.now().milliseconds) - startedAt.milliseconds(to: .now())
        return state.withLock { $0.histories }.first { $0.range == range }?.samples(startMs: startMs) ?? []
    }

    private static let looksPerCount = 10
    private static let looksPerSweep: Int = 600
    private static let runsPerLook = 1_000

    /// Nil if the store cannot be read, which the run itself reports.
    private static func deadLetterCount(_ engine: Engine) async -> Int? {
        let counts = try? await engine.deadLetters { letters throws(StoreError) in try letters.counts() }
        return counts?.values.reduce(0, +)
    }

    /// Warns once if the loops use epoll. The cause may be a limit that the operator can raise.
    private func tellDriver(_ loops: [LoopStatistics]) {
        guard let reason = loops.lazy.compactMap(\.driverReason).first else { return }
        let isNew = state.withLock { state in
            defer { state.hasToldDriver = true }
            return !state.hasToldDriver
        }
        if isNew { log.warning("using epoll, which needs more CPU than io_uring: \(reason)") }
    }

    private func sampleLoops() async {
        let sets = await pool.statistics()
        state.withLock { state in
            state.loops = state.loops.filter { sets[$0.key] != nil }
            for case (let id, let loops?) in sets {
                state.totals.add(loops, since: state.loops[id] ?? [])
                state.loops[id] = loops
            }
        }
        tellDriver(sets.values.flatMap { $0 ?? [] })
    }

    func look() async {
        await sampleLoops()
        let (engines, countsDeadLetters) = state.withLock { state in
            state.looks += 1
            if state.looks.isMultiple(of: Self.looksPerSweep) {
                state.outputErrors = state.outputErrors.filter { [state] in state.isActive($0.key) }
            }
            // If there are more than `runsPerLook` runs, those sampled longest ago go first.
            let oldest = state.runs.map { ($0.value.lookedAt, $0.key, $0.value.engine) }.sorted {
                $0.0 < $1.0
            }
            return (oldest.prefix(Self.runsPerLook).map { ($1, $2) }, state.looks % Self.looksPerCount == 1)
        }
        // Concurrently, because each engine waits for its store thread.
        await withDiscardingTaskGroup { group in
            for (id, engine) in engines {
                group.addTask { await self.look(at: engine, id, countsDeadLetters: countsDeadLetters) }
            }
        }
    }

    private func look(at engine: Engine, _ id: String, countsDeadLetters: Bool) async {
        let progress = await engine.progress()
        // The run is still opening its store.
        if progress.elapsedMs == 0 { return }
        let pause = engine.pause
        let letters = countsDeadLetters ? await Self.deadLetterCount(engine) : nil

        state.withLock { state in
            guard var watched = state.runs[id], watched.engine === engine else { return }
            state.add(progress, of: watched.run, counted: watched.counted)
            if let counted = watched.counted {
                let ms = max(1, watched.lookedAt.milliseconds(to: .now()))
                let pages = progress.counters.pages - counted.counters.pages
                watched.run.pagesPerSecond = Double(pages) * 1_000 / Double(ms)
            }
            watched.lookedAt = .now()
            watched.counted = progress
            watched.run.progress = progress
            watched.run.pause = pause
            if let letters { watched.run.deadLetters = letters }

            watched.run.forecast = watched.forecast.observed(progress).map { "\($0)" }
            state.runs[id] = watched
            let stalled = Array(watched.run.stalls.keys)
            state.stalledSinks[id] = stalled.isEmpty ? nil : stalled
        }
    }
}
