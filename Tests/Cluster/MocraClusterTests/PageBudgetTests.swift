import Testing

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

@Suite struct PageBudgetTests {
    @Test(
        "a sharded run fetches exactly its page limit, despite lost messages and restarts",
        arguments: 1...50 as ClosedRange<UInt64>)
    func shardsUseExactlyThePageBudgetDespiteLostMessagesAndRestarts(seed: UInt64) {
        var random = RandomSource(seed: seed)
        func chance(_ share: Double) -> Bool { Double.random(in: 0..<1, using: &random) < share }
        let limit = Int.random(in: 1...300, using: &random)
        var machine = PageBudgetMachine(limit: limit, shards: 5)
        var shards = (0..<5).map { _ in PageAllowance(used: 0) }
        // Only the last shard has unlimited pages.
        var queued = (0..<4).map { _ in Int.random(in: 0...40, using: &random) } + [Int.max]
        for _ in 0..<2_000 where !machine.isUsed {
            if chance(0.02) { machine = PageBudgetMachine(limit: limit, shards: 5) }
            let round = shards.indices.map { index -> PageAllowance.Usage? in
                if chance(0.05) { shards[index] = PageAllowance(used: shards[index].usage.used) }
                if chance(0.1) { return nil }
                machine.send(to: shards[index], index)
                return chance(0.1) ? nil : shards[index].usage
            }
            machine.observe(round)
            for index in shards.indices {
                while queued[index] > 0, chance(0.8), shards[index].take() { queued[index] -= 1 }
            }
        }
        #expect(machine.isUsed && shards.reduce(0) { $0 + $1.usage.used } == limit)
    }

    @Test(arguments: [4, 16, 256]) func theOnlyShardWithWorkGetsItsPagesInFewRounds(count: Int) {
        var machine = PageBudgetMachine(limit: 600, shards: count)
        let shards = (0..<count).map { _ in PageAllowance(used: 0) }
        var rounds = 0
        while !machine.isUsed, rounds < 100 {
            for (index, shard) in shards.enumerated() { machine.send(to: shard, index) }
            for _ in 0..<50 { _ = shards[1].take() }
            machine.observe(shards.map(\.usage))
            rounds += 1
        }
        #expect(rounds <= 2 * 600 / 50 && shards[1].usage.used == 600)
    }

    @Test func aNewCoordinatorTakesNoPagesFromShardsWhileOneIsUnavailable() {
        var machine = PageBudgetMachine(limit: 600, shards: 2)
        let shard = PageAllowance(used: 0)
        _ = shard.setCeiling(200)
        for _ in 0..<5 {
            machine.send(to: shard, 0)
            #expect(shard.take() && shard.usage.ceiling == 200)
            machine.observe([shard.usage, nil])
        }
    }
}

extension PageBudgetMachine {
    fileprivate func send(to shard: PageAllowance, _ index: Int) {
        if ceilings[index] != Self.unchanged { _ = shard.setCeiling(ceilings[index]) }
    }
}
