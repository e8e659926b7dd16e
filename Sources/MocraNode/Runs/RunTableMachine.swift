// The runs of a node: which may begin, which waits, and what becomes of one that is too many.
// Pure: must not know a clock, a disk or an engine.

import MocraEngine

/// All runs that a node knows, by their identifiers.
///
/// Complexity: an event costs O(unfinished runs) at most, and O(log) if the first waiting run may start.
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
        var moduleQueues = ModuleQueueLimits()

        /// The limit of an account; nil: it has none.
        func limit(of account: String) -> AccountLimit? { accounts.first { $0.matches(account) } }

        /// The policy of the modules whose queues are full, or the node's if only its queue is.
        func policy(whenFull modules: [String]) -> OverflowPolicy {
            let policies = Set(modules.map { moduleQueues.policies[$0] ?? policy })
            // Where modules disagree, the caller neither waits nor evicts a run.
            return policies.count > 1 ? .reject : policies.first ?? policy
        }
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

    /// A run's position in the queue: the highest priority first, then the oldest.
    private struct QueueKey: Comparable {
        let priority: Int
        let id: String

        init(_ record: RunRecord) { (priority, id) = (record.priority, record.id) }

        static func < (left: Self, right: Self) -> Bool {
            (right.priority, left.id) < (left.priority, right.id)
        }
    }

    /// Only `replace` may change a run's state or end time, because it keeps the four indexes below.
    private(set) var runs: [String: RunRecord] = [:]
    /// Sorted.
    private var queue: [QueueKey] = []
    private var running: Set<String> = []
    private var idsByKey: [String: String] = [:]
    /// No run that retention may drop ended before this; nil if there is none.
    private var oldestEnd: String?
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
            put(record)
        }
    }

    /// How long nothing begins after this machine was at fault. Units: milliseconds.
    static let restMs: Int64 = 30_000

    // MARK: Queries

    /// Those that wait for their turn, the first one first.
    var waiting: [RunRecord] { queue.compactMap { runs[$0.id] } }

    var runningCount: Int { running.count }
    var waitingCount: Int { queue.count }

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

    /// The modules of a run whose own queue is full.
    func fullModules(for record: RunRecord) -> [String] {
        limits.moduleQueues.full(among: record.modules) { module in
            queue.count { runs[$0.id]?.modules.contains(module) == true }
        }
    }

    // MARK: Events

    mutating func admit(_ record: RunRecord, mayShed: Bool = true) -> Admission {
        if let known = known(record.scopedKey, id: record.id) { return .known(known.id) }
        let full = fullModules(for: record)
        guard waitingCount >= limits.waitingMax || !full.isEmpty else {
            put(record)
            return .accepted(dropped: nil)
        }
        // One that had begun has cost something already.
        let last = queue.reversed().lazy.compactMap { [runs] in runs[$0.id] }.first {
            $0.starts == 0 && full.allSatisfy($0.modules.contains)
        }
        guard mayShed, limits.policy(whenFull: full) == .shed, var last, last.priority < record.priority
        else {
            return .full
        }
        shedCount += 1
        dropped = last
        last.state = .cancelled
        last.reason = "dropped for a higher-priority run (\(full.isEmpty ? "limits." : "")overflow_policy)"
        put(last)
        put(record)
        return .accepted(dropped: last.id)
    }

    /// The run that begins now, or goes on; nil: none may. `isHeldBack`: whether somebody keeps it from that.
    mutating func next(
        at now: WallClockInstant, unless isHeldBack: (RunRecord) -> Bool = { _ in false }
    ) -> RunRecord? {
        if isBackingOff(at: now) { return nil }
        restsUntil = nil
        guard runningCount < limits.runningMax, !queue.isEmpty else { return nil }
        let (counts, locked) = (runningByLimit, heldLocks)
        let first = queue.first { key in
            guard let record = runs[key.id], locked.isDisjoint(with: record.modules) else { return false }
            return mayBegin(record, at: now, counts) && !isHeldBack(record)
        }
        guard let first, var next = runs[first.id] else { return nil }
        breakers[Self.group(next)]?.began(next.id, at: now)
        (next.state, next.endedAt, next.reason) = (.running, nil, nil)
        next.starts += 1
        if next.startedAt == nil { next.startedAt = now.description }
        put(next)
        return next
    }

    /// The locked modules that have a running run.
    private var heldLocks: Set<String> {
        guard !limits.lockedModules.isEmpty else { return [] }
        return limits.lockedModules.intersection(
            running.flatMap { runs[$0]?.modules ?? [] })
    }

    /// How many runs go on under each limit of accounts, by its `match`.
    private var runningByLimit: [String: Int] {
        guard !limits.accounts.isEmpty else { return [:] }
        var counts: [String: Int] = [:]
        for record in running.compactMap({ runs[$0] }) {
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
        guard !breakers.isEmpty else { return nil }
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
        id.flatMap { runs[$0] } ?? key.flatMap { idsByKey[$0] }.flatMap { runs[$0] }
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
        defer { resting.remove(id) }
        guard let record = record(of: id, after: end, figures, isStopping: isStopping, at: now) else {
            return
        }
        weigh(record, end, at: now)
        if record.state == .failed { failedCount += 1 }
        if case .waits = end, record.state == .queued {
            restsUntil = WallClockInstant(milliseconds: now.milliseconds + Self.restMs)
        }
        put(record)
    }

    /// The record that `ended` would leave.
    func record(
        of id: String, after end: End, _ figures: RunFigures?, isStopping: Bool, at now: WallClockInstant
    ) -> RunRecord? {
        guard var record = runs[id] else { return nil }
        let isCancelled = record.isCancelled == true
        record.isCancelled = nil
        if let figures { record.figures = figures.following(record.figures) }
        switch end {
        case .outcome(.completed): record.state = .completed
        case .outcome(.suspended): record.state = .suspended
        case .outcome(.limited(let limit)):
            record.state = .limited
            record.reason = limit.rawValue
        case .outcome(.stopped), .outcome(.cancelled):
            if isCancelled {
                record.state = .cancelled
            } else if isStopping || resting.contains(id) || pause(of: record) != nil {
                record.state = .queued
                return record
            } else {
                record.state = .stopped
            }
        case .failed(let reason):
            record.state = isCancelled ? .cancelled : .failed
            record.reason = reason
        case .waits(let reason):
            record.reason = reason
            guard isCancelled else {
                record.state = .queued
                return record
            }
            record.state = .cancelled
        }
        record.endedAt = now.description
        return record
    }

    /// Holds up what a scope has. Returns the runs that are to rest now.
    mutating func pause(_ scope: PauseScope) -> [String] {
        paused.insert(scope)
        let told = running.filter { runs[$0].flatMap(pause(of:)) != nil }.sorted()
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
        guard var record = runs[id] else { return .none }
        switch record.state {
        case .queued, .suspended:
            (record.state, record.endedAt) = (.cancelled, now.description)
            put(record)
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
        guard var record = runs[id] else { return }
        if hasMore, record.state != .cancelled { record.state = .queued }
        put(record)
    }

    /// A run that could not be written down was never asked for, nor another one dropped for it.
    mutating func forget(_ id: String, dropped other: String?) {
        held.remove(id)
        replace(id, with: nil)
        guard let other, let dropped, dropped.id == other else { return }
        put(dropped)
        shedCount -= 1
    }

    /// Adds or replaces a run on the cluster's authority. It must not be running.
    mutating func put(_ record: RunRecord) { replace(record.id, with: record) }

    mutating func note(_ id: String, deadLetters: Int) { runs[id]?.deadLetters = deadLetters }

    mutating func note(_ id: String, settings: [String]) { runs[id]?.settings = settings }

    /// Forgets runs that ended before a moment. Returns them.
    mutating func drop(before moment: WallClockInstant) -> [String] {
        let limit = moment.description
        guard let end = oldestEnd, end < limit else { return [] }
        var old: [String] = []
        oldestEnd = nil
        // `release` counts a held run again.
        for record in runs.values where !held.contains(record.id) {
            guard let end = Self.droppableEnd(of: record) else { continue }
            if end < limit { old.append(record.id) } else { oldestEnd = min(oldestEnd ?? end, end) }
        }
        for id in old { replace(id, with: nil) }
        return old.sorted()
    }

    // MARK: Indexes

    private static func droppableEnd(of record: RunRecord) -> String? {
        record.state.isOver && record.state != .suspended ? record.endedAt ?? record.createdAt : nil
    }

    private mutating func replace(_ id: String, with record: RunRecord?) {
        if let old = runs.removeValue(forKey: id) {
            if old.state == .queued { queue.remove(at: position(of: QueueKey(old))) }
            running.remove(id)
            if let key = old.scopedKey, idsByKey[key] == id { idsByKey[key] = nil }
        }
        guard let record else { return }
        runs[id] = record
        if record.state == .queued { queue.insert(QueueKey(record), at: position(of: QueueKey(record))) }
        if record.state == .running { running.insert(id) }
        if let key = record.scopedKey { idsByKey[key] = id }
        if let end = Self.droppableEnd(of: record) { oldestEnd = min(oldestEnd ?? end, end) }
    }

    /// The index of the first key in the queue that is not less than `key`.
    private func position(of key: QueueKey) -> Int {
        var (low, high) = (0, queue.count)
        while low < high {
            let middle = (low + high) / 2
            if queue[middle] < key { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
