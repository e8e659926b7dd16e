package import MocraEngine
package import MocraRaft

/// The replicated control state: nodes and their leases, runs and their placement, pauses, settings and cron.
///
/// Every member applies the same commands and must reach the same state, so no result may depend on the order
/// of a dictionary or set. Time is *cluster time*, which commands carry: it follows the members' monotonic
/// clocks, ignores changes of the wall clock and stands still while there is no leader.
package struct ControlMachine: Codable, Sendable, Equatable {
    struct RecentAffinity: Codable, Sendable, Equatable {
        var member: MemberID
        var untilMs: Int64
    }

    /// Submissions are refused while the records of unfinished runs are larger than this.
    private static let openBytesMax = 256 << 20

    package private(set) var nowMs: Int64 = 0
    package private(set) var nodes: [MemberID: ControlNode] = [:]
    package private(set) var runs = ControlRunTable()
    /// `namespace` and `module:NAME`.
    package private(set) var paused: Set<String> = []
    package private(set) var settings = ControlSettings(revision: 0, document: "")
    package private(set) var schedules: [String: ControlSchedule] = [:]
    /// Nil until a node with `raft.shards` has joined.
    package private(set) var shards: ShardTable?
    private(set) var recentAffinity: [String: RecentAffinity] = [:]
    /// Raised by forced recovery. With `grants`, it forms the epochs.
    private(set) var generation: UInt64 = 0
    /// The latest Raft term in the log. Members restart their estimates of cluster time when it changes.
    private(set) var clockTerm: UInt64 = 0
    private var grants: UInt64 = 0
    /// Nil at the initial version, whose snapshots lack this key.
    private var raisedVersion: UInt8?

    package init() {}

    // MARK: Commands

    /// Advances cluster time. A time from another term is ignored, since its proposer's clock may have kept
    /// running through an outage.
    mutating func advance(toMs timeMs: Int64, term: UInt64, generation: UInt64) {
        if term == clockTerm { nowMs = max(nowMs, timeMs) }
        clockTerm = max(clockTerm, term)
        if generation > self.generation { shards?.forgetWriters() }
        self.generation = max(self.generation, generation)
    }

    mutating func apply(_ command: ControlCommand) -> ControlResult {
        let result = perform(command)
        releaseRunsOfLostNodes()
        placeShards()
        recentAffinity = recentAffinity.filter { $0.value.untilMs > nowMs }
        place()
        let retentionMs = nodes.values.map(\.profile.retentionMs).max()
        runs.trim(endedBeforeMs: retentionMs.map { nowMs - $0 } ?? .min)
        return result
    }

    mutating func takeChangedRuns() -> Set<String> { runs.takeChanged() }

    // tidy: longer than 70 lines because it is one switch over all commands.
    private mutating func perform(_ command: ControlCommand) -> ControlResult {
        switch command {
        case .renew(let member, let profile, let acceptsRuns, let wallClockMs):
            return renew(member, profile, acceptsRuns: acceptsRuns, wallClockMs: wallClockMs)
        case .expire(let member, let renewals):
            guard let node = nodes[member], node.isLive, node.renewals == renewals else { return .stale }
            nodes[member]?.expiredAtMs = nowMs
        case .forget(let member):
            guard nodes[member]?.isLive == false else { return .stale }
            nodes[member] = nil
        case .submit(let run, let queueLimit, let sheds, let time):
            return submit(run, queueLimit: queueLimit, shedsAt: sheds ? time : nil)
        case .adopt(let member, let adopted):
            for run in adopted where runs[run.id] == nil { adopt(run, from: member) }
        case .claim(let member, let id, let epoch):
            guard var run = runs[id], !run.isUnfinished, run.epoch == epoch else { return .stale }
            (run.owner, run.epoch) = (member, nextEpoch())
            runs.put(run)
        case .report(let member, let id, let epoch, let report):
            guard let run = runs[id], run.owner == member, run.epoch == epoch else { return .stale }
            return record(report, of: run)
        case .cancel(let id, let time):
            guard let run = runs[id] else { return .unknownRun }
            guard run.phase != .ended else { return .stale }
            cancel(run, .init(time: time))
        case .cancelTasks(let id):
            guard var run = runs[id] else { return .unknownRun }
            guard run.isUnfinished else { return .stale }
            run.isCancelling = true
            runs.put(run)
        case .setPaused(let scope, let isPaused):
            if isPaused { paused.insert(scope) } else { paused.remove(scope) }
        case .replaceSettings(let revision, let next):
            guard settings.revision == revision else { return .stale }
            settings = next
        case .resetSchedule(let module, let cron, let sinceMs):
            schedules[module] = ControlSchedule(
                cron: cron, sinceMs: sinceMs, lastMs: sinceMs, run: schedules[module]?.run)
        case .fire(let module, let timeMs, let run):
            return fire(module, timeMs: timeMs, run)
        case .shards(let change): return perform(change)
        case .setBusyRuns(let member, let ids): nodes[member]?.busyRuns = ids
        case .reopen(let id): return reopen(id)
        case .resume(let id, let epoch, let record):
            return update(id) { [commandVersion] run in
                let isCurrent = !run.isUnfinished && run.epoch == epoch && run.isSharded == true
                return isCurrent ? run.changed(record, .resumes, version: commandVersion) : nil
            }
        case .stop(let id, let revision, let record):
            return update(id, at: revision) { [nowMs] in $0.stopped(record: record, atMs: nowMs) }
        case .change(let id, let revision, let record, let effect):
            return update(id, at: revision) { [commandVersion] in
                $0.changed(record, effect, version: commandVersion)
            }
        case .removedLetters(let id, let count):
            guard var run = runs[id], run.phase != .active else { return .stale }
            run.removedLetters = (run.removedLetters ?? 0) + count
            runs.put(run)
        case .raiseVersion(let version):
            guard version > commandVersion else { return .stale }
            raisedVersion = version
        case .setFault(let member, let fault):
            guard let node = nodes[member], node.fault != fault else { return .stale }
            nodes[member]?.fault = fault
            nodes[member]?.faultChangedAtMs = nowMs
        case .erase(let ids): return runs.erase(ids) ? .done : .stale
        case .journal(let change): return perform(change)
        case .endSeries(let id): return update(id) { $0.phase == .ended ? $0.superseded : nil }
        }
        return .done
    }

    // MARK: Queries

    /// The `CommandVersion` that the cluster uses.
    package var commandVersion: UInt8 { raisedVersion ?? CommandVersion.initial }

    /// A module's newest version among live nodes, or else among all. The latest profile breaks a tie.
    package func module(_ name: String, version: Int = 0) -> ControlNode.Module? {
        func rank(_ entry: (key: MemberID, value: ControlNode)) -> (Int, Int, Int64, MemberID) {
            let found = entry.value.profile.modules[name]?.version ?? 0
            return (
                found == version ? 2 : entry.value.isLive ? 1 : 0, found, entry.value.changedAtMs, entry.key
            )
        }
        return nodes.filter { $0.value.profile.modules[name] != nil }.max { rank($0) < rank($1) }?
            .value.profile.modules[name]
    }

    /// Whether this cluster issued the epoch since its last forced recovery.
    package func hasIssued(_ epoch: FencingToken) -> Bool {
        epoch.generation == generation && epoch.counter <= grants
    }

    package var moduleNames: [String] { Set(nodes.values.flatMap(\.profile.modules.keys)).sorted() }

    /// The scope that pauses a run, if any.
    package static func pause(of run: ControlRun, among paused: Set<String>) -> String? {
        guard !paused.isEmpty, run.isCancelling != true, run.isStopping != true else { return nil }
        return (["namespace"] + run.versions.keys.sorted().map { "module:" + $0 }).first(
            where: paused.contains)
    }

    package func hasUnfinishedRun(_ schedule: ControlSchedule) -> Bool {
        schedule.run.flatMap { runs[$0] }?.isUnfinished ?? false
    }

    /// How far a clock with this offset is from the median of the live nodes' clocks.
    package func clockSkewMs(of member: MemberID, offsetMs: Int64) -> Int64 {
        let others = nodes.filter { $0.key != member && $0.value.isLive }.map(\.value.clockOffsetMs)
        let offsets = (others + [offsetMs]).sorted()
        // An even number of clocks has two medians, and either may be the correct one.
        let medians = offsets[(offsets.count - 1) / 2]...offsets[offsets.count / 2]
        return offsetMs - min(max(offsetMs, medians.lowerBound), medians.upperBound)
    }

    // MARK: Nodes

    private mutating func renew(
        _ member: MemberID, _ profile: ControlNode.Profile?, acceptsRuns: Bool, wallClockMs: Int64
    ) -> ControlResult {
        guard var node = nodes[member] ?? profile.map({ ControlNode(profile: $0) }) else { return .stale }
        if let profile {
            node.profile = profile
            node.changedAtMs = nowMs
        }
        node.renewals += 1
        node.expiredAtMs = nil
        node.acceptsRuns = acceptsRuns
        node.clockOffsetMs = wallClockMs - nowMs
        nodes[member] = node
        return .done
    }

    /// Requeues the runs of nodes whose lease has expired, or ends them if cancelled. An unsharded run that
    /// has started first waits through the grace period, because it can resume only on its node.
    private mutating func releaseRunsOfLostNodes() {
        for var run in runs.open {
            guard let owner = run.owner, nodes[owner]?.isLive != true else { continue }
            if run.isSharded == true, run.phase == .suspended { continue }
            if let node = nodes[owner], let expiredAtMs = node.expiredAtMs, run.hasStarted,
                run.isSharded != true, run.cancellation == nil, nowMs - expiredAtMs < node.profile.graceMs
            {
                continue
            }
            if run.cancellation == nil {
                run.phase = .queued
                run.owner = nil
                run.epoch = nil
                (run.hasStarted, run.waitsFor) = (false, nil)
            } else {
                (run.phase, run.endedAtMs) = (.ended, nowMs)
            }
            runs.put(run)
        }
    }

    // MARK: Shards

    private mutating func perform(_ command: ShardCommand) -> ControlResult {
        if case .create(let count, let key) = command, shards == nil, 1...ShardMap.countMax ~= count {
            shards = ShardTable(count: count, key: key)
            return .done
        }
        let epoch = nextEpoch()
        return shards?.apply(command, epoch: epoch) ?? .stale
    }

    private mutating func perform(_ command: JournalCommand) -> ControlResult {
        let result = shards?.apply(command) ?? .stale
        guard result == .done, let shard = command.damagedShard else { return result }
        for var run in runs.open where run.isSharded == true {
            run.damagedShards = Set((run.damagedShards ?? []) + [shard]).sorted()
            runs.put(run)
        }
        return result
    }

    private mutating func placeShards() { shards = shardPlacement(without: []) }

    /// Where the shards go if the leases of these nodes expire.
    package func shardPlacement(without lost: Set<MemberID>) -> ShardTable? {
        guard var table = shards else { return nil }
        let live = nodes.filter { $0.value.isLive && !lost.contains($0.key) }
        let accepting = ShardCandidates(self, without: lost).nodes
        table.rebalance(live: Set(live.keys), accepting: Set(accepting.keys))
        return table
    }

    // MARK: Runs

    private mutating func submit(_ run: ControlRun, queueLimit: Int, shedsAt time: String?) -> ControlResult {
        if let id = runs[run.id]?.id ?? runs.id(forKey: run.idempotencyKey) { return .run(id: id) }
        if let name = run.versions.keys.filter({ module($0) == nil }).min() {
            return .unknownModule(name: name)
        }
        guard runs.openBytes < Self.openBytesMax else { return .queueFull }
        // A job has at most one unfinished pass, so its schedule cannot flood the queue.
        if run.follows != nil { return runs.succeed(with: withConstraints(run)) ? .run(id: run.id) : .stale }
        guard runs.latestPass(of: run.series) == nil else { return .stale }
        let waiting = runs.waiting
        if waiting.count >= queueLimit {
            // Cancelling a pass would end its job's schedule.
            let sheddable = waiting.filter { !$0.hasStarted && $0.series == nil }
            guard let time, let last = sheddable.max(by: Self.startsBefore),
                last.priority < run.priority
            else { return .queueFull }
            cancel(
                last, .init(time: time, reason: "dropped for a higher-priority run (limits.overflow_policy)"))
        }
        runs.put(withConstraints(run))
        return .run(id: run.id)
    }

    /// Fixes the module versions, and derives affinity keys and locks from the modules.
    private func withConstraints(_ submitted: ControlRun) -> ControlRun {
        var run = submitted
        // An older member does not decode these fields.
        if commandVersion < CommandVersion.isolation { (run.account, run.summary) = (nil, nil) }
        if commandVersion < CommandVersion.scheduledTasks { run.isStream = nil }
        if commandVersion < CommandVersion.recrawls { (run.series, run.isSuperseded) = (nil, nil) }
        var keys = Set((run.seedDomains ?? []).map { "domain:" + $0 })
        let pinsModules = run.isSharded == true && commandVersion >= CommandVersion.faults
        let candidates = pinsModules ? Array(ShardCandidates(self).nodes.values) : []
        for (name, version) in submitted.versions {
            // During an upgrade, a run can only use what the nodes with the shards have.
            let usable = candidates.compactMap { $0.profile.modules[name] }
            let wanted = version == 0 ? usable.map(\.version).max() ?? 0 : version
            guard let module = module(name, version: wanted) else { continue }
            run.versions[name] = module.version
            let definitions = Set(usable.filter { $0.version == module.version }.map(\.definition))
            if definitions.count == 1, case let definition?? = definitions.first {
                run.definitions = (run.definitions ?? [:]).merging([name: definition]) { $1 }
            }
            let lock = "module \(name) (lock)"
            if module.isLocked { run.quotas[lock] = 1 }
            if module.locksPerAccount == true, run.account != nil {
                run.accountQuotas = ((run.accountQuotas ?? []) + [lock]).sorted()
            }
            // Runs from a module's own seeds visit the same hosts, even if its code computes those seeds.
            if module.hasRateLimit || run.seedDomains == nil { keys.insert("module:" + name) }
            if run.seedDomains == nil { keys.formUnion(module.seedDomains.map { "domain:" + $0 }) }
        }
        // A sharded run needs no affinity, because its shards already assign each host to one node.
        run.affinity = run.isSharded == true ? [] : keys.sorted()
        run.seedDomains = nil
        run.commandVersion = raisedVersion
        return run
    }

    private mutating func reopen(_ id: String) -> ControlResult {
        let keepsStop = commandVersion >= CommandVersion.amendments
        return update(id) { $0.isSharded != true || keepsStop && $0.isStoppedByOperator ? nil : $0.reopened }
    }

    private mutating func adopt(_ adopted: ControlRun, from member: MemberID) {
        var run = withConstraints(adopted)
        // The key keeps pointing to the run that the cluster has already returned for it.
        if runs.id(forKey: run.idempotencyKey) != nil { run.idempotencyKey = nil }
        run.owner = member
        run.epoch = nextEpoch()
        if run.phase == .active { run.phase = .queued }
        if run.phase == .ended { run.endedAtMs = nowMs }
        // An older member does not decode this field.
        if commandVersion < CommandVersion.steering { run.isKept = nil }
        // The cluster's own job keeps the name.
        if runs.latestPass(of: run.series) != nil { run = run.superseded }
        runs.put(run)
    }

    private mutating func record(_ report: ControlRun.Report, of known: ControlRun) -> ControlResult {
        if let taken = report.amendments, taken != known.amendments ?? 0,
            let restarted = known.restarted(version: commandVersion)
        {
            runs.put(restarted)
            return .done
        }
        var run = known
        // Only placement activates a run, and nothing reopens a cancelled one.
        guard report.phase != .active || run.phase == .active,
            run.cancellation == nil || run.phase == .active || report.phase == .ended
        else { return .stale }
        if run.phase == .active, report.phase == .queued, !report.hasStarted {
            // The owner returns a run that has fetched nothing, or gives it up, so any node may take it.
            if run.hasStarted, run.owner.flatMap({ nodes[$0]?.fault }) != nil { prolongAffinity(of: run) }
            (run.owner, run.epoch) = (nil, nil)
        } else if run.phase == .active, report.phase != .active {
            prolongAffinity(of: run)
        }
        (run.phase, run.hasStarted, run.record) = (report.phase, report.hasStarted, report.record)
        (run.waitsFor, run.isReopened) = (report.phase == .active ? report.waitsFor : nil, nil)
        (run.removedLetters, run.summary) = (nil, nil)
        if report.phase == .ended { run.cancellation = nil }
        if run.cancellation != nil, run.phase != .active { run.phase = .ended }
        if !run.isUnfinished { run.isStopping = nil }
        run.isKept = run.phase == .ended && commandVersion >= CommandVersion.steering ? report.isKept : nil
        run.endedAtMs = run.phase == .ended ? run.endedAtMs ?? nowMs : nil
        runs.put(run)
        return .done
    }

    /// - Parameter change: Returns nil if the run cannot take the command.
    private mutating func update(
        _ id: String, at revision: ControlRun.Revision? = nil, _ change: (ControlRun) -> ControlRun?
    ) -> ControlResult {
        guard let known = runs[id] else { return .unknownRun }
        guard revision ?? known.revision == known.revision, let run = change(known) else { return .stale }
        runs.put(run)
        return .done
    }

    private mutating func prolongAffinity(of run: ControlRun) {
        guard run.politenessDelayMs > 0, let owner = run.owner else { return }
        for key in run.affinity {
            recentAffinity[key] = RecentAffinity(member: owner, untilMs: nowMs + run.politenessDelayMs)
        }
    }

    /// An active run ends once its owner has aborted it, so that its locks are held until then.
    private mutating func cancel(_ known: ControlRun, _ cancellation: ControlRun.Cancellation) {
        var run = known
        run.cancellation = cancellation
        run.waitsFor = nil
        if run.phase != .active { (run.phase, run.endedAtMs) = (.ended, nowMs) }
        runs.put(run)
    }

    private mutating func fire(_ module: String, timeMs: Int64?, _ run: ControlRun?) -> ControlResult {
        guard var schedule = schedules[module], timeMs.map({ $0 > schedule.lastMs }) ?? true else {
            return .stale
        }
        var result = ControlResult.done
        if let run {
            guard !hasUnfinishedRun(schedule) else { return .stale }
            // A schedule has at most one unfinished run, so it cannot flood the queue.
            result = submit(run, queueLimit: .max, shedsAt: nil)
            guard case .run(let id) = result else { return result }
            schedule.run = id
        }
        schedule.lastMs = timeMs ?? schedule.lastMs
        schedules[module] = schedule
        return result
    }

    private mutating func place() {
        var placement = RunPlacementMachine(self)
        var hasFreeSlot = placement.hasFreeSlot
        let queued = runs.open.filter { $0.phase == .queued && (hasFreeSlot || $0.isStream == true) }
        for var run in placement.takingTurns(queued.sorted(by: Self.startsBefore))
        where hasFreeSlot || run.isStream == true {
            guard case .place(let member) = placement.decide(run) else {
                placement.reserveAffinity(of: run)
                continue
            }
            run.phase = .active
            run.owner = member
            run.epoch = nextEpoch()
            run.keepsSlot = nil
            runs.put(run)
            placement.record(run, on: member)
            hasFreeSlot = placement.hasFreeSlot
        }
    }

    private mutating func nextEpoch() -> FencingToken {
        grants += 1
        return FencingToken(generation: generation, counter: grants)
    }

    private static func startsBefore(_ left: ControlRun, _ right: ControlRun) -> Bool {
        left.priority != right.priority ? left.priority > right.priority : left.id < right.id
    }
}
