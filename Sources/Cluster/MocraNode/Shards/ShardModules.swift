import MocraCluster
import MocraEngine

/// Whether a node's modules can crawl a shard of a run.
extension NodeSetup {
    /// Why this node cannot crawl a shard of a run, or nil if it can. Another version of a module is accepted
    /// only if no node that takes shards has the run's original version.
    func missingModule(for run: ControlRun, in state: ControlMachine) -> String? {
        let candidates = ShardCandidates(state)
        for (name, wanted) in run.versions.sorted(by: { $0.key < $1.key }) {
            let own = modules.first { $0.name == name }.map(ControlNode.Module.init)
            let isOriginal = run.began(with: own, named: name)
            if own == nil || !isOriginal && candidates.have(module: name, of: run) {
                let found = own.map { $0.version == wanted ? "another definition" : "version \($0.version)" }
                return "the run needs version \(wanted) of module \(name), and node \(nodeID) has"
                    + " \(found ?? "none"): give all nodes the same modules"
            }
            guard !isOriginal || run.definitions?[name] == nil else { continue }
            if let conflict = conflict(in: name, among: candidates) { return conflict }
        }
        return nil
    }

    /// This node's versions of the run's modules that are not the ones it began with.
    func changedModules(of run: ControlRun) -> [String: Int] {
        let changed = modules.filter {
            run.versions[$0.name] != nil && !run.began(with: ControlNode.Module($0), named: $0.name)
        }
        return Dictionary(uniqueKeysWithValues: changed.map { ($0.name, $0.version) })
    }

    /// Describes another node with a different definition of the same module version, if any. Each node
    /// derives a module's scope from its own seed URLs, so one with other seeds would drop links.
    private func conflict(in name: String, among candidates: ShardCandidates) -> String? {
        guard let own = modules.first(where: { $0.name == name }) else { return nil }
        let others = candidates.nodes.values.filter { node in
            guard node.profile.name != nodeID, let module = node.profile.modules[name] else {
                return false
            }
            return module.version == own.version && module.definition != own.definition
        }
        return others.map(\.profile.name).min().map { other in
            "nodes \(nodeID) and \(other) have different definitions or seed lists for version"
                + " \(own.version) of module \(name): give all nodes the same modules"
        }
    }
}

extension EngineFactory {
    /// Calls the modules' `postProcess` with the totals of a run that has ended. Returns the failures.
    func postProcess(_ record: RunRecord, after preparation: RunPreparation) async -> [String] {
        let options = options(for: record)
        guard let summary = record.summary else { return [] }
        do {
            return try await engine(for: record, sinks: [])
                .postProcess(summary, options, after: preparation)
                .map { "\($0.kind): \($0.message)" }
        } catch {
            return ["module: postProcess was not called: \(error)"]
        }
    }
}
