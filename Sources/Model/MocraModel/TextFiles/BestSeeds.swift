import MocraFastPath

/// Holds back the best ranked seeds of a list of any size, so that a crawl can begin with them.
struct BestSeeds {
    /// A crawl has queued the whole list long before it has fetched this many.
    static let countMax: Int = 50_000

    private var seeds: [Seed] = []
    /// Set once `countMax` seeds have this rank or a better one.
    private var worstRank: Int?

    /// Returns the seeds that are not among the best, which may include this one.
    mutating func add(_ seed: Seed) -> [Seed] {
        guard let rank = seed.rank, rank < worstRank ?? .max else { return [seed] }
        seeds.append(seed)
        guard seeds.count == 2 * Self.countMax else { return [] }
        let sorted = take()
        seeds = Array(sorted.prefix(Self.countMax))
        worstRank = seeds.last?.rank
        return Array(sorted.dropFirst(Self.countMax))
    }

    /// Removes all, the best first.
    mutating func take() -> [Seed] { exchange(&seeds, with: []).sortedByRank() }
}

extension [Seed] {
    /// The best first, and those without a rank last. Equal ranks keep their order.
    package func sortedByRank() -> [Seed] { sorted { $0.rank ?? .max < $1.rank ?? .max } }
}
