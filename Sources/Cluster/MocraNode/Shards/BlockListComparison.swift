import MocraCluster
import MocraEngine

/// Finds out whether the shards of a run apply different block lists, since each node reads its own files.
struct BlockListComparison {
    private static let code: String = "block_lists_differ"

    /// By shard, as of the last report of a running engine. Without a list, the digest is 0.
    private var shards: [Int: (node: String, digest: UInt64)] = [:]

    mutating func observe(_ reports: [ShardReport], in state: ControlMachine) {
        for report in reports where report.isOpen {
            guard let part = report.part, part.isRunning, part.spending != nil,
                let owner = state.shards?.shards[report.shard].owner, let node = state.nodes[owner]
            else { continue }
            shards[report.shard] = (node.profile.name, part.blockDigest ?? 0)
        }
    }

    /// Returns the warnings, with this one for as long as the lists differ.
    func adding(to warnings: [CrawlWarning]) -> [CrawlWarning] {
        let others = warnings.filter { $0.code != Self.code }
        let groups = Dictionary(grouping: shards.values, by: \.digest).values.map { group in
            Set(group.map(\.node)).sorted().joined(separator: ", ")
        }
        guard groups.count > 1 else { return others }
        let warning = CrawlWarning(
            Self.code,
            cause: "the block lists differ between nodes (\(groups.sorted().joined(separator: " / "))), so a"
                + " site that only some of them list may still be fetched")
        return others + [warning]
    }
}
