import Foundation
import MocraRaft
import TestSupport
import Testing

@testable import MocraCluster

@Suite(RaftFixture.Scope())
struct RaftReplicationTests {
    @Test("concurrent Raft writes each apply once, despite leader changes")
    func concurrentWritesApplyOnceThroughLeaderChanges() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster()
        let isDone = Locked(false)
        let writers = (0..<12).map { writer in
            Task {
                var acknowledged: [(command: String, result: [UInt8])] = []
                for number in 0... {
                    if isDone.value, !acknowledged.isEmpty { break }
                    let command = "\(writer)-\(number)"
                    let result = try? await members[writer % 3].node.propose(Array(command.utf8))
                    if let result { acknowledged.append((command, result)) }
                }
                return acknowledged
            }
        }
        defer { isDone.set(true) }
        for target in members + members {
            try await retrying { try await members[0].node.transferLeadership(to: target.id) }
        }
        isDone.set(true)
        var acknowledged: [(command: String, result: [UInt8])] = []
        for writer in writers { acknowledged += await writer.value }
        try await members[0].write("last")
        for member in members {
            _ = try await member.read()
            let texts = Array(member.state.texts.prefix { $0 != "last" })
            #expect(Set(texts).count == texts.count)
            for (command, result) in acknowledged {
                let position = try #require(Int(String(decoding: result, as: UTF8.self)))
                #expect(texts[position - 1] == command)
            }
            #expect(member.status.electionsWon >= 1 && member.status.logEntries >= acknowledged.count)
        }
    }

    @Test("Raft writes continue after the leader fails, and stop when there is no quorum")
    func writesSurviveAFailedLeaderAndStopWithoutAQuorum() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster()
        try await members[1].write("one")
        try await retrying { try await members[0].node.transferLeadership(to: members[0].id) }
        await members[0].node.stop(handingOver: false)
        try await members[1].write("two")
        #expect(try await members[2].read() == ["one", "two"])

        await members[1].node.stop(handingOver: false)
        await expectFailure("may still take effect") { try await members[2].node.propose([]) }
        await #expect(throws: ClusterError.self) { try await members[2].node.readBarrier() }
        try await members[2].wait { $0.leader == nil && $0.members.count(where: \.isHealthy) == 1 }

        let restarted = try await fixture.start(members[0].options)
        #expect(try await restarted.read().isSuperset(of: ["one", "two"]))
    }

    @Test func aStoppingRaftLeaderTransfersItsLeadership() async throws {
        let fixture = try #require(RaftFixture.current)
        // No election timeout elapses within the test's deadline, so only a handover can give a leader.
        let founder = try await fixture.start(patient(fixture.options("a")))
        var members = [founder]
        for name in ["b", "c"] {
            members.append(
                try await fixture.start(patient(fixture.options(name, peers: [founder.options.address]))))
        }
        try await fixture.settle(members)
        await founder.node.stop()
        try await members[1].wait { $0.leader != nil && $0.leader != founder.id }
        await expectFailure("not running") { try await founder.node.propose([]) }
    }

    private func patient(_ options: RaftOptions) -> RaftOptions {
        var options = options
        options.electionTimeoutMs = 120_000
        return options
    }

    @Test("a lagging Raft member catches up from a chunked snapshot, and can restart from it")
    func aLaggingMemberCatchesUpFromAChunkedSnapshotAndRestartsFromIt() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster { $0.snapshotInterval = 8 }
        await members[2].node.stop()
        for number in 0..<40 {
            try await members[0].write("\(number)" + String(repeating: "x", count: 80_000))
        }
        for member in members.prefix(2) {
            #expect(
                try await eventually {
                    (try? RaftDirectory.inspect(member.options.directory))?.snapshotIndex ?? 0 > 30
                })
        }
        let expected = try await members[0].read()
        let lagging = try await fixture.start(members[2].options)
        #expect(try await lagging.read() == expected && lagging.state.restores.value > 0)

        for member in [members[0], members[1], lagging] { await member.node.stop() }
        let restarted = [
            try await fixture.start(lagging.options), try await fixture.start(members[1].options),
        ]
        for member in restarted { #expect(try await member.read() == expected) }
    }

    @Test("RPCs between Raft members are delivered, and fail beyond their size limit or timeout")
    func callsBetweenRaftMembersAreDeliveredWithinSizeAndTimeLimits() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster(2)
        let (caller, callee) = (members[0].node, members[1])
        await expectFailure("not ready") { try await caller.call(callee.id, [], timeoutMs: 60_000) }
        for member in members { member.node.onCall { [UInt8(truncatingIfNeeded: member.id)] + $0 } }
        let payload = [UInt8](repeating: 7, count: 3 << 20)
        for member in members {
            let response = try await retrying {
                try await caller.call(member.id, payload, timeoutMs: 60_000)
            }
            #expect(
                response.count == payload.count + 1 && response[0] == UInt8(truncatingIfNeeded: member.id)
            )
        }
        let oversized = [UInt8](repeating: 0, count: 16 << 20 + 1)
        await expectFailure("16 MiB") { try await caller.call(callee.id, oversized, timeoutMs: 1) }
        await expectFailure("16 MiB") { try await caller.propose(oversized) }
        await expectFailure("not known") { try await caller.call(0, [], timeoutMs: 1) }

        let (gate, opener) = AsyncStream.makeStream(of: Void.self)
        defer { opener.finish() }
        callee.node.onCall { _ in
            for await _ in gate {}
            return []
        }
        await #expect(throws: ClusterError.self) { try await caller.call(callee.id, [], timeoutMs: 20) }
    }

    @Test func aRaftMemberStopsOnACommandThatItCannotApply() async throws {
        let fixture = try #require(RaftFixture.current)
        let member = try await fixture.start(fixture.options("a"))
        await #expect(throws: ClusterError.self) { try await member.node.propose(CommandList.poison) }
        #expect(try await eventually { member.failure.value == .storage("unknown command") })
        #expect(member.status.error == "unknown command" && member.status.leader == nil)
        await member.node.stop()
        #expect(await failureText { try await fixture.start(member.options) } == "unknown command")
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func raftClientSessionsApplyEachProposalAtMostOnce(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var sessions = ClientSessions()
        var applied: Set<[UInt64]> = []
        var floors: [UInt64: UInt64] = [:]
        for index in 1...300 as ClosedRange<UInt64> {
            let sequence = index / 4 + .random(in: 0..<12, using: &random)
            let proposal = Proposal(
                client: .random(in: 0..<3, using: &random), sequence: sequence,
                floor: sequence - min(sequence, .random(in: 0..<20, using: &random)), command: [])
            floors[proposal.client] = max(floors[proposal.client] ?? 0, proposal.floor)
            let isNew =
                sequence >= floors[proposal.client] ?? 0
                && applied.insert([proposal.client, sequence]).inserted
            #expect(sessions.admit(try Proposal(bytes: proposal.bytes), at: index) == isNew)
            guard index % 10 == 0 else { continue }
            var encoder = RaftEncoder()
            sessions.encode(to: &encoder)
            var decoder = RaftDecoder(encoder.bytes)
            sessions = try ClientSessions(from: &decoder)
        }
    }

    @Test("the least recently used Raft client session is evicted at the session limit")
    func theLeastRecentlyUsedSessionIsEvicted() {
        var sessions = ClientSessions()
        func admit(_ client: Int, at index: Int) -> Bool {
            sessions.admit(
                Proposal(client: UInt64(client), sequence: 0, floor: 0, command: []), at: UInt64(index))
        }
        for client in 0...ClientSessions.sessionsMax { #expect(admit(client, at: client + 1)) }
        #expect(!admit(1, at: 5_000))
        #expect(admit(0, at: 5_001))
    }
}
