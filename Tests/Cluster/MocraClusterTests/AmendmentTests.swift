import MocraEngine
import Testing

@testable import MocraCluster

@Suite struct AmendmentTests {
    private var active: ControlRun {
        var run = ControlRun(id: "a", versions: [:], record: "first")
        run.isSharded = true
        run.phase = .active
        return run
    }

    @Test func `an amendment leaves the run active, and a command that missed it is stale`() throws {
        let amended = try #require(active.changed("job", .amends, version: 8))
        #expect(amended.phase == .active)
        #expect(amended.resumes == nil)
        #expect(amended.record == "first")
        #expect(amended.revision != active.revision)
    }

    @Test func `a run that restarts for a late amendment keeps it, and another change replaces it`() throws {
        let amended = try #require(active.changed("job", .amends, version: 8))
        let restarted = try #require(amended.restarted(version: 8))
        #expect(restarted.phase == .queued)
        #expect(restarted.amendedJob == "job")
        #expect(try #require(amended.changed("second", .keepsPhase, version: 8)).amendedJob == nil)
    }

    @Test func `a change stores nothing that a member of version 7 would drop`() throws {
        #expect(try #require(active.changed("second", .keepsPhase, version: 7)).keepsSlot == nil)
        #expect(try #require(active.changed("second", .keepsPhase, version: 8)).keepsSlot == true)
        #expect(
            ControlCommand.change(run: "a", from: active.revision, record: "", effect: .amends).version == 8)
    }
}
