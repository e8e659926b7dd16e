import MocraCluster
import MocraEngine

/// What the control state, rather than a shard, knows about the completeness of a sharded run.
struct ShardedRunWarnings {
    private static let upgradeCode: String = "module_changed"
    private static let lossCode: String = "shard_records_lost"

    /// By module.
    private var upgrades: [String: CrawlWarning] = [:]

    /// - Parameter earlier: The run's warnings under its last coordinator.
    init(_ earlier: [CrawlWarning]) {
        for warning in earlier where warning.code == Self.upgradeCode { upgrades[warning.subject] = warning }
    }

    /// Returns the shards' warnings together with these.
    ///
    /// - Parameter crawling: The modules of the nodes on which the run has an engine now.
    mutating func adding(to others: [CrawlWarning], of run: ControlRun, crawling: [ControlNode.Profile])
        -> [CrawlWarning]
    {
        for (name, version) in run.versions where upgrades[name] == nil {
            let modules = crawling.compactMap { $0.modules[name] }
            guard let other = modules.first(where: { !run.began(with: $0, named: name) }) else { continue }
            let later = other.version == version ? "a changed definition" : "version \(other.version)"
            upgrades[name] = CrawlWarning(
                code: Self.upgradeCode, subject: name,
                cause: "the run began with version \(version) of the module and continued with \(later), so"
                    + " its items may come from both",
                remedy: "for items of one version, dispatch the run again")
        }
        let losses = (run.damagedShards ?? []).map { shard in
            CrawlWarning(
                code: Self.lossCode, subject: "shard \(shard)",
                cause: "the broker lost records of the shard, so pages of its domains and their items may be"
                    + " missing or repeated",
                remedy: "for a complete result, dispatch the run again")
        }
        return others.filter { $0.code != Self.upgradeCode && $0.code != Self.lossCode }
            + upgrades.values.sorted { $0.subject < $1.subject } + losses
    }
}
