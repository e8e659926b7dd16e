import MocraRaft
import Testing

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

@Suite struct ShardPlacementTests {
    /// Completes all handovers, and returns the number of shards that changed their owner.
    private func settle(_ table: inout ShardTable, live: Set<MemberID>, accepting: Set<MemberID>) -> Int {
        let before = table.shards.map(\.owner)
        table.rebalance(live: live, accepting: accepting)
        for (index, shard) in table.shards.enumerated() {
            guard let owner = shard.owner, let successor = shard.successor else { continue }
            _ = table.apply(.ready(shard: index, member: successor), epoch: epoch(0))
            _ = table.apply(.release(shard: index, member: owner, epoch: shard.epoch), epoch: epoch(0))
            table.rebalance(live: live, accepting: accepting)
        }
        return zip(before, table.shards).count { $0 != $1.owner }
    }

    @Test("when a node joins or leaves, shards are rebalanced evenly with the fewest moves")
    func shardsAreBalancedWithTheFewestMoves() {
        var (table, random) = (ShardTable(count: 64, key: []), RandomSource(seed: 1))
        var members: Set<MemberID> = [0]
        _ = settle(&table, live: members, accepting: members)
        for _ in 0..<300 {
            let member = MemberID.random(in: 1...12, using: &random)
            let (owned, live) = (table.shards.count { $0.owner == member }, members.union([member]))
            members.formSymmetricDifference([member])
            let moved = settle(&table, live: Bool.random(using: &random) ? live : members, accepting: members)
            let counts = members.map { member in table.shards.count { $0.owner == member } }
            #expect(counts.reduce(0, +) == 64 && counts.max()! - counts.min()! <= 1)
            #expect(moved == (members.contains(member) ? 64 / members.count : owned))
        }
    }

    @Test(arguments: [false, true]) func aShardGoesToItsHeirAfterALossOrAStop(isKilled: Bool) {
        var table = ShardTable(count: 12, key: [])
        _ = settle(&table, live: [1, 2, 3], accepting: [1, 2, 3])
        let own = table.shards.indices.filter { table.shards[$0].owner == 1 }
        let heirs: [MemberID] = [3, 2, 3, 2]
        for (index, heir) in zip(own, heirs) {
            _ = table.apply(.setHeir(shard: index, member: 1, heir: heir), epoch: epoch(0))
        }
        _ = settle(&table, live: isKilled ? [2, 3] : [1, 2, 3], accepting: [2, 3])
        #expect(own.map { table.shards[$0].owner } == heirs)
    }

    @Test(arguments: [false, true]) func aRestartedNodeGetsItsShardsBack(isKilled: Bool) {
        var table = ShardTable(count: 12, key: [])
        let all: Set<MemberID> = [1, 2, 3]
        func place(on accepting: Set<MemberID>) {
            _ = settle(&table, live: isKilled ? accepting : all, accepting: accepting)
            for (index, shard) in table.shards.enumerated() {
                _ = table.apply(.acquire(shard: index, member: shard.owner!), epoch: epoch(1))
            }
        }
        for accepting in [[1], [1, 2], all] { place(on: accepting) }
        let before = table.shards.map(\.owner)
        for member: MemberID in [2, 1, 2, 3, 1, 3] {
            place(on: all.subtracting([member]))
            place(on: all)
            #expect(table.shards.map(\.owner) == before)
        }
    }

    @Test("a live node keeps its shard until it releases it with the current fencing token")
    func aLiveOwnerKeepsItsShardUntilItReleasesTheCurrentEpoch() {
        var table = ShardTable(count: 1, key: [])
        table.rebalance(live: [1], accepting: [1])
        #expect(table.apply(.acquire(shard: 0, member: 2), epoch: epoch(1)) == .stale)
        #expect(table.apply(.acquire(shard: 0, member: 1), epoch: epoch(2)) == .acquired(epoch: epoch(2)))
        table.rebalance(live: [1, 2], accepting: [2])
        #expect(table.apply(.release(shard: 0, member: 1, epoch: epoch(2)), epoch: epoch(3)) == .stale)
        #expect(table.apply(.ready(shard: 0, member: 2), epoch: epoch(4)) == .done)
        #expect(table.apply(.release(shard: 0, member: 1, epoch: epoch(1)), epoch: epoch(5)) == .stale)
        #expect(table.shards[0].owner == 1)
        let release = ShardCommand.release(shard: 0, member: 1, epoch: epoch(2), restedMs: 700)
        #expect(table.apply(release, epoch: epoch(6)) == .done)
        #expect(table.shards[0].restedMs == 700)
        var acquired = table
        _ = acquired.apply(.acquire(shard: 0, member: 2), epoch: epoch(7))
        #expect(acquired.shards[0].restedMs == 0, "a restart of the new owner would count it again")
        #expect(table.shards[0].owner == 2 && table.shards[0].epoch == nil && table.handovers == 1)
    }

    @Test("a sharded run ends once repeated polls find every shard idle with no new links")
    func aShardedRunEndsOnceRepeatedPollsFindEveryShardIdleAndClosed() {
        func round(arrivals: Int = 0, isClosed: Bool = false) -> [PartObservation?] {
            [0, arrivals].map {
                PartObservation(
                    version: .init(epoch: epoch(1), starts: 1, arrivals: $0), isIdle: true, isClosed: isClosed
                )
            }
        }
        var machine = RunTerminationMachine(home: 0)
        let ending = RunTerminationMachine.Step.startRemainingSteps(round()[0]!.version)
        let script: [([PartObservation?], RunTerminationMachine.Step)] = [
            (round(), .crawl), (round(arrivals: 1), .crawl), (round(arrivals: 1), ending),
            ([round()[0], nil], .crawl), (round(), .crawl), (round(), ending), (round(), .close),
            (round(), .close),
        ]
        for (observed, step) in script {
            let isOver = machine.observe(observed)
            #expect(!isOver && machine.step == step)
        }
        let isOver = machine.observe(round(isClosed: true))
        #expect(isOver)
    }
}
