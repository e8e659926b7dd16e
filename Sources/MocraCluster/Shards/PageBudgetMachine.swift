package import MocraEngine

/// Leases a run's page budget to its shards in blocks, so that together they begin exactly that many pages.
///
/// It needs no stored state: a new coordinator takes back all blocks first, and hands out nothing until every
/// shard has reported what it has used.
package struct PageBudgetMachine: Sendable {
    private let limit: Int
    /// The ceiling for each shard's total, to be sent with the next round.
    package private(set) var ceilings: [Int]
    /// The highest ceiling that each shard may have, even if a response was lost. Nil before its first
    /// report.
    private var bounds: [Int?]
    /// Whether the shards had begun all pages, in the last round.
    package private(set) var isUsed: Bool = false
    /// Whether a shard waits for the next round.
    package private(set) var isAwaited: Bool = false

    package init(limit: Int, shards: Int) {
        self.limit = limit
        ceilings = Array(repeating: 0, count: shards)
        bounds = Array(repeating: nil, count: shards)
    }

    /// Takes the responses to `ceilings`. Nil stands for a shard that may or may not have got its ceiling.
    package mutating func observe(_ round: [PageAllowance.Usage?]) {
        for (shard, usage) in round.enumerated() {
            bounds[shard] = usage?.ceiling ?? bounds[shard].map { max($0, ceilings[shard]) }
        }
        let blocked = round.indices.filter { round[$0]?.isBlocked == true }
        isUsed = !round.contains(nil) && round.reduce(0) { $0 + ($1?.used ?? 0) } >= limit
        isAwaited = !blocked.isEmpty && !isUsed
        guard !bounds.contains(nil) else { return }
        ceilings = bounds.map { $0 ?? 0 }
        var free = limit - ceilings.reduce(0, +)
        guard free > 0 else {
            // Unused blocks come back for the shards that wait.
            for (shard, usage) in round.enumerated() where isAwaited {
                ceilings[shard] = usage?.used ?? ceilings[shard]
            }
            return
        }
        let block = max(1, free / (2 * round.count))
        for shard in blocked where free > 0 {
            ceilings[shard] += min(block, free)
            free -= min(block, free)
        }
    }
}
