import MocraCluster
import MocraEngine

/// Decides which of a node's runs start, wait or are refused. It has the runs in memory, by id; the others
/// are in the `RecordArchive`.
///
/// Complexity: an event costs O(unfinished runs) at most, and O(log) if one account has runs queued and
/// the first of them may start.
struct RunTableMachine: Sendable {
    /// The result of dispatching a run.
    enum Admission: Sendable, Equatable {
        /// It is queued. `dropped` is the run that was shed for it, if any.
        case accepted(dropped: String?)
        /// It is a duplicate of the run with this id.
        case known(String)
        /// The queue is full.
        case full
    }

    /// How a run's engine ended.
    enum End: Sendable, Equatable {
        case outcome(RunOutcome)
        case failed(String)
        /// A temporary error of this machine. The run is queued again.
        case waits(String)
    }

    /// A run's position in the queue: the highest priority first, then the oldest.
    private struct QueueKey: Comparable {
        let priority: Int
        let id: String
        let account: String

        init(_ record: RunRecord) { (priority, id, account) = (record.priority, record.id, record.account) }

        static func < (left: Self, right: Self) -> Bool {
            (right.priority, left.id) < (left.priority, right.id)
        }
    }

    private struct Lock: Hashable {
        let module: String
        /// Nil for a lock that all accounts share.
        let account: String?
    }

    /// The runs that share a circuit breaker.
    private struct Group: Hashable {
        /// Joined with +.
        let modules: String
        let account: String

        init(_ record: RunRecord) {
            (modules, account) = (record.modules.joined(separator: "+"), record.account)
        }
    }

    /// Only `replace` may change a run's state or end time, because it keeps the indexes below.
    private(set) var runs: [String: RunRecord] = [:]
    /// Sorted.
    private var queue: [QueueKey] = []
    private var running: Set<String> = []
    /// The runs that may leave memory. A stream's run stays, because its next task resumes it.
    private var finished: Set<String> = []
    private var queuedByAccount: [String: Int] = [:]
    private var runningByAccount: [String: Int] = [:]
    private var idsByKey: [String: String] = [:]
    /// The id of each stream's standing run. Cancelled runs are left out.
    private var standingIDs: [NodeStreams.Name: String] = [:]
    /// No run that retention may drop ended before this; nil if there is none.
    private var oldestEnd: String?
    private(set) var paused: Set<PauseScope>
    /// The number of runs that were shed for others.
    private(set) var shedCount = 0
    /// Runs that failed since the process started.
    private(set) var failedCount = 0
    private var groupBreakers: [Group: RunBreakerMachine] = [:]
    /// The last shed run as it was before, for `forget`.
    private var dropped: RunRecord?
    /// Runs that were told to stop and will be queued again, even if their pause has ended since.
    private var resting: Set<String> = []
    /// Running runs whose job has changed since their engines began. They are queued again.
    private var changed: Set<String> = []
    /// The run whose engine has just ended for a change. It gets its slot back.
    private var restarting: String?
    /// No run starts before this time, after an error of this machine.
    private var restsUntil: WallClockInstant?
    /// Until when each standing run that has failed waits, before it resumes.
    private var standingRests: [String: WallClockInstant] = [:]
    private var streamSlots: StreamSlotMachine = StreamSlotMachine()
    /// Runs that must not start, because their first record is being written or their store is in use.
    private var held: Set<String> = []
    var limits: RunTableLimits

    /// Takes the records of an earlier process. Runs that were running are queued again.
    init(_ limits: RunTableLimits, _ records: [RunRecord] = [], paused: Set<PauseScope> = []) {
        self.limits = limits
        self.paused = paused
        for var record in records {
            if record.state == .running { record.state = .queued }
            if record.isCancelled == true { record.state = .cancelled }
            put(record)
        }
        // The process may have ended between the records of two passes.
        for record in records { setSuperseded(record.pass?.previous) }
    }

    /// The backoff after an error of this machine. Units: milliseconds.
    static let restMs: Int64 = 30_000

    // MARK: Queries

    /// The queued runs, in order.
    var waiting: [RunRecord] { queue.compactMap { runs[$0.id] } }

    var runningCount: Int { running.count }
    var waitingCount: Int { queue.count }
    var finishedCount: Int { finished.count }

    /// The finished runs that nobody holds, in the order of their ends.
    var archivable: [String] {
        finished.subtracting(held).map { (runs[$0].flatMap(Self.droppableEnd) ?? "", $0) }.sorted(by: <).map(
            \.1)
    }

    func isArchivable(_ id: String) -> Bool { finished.contains(id) && !held.contains(id) }

    var lacksStreamSlot: Bool {
        streamSlots.running.count >= limits.runningMax * RunPlacementMachine.streamSlotsPerRun
    }

    /// Whether a standing run has failed, and has not resumed since.
    func hasFailed(standingRun id: String) -> Bool { standingRests[id] != nil }

    var standingRuns: [RunRecord] { standingIDs.values.compactMap { runs[$0] } }

    func standingRun(_ name: NodeStreams.Name) -> RunRecord? { standingIDs[name].flatMap { runs[$0] } }

    /// The circuit breakers by their run's modules, joined with +. Of several accounts', the last to open.
    var breakers: [String: RunBreakerMachine] {
        Dictionary(groupBreakers.map { ($0.key.modules, $0.value) }) {
            ($0.openUntil ?? .min) < ($1.openUntil ?? .min) ? $1 : $0
        }
    }

    /// Whether nothing starts for now, because of an error on this machine.
    func isBackingOff(at now: WallClockInstant) -> Bool { restsUntil.map { now < $0 } ?? false }

    /// The first pause that affects a run, if any.
    func pause(of record: RunRecord) -> PauseScope? {
        // A stream that is being cancelled ignores pauses: it fetches nothing, and must write its results.
        record.isCancelling == true ? nil : PauseScope(of: record.modules, among: paused)
    }

    /// Whether a running run must stop, because it was cancelled, stopped, changed or paused.
    func isToRest(_ id: String) -> Bool {
        guard let record = runs[id] else { return true }
        return record.isCancelled == true || record.isStopped == true || changed.contains(id)
            || pause(of: record) != nil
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
        if let id = record.streamName.flatMap({ standingIDs[$0] }) { return .known(id) }
        let full = fullModules(for: record)
        guard waitingCount >= limits.waitingMax || !full.isEmpty else {
            put(record)
            return .accepted(dropped: nil)
        }
        // Only a run that has never started may be shed, so that no work is wasted and no schedule ends.
        let last = queue.reversed().lazy.compactMap { [runs] in runs[$0.id] }.first {
            $0.starts == 0 && $0.pass == nil && full.allSatisfy($0.modules.contains)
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

    /// Marks the next run as running and returns it; nil if none may start. `isHeldBack` vetoes a run.
    mutating func next(
        at now: WallClockInstant, unless isHeldBack: (RunRecord) -> Bool = { _ in false }
    ) -> RunRecord? {
        if isBackingOff(at: now) { return nil }
        restsUntil = nil
        guard !queue.isEmpty else { return nil }
        var first =
            lacksStreamSlot
            ? nil : streamSlots.next(among: readyStreams(at: now, isHeldBack)).flatMap { runs[$0] }
        if first == nil, runningCount - streamSlots.running.count < limits.runningMax {
            let (changed, locked) = (restarting.take(), heldLocks)
            func mayStart(_ record: RunRecord) -> Bool {
                record.state == .queued && record.isStream != true && mayBegin(record, at: now)
                    && locked.isDisjoint(with: locks(of: record)) && !isHeldBack(record)
            }
            first = changed.flatMap { runs[$0] }.flatMap { mayStart($0) ? $0 : nil }
            if first == nil { first = firstInTurn(where: mayStart) }
        }
        guard var next = first else { return nil }
        if next.isStream == true { streamSlots.began(next.id, at: now) }
        groupBreakers[Group(next)]?.began(next.id, at: now)
        standingRests[next.id] = nil
        next.state = .running
        next.endedAt = nil
        next.reason = nil
        next.starts += 1
        if next.startedAt == nil { next.startedAt = now.description }
        put(next)
        return next
    }

    /// The queued standing runs that could start now, given a free slot.
    func readyStreams(at now: WallClockInstant, _ isHeldBack: (RunRecord) -> Bool) -> [String] {
        guard !standingIDs.isEmpty else { return [] }
        let locked = heldLocks
        return queue.map(\.id).filter { id in
            guard let record = runs[id], record.isStream == true else { return false }
            return locked.isDisjoint(with: locks(of: record)) && mayBegin(record, at: now)
                && (record.isCancelling == true || !isHeldBack(record))
        }
    }

    /// Returns the standing runs that must stop, because their turns are over and `count` others wait.
    mutating func endStreamTurns(for count: Int, at now: WallClockInstant) -> [String] {
        let over = streamSlots.turns.prefix(count).filter { $0.endsAt <= now && !resting.contains($0.id) }
        resting.formUnion(over.map(\.id))
        return over.map(\.id)
    }

    /// The first queued run that may start. Within a priority, the account with the fewest running runs wins.
    private func firstInTurn(where mayStart: (RunRecord) -> Bool) -> RunRecord? {
        var best: (id: String, priority: Int, load: Int)?
        for key in queue {
            if let best, best.load == 0 || key.priority < best.priority { break }
            let load = runningByAccount[key.account, default: 0]
            guard load < best?.load ?? .max, let record = runs[key.id], mayStart(record) else { continue }
            best = (key.id, key.priority, load)
            if queuedByAccount.count == 1 { break }
        }
        return best.flatMap { runs[$0.id] }
    }

    private func locks(of record: RunRecord) -> [Lock] {
        record.modules.compactMap { module in
            if limits.lockedModules.contains(module) { return Lock(module: module, account: nil) }
            return limits.accountLockedModules.contains(module)
                ? Lock(module: module, account: record.account) : nil
        }
    }

    private var heldLocks: Set<Lock> {
        guard !limits.lockedModules.isEmpty || !limits.accountLockedModules.isEmpty else { return [] }
        return Set(running.flatMap { runs[$0].map(locks) ?? [] })
    }

    /// The breaker, lock or account limit that keeps a run from starting, if any.
    func holdUp(of record: RunRecord, at now: WallClockInstant) -> String? {
        if let until = groupBreakers[Group(record)]?.letsPassAt(after: now, limits.breaker) {
            return "recent runs failed: circuit breaker open until \(until) (limits.breaker_open_ms)"
        }
        if let until = standingRests[record.id], now < until {
            return
                "\(record.reason ?? "errors"): circuit breaker open until \(until) (limits.breaker_open_ms)"
        }
        if let module = heldLocks.intersection(locks(of: record)).map(\.module).min() {
            return "another run of module \(module) holds its lock"
        }
        guard let limit = limits.limit(of: record.account), let most = limit.runsMax,
            runningByAccount[record.account, default: 0] >= most
        else { return nil }
        return "the account is at its limit of concurrent runs (limits.accounts, \(limit.match))"
    }

    private func mayBegin(_ record: RunRecord, at now: WallClockInstant) -> Bool {
        guard pause(of: record) == nil, !held.contains(record.id), standingRests[record.id] ?? now <= now,
            groupBreakers[Group(record)]?.mayBegin(at: now, limits.breaker) ?? true
        else { return false }
        guard let limit = limits.limit(of: record.account), let most = limit.runsMax else { return true }
        return runningByAccount[record.account, default: 0] < most
    }

    /// When a backoff or a breaker next lets a queued run start; nil if that depends on an event.
    func wakesAt(after now: WallClockInstant) -> WallClockInstant? {
        guard waitingCount > 0 else { return nil }
        if let restsUntil, now < restsUntil { return restsUntil }
        let turns = lacksStreamSlot ? streamSlots.turns.map(\.endsAt) : []
        let rests = (standingRests.values + turns).filter { now < $0 }
        guard !groupBreakers.isEmpty else { return rests.min() }
        return
            (rests + waiting.compactMap { groupBreakers[Group($0)]?.letsPassAt(after: now, limits.breaker) })
            .min()
    }

    /// Resets a module's circuit breakers, at an operator's request.
    mutating func closeBreakers(of module: String) {
        groupBreakers = groupBreakers.filter { !$0.key.modules.split(separator: "+").contains(module[...]) }
        for record in standingRuns where record.modules == [module] { standingRests[record.id] = nil }
    }

    /// Forgets the breakers of accounts that have no runs, so that the retained runs bound their number.
    mutating func dropUnusedBreakers(except archived: some Sequence<String>) {
        guard groupBreakers.keys.contains(where: { !$0.account.isEmpty }) else { return }
        let accounts = Set(runs.values.map(\.account)).union(archived)
        groupBreakers = groupBreakers.filter { $0.key.account.isEmpty || accounts.contains($0.key.account) }
    }

    /// A run that was asked for before under the same key or id.
    func known(_ key: String?, id: String? = nil) -> RunRecord? {
        id.flatMap { runs[$0] } ?? key.flatMap { idsByKey[$0] }.flatMap { runs[$0] }
    }

    /// Reports a run's end to its circuit breaker.
    private mutating func weigh(_ record: RunRecord, _ end: End, at now: WallClockInstant) {
        let hasFailed: Bool? =
            switch end {
            case .outcome(.completed), .outcome(.suspended): false
            case .failed, .outcome(.limited(.taskMaxErrors)), .outcome(.limited(.moduleMaxErrors)): true
            case .outcome, .waits: nil
            }
        let group = Group(record)
        if hasFailed == true, groupBreakers[group] == nil { groupBreakers[group] = RunBreakerMachine() }
        groupBreakers[group]?.ended(record.id, hasFailed: hasFailed, at: now, limits.breaker)
    }

    /// Records that a run's engine has ended. With `isStopping`, a stopped run is queued for the next
    /// process.
    mutating func ended(
        _ id: String, _ end: End, _ figures: RunFigures?, isStopping: Bool, at now: WallClockInstant
    ) {
        defer {
            resting.remove(id)
            if changed.remove(id) != nil { restarting = id }
        }
        guard let record = record(of: id, after: end, figures, isStopping: isStopping, at: now) else {
            return
        }
        if record.isStream == nil {
            weigh(record, end, at: now)
        } else if record.state == .queued, record.reason != nil {
            standingRests[id] = WallClockInstant(milliseconds: now.milliseconds + limits.breaker.openMs)
        }
        if record.state == .failed { failedCount += 1 }
        if case .waits = end, record.state == .queued, record.isStream == nil {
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
        let isStopped = record.isStopped == true
        switch end {
        case .outcome where changed.contains(id) && !isCancelled && !isStopped:
            record.state = .queued
            return record
        case .outcome(.completed) where !changed.contains(id):
            record.state = record.isCancelling == true ? .cancelled : .completed
        case .outcome(.suspended): record.state = .suspended
        case .outcome(.limited(let limit)):
            record.state = .limited
            record.reason = limit.rawValue
        case .outcome(.stopped), .outcome(.cancelled), .outcome(.completed):
            if isCancelled {
                record.state = .cancelled
            } else if !isStopped, isStopping || resting.contains(id) || pause(of: record) != nil {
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
            guard isCancelled || isStopped else {
                record.state = .queued
                return record
            }
            record.state = isCancelled ? .cancelled : .stopped
        }
        if record.isStream == true, record.state != .completed, record.state != .cancelled {
            // Its tasks are stored and acknowledged, so only an operator may give them up.
            (record.state, record.reason) = (
                isCancelled ? .cancelled : .queued, record.reason ?? record.state.rawValue
            )
            guard isCancelled else { return record }
        }
        record.markEnded(at: now)
        return record
    }

    /// Stops a queued run. A running one stops once the caller has stopped its engine.
    mutating func stop(_ id: String, at now: WallClockInstant) {
        runs[id]?.isStopped = true
        if let record = runs[id], record.state == .queued { put(record.stopped(at: now)) }
    }

    /// Replaces a run's job. If the run is running, the caller must stop its engine or pass the change on.
    mutating func change(_ id: String, job: StoredJob?) {
        runs[id]?.job = job
        if running.contains(id) { changed.insert(id) }
    }

    /// The run's engine has taken its new job, and need not start again.
    mutating func changeWasTaken(_ id: String) { changed.remove(id) }

    /// Pauses a scope. Returns the running runs that must stop.
    mutating func pause(_ scope: PauseScope) -> [String] {
        paused.insert(scope)
        let told = running.filter { runs[$0].flatMap(pause(of:)) != nil }.sorted()
        resting.formUnion(told)
        return told
    }

    /// Ends the backoff of failed standing runs. Returns the running ones, which the caller must stop and
    /// which are then queued again.
    mutating func restartStandingRuns() -> [String] {
        standingRests = [:]
        let told = standingIDs.values.filter(running.contains)
        resting.formUnion(told)
        return told
    }

    mutating func resume(_ scope: PauseScope) { paused.remove(scope) }

    /// The result of cancelling a run.
    enum Cancellation: Sendable, Equatable {
        /// It is cancelled.
        case done
        /// The caller must cancel its engine.
        case breakOff
        /// The run is unknown, or had already ended.
        case none
    }

    mutating func cancel(_ id: String, at now: WallClockInstant) -> Cancellation {
        guard var record = runs[id] else { return .none }
        switch record.state {
        case .queued, .suspended:
            record.state = .cancelled
            record.endedAt = now.description
            record.isCancelling = nil
            put(record)
            return .done
        case .running:
            runs[id]?.isCancelled = true
            return .breakOff
        case .completed, .limited, .stopped, .failed, .cancelled: return .none
        }
    }

    /// Makes a standing run give each of its tasks a result, and then end as cancelled. False for any other
    /// run, and for one that has no tasks.
    mutating func cancelTasks(of id: String) -> Bool {
        guard let record = runs[id], record.isStream == true, record.starts > 0, !record.state.isOver,
            record.isCancelled != true
        else { return false }
        runs[id]?.isCancelling = true
        standingRests[id] = nil
        return true
    }

    /// Keeps a run from starting until `release`. Returns false if it is unknown, running or already held.
    mutating func hold(_ id: String) -> Bool {
        guard let record = runs[id], record.state != .running else { return false }
        return held.insert(id).inserted
    }

    /// Ends a hold. With `hasMore`, the run has new work, and is queued again unless it was cancelled.
    mutating func release(_ id: String, hasMore: Bool) {
        held.remove(id)
        guard var record = runs[id] else { return }
        if hasMore, record.state != .cancelled { (record.state, record.isStopped) = (.queued, nil) }
        put(record)
    }

    /// Removes a run from the table. If its admission shed the run `other`, that run is restored.
    mutating func forget(_ id: String, dropped other: String?) {
        held.remove(id)
        replace(id, with: nil)
        guard let other, let dropped, dropped.id == other else { return }
        put(dropped)
        shedCount -= 1
    }

    /// Adds or replaces a run, bypassing the queue's limits. Outside callers must not replace a running run.
    mutating func put(_ record: RunRecord) { replace(record.id, with: record) }

    mutating func note(_ id: String, deadLetters: Int) { runs[id]?.deadLetters = deadLetters }

    mutating func note(_ id: String, usedMs: Int) { runs[id]?.usedMs = usedMs }

    mutating func note(_ id: String, settings: [String]) { runs[id]?.settings = settings }

    /// Removes the runs that ended before `moment`, and returns their ids.
    mutating func drop(before moment: WallClockInstant) -> [String] {
        let limit = moment.description
        guard let end = oldestEnd, end < limit else { return [] }
        var old: [String] = []
        oldestEnd = nil
        // A held run is skipped. `release` adds its end to `oldestEnd` again.
        for record in runs.values where !held.contains(record.id) {
            guard let end = Self.droppableEnd(of: record) else { continue }
            if end < limit { old.append(record.id) } else { oldestEnd = min(oldestEnd ?? end, end) }
        }
        for id in old { replace(id, with: nil) }
        return old.sorted()
    }

    // MARK: Indexes

    private static func droppableEnd(of record: RunRecord) -> String? {
        record.state.isOver && record.state != .suspended && !record.isKept && !record.isLatestPass
            ? record.endedAt ?? record.createdAt : nil
    }

    private mutating func replace(_ id: String, with record: RunRecord?) {
        if let old = runs.removeValue(forKey: id) {
            if old.state == .queued { queue.remove(at: position(of: QueueKey(old))) }
            count(old, by: -1)
            running.remove(id)
            streamSlots.setRunning(false, id)
            finished.remove(id)
            if let key = old.scopedKey, idsByKey[key] == id { idsByKey[key] = nil }
            if let name = old.streamName, standingIDs[name] == id { standingIDs[name] = nil }
        }
        guard let record else { return streamSlots.forget(id) }
        runs[id] = record
        if record.isStream == true { streamSlots.setRunning(record.state == .running, id) }
        count(record, by: 1)
        if record.state == .queued { queue.insert(QueueKey(record), at: position(of: QueueKey(record))) }
        if record.state == .running { running.insert(id) }
        if let key = record.scopedKey { idsByKey[key] = id }
        if let name = record.streamName, record.state != .cancelled { standingIDs[name] = id }
        guard let end = Self.droppableEnd(of: record) else { return }
        oldestEnd = min(oldestEnd ?? end, end)
        if record.isStream != true || record.state == .cancelled { finished.insert(id) }
    }

    private mutating func count(_ record: RunRecord, by change: Int) {
        func add(to counts: inout [String: Int]) {
            let count = counts[record.account, default: 0] + change
            counts[record.account] = count > 0 ? count : nil
        }
        if record.state == .running { add(to: &runningByAccount) }
        if record.state == .queued { add(to: &queuedByAccount) }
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

extension RunRecord {
    fileprivate var streamName: NodeStreams.Name? {
        isStream == true ? NodeStreams.Name(module: modules[0], account: account) : nil
    }
}
