import FoundationEssentials
import Testing

@Suite struct ShardSimulationTests {
    private static let seeds = ProcessInfo.processInfo.environment["MOCRA_SHARD_SEEDS"].flatMap { UInt64($0) }

    @Test func aSimulatedShardedCrawlCountsEachPageAndLinkOnceDespiteFaults() {
        var counts: [String: Int] = [:]
        for seed in 1...(Self.seeds ?? 100) {
            let simulation = ShardSimulation(
                seed: seed, nodes: 2 + Int(seed % 3), shards: 2 + Int(seed % 4), pages: 30)
            #expect(throws: Never.self, "seed \(seed)") { try simulation.run() }
            counts.merge(simulation.counts, uniquingKeysWith: +)
        }
        for event in ["fenced", "trimmed", "handovers", "cut", "repaired"] {
            #expect(counts[event, default: 0] > 20, "\(counts)")
        }
    }

    @Test("a simulated crawl on 100 nodes counts every page and link once", .enabled(if: seeds != nil))
    func aHundredNodes() throws {
        try ShardSimulation(seed: 1, nodes: 100, shards: 256, pages: 1_000).run()
    }

    @Test("the cluster simulation catches a planted bug that ends a run after a single idle poll")
    func endingAfterOneIdleRoundIsCaught() {
        let isCaught = (1...2_000).contains { (seed: UInt64) in
            let simulation = ShardSimulation(seed: seed, nodes: 3, shards: 4, pages: 4)
            simulation.trustsOneRound = true
            return (try? simulation.run()) == nil
        }
        #expect(isCaught)
    }
}
