import Foundation
import MocraEngine
import MocraFastPath
import MocraRaft
import TestSupport
import Testing

@testable import MocraBackup
@testable import MocraCluster

@Suite(RaftFixture.Scope())
struct RaftMembershipTests {
    @Test("a Raft learner is promoted when a voter is removed from the cluster")
    func aLearnerReplacesARemovedVoter() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster(4)
        let learner = try #require(members.first(where: { $0.status.role == .learner }))
        await expectRefusal("learner") { try await members[0].node.transferLeadership(to: learner.id) }
        await expectRefusal("no member") { try await learner.node.removeMember(0) }

        let leader = try #require(members.first(where: { $0.id == learner.status.leader }))
        _ = await refusalText { try await learner.node.removeMember(leader.id) }
        try await leader.wait { $0.error?.contains("was removed") == true }
        try await fixture.settle(members.filter { $0.id != leader.id })
        try await learner.write("after")

        await leader.node.stop()
        let restarted = try await fixture.start(leader.options)
        await expectFailure("was removed") { try await restarted.node.propose([]) }
    }

    @Test func aRaftMemberRemovedWhileDownReportsItsRemovalOnRestart() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster()
        await members[2].node.stop()
        _ = await refusalText { try await members[1].node.removeMember(members[2].id) }
        let restarted = try await fixture.start(members[2].options)
        try await restarted.wait { $0.error?.contains("remove its raft directory") == true }
    }

    @Test("a node can ask to join a Raft cluster, or be added by an existing member")
    func nodesJoinByRequestAndByInvitation() async throws {
        let fixture = try #require(RaftFixture.current)
        let founder = try await fixture.start(fixture.options("a"))
        #expect(founder.status.role == .leader && founder.status.generation == 1)
        await expectFailure("no other voter") { try await founder.node.removeMember(founder.id) }
        let nobody = try RefusedPort()
        let joining = try await fixture.start(fixture.options("b", peers: ["127.0.0.1:\(nobody.port)"]))
        let invited = try await fixture.start(fixture.options("c", peers: joining.options.peers))
        try await joining.wait { $0.error?.contains("cannot connect") == true }
        await expectFailure("has not joined") { try await joining.node.propose([]) }

        try await retrying {
            try await joining.node.join("localhost" + founder.options.address.dropFirst(9))
        }
        try await retrying { try await joining.node.addMember(address: invited.options.address) }
        try await fixture.settle([founder, joining, invited])
        #expect(joining.status.error == nil)
        for member in [founder, invited] {
            try await member.wait { $0.warnings.contains { $0.contains("\"a\" has no raft.peers") } }
        }
        await expectFailure("already belongs") { try await joining.node.found() }
        withExtendedLifetime(nobody) {}
    }

    @Test(
        "a node whose data was wiped rejoins its Raft cluster with a new ID that replaces the old one",
        arguments: [true, false])
    func aWipedNodeRejoinsRaftInPlaceOfItsOldIdentity(keepsAddress: Bool) async throws {
        let fixture = try #require(RaftFixture.current)
        var members = try await fixture.cluster()
        try await members[0].write("one")
        let old = members[0]
        await old.node.stop()
        try FileManager.default.removeItem(atPath: old.options.directory)
        var options = old.options
        if !keepsAddress { options.address = try RaftFixture.freeAddress() }
        members[0] = try await fixture.start(options)
        await expectFailure("already belongs") { try await members[0].node.found() }
        try await fixture.settle(members)
        #expect(members[0].id != old.id)
        #expect(try await members[0].read() == ["one"])
    }

    @Test("a Raft member can restart with a new address, but not with a new name")
    func aMemberMayChangeItsAddressButNotItsName() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster()
        await members[2].node.stop()
        var options = members[2].options
        options.nodeName = "other"
        await expectFailure("belongs to the node \"c\"") { try await fixture.start(options) }
        options = members[2].options
        options.clusterName = "other"
        await expectFailure("belongs to the cluster") { try await fixture.start(options) }
        options = members[2].options
        options.address = try RaftFixture.freeAddress()
        let moved = try await fixture.start(options)
        try await members[1].wait { $0.members.contains { $0.address == moved.options.address } }
        #expect(moved.id == members[2].id)
    }

    @Test("a Raft cluster refuses a node with a duplicate name or from another cluster")
    func duplicateNamesAndOtherClustersAreRefused() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster(2)
        let address = members[0].options.address
        let duplicate = try await fixture.start(fixture.options("b", peers: [address]))
        try await duplicate.wait { $0.error?.contains("already has the name \"b\"") == true }
        await duplicate.node.stop()

        var options = try fixture.options("c", peers: [address])
        options.clusterName = "other"
        let misnamed = try await fixture.start(options)
        try await misnamed.wait { $0.error?.contains("cluster name") == true }

        let stranger = try await fixture.start(fixture.options("d"))
        let refusal = await refusalText {
            try await members[0].node.addMember(address: stranger.options.address)
        }
        #expect(refusal.contains("cluster id"))
        #expect(Set(members[0].status.members.map(\.id)) == Set(members.map(\.id)))
    }

    @Test("a Raft cluster recovered from a backup refuses its old members until their data is wiped")
    func aRecoveredRaftClusterRefusesOldMembersUntilTheyAreWiped() async throws {
        let fixture = try #require(RaftFixture.current)
        let members = try await fixture.cluster()
        try await members[0].write("one")
        let path = members[0].options.directory
        await expectFailure("in use") { try RaftDirectory.recover(path) }
        for member in members { await member.node.stop() }

        let copy = fixture.directory.file("restored")
        let backups = fixture.directory.file("backups")
        _ = try BackupFolder.write(DirectorySnapshot(path), in: backups, at: .now()) { _ in }
        _ = try BackupFolder.restore(backups, to: copy)
        let first = try RaftDirectory.recover(path)
        #expect(first.generation > 1 && first.members.map(\.name) == ["a"])
        var options = members[0].options
        (options.directory, options.nodeName) = (copy, "renamed")
        await expectFailure("mocra cluster recover --force") { try await fixture.start(options) }
        #expect(try RaftDirectory.recover(copy).generation > first.generation)

        let recovered = try await fixture.start(options)
        #expect(try await recovered.read() == ["one"])
        let old = try await fixture.start(members[1].options)
        try await old.wait { $0.error?.contains("remove its raft directory") == true }
        await old.node.stop()
        try FileManager.default.removeItem(atPath: old.options.directory)
        let rejoined = try await fixture.start(old.options)
        try await fixture.settle([recovered, rejoined])
        #expect(try await rejoined.read() == ["one"])
        #expect(rejoined.status.members.map(\.name) == ["renamed", "b"])
    }
}
