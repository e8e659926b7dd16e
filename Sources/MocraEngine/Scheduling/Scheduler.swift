import FoundationEssentials
import Synchronization

/// Runs modules on cron schedules.
///
/// ```swift
/// let scheduler = try Scheduler(dataDirectory: "data")
/// try scheduler.add("prices", cron: CronExpression("0 3 * * *")) { run in
///     var configuration = EngineConfiguration()
///     configuration.channel.backend = .rocksdb
///     configuration.node.dataDirectory = run.directory
///     let engine = try Engine(configuration: configuration)
///     try engine.register(Prices())
///     try engine.add(JSONLinesSink(path: "prices-\(run.timeText).jsonl", appending: run.goesOn))
///     return engine
/// }
/// try await scheduler.run()
/// ```
///
/// Its state is in `dataDirectory`. A time that passed while no process ran fires once, if it is within the
/// tolerance. An interrupted persistent run resumes.
///
/// Isolation: every function may be called from any thread.
public final class Scheduler: Sendable {
    /// Section `scheduler`, and the shutdown settings.
    public struct Options: Sendable, Equatable {
        /// How late a run may start. Units: milliseconds.
        public var misfireToleranceMs = 300_000
        /// Maximum concurrent runs, across all schedules.
        public var concurrency = 100
        /// How long runs get to finish their fetches after `stop`. Units: milliseconds.
        public var drainMs = 25_000
        /// How many directories of finished runs each schedule retains, for `mocra why`, `log` and `dlq`.
        public var runsKept = 7
        /// Whether due runs wait while the state file cannot be written. Otherwise that ends the scheduler.
        package var waitsForDisk = false

        public init() {}
    }

    /// Creates the engine for a run. The scheduler runs it.
    public typealias MakeEngine = @Sendable (ScheduledRun) async throws -> Engine

    /// Performs a run without an engine. Returns false if it is unfinished and should resume at the next
    /// start.
    package typealias CarryOut = @Sendable (ScheduledRun) async throws -> Bool

    private enum Work: Sendable {
        case engine(RunOptions, MakeEngine)
        case other(CarryOut)
    }

    private struct Schedule: Sendable {
        let cron: CronExpression
        let mayOverlap: Bool
        let work: Work
    }

    private struct State {
        var machine: SchedulerMachine
        var schedules: [String: Schedule] = [:]
        var isBegun = false
        var isStopping = false
        var isCancelled = false
        var engines: [ScheduledRun: Engine] = [:]
        var runs: [ScheduledRun: Task<Void, Never>] = [:]
        /// Actions that the loop has not performed yet.
        var actions: [SchedulerMachine.Action] = []
        /// The loop's continuation, while it sleeps.
        var resting: CheckedContinuation<Void, Never>?
        var isPoked = false
    }

    /// The most directories of failed or suspended runs that a schedule retains.
    private static let heldMax = 100
    /// The longest sleep, so that a change of the wall clock is noticed. Units: milliseconds.
    private static let restMsMax: Int64 = 15_000
    /// The wait before a failed write of the state file is retried. Units: milliseconds.
    private static let diskMs: Int64 = 5_000

    public let dataDirectory: String
    public let options: Options
    private let onEvent: @Sendable (SchedulerEvent) -> Void
    private let now: @Sendable () -> WallClockInstant
    private let state: Mutex<State>

    /// Creates a scheduler whose state is in a directory. `run` creates the directory.
    ///
    /// - Parameter onEvent: Called with each event, on any thread. It must return quickly.
    public convenience init(
        dataDirectory: String, options: Options = Options(),
        onEvent: @escaping @Sendable (SchedulerEvent) -> Void = { _ in }
    ) {
        self.init(dataDirectory: dataDirectory, options: options, now: { .now() }, onEvent: onEvent)
    }

    package init(
        dataDirectory: String, options: Options, now: @escaping @Sendable () -> WallClockInstant,
        onEvent: @escaping @Sendable (SchedulerEvent) -> Void
    ) {
        self.dataDirectory = dataDirectory
        self.options = options
        self.now = now
        self.onEvent = onEvent
        state = Mutex(
            State(
                machine: SchedulerMachine(
                    SchedulerMachine.Configuration(
                        toleranceMs: Int64(options.misfireToleranceMs), concurrency: options.concurrency))))
    }

    /// Adds a schedule. A run waits for the previous one to end, unless `mayOverlap` is set.
    ///
    /// Errors: `name`; `alreadyRun` after `run` was called.
    public func add(
        _ name: String, cron: CronExpression, mayOverlap: Bool = false, options: RunOptions = RunOptions(),
        makeEngine: @escaping MakeEngine
    ) throws(SchedulerError) {
        try add(name, Schedule(cron: cron, mayOverlap: mayOverlap, work: .engine(options, makeEngine)))
    }

    /// Adds a schedule whose runs `carryOut` performs. The caller is responsible for stopping them.
    ///
    /// Errors: `name`; `alreadyRun` after `run` was called.
    package func add(
        _ name: String, cron: CronExpression, carryOut: @escaping CarryOut
    ) throws(SchedulerError) {
        try add(name, Schedule(cron: cron, mayOverlap: false, work: .other(carryOut)))
    }

    private func add(_ name: String, _ schedule: Schedule) throws(SchedulerError) {
        // The name becomes a directory.
        let isName = name.utf8.allSatisfy {
            ASCII.isLetter($0) || ASCII.isDigit($0) || "-_.".utf8.contains($0)
        }
        guard isName, let first = name.utf8.first, first != UInt8(ascii: "."), name.utf8.count <= 200 else {
            throw .name(name)
        }
        try state.withLock { state throws(SchedulerError) in
            guard !state.isBegun else { throw .alreadyRun }
            guard state.schedules[name] == nil else { throw .name(name) }
            state.schedules[name] = schedule
        }
    }

    // MARK: While it runs

    /// Starts runs at their times until `stop`, or until no schedule has a time left.
    ///
    /// Cancelling the calling task aborts the runs. Errors: `SchedulerError`; a failed run is reported as an
    /// event, and does not stop the scheduler.
    public func run() async throws(SchedulerError) {
        try state.withLock { state throws(SchedulerError) in
            guard !state.isBegun else { throw .alreadyRun }
            guard !state.schedules.isEmpty else { throw .noSchedules }
            state.isBegun = true
        }
        let lock: Int32
        do throws(StoreError) {
            let directory = try StoreDirectory(dataDirectory)
            try directory.make()
            lock = try directory.lock()
        } catch {
            throw .store(error)
        }
        defer { StoreDirectory.unlock(lock) }
        let memory = memory
        let earlier = try memory.read()
        state.withLock { state in
            for (name, schedule) in state.schedules.sorted(by: { $0.key < $1.key }) {
                state.actions += state.machine.add(
                    name, schedule.cron, mayOverlap: schedule.mayOverlap, memory: earlier[name], at: now())
            }
        }
        var failure: SchedulerError?
        await withTaskCancellationHandler {
            do throws(SchedulerError) {
                try await loop(memory, earlier)
            } catch {
                failure = error
            }
            await drain()
            do throws(SchedulerError) {
                try remember(memory, earlier)
            } catch {
                failure = failure ?? error
            }
        } onCancel: {
            cancel()
        }
        if let failure { throw failure }
    }

    /// Starts no more runs, and gives the active ones up to `drainMs` to finish their fetches; `run` then
    /// returns. They resume at the next start.
    public func stop() {
        state.withLock { $0.isStopping = true }
        poke()
    }

    /// Aborts the active runs; `run` then returns.
    public func cancel() {
        let engines = state.withLock { state in
            state.isStopping = true
            state.isCancelled = true
            return Array(state.engines.values)
        }
        for engine in engines { engine.cancel() }
        poke()
    }

    /// Starts a run of a schedule now, also while it is paused.
    ///
    /// Returns: false when there is no such schedule, or when its last run is active and runs may not
    /// overlap.
    public func fire(_ name: String) -> Bool {
        change { $0.fire(name, at: now()) }
    }

    /// Skips a schedule's times until `resume`. The pause survives a restart.
    public func pause(_ name: String) {
        _ = change { $0.setPaused(name, true, at: now()) }
    }

    /// Ends a pause. Times that passed meanwhile do not fire.
    public func resume(_ name: String) {
        _ = change { $0.setPaused(name, false, at: now()) }
    }

    /// The status of each schedule, sorted by name.
    public func status() -> [ScheduleStatus] {
        state.withLock { state in
            let memories = state.machine.memories
            // Before the loop starts, intervals count from the previous process's stored state.
            let kept = memories.isEmpty ? (try? memory.read()) ?? [:] : [:]
            return state.schedules.sorted { $0.key < $1.key }.map { name, schedule in
                let memory = memories[name]
                let isPaused = memory?.isPaused ?? false
                return ScheduleStatus(
                    name: name, cron: schedule.cron,
                    next: memory == nil
                        ? schedule.cron.next(after: now(), anchor: anchor(schedule.cron, kept[name]))
                        : state.machine.next(name),
                    running: memory?.running ?? [], isPaused: isPaused)
            }
        }
    }

    private var memory: SchedulerMemory { SchedulerMemory(path: dataDirectory + "/schedules.json") }

    private func anchor(
        _ cron: CronExpression, _ memory: SchedulerMachine.Memory?
    ) -> WallClockInstant {
        guard let memory, memory.rhythm == SchedulerMachine.rhythm(of: cron) else { return now() }
        return memory.since
    }

    private func change(_ event: (inout SchedulerMachine) -> [SchedulerMachine.Action]?) -> Bool {
        let isDone = state.withLock { state in
            guard let actions = event(&state.machine) else { return false }
            state.actions += actions
            return true
        }
        if isDone { poke() }
        return isDone
    }

    // MARK: The loop

    private func loop(
        _ memory: SchedulerMemory, _ earlier: [String: SchedulerMachine.Memory]
    ) async throws(SchedulerError) {
        while true {
            let (actions, isOver, wakesAt) = state.withLock { state in
                state.actions += state.machine.tick(at: now())
                defer { state.actions = [] }
                let wakesAt = state.machine.wakesAt
                // Nothing is scheduled and nothing is running.
                let isIdle = wakesAt == nil && state.runs.isEmpty && state.actions.isEmpty
                return (state.actions, state.isStopping || isIdle, wakesAt)
            }
            if isOver { return }
            // The state is saved before runs start, so a crash in between never starts a run twice.
            if actions.contains(.remember) {
                do throws(SchedulerError) {
                    try remember(memory, earlier)
                } catch {
                    guard options.waitsForDisk else { throw error }
                    state.withLock { $0.actions = actions + $0.actions }
                    await rest(ms: Self.diskMs)
                    continue
                }
            }
            for action in actions { perform(action) }
            if !actions.isEmpty { continue }
            let restMs = (wakesAt?.milliseconds ?? .max) - now().milliseconds
            await rest(ms: min(max(restMs, 1), Self.restMsMax))
        }
    }

    private func remember(
        _ memory: SchedulerMemory, _ earlier: [String: SchedulerMachine.Memory]
    ) throws(SchedulerError) {
        // Keeps the state of schedules that are absent now, since they may be added again.
        try memory.write(earlier.merging(state.withLock { $0.machine.memories }) { $1 })
    }

    private func perform(_ action: SchedulerMachine.Action) {
        switch action {
        case .remember: break
        case .missed(let name, let time, let miss):
            let reason: SchedulerEvent.Miss =
                switch miss {
                case .late: .late
                case .running: .running
                case .busy: .busy
                }
            onEvent(.missed(schedule: name, time: time, reason))
        case .start(let name, let time, let goesOn):
            let directory = "\(dataDirectory)/runs/\(name)/\(ScheduledRun.text(of: time))"
            let run = ScheduledRun(schedule: name, time: time, directory: directory, goesOn: goesOn)
            state.withLock { state in
                guard let schedule = state.schedules[name] else { return }
                state.runs[run] = Task { await self.carryOut(run, schedule) }
            }
        }
    }

    private func carryOut(_ run: ScheduledRun, _ schedule: Schedule) async {
        var isWhole = true
        do {
            let (options, make): (RunOptions, MakeEngine)
            switch schedule.work {
            case .engine(let known, let makeEngine): (options, make) = (known, makeEngine)
            case .other(let carryOut): return ended(run, isWhole: try await carryOut(run))
            }
            let engine = try await make(run)
            let (isStopping, isCancelled) = state.withLock { state in
                state.engines[run] = engine
                return (state.isStopping, state.isCancelled)
            }
            if isStopping { engine.stop() }
            if isCancelled { engine.cancel() }
            onEvent(.began(run, engine))
            let summary = try await engine.run(options)
            isWhole = summary.outcome != .stopped && summary.outcome != .cancelled
            if summary.outcome == .suspended { keep(run) }
            onEvent(.ended(run, summary))
        } catch {
            // Its store may still have queued pages and undelivered items.
            keep(run)
            onEvent(.failed(run, error))
        }
        ended(run, isWhole: isWhole)
        if isWhole { dropOldRuns(of: run.schedule) }
    }

    private func ended(_ run: ScheduledRun, isWhole: Bool) {
        state.withLock { state in
            state.engines[run] = nil
            state.runs[run] = nil
            // A run that the shutdown interrupted stays listed, so that the next process resumes it.
            if !isWhole, state.isStopping { return }
            state.actions += state.machine.ended(run.schedule, run: run.time, at: now())
        }
        poke()
    }

    /// Stops the active runs, and cancels those that take longer than `drainMs`.
    private func drain() async {
        let (engines, runs) = state.withLock { state in
            state.isStopping = true
            return (Array(state.engines.values), Array(state.runs.values))
        }
        for engine in engines { engine.stop() }
        let limit = Task {
            // Cancelled if all runs end in time.
            guard (try? await Task.sleep(for: .milliseconds(options.drainMs))) != nil else { return }
            cancel()
        }
        for run in runs { await run.value }
        limit.cancel()
    }

    /// Marks the directory of a failed or suspended run as retained, so that an operator can resume it. An
    /// in-memory run has no directory, and the call then does nothing.
    private func keep(_ run: ScheduledRun) {
        _ = FileManager.default.createFile(atPath: run.directory + Self.suspendedName, contents: Data())
    }

    /// The marker file that `keep` creates.
    package static let suspendedName = "/suspended"

    /// Deletes a schedule's old run directories. It spares active runs, the last `runsKept` finished ones,
    /// and the last `heldMax` marked ones.
    private func dropOldRuns(of name: String) {
        let folder = "\(dataDirectory)/runs/\(name)"
        let running = state.withLock { $0.machine.memories[name]?.running ?? [] }
        let kept = Set(running.map(ScheduledRun.text(of:)))
        let files = FileManager.default
        // The folder does not exist if the runs are in memory.
        guard let names = try? files.contentsOfDirectory(atPath: folder) else { return }
        let others = names.filter { name in
            !kept.contains(name) && !files.fileExists(atPath: "\(folder)/\(name)" + Self.suspendedName)
        }
        for old in others.sorted().dropLast(options.runsKept) {
            // A failed removal is retried after the next run.
            try? files.removeItem(atPath: folder + "/" + old)
        }
        // A schedule that fails every night must not fill the disk either.
        let held = names.filter { !kept.contains($0) && !others.contains($0) }
        for old in held.sorted().dropLast(Self.heldMax) { try? files.removeItem(atPath: folder + "/" + old) }
    }

    // MARK: Sleeping

    private func rest(ms: Int64) async {
        let timer = Task {
            // Cancelled if the loop is woken early.
            guard (try? await Task.sleep(for: .milliseconds(ms))) != nil else { return }
            poke()
        }
        await withCheckedContinuation { continuation in
            let goesOn = state.withLock { state in
                if state.isPoked { return true }
                state.resting = continuation
                return false
            }
            if goesOn { continuation.resume() }
        }
        state.withLock { $0.isPoked = false }
        timer.cancel()
    }

    /// Wakes the loop, or makes its next sleep return at once.
    private func poke() {
        let resting = state.withLock { state in
            state.isPoked = true
            return state.resting.take()
        }
        resting?.resume()
    }
}
