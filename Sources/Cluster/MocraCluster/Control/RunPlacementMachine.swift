package import MocraRaft

/// Chooses nodes for queued runs. It is a view of the control state, built for one round of decisions.
package struct RunPlacementMachine {
    package enum Decision: Equatable {
        case place(on: MemberID)
        case wait(reason: String)
    }

    /// A node has this many stream slots for each run slot, because a stream's run is mostly idle.
    package static let streamSlotsPerRun: Int = 8

    private let nodes: [MemberID: ControlNode]
    private let paused: Set<String>
    /// Active runs that occupy a slot.
    private var load: [MemberID: Int] = [:]
    private var streamLoad: [MemberID: Int] = [:]
    private var activeByAccount: [String?: Int] = [:]
    private var quotasUsed: [String: Int] = [:]
    /// The part of `quotasUsed` that counts only against one account, by key and account.
    private var accountQuotasUsed: [String: [String?: Int]] = [:]
    /// The node of each affinity key of an active run.
    private var bound: [String: MemberID] = [:]
    /// Affinity keys that an earlier queued run needs to move to another node.
    private var reserved: Set<String> = []
    /// The node of each affinity key of a run that ended within its politeness delay.
    private let recent: [String: ControlMachine.RecentAffinity]

    package init(_ state: ControlMachine) {
        nodes = state.nodes
        paused = state.paused
        recent = state.recentAffinity
        // Sorted, because two nodes can hold one key after runs were adopted.
        for run in state.runs.open.filter({ $0.phase == .active }).sorted(by: { $0.id < $1.id }) {
            if let owner = run.owner { record(run, on: owner) }
        }
    }

    var hasFreeSlot: Bool { nodes.keys.contains(where: hasFreeSlot) }

    mutating func record(_ run: ControlRun, on member: MemberID) {
        if run.isStream == true {
            streamLoad[member, default: 0] += 1
        } else if run.waitsFor == nil {
            load[member, default: 0] += 1
        }
        activeByAccount[run.account, default: 0] += 1
        for key in run.quotas.keys { quotasUsed[key, default: 0] += 1 }
        for key in run.accountQuotas ?? [] {
            accountQuotasUsed[key, default: [:]][run.account, default: 0] += 1
        }
        for key in run.affinity { bound[key] = member }
    }

    /// Reorders runs of equal priority, so that accounts with fewer active runs go first. A run that a
    /// change has interrupted precedes them all.
    ///
    /// - Parameter queued: Sorted by priority, then by age.
    func takingTurns(_ queued: [ControlRun]) -> [ControlRun] {
        var counts = activeByAccount
        let turns = queued.map { run in
            counts[run.account, default: 0] += 1
            return counts[run.account, default: 0]
        }
        let ordered = queued.indices.sorted { left, right in
            (queued[right].priority, turns[left], left) < (queued[left].priority, turns[right], right)
        }.map { queued[$0] }
        return ordered.filter { $0.keepsSlot == true } + ordered.filter { $0.keepsSlot != true }
    }

    /// Holds back later runs with the same keys if the run's keys are on a node that cannot take it. A steady
    /// stream of such runs would otherwise keep it waiting forever.
    mutating func reserveAffinity(of run: ControlRun) {
        let (capable, required) = (capableNodes(for: run), requiredNodes(for: run))
        guard !capable.isEmpty, !capable.contains(where: { required.isSubset(of: [$0]) }),
            ControlMachine.pause(of: run, among: paused) == nil
        else { return }
        reserved.formUnion(run.affinity)
    }

    package func decide(_ run: ControlRun) -> Decision {
        if let scope = ControlMachine.pause(of: run, among: paused) {
            return .wait(reason: "\(scope) is paused")
        }
        if let key = run.quotas.filter({ use(of: $0.key, against: run) >= $0.value }).keys.min() {
            return .wait(reason: "the limit of concurrent runs for \(key) is reached")
        }
        let capable = capableNodes(for: run)
        guard !capable.isEmpty else {
            guard run.owner == nil else { return .wait(reason: "the node that has its state is unavailable") }
            if run.isSharded == true, !nodes.values.contains(where: { $0.profile.shards != nil }) {
                return .wait(reason: "the cluster has shards, but no node sets raft.shards")
            }
            let wanted = run.versions.sorted { $0.key < $1.key }.map { "\($0.key) version \($0.value)" }
            return .wait(reason: "no available node has \(wanted.joined(separator: " and "))")
        }
        let required = requiredNodes(for: run)
        let allowed = capable.filter { required.isSubset(of: [$0]) }
        let load = run.isStream == true ? streamLoad : load
        let best = allowed.filter(run.isStream == true ? hasFreeStreamSlot : hasFreeSlot).min { left, right in
            // Compares load ÷ capacity without dividing.
            (load[left, default: 0] * capacity(of: right), left)
                < (load[right, default: 0] * capacity(of: left), right)
        }
        if let best, reserved.isDisjoint(with: run.affinity) { return .place(on: best) }
        return .wait(
            reason: required.isEmpty
                ? "every node is at crawler.task_concurrency"
                : "it shares a seed domain or a rate limit with runs on a busy or unavailable node")
    }

    /// How many active runs count against this run's quota for a key. Those that hold the key for all
    /// accounts, such as runs from before an upgrade, always count.
    private func use(of key: String, against run: ControlRun) -> Int {
        let all = quotasUsed[key, default: 0]
        guard run.accountQuotas?.contains(key) == true, let own = accountQuotasUsed[key] else { return all }
        return all - own.values.reduce(0, +) + own[run.account, default: 0]
    }

    private func requiredNodes(for run: ControlRun) -> Set<MemberID> {
        Set(run.affinity.compactMap { bound[$0] ?? recent[$0]?.member })
    }

    /// Available nodes with the run's module versions. Newer versions count only once no live node has the
    /// requested ones, which lets queued runs outlast a rolling upgrade. Older versions count only once
    /// no node at all has a sufficient one, as after a rollback. Nodes with a fault are the last resort.
    package func capableNodes(for run: ControlRun) -> [MemberID] {
        let available = availableNodes(for: run)
        let working = available.filter { nodes[$0]?.fault == nil }
        return working.isEmpty ? available : working
    }

    private func availableNodes(for run: ControlRun) -> [MemberID] {
        if let owner = run.owner { return isAvailable(owner) ? [owner] : [] }
        func members(_ matches: (Int, Int) -> Bool) -> [MemberID] {
            nodes.filter { _, node in
                guard run.isSharded != true || node.profile.shards != nil else { return false }
                return run.versions.allSatisfy { name, wanted in
                    node.profile.modules[name].map { matches($0.version, wanted) } ?? false
                }
            }.map(\.key)
        }
        let (exact, sufficient) = (members(==), members(>=))
        if exact.contains(where: { nodes[$0]?.isLive == true }) { return exact.filter(isAvailable) }
        return (sufficient.isEmpty ? members { _, _ in true } : sufficient).filter(isAvailable)
    }

    private func isAvailable(_ member: MemberID) -> Bool {
        nodes[member].map { $0.isLive && $0.acceptsRuns } ?? false
    }

    private func capacity(of member: MemberID) -> Int { nodes[member]?.profile.capacity ?? 0 }

    private func hasFreeStreamSlot(_ member: MemberID) -> Bool {
        isAvailable(member) && streamLoad[member, default: 0] < capacity(of: member) * Self.streamSlotsPerRun
    }

    private func hasFreeSlot(_ member: MemberID) -> Bool {
        isAvailable(member) && load[member, default: 0] < capacity(of: member)
    }
}
