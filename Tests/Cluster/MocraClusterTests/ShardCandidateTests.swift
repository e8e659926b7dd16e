import MocraRaft
import Testing

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

@Suite struct ShardCandidateTests {
    private struct Cluster {
        var state = ControlMachine()

        init(version: UInt8 = CommandVersion.faults) {
            _ = state.apply(.shards(.create(count: 6, key: [])))
            _ = state.apply(.raiseVersion(to: version))
            for member: MemberID in 1...3 { renew(member) }
            settle()
        }

        var owners: Set<MemberID?> { Set(state.shards!.shards.map(\.owner)) }

        mutating func renew(_ member: MemberID, module: Int = 1) {
            var profile = ControlNode.Profile(name: "n\(member)")
            (profile.shards, profile.modules) = (6, ["m": .init(version: module)])
            _ = state.apply(.renew(member: member, profile: profile, acceptsRuns: true, wallClockMs: 0))
        }

        mutating func submit(_ id: String) {
            var run = ControlRun(id: id, versions: ["m": 0], record: "")
            run.isSharded = true
            _ = state.apply(.submit(run: run, queueLimit: 9, sheds: false, time: ""))
        }

        /// Completes the handovers to nodes that can reach the broker.
        mutating func settle(afterMs: Int64 = 0) {
            state.advance(toMs: state.nowMs + afterMs, term: 0, generation: 0)
            _ = state.apply(.setBusyRuns(member: 1, runs: []))
            for index in 0..<6 {
                let shard = state.shards!.shards[index]
                guard let next = shard.successor, state.nodes[next]?.fault == nil else { continue }
                _ = state.apply(.shards(.ready(shard: index, member: next)))
                _ = state.apply(.shards(.release(shard: index, member: shard.owner!, epoch: shard.epoch)))
            }
        }
    }

    @Test("a node that cannot use the broker loses its shards, and gets shards again once it recovers")
    func aNodeWithAFaultLosesItsShardsUntilItRecovers() {
        var cluster = Cluster()
        _ = cluster.state.apply(.setFault(member: 2, fault: .broker))
        cluster.settle()
        #expect(cluster.owners == [1, 3])
        _ = cluster.state.apply(.setFault(member: 2, fault: nil))
        cluster.settle()
        #expect(cluster.owners == [1, 2, 3])
    }

    @Test("no shard moves when all nodes lose the broker and then recover one by one")
    func noShardMovesWhenAllNodesFailAndRecoverOneByOne() {
        var cluster = Cluster()
        let before = cluster.state.shards!.handovers
        for member: MemberID in 1...3 { _ = cluster.state.apply(.setFault(member: member, fault: .broker)) }
        cluster.settle(afterMs: 60_000)
        for member: MemberID in 1...3 {
            _ = cluster.state.apply(.setFault(member: member, fault: nil))
            cluster.settle(afterMs: 3_000)
        }
        cluster.settle(afterMs: 60_000)
        #expect(cluster.state.shards!.handovers == before)
    }

    @Test("during a rolling upgrade, shards stay on nodes that have the oldest run's module version")
    func duringAnUpgradeShardsStayOnNodesWithTheOldestRunsModuleVersion() {
        var cluster = Cluster()
        cluster.submit("a")
        for (upgraded, owners): (MemberID, Set<MemberID?>) in [(1, [2, 3]), (2, [3])] {
            cluster.renew(upgraded, module: 2)
            cluster.settle()
            #expect(cluster.owners == owners)
        }
        cluster.submit("b")
        #expect(cluster.state.runs["b"]?.versions == ["m": 1])
        cluster.renew(3, module: 2)
        cluster.settle()
        #expect(cluster.owners == [1, 2, 3])
    }

    @Test("a module upgrade moves no shards in a cluster that uses the first protocol version")
    func aClusterOfTheFirstVersionPlacesShardsAsItsOldMembersDo() {
        var cluster = Cluster(version: CommandVersion.initial)
        cluster.submit("a")
        cluster.renew(1, module: 2)
        cluster.settle()
        #expect(cluster.owners == [1, 2, 3])
    }
}
