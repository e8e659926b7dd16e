import Foundation
import MocraEngine
import MocraRaft
import Testing

@testable import MocraCluster

/// A control machine with shorthands. Nodes have a grace period of 1 s and the module `m`.
private struct Control {
    var machine = ControlMachine()

    @discardableResult
    mutating func apply(_ command: ControlCommand, afterMs: Int64 = 0) -> ControlResult {
        machine.advance(toMs: machine.nowMs + afterMs, term: 0, generation: 1)
        return machine.apply(command)
    }

    mutating func join(
        _ member: MemberID, capacity: Int = 2, wallClockMs: Int64 = 0,
        _ change: (inout ControlNode.Module) -> Void = { _ in }
    ) {
        var profile = ControlNode.Profile(name: "n\(member)")
        var module = ControlNode.Module(version: 1)
        change(&module)
        profile.capacity = capacity
        profile.graceMs = 1_000
        profile.retentionMs = 60_000
        profile.modules = ["m": module]
        apply(.renew(member: member, profile: profile, acceptsRuns: true, wallClockMs: wallClockMs))
    }

    mutating func pass(ms: Int64) { apply(.setPaused(scope: "module:other", isPaused: false), afterMs: ms) }

    mutating func expire(_ member: MemberID) {
        apply(.expire(member: member, renewals: machine.nodes[member]?.renewals ?? 0))
    }

    @discardableResult
    mutating func submit(
        _ id: String, limit: Int = 100, sheds: Bool = false, _ change: (inout ControlRun) -> Void = { _ in }
    ) -> ControlResult {
        var run = Self.run(id)
        change(&run)
        return apply(.submit(run: run, queueLimit: limit, sheds: sheds, time: "t"))
    }

    @discardableResult
    mutating func report(
        _ id: String, _ phase: ControlRun.Phase, waitsFor: String? = nil, hasStarted: Bool = true
    ) -> ControlResult {
        guard let owner = machine.runs[id]?.owner, let epoch = machine.runs[id]?.epoch else { return .stale }
        let report = ControlRun.Report(phase: phase, hasStarted: hasStarted, waitsFor: waitsFor, record: "{}")
        return apply(.report(member: owner, run: id, epoch: epoch, report: report))
    }

    func owners(_ ids: String...) -> [MemberID?] {
        ids.map { machine.runs[$0]?.phase == .active ? machine.runs[$0]?.owner : nil }
    }

    static func run(_ id: String) -> ControlRun {
        var run = ControlRun(id: id, versions: ["m": 0], record: "{}")
        run.seedDomains = [id + ".example"]
        return run
    }
}

struct ControlMachineTests {
    @Test("runs go to the least loaded node, and queued runs start by priority")
    func placesByLoadThenByPriority() {
        var control = Control()
        control.join(1, capacity: 1)
        control.join(2)
        for id in ["a", "b", "c", "d"] { control.submit(id) }
        control.submit("e") { $0.priority = 1 }
        #expect(control.owners("a", "b", "c", "d", "e") == [1, 2, 2, nil, nil])
        control.report("a", .ended)
        #expect(control.owners("d", "e") == [nil, 1])
        control.report("b", .active, waitsFor: "circuit breaker")
        #expect(control.owners("d") == [2])
    }

    @Test("a repeated run ID or idempotency key returns the existing run")
    func keyOrIDYieldsOneRun() {
        var control = Control()
        #expect(control.submit("a") == .unknownModule(name: "m"))
        control.join(1)
        #expect(control.submit("a") { $0.idempotencyKey = "k" } == .run(id: "a"))
        #expect(control.submit("b") { $0.idempotencyKey = "k" } == .run(id: "a"))
        #expect(control.submit("a") == .run(id: "a"))
        #expect(control.machine.runs.all.count == 1)
        control.report("a", .ended)
        control.pass(ms: 60_001)
        #expect(control.machine.runs.all.isEmpty)
        #expect(control.submit("b") { $0.idempotencyKey = "k" } == .run(id: "b"))
    }

    @Test("a queued run waits for a node with its module's version, until no live node has that version")
    func runsNeedTheirVersionUntilNoNodeHasIt() {
        var control = Control()
        control.join(1, capacity: 1)
        control.join(2) { $0.version = 2 }
        for id in ["a", "b"] { control.submit(id) { $0.versions = ["m": 1] } }
        control.submit("c")
        #expect(control.owners("a", "b", "c") == [1, nil, 2])
        control.expire(1)
        #expect(control.owners("a", "b") == [2, nil])
    }

    @Test("a domain's next run can move to another node only after the politeness delay has passed")
    func runsOfOneDomainStayOnOneNodeUntilItsPolitenessDelayHasPassed() {
        var control = Control()
        control.join(1, capacity: 1)
        control.join(2)
        for id in ["a", "b"] {
            control.submit(id) { ($0.seedDomains, $0.politenessDelayMs) = (["shop.example"], 500) }
        }
        control.submit("c") { $0.priority = 1 }
        control.submit("d") { $0.priority = 1 }
        control.submit("e") { $0.priority = 1 }
        #expect(control.owners("a", "b") == [1, nil])
        control.report("a", .ended)
        control.report("c", .ended)
        #expect(control.owners("e", "b") == [1, nil])
        control.pass(ms: 500)
        #expect(control.owners("b") == [2])
    }

    @Test("a module's one-run-at-a-time lock and its rate limit hold across cluster nodes")
    func aModulesLockAndRateLimitHoldAcrossNodes() {
        var (locked, limited) = (Control(), Control())
        for member: MemberID in [1, 2] {
            locked.join(member) { $0.isLocked = true }
            limited.join(member) { $0.hasRateLimit = true }
        }
        for id in ["a", "b", "c"] {
            locked.submit(id)
            limited.submit(id)
        }
        #expect(limited.owners("a", "b", "c") == [1, 1, nil])
        locked.apply(.cancel(run: "a", time: "t"))
        #expect(locked.owners("a", "b", "c") == [1, nil, nil])
        locked.report("a", .ended)
        // A requeued dead letter reopens the run, which waits for the lock again.
        locked.report("a", .queued)
        #expect(locked.owners("a", "b", "c") == [nil, 1, nil])
    }

    @Test("a lost node's run moves to another after a grace period, and the old node's reports are refused")
    func startedRunMovesAfterTheGracePeriodAndFencesItsOwner() throws {
        var control = Control()
        control.join(1)
        for id in ["a", "b"] { control.submit(id) }
        control.report("a", .active)
        control.join(2)
        let epoch = try #require(control.machine.runs["a"]?.epoch)
        #expect(control.apply(.expire(member: 1, renewals: 0)) == .stale)
        control.expire(1)
        control.pass(ms: 999)
        #expect(control.owners("a", "b") == [1, 2])
        var returned = control
        returned.join(1)
        returned.pass(ms: 10_000)
        #expect(returned.machine.runs["a"]?.epoch == epoch)
        control.pass(ms: 1)
        #expect(control.owners("a") == [2])
        #expect(try #require(control.machine.runs["a"]?.epoch) > epoch)
        let late = ControlRun.Report(phase: .ended, hasStarted: true, waitsFor: nil, record: "{}")
        #expect(control.apply(.report(member: 1, run: "a", epoch: epoch, report: late)) == .stale)
    }

    @Test("a requeued run waits for its former node only if it had already started there")
    func aRequeuedRunWaitsForItsFormerNodeOnlyIfItHasStarted() {
        var control = Control()
        control.join(1)
        for id in ["a", "b"] { control.submit(id) }
        control.join(2)
        control.apply(.renew(member: 1, profile: nil, acceptsRuns: false, wallClockMs: 0))
        control.report("a", .queued)
        control.report("b", .queued, hasStarted: false)
        #expect(control.owners("a", "b") == [nil, 2])

        // Later runs of its domain must not keep the started run waiting forever.
        control.submit("c") { $0.seedDomains = ["a.example"] }
        control.join(1)
        control.report("b", .ended)
        control.submit("d") { $0.seedDomains = ["a.example"] }
        #expect(control.owners("a", "c", "d") == [nil, 2, nil])
        control.report("c", .ended)
        #expect(control.owners("a", "d") == [1, 1])
    }

    @Test("a queued run still starts after its module is rolled back to an older version")
    func queuedRunSurvivesARollback() {
        var control = Control()
        control.join(1, capacity: 0) { $0.version = 2 }
        control.join(2)
        control.submit("a")
        #expect(control.owners("a") == [nil])
        control.join(1, capacity: 0)
        #expect(control.owners("a") == [2])
    }

    @Test func theClusterClockIgnoresTimestampsFromAnEarlierRaftTerm() {
        var machine = ControlMachine()
        for (timeMs, term): (Int64, UInt64) in [(0, 1), (100, 1), (0, 2), (65_000, 1), (150, 2)] {
            machine.advance(toMs: timeMs, term: term, generation: 1)
        }
        #expect(machine.nowMs == 150)
    }

    @Test("a cancelled run is not restarted when its cluster node is lost")
    func cancelledRunNeverRestarts() {
        var control = Control()
        control.join(1)
        control.submit("a")
        control.report("a", .active)
        control.join(2)
        #expect(control.apply(.cancel(run: "a", time: "t")) == .done)
        control.expire(1)
        #expect(control.report("a", .queued) == .stale)
        #expect(control.machine.runs["a"]?.phase == .ended)
        #expect(control.apply(.cancel(run: "a", time: "t")) == .stale)
        #expect(control.apply(.cancel(run: "z", time: "t")) == .unknownRun)
    }

    @Test func aStoppedRunOutlastsRetentionAndSnapshotsUntilItResumes() throws {
        var control = Control()
        control.join(1)
        control.apply(.raiseVersion(to: CommandVersion.steering))
        control.apply(.setPaused(scope: "namespace", isPaused: true))
        for id in ["stopped", "cancelled"] { control.submit(id) }
        let queued = try #require(control.machine.runs["stopped"]).revision
        #expect(control.apply(.stop(run: "stopped", from: queued, record: "[]")) == .done)
        control.apply(.cancel(run: "cancelled", time: "t"))
        control.pass(ms: 120_000)
        control.machine = try ControlCodec.decode(ControlCodec.json(control.machine))
        #expect(Array(control.machine.runs.all.keys) == ["stopped"])
        #expect(
            control.apply(.change(run: "stopped", from: queued, record: "{}", effect: .resumes)) == .stale)
        let stopped = try #require(control.machine.runs["stopped"]).revision
        control.apply(.change(run: "stopped", from: stopped, record: "{}", effect: .resumes))
        control.apply(.setPaused(scope: "namespace", isPaused: false))
        #expect(control.report("stopped", .ended) == .done)
        control.pass(ms: 120_000)
        #expect(control.machine.runs.all.isEmpty)
    }

    @Test func aFullRunQueueRefusesANewRunOrShedsOneOfLowerPriority() {
        var control = Control()
        control.join(1)
        control.apply(.setPaused(scope: "namespace", isPaused: true))
        control.submit("a", limit: 1)
        #expect(control.submit("b", limit: 1) { $0.priority = 1 } == .queueFull)
        #expect(control.submit("b", limit: 1, sheds: true) == .queueFull)
        #expect(control.submit("b", limit: 1, sheds: true) { $0.priority = 1 } == .run(id: "b"))
        #expect(control.machine.runs["a"]?.cancellation?.reason != nil)
        control.apply(.setPaused(scope: "namespace", isPaused: false))
        #expect(control.owners("a", "b") == [nil, 1])
    }

    @Test("a cluster starts one run per cron time, and none while the previous run is active")
    func cronTimeFiresOnceAndRunsDoNotOverlap() {
        var control = Control()
        control.join(1)
        control.apply(.resetSchedule(module: "m", cron: "@every 1s", sinceMs: 0))
        #expect(control.apply(.fire(module: "m", timeMs: 1_000, run: Control.run("a"))) == .run(id: "a"))
        #expect(control.apply(.fire(module: "m", timeMs: 2_000, run: Control.run("b"))) == .stale)
        control.report("a", .ended)
        #expect(control.apply(.fire(module: "m", timeMs: 1_000, run: Control.run("b"))) == .stale)
        #expect(control.apply(.fire(module: "m", timeMs: 2_000, run: Control.run("b"))) == .run(id: "b"))
    }

    @Test("clock skew is reported only for the node whose clock differs from the others'")
    func onlyTheOutlierHasClockSkew() {
        var control = Control()
        for (member, clock): (MemberID, Int64) in [(1, 10), (2, 20), (3, 90_020)] {
            control.join(member, wallClockMs: clock)
        }
        #expect(control.machine.clockSkewMs(of: 3, offsetMs: 90_020) == 90_000)
        #expect(control.machine.clockSkewMs(of: 2, offsetMs: 20) == 0)
    }

    /// A replica restored from a snapshot iterates its dictionaries in another order, and must still agree.
    @Test(
        "replicas of the cluster's state stay equal under random commands and snapshot restores",
        arguments: 1...4 as ClosedRange<UInt64>)
    func replicasAgreeOnRandomHistories(seed: UInt64) throws {
        var random = seed
        func pick(_ count: Int) -> Int {
            random = random &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(random >> 33) % count
        }
        var replicas = [Control(), Control()]
        for step in 0..<300 {
            let (action, member, id, number) = (
                pick(8), MemberID(pick(3) + 1), "r\(pick(step / 4 + 1))", pick(4)
            )
            for index in replicas.indices {
                switch action {
                case 0: replicas[index].join(member) { $0.isLocked = seed == 1 }
                case 1: replicas[index].expire(member)
                case 2: replicas[index].pass(ms: 400)
                case 3: replicas[index].apply(.cancel(run: id, time: "t"))
                case 4, 5: replicas[index].report(id, [.queued, .active, .suspended, .ended][number])
                default: replicas[index].submit(id) { $0.seedDomains = ["d\(number)"] }
                }
            }
            if step % 50 == 0 {
                let snapshot = ControlCodec.snapshot(replicas[1].machine, CacheMachine())
                replicas[1].machine = try ControlCodec.state(from: snapshot).0
            }
            try #require(replicas[0].machine == replicas[1].machine, "step \(step)")
            let active = replicas[0].machine.runs.open.filter { $0.phase == .active }
            let owners = Dictionary(grouping: active, by: \.affinity).values.map { Set($0.map(\.owner)) }
            try #require(owners.allSatisfy { $0.count == 1 } && (seed != 1 || active.count <= 1))
        }
        #expect(replicas[0].machine.runs.all.count > 10)
    }

    @Test("a cluster replica refuses truncated or invalid Raft log entries and snapshots")
    func damagedEntriesAndSnapshotsAreErrors() throws {
        let payload = ControlCodec.json(ControlCommand.setPaused(scope: "namespace", isPaused: true))
        let entry = ControlCodec.bytes(
            of: .init(kind: .control, timeMs: 5, term: 0, generation: 1, payload: payload))
        let replica = ControlReplica {}
        for count in entry.indices {
            #expect(throws: ClusterError.self) { try replica.apply(Array(entry.prefix(count)), index: 1) }
        }
        #expect(throws: ClusterError.self) { try replica.apply([255] + entry.dropFirst(), index: 1) }
        _ = try replica.apply(entry, index: 1)
        let snapshot = replica.snapshot()()
        let other = ControlReplica {}
        for count in snapshot.indices {
            #expect(throws: ClusterError.self) { try other.restore(Array(snapshot.prefix(count))) }
        }
        try other.restore(snapshot)
        #expect(other.read(\.paused) == ["namespace"])
        for index in entry.indices {
            var mutated = entry
            mutated[index] ^= 0xA5
            _ = try? ControlReplica {}.apply(mutated, index: 1)
        }
    }
}

@Suite struct ControlPassTests {
    /// Two nodes, and the pass `a` of one job, which the first node has been given.
    private static func started() -> Control {
        var control = Control()
        control.apply(.raiseVersion(to: CommandVersion.recrawls))
        control.join(1)
        control.join(2)
        control.submit("a") { $0.series = "web" }
        return control
    }

    private static func follow(_ mark: String?, as id: String, _ control: inout Control) -> ControlResult {
        control.submit(id) { run in
            run.series = "web"
            run.follows = mark
        }
    }

    @Test("a pass follows only the latest one, once that has ended and as it was seen")
    func succession() {
        var control = Self.started()
        #expect(Self.follow(control.machine.runs["a"]?.successionMark, as: "b", &control) == .stale)
        control.report("a", .ended)
        let mark: String? = control.machine.runs["a"]?.successionMark
        #expect(Self.follow(nil, as: "b", &control) == .stale)
        #expect(Self.follow(mark, as: "b", &control) == .run(id: "b"))
        control.report("b", .ended)
        #expect(Self.follow(mark, as: "c", &control) == .stale)
    }

    @Test("a stop between two passes refuses the pass that was about to start")
    func stopBetweenPasses() throws {
        var control = Self.started()
        control.report("a", .ended)
        let ended: ControlRun = try #require(control.machine.runs["a"])
        #expect(control.apply(.stop(run: "a", from: ended.revision, record: "{}")) == .done)
        #expect(Self.follow(ended.successionMark, as: "b", &control) == .stale)
    }

    @Test("retention spares the latest pass until its history is deleted")
    func retention() throws {
        var control = Self.started()
        control.report("a", .ended)
        control.pass(ms: 120_000)
        let snapshot = try JSONDecoder().decode(
            ControlMachine.self, from: JSONEncoder().encode(control.machine))
        #expect(snapshot.runs.latestPasses.map(\.id) == ["a"])
        control.apply(.endSeries(run: "a"))
        #expect(control.machine.runs["a"] == nil)
    }
}
