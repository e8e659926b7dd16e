import MocraEngine
import MocraRaft
import Testing

@testable import MocraCluster

struct AccountIsolationTests {
    private static func run(_ id: String, of account: String?, bytes: Int = 2) -> ControlRun {
        var run = ControlRun(id: id, versions: ["m": 1], record: String(repeating: "x", count: bytes))
        (run.account, run.seedDomains) = (account, [])
        return run
    }

    private static func table(_ runs: [ControlRun]) -> ControlRunTable {
        var table = ControlRunTable()
        for (index, var run) in runs.enumerated() {
            (run.phase, run.endedAtMs) = (.ended, Int64(index))
            table.put(run)
        }
        table.trim(endedBeforeMs: .min)
        return table
    }

    /// Registers a node with a locked module, as a node does at the machine's version.
    private static func renew(_ machine: inout ControlMachine) {
        var (profile, module) = (ControlNode.Profile(name: "n1"), ControlNode.Module(version: 1))
        module.isLocked = true
        if machine.commandVersion >= CommandVersion.isolation { module.locksPerAccount = true }
        profile.modules = ["m": module]
        _ = machine.apply(.renew(member: 1, profile: profile, acceptsRuns: true, wallClockMs: 0))
    }

    private static func submit(_ run: ControlRun, to machine: inout ControlMachine) {
        _ = machine.apply(.submit(run: run, queueLimit: 10, sheds: false, time: "t"))
    }

    @Test("with too many finished runs in its history, a cluster evicts from the account with the most")
    func tooManyEndedRunsCauseEvictionFromTheAccountWithTheMostRuns() {
        let many = (0..<ControlRunTable.endedCountMax).map { Self.run("a\($0)", of: "acme") }
        let table = Self.table([Self.run("z", of: "zeta", bytes: 1 << 20)] + many)
        #expect(table["z"] != nil && table["a0"] == nil && table["a1"] != nil)
        #expect(table.evictions.count == 1 && table.evictions.lastAccount == "acme")
    }

    @Test("when finished runs take too many bytes, a cluster evicts from the account that uses the most")
    func tooManyBytesOfEndedRunsCauseEvictionFromTheLargestAccount() {
        let small = (0..<5).map { Self.run("z\($0)", of: "zeta") }
        let large = (0..<2).map { Self.run("a\($0)", of: "acme", bytes: ControlRunTable.endedBytesMax / 2) }
        #expect(Set(Self.table(small + large).all.keys) == Set(small.map(\.id) + ["a1"]))
    }

    @Test("when accounts have equally many finished runs, a cluster evicts the oldest from its history")
    func equalAccountsLoseTheOldestRun() {
        let table = Self.table((0...ControlRunTable.endedCountMax).map { Self.run("r\($0)", of: "a\($0)") })
        #expect(table["r0"] == nil && table.all.count == ControlRunTable.endedCountMax)
    }

    @Test("a cluster not yet upgraded to account isolation does not store a run's account or summary")
    func olderClustersStoreNothingNew() {
        var machines = [ControlMachine(), ControlMachine()]
        for (index, account) in ["acme", nil].enumerated() {
            _ = machines[index].apply(.raiseVersion(to: CommandVersion.isolation - 1))
            Self.renew(&machines[index])
            var run = Self.run("1", of: account)
            run.summary = account
            Self.submit(run, to: &machines[index])
        }
        #expect(machines[0].runs["1"] != nil && machines[0] == machines[1])
    }

    @Test("a run started before the upgrade to account isolation locks its module for all accounts")
    func runFromBeforeTheUpgradeHoldsItsLockForAllAccounts() throws {
        var machine = ControlMachine()
        Self.renew(&machine)
        Self.submit(Self.run("1", of: "acme"), to: &machine)
        _ = machine.apply(.raiseVersion(to: CommandVersion.isolation))
        Self.renew(&machine)
        for (id, account) in [("2", "acme"), ("3", "acme"), ("4", "zeta")] {
            Self.submit(Self.run(id, of: account), to: &machine)
        }
        func active() -> [String] { machine.runs.open.filter { $0.phase == .active }.map(\.id).sorted() }
        #expect(active() == ["1"])
        let report = ControlRun.Report(phase: .ended, hasStarted: true, waitsFor: nil, record: "{}")
        let epoch = try #require(machine.runs["1"]?.epoch)
        _ = machine.apply(.report(member: 1, run: "1", epoch: epoch, report: report))
        #expect(active() == ["2", "4"])
    }
}
