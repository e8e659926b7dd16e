import MocraEngine
import MocraRaft
import Testing

@testable import MocraCluster

struct CommandVersionTests {
    private func machine(_ versions: [MemberID: UInt8]) -> ControlMachine {
        var machine = ControlMachine()
        for (member, version) in versions {
            var profile = ControlNode.Profile(name: "n\(member)")
            profile.commandVersion = version
            _ = machine.apply(.renew(member: member, profile: profile, acceptsRuns: true, wallClockMs: 0))
        }
        return machine
    }

    @Test("a cluster's protocol version cannot rise above that of its oldest member")
    func oldestMemberDecides() {
        var machine = machine([1: 9, 2: 10, 3: 8])
        #expect(!machine.permits(.raiseVersion(to: 9), members: [1, 2, 3]))
        _ = machine.apply(.expire(member: 3, renewals: 1))
        #expect(!machine.permits(.raiseVersion(to: 9), members: [1, 2, 3]), "a member that is down counts")
        #expect(!machine.permits(.raiseVersion(to: 9), members: [1, 2, 4]), "4 has never reported")
        #expect(!machine.permits(.raiseVersion(to: 9), members: []))
        #expect(machine.permits(.raiseVersion(to: 9), members: [1, 2]))
        #expect(!machine.permits(.raiseVersion(to: 10), members: [1, 2]))
    }

    @Test("beside a running member from before the previous release, a node only reports its version")
    func olderRunningMemberHoldsWorkBack() {
        var machine = machine([1: 9, 2: 7])
        let pause = ControlCommand.setPaused(scope: "namespace", isPaused: true)
        #expect(machine.versionProblem?.contains("0.7.0") == true)
        #expect(!machine.permits(pause, members: [1, 2]))
        #expect(!machine.permits(.raiseVersion(to: CommandVersion.oldest), members: [1, 2]))
        #expect(machine.permits(.expire(member: 2, renewals: 1), members: [1, 2]))
        _ = machine.apply(.expire(member: 2, renewals: 1))
        #expect(machine.commandVersion(understoodBy: [1, 2, 3]) == CommandVersion.oldest)
        _ = machine.apply(.raiseVersion(to: CommandVersion.oldest))
        #expect(machine.versionProblem == nil)
        #expect(machine.permits(pause, members: [1, 2]))
    }

    @Test("a cluster's protocol version never decreases")
    func versionNeverGoesDown() {
        var machine = machine([1: 2, 2: 1])
        #expect(machine.apply(.raiseVersion(to: 2)) == .done)
        #expect(machine.apply(.raiseVersion(to: 1)) == .stale)
        #expect(machine.commandVersion == 2 && machine.commandVersion(understoodBy: [1, 2]) == 2)
    }

    @Test("a cluster snapshot records its protocol version, and a node refuses a newer one")
    func aControlSnapshotRecordsItsVersionAndANewerOneIsRefused() throws {
        var machine = machine([1: 2])
        let before = ControlCodec.snapshot(machine, CacheMachine())
        #expect(before[0] == 1 && !String(decoding: before, as: UTF8.self).contains("raisedVersion"))
        _ = machine.apply(.raiseVersion(to: 2))
        var after = ControlCodec.snapshot(machine, CacheMachine())
        #expect(try after[0] == 2 && ControlCodec.state(from: after).0.commandVersion == 2)
        after[0] = CommandVersion.supported + 1
        let error = try #require(throws: ClusterError.self) { try ControlCodec.state(from: after) }
        #expect(error.description.contains("upgrade mocra on this node"))
    }
}
