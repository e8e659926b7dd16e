// Tests the scheduler on virtual time: late starts, long runs, clock changes and restarts.

import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A scheduler with one clock, which only the test moves.
private struct VirtualScheduler {
    typealias Action = SchedulerMachine.Action

    var machine: SchedulerMachine
    var now: WallClockInstant

    init(_ now: String, concurrency: Int = 100) throws {
        machine = SchedulerMachine(SchedulerMachine.Configuration(concurrency: concurrency))
        self.now = try instant(now)
    }

    mutating func add(
        _ name: String, _ cron: String, mayOverlap: Bool = false, memory: SchedulerMachine.Memory? = nil
    ) throws -> [Action] {
        try machine.add(
            name, CronExpression(cron, timeZone: .utc), mayOverlap: mayOverlap, memory: memory, at: now)
            + machine.tick(at: now)
    }

    mutating func at(_ time: String) throws -> [Action] {
        now = try instant(time)
        return machine.tick(at: now)
    }
}

private func start(_ name: String, _ time: String, goesOn: Bool = false) throws -> SchedulerMachine.Action {
    .start(name, at: try instant(time), goesOn: goesOn)
}

@Suite("Scheduler machine")
struct SchedulerMachineTests {
    @Test("a schedule starts a run exactly at its cron time")
    func startsAtItsTimes() throws {
        var scheduler = try VirtualScheduler("2026-01-01T00:00:00Z")
        #expect(try scheduler.add("a", "0 3 * * *") == [.remember])
        #expect(scheduler.machine.wakesAt == (try instant("2026-01-01T03:00:00Z")))
        #expect(try scheduler.at("2026-01-01T02:59:59Z") == [])
        let three = try instant("2026-01-01T03:00:00Z")
        #expect(try scheduler.at("2026-01-01T03:00:00Z") == [.remember, start("a", "2026-01-01T03:00:00Z")])
        #expect(scheduler.machine.ended("a", run: three, at: three) == [.remember])
        #expect(scheduler.machine.next("a") == (try instant("2026-01-02T03:00:00Z")))
    }

    /// After the machine has slept, only the latest missed run within the tolerance starts.
    @Test("a scheduled run that is slightly late still starts, and a much later one counts as missed")
    func lateStarts() throws {
        var scheduler = try VirtualScheduler("2026-01-01T00:00:00Z")
        _ = try scheduler.add("hourly", "0 * * * *")
        _ = try scheduler.add("often", "* * * * *", mayOverlap: true)
        #expect(
            try scheduler.at("2026-01-01T05:04:30Z") == [
                .remember, start("hourly", "2026-01-01T05:00:00Z"), start("often", "2026-01-01T05:04:00Z"),
            ])
        _ = scheduler.machine.ended("hourly", run: try instant("2026-01-01T05:00:00Z"), at: scheduler.now)
        let late = try scheduler.at("2026-01-01T08:05:01Z")
        #expect(late.contains(.missed("hourly", at: try instant("2026-01-01T08:00:00Z"), .late)))
        #expect(scheduler.machine.next("hourly") == (try instant("2026-01-01T09:00:00Z")))
    }

    @Test("a scheduled run waits for the previous one, and is missed if that takes too long")
    func aRunThatTakesLong() throws {
        var scheduler = try VirtualScheduler("2026-01-01T00:59:00Z")
        _ = try scheduler.add("a", "0 * * * *")
        let first = try instant("2026-01-01T01:00:00Z")
        _ = try scheduler.at("2026-01-01T01:00:00Z")
        // Within the tolerance, the next run waits and starts when the previous one ends.
        #expect(try scheduler.at("2026-01-01T02:00:00Z") == [])
        scheduler.now = try instant("2026-01-01T02:04:00Z")
        let second = try start("a", "2026-01-01T02:00:00Z")
        #expect(scheduler.machine.ended("a", run: first, at: scheduler.now) == [.remember, second])
        // The second run outlasts the tolerance.
        _ = try scheduler.at("2026-01-01T03:00:00Z")
        let missed = SchedulerMachine.Action.missed("a", at: try instant("2026-01-01T03:00:00Z"), .running)
        #expect(scheduler.machine.wakesAt == (try instant("2026-01-01T03:05:00.001Z")))
        #expect(try scheduler.at("2026-01-01T03:05:01Z").contains(missed))
    }

    @Test("scheduled runs stay within the concurrency limit")
    func runsAtOnce() throws {
        var scheduler = try VirtualScheduler("2026-01-01T00:59:00Z", concurrency: 2)
        for name in ["a", "b", "c"] { _ = try scheduler.add(name, "0 * * * *") }
        let one = "2026-01-01T01:00:00Z"
        #expect(try scheduler.at(one) == [.remember, start("a", one), start("b", one)])
        #expect(
            try scheduler.machine.ended("a", run: instant(one), at: scheduler.now) == [
                .remember, start("c", one),
            ])
        // A schedule that allows overlap has concurrent runs, up to the limit.
        var other = try VirtualScheduler("2026-01-01T00:59:00Z", concurrency: 2)
        _ = try other.add("a", "*/10 * * * *", mayOverlap: true)
        #expect(
            try other.at("2026-01-01T01:00:00Z").count == 2 && other.at("2026-01-01T01:10:00Z").count == 2)
        _ = try other.at("2026-01-01T01:20:00Z")
        let missed = SchedulerMachine.Action.missed("a", at: try instant("2026-01-01T01:20:00Z"), .busy)
        #expect(try other.at("2026-01-01T01:26:00Z").contains(missed))
    }

    @Test("setting the clock back neither repeats a scheduled run nor postpones the next")
    func aClockThatIsPutBack() throws {
        var scheduler = try VirtualScheduler("2026-01-01T02:59:00Z")
        _ = try scheduler.add("a", "0 3 * * *")
        let three = try instant("2026-01-01T03:00:00Z")
        _ = try scheduler.at("2026-01-01T03:00:01Z")
        _ = scheduler.machine.ended("a", run: three, at: scheduler.now)
        // A small clock correction does not repeat a run.
        #expect(try scheduler.at("2026-01-01T02:59:30Z") == [] && scheduler.at("2026-01-01T03:00:00Z") == [])
        // A clock that was a year ahead does not suppress this year's runs.
        _ = try scheduler.at("2027-01-01T00:00:00Z")
        _ = try scheduler.at("2026-01-01T12:00:00Z")
        #expect(scheduler.machine.next("a") == (try instant("2026-01-02T03:00:00Z")))
    }

    @Test("a restarted scheduler resumes aborted runs and starts recently missed ones")
    func restarts() throws {
        var first = try VirtualScheduler("2026-01-01T02:00:00Z")
        _ = try first.add("a", "0 3 * * *")
        _ = try first.at("2026-01-01T03:00:00Z")
        var memory = try #require(first.machine.memories["a"])
        #expect(memory.running == [try instant("2026-01-01T03:00:00Z")])
        // An aborted run resumes, however late the restart is.
        var second = try VirtualScheduler("2026-01-01T09:00:00Z")
        let goesOn = try start("a", "2026-01-01T03:00:00Z", goesOn: true)
        #expect(try second.add("a", "0 3 * * *", memory: memory) == [goesOn])
        // A run that was due during the downtime starts if it is within the tolerance.
        memory.running = []
        var third = try VirtualScheduler("2026-01-02T03:04:00Z")
        #expect(
            try third.add("a", "0 3 * * *", memory: memory) == [
                .remember, start("a", "2026-01-02T03:00:00Z"),
            ])
        var fourth = try VirtualScheduler("2026-01-02T04:00:00Z")
        let late = SchedulerMachine.Action.missed("a", at: try instant("2026-01-02T03:00:00Z"), .late)
        #expect(try fourth.add("a", "0 3 * * *", memory: memory) == [.remember, late])
        // A changed cron expression has no missed runs.
        var fifth = try VirtualScheduler("2026-01-02T12:01:00Z")
        #expect(try fifth.add("a", "0 12 * * *", memory: memory) == [.remember])
    }

    @Test("a paused schedule can be triggered manually, but skips its cron times")
    func askedFor() throws {
        var scheduler = try VirtualScheduler("2026-01-01T10:00:00Z")
        _ = try scheduler.add("a", "0 3 * * *")
        _ = scheduler.machine.setPaused("a", true, at: scheduler.now)
        let run = try instant("2026-01-01T10:00:00.001Z")
        #expect(
            scheduler.machine.fire("a", at: scheduler.now) == [
                .remember, .start("a", at: run, goesOn: false),
            ])
        #expect(scheduler.machine.fire("a", at: scheduler.now) == nil)
        #expect(scheduler.machine.fire("unknown", at: scheduler.now) == nil)
        _ = scheduler.machine.ended("a", run: run, at: scheduler.now)
        // Runs that are due during a pause are skipped for good.
        #expect(try scheduler.at("2026-01-02T03:00:00Z") == [.remember])
        #expect(scheduler.machine.next("a") == nil)
        scheduler.now = try instant("2026-01-02T03:01:00Z")
        #expect(scheduler.machine.setPaused("a", false, at: scheduler.now) == [.remember])
        #expect(scheduler.machine.next("a") == (try instant("2026-01-03T03:00:00Z")))
    }

    /// Also checks that a schedule's runs never overlap, that the concurrency limit holds, and that the
    /// stored state lists exactly the active runs.
    @Test(
        "random clock changes and restarts never start a scheduled run twice",
        arguments: TestSize.first(6, of: 0..<20 as Range<UInt64>))
    func randomLives(_ seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var scheduler = try VirtualScheduler("2026-03-28T22:00:00Z", concurrency: 3)
        let crons = ["*/7 * * * *", "0 * * * *", "*/2 * * * *", "@every 5m", "30 2 * * *"]
        var running: [String: WallClockInstant] = [:]
        var begun: Set<String> = []
        func follow(_ actions: [SchedulerMachine.Action], isRestart: Bool = false) {
            for case .start(let name, let time, let goesOn) in actions {
                #expect(goesOn == isRestart || !goesOn)
                if goesOn {
                    #expect(running[name] == time)
                } else {
                    #expect(running[name] == nil)
                    #expect(begun.insert("\(name) \(time)").inserted, "\(name) ran twice at \(time)")
                }
                running[name] = time
            }
            #expect(running.count <= 3)
        }
        for (index, cron) in crons.enumerated() { follow(try scheduler.add("\(index)", cron)) }
        for _ in 0..<500 {
            switch Int.random(in: 0..<20, using: &random) {
            case 0:
                let memories = scheduler.machine.memories
                scheduler.machine = SchedulerMachine(scheduler.machine.configuration)
                for (index, cron) in crons.enumerated() {
                    let expression = try CronExpression(cron, timeZone: .utc)
                    let memory = memories["\(index)"]
                    follow(
                        scheduler.machine.add("\(index)", expression, memory: memory, at: scheduler.now),
                        isRestart: true)
                }
                follow(scheduler.machine.tick(at: scheduler.now))
            case 1...8:
                guard let (name, time) = running.sorted(by: { $0.key < $1.key }).randomElement(using: &random)
                else { continue }
                running[name] = nil
                follow(scheduler.machine.ended(name, run: time, at: scheduler.now))
            case 9:
                // The clock may be corrected in either direction.
                scheduler.now.milliseconds += Int64.random(in: -50_000...50_000, using: &random)
                follow(scheduler.machine.tick(at: scheduler.now))
            default:
                scheduler.now.milliseconds += Int64.random(in: 0...400_000, using: &random)
                follow(scheduler.machine.tick(at: scheduler.now))
            }
            let remembered = scheduler.machine.memories.compactMapValues(\.running.first)
            #expect(remembered == running)
        }
    }
}
