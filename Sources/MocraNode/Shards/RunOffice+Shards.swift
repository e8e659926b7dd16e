// Which runs can be sharded, and whether this node can crawl a shard of one.

import MocraCluster
import MocraEngine

extension RunOffice {
    /// Why a run must execute on one node. Nil if it can be spread over the shards.
    nonisolated func reasonNotToShard(_ record: RunRecord) -> String? {
        guard middleware.isEmpty else { return "the node has middleware" }
        for name in record.modules {
            guard let module = setup.modules.first(where: { $0.name == name }) else {
                return "the node that accepted it lacks module \(name)"
            }
            guard module.isDeclared else { return "module \(name) is written in Swift" }
        }
        return nil
    }

    /// Why this node cannot crawl a shard of a run. As for placement, another version of a module counts
    /// once no live node has the run's own.
    nonisolated func missingModule(for run: ControlRun, in state: ControlMachine) -> String? {
        for (name, wanted) in run.versions.sorted(by: { $0.key < $1.key }) {
            let own = setup.modules.first { $0.name == name }?.version
            let exists = state.nodes.values.contains {
                $0.isLive && $0.profile.modules[name]?.version == wanted
            }
            guard own == nil || (own != wanted && exists) else { continue }
            return "the run needs version \(wanted) of module \(name), and node \(setup.nodeID) has"
                + " \(own.map { "version \($0)" } ?? "none"): give all nodes the same modules"
        }
        return nil
    }
}
