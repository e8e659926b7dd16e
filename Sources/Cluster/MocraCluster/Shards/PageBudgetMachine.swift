package import MocraEngine

/// Divides a run's page budget among its shards, so that together they begin exactly that many pages.
///
/// The shards with work hold nearly all pages that are left, and so rarely wait for a round. The machine
/// needs no stored state: a new one leaves the ceilings as they are until every shard has reported its own.
package struct PageBudgetMachine: Sendable {
    /// In place of a ceiling, it leaves the shard's own in force.
    package static let unchanged: Int = -1

    private let limit: Int
    /// The ceiling for each shard's total, to be sent with the next round.
    package private(set) var ceilings: [Int]
    /// The highest ceiling that each shard may have, even if a response was lost. Nil before its first
    /// report.
    private var bounds: [Int?]
    /// As of each shard's latest report.
    private var used: [Int]
    /// Whether the shards had begun all pages, in the last round.
    package private(set) var isUsed: Bool = false
    /// Whether a shard waits for the next round, or is about to.
    package private(set) var isAwaited: Bool = false

    package init(limit: Int, shards: Int) {
        self.limit = limit
        ceilings = Array(repeating: Self.unchanged, count: shards)
        bounds = Array(repeating: nil, count: shards)
        used = Array(repeating: 0, count: shards)
    }

    /// Takes the responses to `ceilings`. Nil stands for a shard that may or may not have got its ceiling.
    package mutating func observe(_ round: [PageAllowance.Usage?]) {
        // Those that wait come first.
        var working: [Int] = []
        var isShort = false
        for (shard, usage) in round.enumerated() {
            bounds[shard] = usage?.ceiling ?? bounds[shard].map { max($0, ceilings[shard]) }
            guard let usage else { continue }
            let pace = usage.used - exchange(&used[shard], with: usage.used)
            guard usage.isBlocked || pace > 0 else { continue }
            working.insert(shard, at: usage.isBlocked ? 0 : working.count)
            if usage.ceiling - usage.used <= 2 * max(0, pace) { isShort = true }
        }
        isUsed = !round.contains(nil) && used.reduce(0, +) >= limit
        isAwaited = isShort && !isUsed
        guard !bounds.contains(nil) else { return }
        ceilings = bounds.map { $0 ?? 0 }
        let reported = round.indices.filter { round[$0] != nil }
        var free = limit - ceilings.reduce(0, +)
        // After the limit was lowered, the shards may hold more than it allows.
        let takesBack = isShort || free < 0
        guard takesBack || !working.isEmpty else { return }
        for (shard, share) in shares(of: working, among: reported) {
            // Pages that a shard gives back are free only once it has confirmed that.
            let change = max(min(used[shard] + share - ceilings[shard], max(0, free)), takesBack ? .min : 0)
            ceilings[shard] += change
            free -= max(0, change)
        }
    }

    /// How many more pages each shard should be able to begin. Idle ones get a few, for links that arrive.
    private func shares(of working: [Int], among reported: [Int]) -> [(shard: Int, pages: Int)] {
        let idle = Set(reported).subtracting(working).sorted()
        let held = ceilings.reduce(0, +) - reported.reduce(0) { $0 + ceilings[$1] - used[$1] }
        let left = max(0, limit - held)
        let reserve = left / (4 * ceilings.count)
        let (share, rest) = (left - reserve * idle.count).quotientAndRemainder(
            dividingBy: max(1, working.count))
        return working.enumerated().map { ($1, share + ($0 < rest ? 1 : 0)) } + idle.map { ($0, reserve) }
    }
}
