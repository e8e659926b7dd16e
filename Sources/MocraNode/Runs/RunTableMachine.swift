// The runs of a node: which may begin, which waits, and what becomes of one that is too many.
// Pure: must not know a clock, a disk or an engine.

import MocraEngine

/// All runs that a node knows, by their identifiers.
///
/// Complexity: O(runs) an event; a node has thousands.
struct RunTableMachine: Sendable {
    struct Limits: Sendable, Equatable {
        /// Runs at a time.
        var runningMax = 8
        /// Runs that may wait.
        var waitingMax = 1_024
        var policy = OverflowPolicy.queue
        var breaker = RunBreakerMachine.Settings()
        var accounts: [AccountLimit] = []
        /// Modules that have at most one run at a time.
        var lockedModules: Set<String> = []

        /// The limit of an account; nil: it has none.
        func limit(of account: String) -> AccountLimit? { accounts.first { $0.matches(account) } }
    }

    /// What becomes of a run that is asked for.
    enum Admission: Sendable, Equatable {
        /// It waits for its turn. `dropped`: another one does not any more.
        case accepted(dropped: String?)
        /// It was asked for before, under this identifier.
        case known(String)
        /// Too many wait.
        case full
    }

    /// How a run ended, or why it rests.
    enum End: Sendable, Equatable {
        case outcome(RunOutcome)
        case failed(String)
        /// This machine is at fault, for a while: it is tried again.
        case waits(String)
    }

    private(set) var runs: [String: RunRecord] = [:]
    private(set) var paused: Set<PauseScope>
    /// Runs that were dropped for others.
    private(set) var shedCount = 0
    /// Runs that failed since the process started.
    private(set) var failedCount = 0
    /// By limit group: the modules of a run, with + between.
    private(set) var breakers: [String: RunBreakerMachine] = [:]
    /// The last one of them, as it was.
    private var dropped: RunRecord?
    /// Those that were told to rest, whatever has become of the reason since.
    private var resting: Set<String> = []
    /// Until when nothing begins, since this machine is at fault.
    private var restsUntil: WallClockInstant?
    /// Those whose stores somebody else has open.
    private var held: Set<String> = []
    var limits: Limits

    /// What an earlier process left: what ran then waits for its turn again.
    init(_ limits: Limits, _ records: [RunRecord] = [], paused: Set<PauseScope> = []) {
        self.limits = limits
        self.paused = paused
        for var record in records {
            if record.state == .running { record.state = .queued }
            if record.isCancelled == true { record.state = .cancelled }
            runs[record.id] = record
        }
    }

    /// How long nothing begins after this machine was at fault. Units: milliseconds.
    static let restMs: Int64 = 30_000

    // MARK: Queries

    /// Those that wait for their turn, the first one first.
    var waiting: [RunRecord] {
        runs.values.filter { $0.state == .queued }.sorted { ($1.priority, $0.id) < ($0.priority, $1.id) }
    }

    var runningCount: Int { runs.values.count { $0.state == .running } }
    var waitingCount: Int { runs.values.count { $0.state == .queued } }

    /// Whether nothing starts for now, because of an error on this machine.
    func isBackingOff(at now: WallClockInstant) -> Bool { restsUntil.map { now < $0 } ?? false }

    /// The first pause that holds up a run; nil: none does.
    func pause(of record: RunRecord) -> PauseScope? {
        if paused.contains(.node) { return .node }
        return record.modules.map(PauseScope.module).first { paused.contains($0) }
    }

    /// Whether a run that goes on is to let what it fetches finish, and rest.
    func isToRest(_ id: String) -> Bool {
        guard let record = runs[id] else { return true }
        return record.isCancelled == true || pause(of: record) != nil
    }

    // MARK: Events

    mutating func admit(_ record: RunRecord) -> Admission {
        if let known = known(record.idempotencyKey, id: record.id) { return .known(known.id) }
        guard waitingCount >= limits.waitingMax else {
            runs[record.id] = record
            return .accepted(dropped: nil)
        }
        // One that had begun has cost something already.
        let last = waiting.last { $0.starts == 0 }
        guard limits.policy == .shed, let last, last.priority < record.priority else { return .full }
        shedCount += 1
        dropped = last
        runs[last.id]?.state = .cancelled
        runs[last.id]?.reason = "dropped for a higher-priority run (limits.overflow_policy)"
        runs[record.id] = record
        return .accepted(dropped: last.id)
    }

    /// The run that begins now, or goes on; nil: none may. `isHeldBack`: whether somebody keeps it from that.
    mutating func next(
        at now: WallClockInstant, unless isHeldBack: (RunRecord) -> Bool = { _ in false }
    ) -> RunRecord? {
        if isBackingOff(at: now) { return nil }
        restsUntil = nil
        let (running, locked) = (runningByLimit, heldLocks)
        guard runningCount < limits.runningMax,
            let next = waiting.first(where: {
                locked.isDisjoint(with: $0.modules) && mayBegin($0, at: now, running) && !isHeldBack($0)
            })
        else { return nil }
        breakers[Self.group(next)]?.began(next.id, at: now)
        runs[next.id]?.state = .running
        runs[next.id]?.starts += 1
        if next.startedAt == nil { runs[next.id]?.startedAt = now.description }
        runs[next.id]?.endedAt = nil
        runs[next.id]?.reason = nil
        return runs[next.id]
    }

    /// The locked modules that have a running run.
    private var heldLocks: Set<String> {
        guard !limits.lockedModules.isEmpty else { return [] }
        return limits.lockedModules.intersection(
            runs.values.filter { $0.state == .running }.flatMap(\.modules))
    }

    /// How many runs go on under each limit of accounts, by its `match`.
    private var runningByLimit: [String: Int] {
        guard !limits.accounts.isEmpty else { return [:] }
        var counts: [String: Int] = [:]
        for record in runs.values where record.state == .running {
            if let limit = limits.limit(of: record.account) { counts[limit.match, default: 0] += 1 }
        }
        return counts
    }

    /// Why a run does not begin though nobody has paused it; nil: it may, in its turn.
    func holdUp(of record: RunRecord, at now: WallClockInstant) -> String? {
        if let until = breakers[Self.group(record)]?.letsPassAt(after: now, limits.breaker) {
            return "recent runs failed: circuit breaker open until \(until) (limits.breaker_open_ms)"
        }
        if let module = heldLocks.intersection(record.modules).min() {
            return "another run of module \(module) holds its lock"
        }
        guard let limit = limits.limit(of: record.account), let most = limit.runsMax,
            runningByLimit[limit.match, default: 0] >= most
        else { return nil }
        return "the account is at its limit of concurrent runs (limits.accounts, \(limit.match))"
    }

    private func mayBegin(
        _ record: RunRecord, at now: WallClockInstant, _ running: [String: Int]
    ) -> Bool {
        guard pause(of: record) == nil, !held.contains(record.id),
            breakers[Self.group(record)]?.mayBegin(at: now, limits.breaker) ?? true
        else { return false }
        guard let limit = limits.limit(of: record.account), let most = limit.runsMax else { return true }
        return running[limit.match, default: 0] < most
    }

    private static func group(_ record: RunRecord) -> String { record.modules.joined(separator: "+") }

    /// When a run that waits may begin without any other event; nil: only one can bring that.
    func wakesAt(after now: WallClockInstant) -> WallClockInstant? {
        guard waitingCount > 0 else { return nil }
        if let restsUntil, now < restsUntil { return restsUntil }
        return waiting.compactMap { breakers[Self.group($0)]?.letsPassAt(after: now, limits.breaker) }
            .min()
    }

    /// An operator knows that a module works again.
    mutating func closeBreakers(of module: String) {
        for group in breakers.keys where group.split(separator: "+").contains(module[...]) {
            breakers[group] = nil
        }
    }

    /// A run that was asked for before under the same key or id.
    func known(_ key: String?, id: String? = nil) -> RunRecord? {
        id.flatMap { runs[$0] } ?? key.flatMap { key in runs.values.first { $0.idempotencyKey == key } }
    }

    /// What the end of a run says about the next one of its modules.
    private mutating func weigh(_ record: RunRecord, _ end: End, at now: WallClockInstant) {
        let hasFailed: Bool? =
            switch end {
            case .outcome(.completed), .outcome(.suspended): false
            case .failed, .outcome(.limited(.taskMaxErrors)), .outcome(.limited(.moduleMaxErrors)): true
            case .outcome, .waits: nil
            }
        let group = Self.group(record)
        if hasFailed == true, breakers[group] == nil { breakers[group] = RunBreakerMachine() }
        breakers[group]?.ended(record.id, hasFailed: hasFailed, at: now, limits.breaker)
    }

    /// A run has come to an end, or rests. `isStopping`: so does the node, and it goes on with the next one.
    mutating func ended(
        _ id: String, _ end: End, _ figures: RunFigures?, isStopping: Bool, at now: WallClockInstant
    ) {
        let wasTold = resting.remove(id) != nil
        guard var record = runs[id] else { return }
        let isCancelled = record.isCancelled == true
        record.isCancelled = nil
        weigh(record, end, at: now)
        if let figures { record.figures = figures.following(record.figures) }
        defer { runs[id] = record }
        switch end {
        case .outcome(.completed): record.state = .completed
        case .outcome(.suspended): record.state = .suspended
        case .outcome(.limited(let limit)):
            record.state = .limited
            record.reason = limit.rawValue
        case .outcome(.stopped), .outcome(.cancelled):
            if isCancelled {
                record.state = .cancelled
            } else if isStopping || wasTold || pause(of: record) != nil {
                record.state = .queued
                return
            } else {
                record.state = .stopped
            }
        case .failed(let reason):
            record.state = isCancelled ? .cancelled : .failed
            if !isCancelled { failedCount += 1 }
            record.reason = reason
        case .waits(let reason):
            record.reason = reason
            guard isCancelled else {
                record.state = .queued
                restsUntil = WallClockInstant(milliseconds: now.milliseconds + Self.restMs)
                return
            }
            record.state = .cancelled
        }
        record.endedAt = now.description
    }

    /// Holds up what a scope has. Returns the runs that are to rest now.
    mutating func pause(_ scope: PauseScope) -> [String] {
        paused.insert(scope)
        let told = runs.values.filter { $0.state == .running && pause(of: $0) != nil }.map(\.id).sorted()
        resting.formUnion(told)
        return told
    }

    mutating func resume(_ scope: PauseScope) { paused.remove(scope) }

    /// What a run that is to be given up needs.
    enum Cancellation: Sendable, Equatable {
        /// It is over.
        case done
        /// Its engine is to break off.
        case breakOff
        /// There is none, or it was over before.
        case none
    }

    mutating func cancel(_ id: String, at now: WallClockInstant) -> Cancellation {
        guard let record = runs[id] else { return .none }
        switch record.state {
        case .queued, .suspended:
            runs[id]?.state = .cancelled
            runs[id]?.endedAt = now.description
            return .done
        case .running:
            runs[id]?.isCancelled = true
            return .breakOff
        case .completed, .limited, .stopped, .failed, .cancelled: return .none
        }
    }

    /// Keeps a run that does not run from beginning, until `release`. False: it runs, or somebody has it.
    mutating func hold(_ id: String) -> Bool {
        guard let record = runs[id], record.state != .running else { return false }
        return held.insert(id).inserted
    }

    /// `hasMore`: there is more to do in the run than there was.
    mutating func release(_ id: String, hasMore: Bool) {
        held.remove(id)
        if hasMore, runs[id]?.state != .cancelled { runs[id]?.state = .queued }
    }

    /// A run that could not be written down was never asked for, nor another one dropped for it.
    mutating func forget(_ id: String, dropped other: String?) {
        runs[id] = nil
        guard let other, let dropped, dropped.id == other else { return }
        runs[other] = dropped
        shedCount -= 1
    }

    /// Adds or replaces a run on the cluster's authority. It must not be running.
    mutating func put(_ record: RunRecord) { runs[record.id] = record }

    mutating func note(_ id: String, deadLetters: Int) { runs[id]?.deadLetters = deadLetters }

    mutating func note(_ id: String, settings: [String]) { runs[id]?.settings = settings }

    /// Forgets runs that ended before a moment. Returns them.
    mutating func drop(before moment: WallClockInstant) -> [String] {
        let old = runs.values.filter { record in
            record.state.isOver && record.state != .suspended && !held.contains(record.id)
                && (record.endedAt ?? record.createdAt) < moment.description
        }
        for record in old { runs[record.id] = nil }
        return old.map(\.id).sorted()
    }
}
