package import MocraRaft

/// The nodes that should have shards. It is a view of the control state.
///
/// A node with a fault is left out while another one can work. So is a node that lacks the modules of an
/// active run while another has them; older runs decide first.
package struct ShardCandidates: Sendable {
    package private(set) var nodes: [MemberID: ControlNode]
    /// The nodes that were left out for their modules, each with the run that needs others.
    package private(set) var unsuitable: [MemberID: String] = [:]

    /// - Parameter lost: Nodes that count as expired.
    package init(_ state: ControlMachine, without lost: Set<MemberID> = []) {
        nodes = state.nodes.filter { member, node in
            node.isLive && !lost.contains(member) && node.acceptsRuns
                && node.profile.shards == state.shards?.shards.count
        }
        // Members at command version 1 lack the rules below, and all must compute the same placement.
        guard state.commandVersion >= CommandVersion.faults else { return }
        leaveOutFaultyNodes(state)
        guard let first = nodes.values.first,
            nodes.values.contains(where: { $0.profile.modules != first.profile.modules })
        else { return }
        let active = state.runs.open.filter { $0.isSharded == true && $0.phase == .active }
        for run in active.sorted(by: { $0.id < $1.id }) { leaveOutNodes(thatCannotCrawl: run) }
    }

    /// Whether a candidate node has the module in the version and definition that the run began with.
    package func have(module name: String, of run: ControlRun) -> Bool {
        nodes.values.contains { run.began(with: $0.profile.modules[name], named: name) }
    }

    private mutating func leaveOutFaultyNodes(_ state: ControlMachine) {
        guard nodes.values.contains(where: { $0.fault != nil }) else { return }
        let hasProven = nodes.values.contains { $0.isProven(atMs: state.nowMs) }
        let owners = Set(state.shards?.shards.compactMap(\.owner) ?? [])
        let kept = nodes.filter { $0.value.fault == nil || !hasProven && owners.contains($0.key) }
        if !kept.isEmpty { nodes = kept }
    }

    private mutating func leaveOutNodes(thatCannotCrawl run: ControlRun) {
        for name in run.versions.keys.sorted() {
            let isExact = have(module: name, of: run)
            let capable = nodes.filter { _, node in
                let module = node.profile.modules[name]
                return isExact ? run.began(with: module, named: name) : module != nil
            }
            guard !capable.isEmpty else { continue }
            for member in nodes.keys where capable[member] == nil { unsuitable[member] = run.id }
            nodes = capable
        }
    }
}

extension ControlRun {
    /// Whether a node's module is the one that the run was submitted for.
    package func began(with module: ControlNode.Module?, named name: String) -> Bool {
        guard let module, module.version == versions[name] else { return false }
        return definitions?[name].map { $0 == module.definition } ?? true
    }
}
