// Tests schedules with real engines, including stops and restarts.

import Foundation
import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A scheduler that starts a crawl every second, and records its events.
private final class EverySecond: Sendable {
    let directory: String
    let scheduler: Scheduler
    private let box = EventBox()

    init(
        _ origin: ScriptedOrigin, in directory: String, cron: String = "@every 1s",
        _ change: (inout Scheduler.Options) -> Void = { _ in }
    ) throws {
        var options = Scheduler.Options()
        options.drainMs = 2_000
        change(&options)
        self.directory = directory
        scheduler = Scheduler(dataDirectory: directory, options: options) { [box] in box.append($0) }
        let start = try WebURL(origin.url())
        try scheduler.add("crawl", cron: try CronExpression(cron, timeZone: .utc)) { run in
            let engine = try Engine(
                configuration: quickConfiguration {
                    $0.channel.backend = .rocksdb
                    $0.node.dataDirectory = run.directory
                    $0.download.fetch.addressPolicy = .any
                    $0.download.fetch.timeoutMs = 900_000
                    $0.download.fetch.firstByteTimeoutMs = 900_000
                    $0.node.ioThreads = 1
                })
            try engine.register(SiteModule(starts: [start]))
            try engine.add(JSONLinesSink(path: directory + "/\(run.timeText).jsonl", appending: run.goesOn))
            return engine
        }
    }

    var ended: [(ScheduledRun, RunSummary)] {
        box.events.compactMap { if case .ended(let run, let summary) = $0 { (run, summary) } else { nil } }
    }

    var began: [ScheduledRun] {
        box.events.compactMap { if case .began(let run, _) = $0 { run } else { nil } }
    }

    func urls(_ run: ScheduledRun) throws -> [String] {
        try readText(directory + "/\(run.timeText).jsonl").split(separator: "\n").map {
            let item = try JSONSerialization.jsonObject(with: Data($0.utf8)) as? [String: Any]
            return try #require(item?["url"] as? String)
        }.sorted()
    }
}

private final class EventBox: Sendable {
    private let all = Mutex<[SchedulerEvent]>([])
    var events: [SchedulerEvent] { all.withLock { $0 } }
    func append(_ event: SchedulerEvent) { all.withLock { $0.append(event) } }
}

@Suite("Scheduler", .serialized, .timeLimit(.minutes(5)))
struct SchedulerTests {
    @Test("the names of passes sort by time, also if one begins on a whole second")
    func namesSortByTime() {
        let names = [999, 1_000, 1_300, 2_000].map {
            ScheduledRun.sortableText(of: WallClockInstant(milliseconds: 1_800_000_000_000 + $0))
        }
        #expect(names == names.sorted())
        #expect(names[1] == "20270115T080001.000Z")
    }

    @Test("a scheduler runs a crawl repeatedly, and deletes old runs")
    func runsAgainAndAgain() async throws {
        let origin = try ScriptedOrigin(["/": .html("<a href=/a>a</a>"), "/a": .html("a")])
        let folder = try TemporaryDirectory()
        let every = try EverySecond(origin, in: folder.path) { $0.runsKept = 2 }
        let running = Task { try await every.scheduler.run() }
        #expect(try await eventually(withinMs: 60_000) { every.ended.count >= 4 })
        every.scheduler.stop()
        try await running.value
        for (run, summary) in every.ended where summary.outcome == .completed {
            #expect(try every.urls(run) == [origin.url("/"), origin.url("/a")])
        }
        #expect(Set(every.began.map(\.time)).count == every.began.count, "a time ran twice")
        let kept = try FileManager.default.contentsOfDirectory(atPath: folder.path + "/runs/crawl")
        #expect(kept.count <= 3)
    }

    /// The stop ends the run within `drainMs`, and the next scheduler resumes it.
    @Test("a scheduler that is stopped during a run resumes that run after a restart")
    func stopsWithinItsBoundAndGoesOn() async throws {
        let links = (0..<40).map { "<a href=/\($0)>x</a>" }.joined()
        // The held responses outlast the stop, so only `drainMs` can end the first run.
        let gate = OriginGate(after: 4)
        let origin = try ScriptedOrigin { gate.steps(for: $0) + .html($0.target == "/" ? links : "page") }
        let folder = try TemporaryDirectory()
        let first = try EverySecond(origin, in: folder.path)
        let running = Task { try await first.scheduler.run() }
        #expect(try await eventually(withinMs: 30_000) { origin.requests.count > 4 })
        first.scheduler.stop()
        try await running.value
        let broken = try #require(first.began.last)
        gate.open()

        let second = try EverySecond(origin, in: folder.path, cron: "@every 1s")
        let again = Task { try await second.scheduler.run() }
        #expect(try await eventually(withinMs: 60_000) { !second.ended.isEmpty })
        second.scheduler.stop()
        try await again.value
        let (run, summary) = try #require(second.ended.first)
        #expect(run.goesOn && run.time == broken.time && summary.outcome == .completed)
        // The output has every page exactly once.
        #expect(try second.urls(run) == ([origin.url("/")] + (0..<40).map { origin.url("/\($0)") }).sorted())
    }

    @Test("a schedule can be triggered manually, and its pause survives a restart")
    func asksAndPauses() async throws {
        let origin = try ScriptedOrigin(["/": .html("a")])
        let folder = try TemporaryDirectory()
        let never = try EverySecond(origin, in: folder.path, cron: "0 0 29 2 *")
        let running = Task { try await never.scheduler.run() }
        #expect(try await eventually { never.scheduler.fire("crawl") })
        #expect(try await eventually(withinMs: 30_000) { never.ended.count == 1 })
        #expect(!never.scheduler.fire("other"))
        never.scheduler.pause("crawl")
        #expect(never.scheduler.status().map(\.isPaused) == [true])
        never.scheduler.stop()
        try await running.value
        // The pause outlives the process.
        let next = try EverySecond(origin, in: folder.path, cron: "0 0 29 2 *")
        let again = Task { try await next.scheduler.run() }
        #expect(try await eventually { next.scheduler.status().map(\.isPaused) == [true] })
        next.scheduler.resume("crawl")
        #expect(next.scheduler.status()[0].next != nil)
        again.cancel()
        try await again.value
    }

    @Test("a scheduler refuses bad names, a directory in use and damaged state")
    func refusesWhatCannotBe() async throws {
        let origin = try ScriptedOrigin(["/": .html("a")])
        let folder = try TemporaryDirectory()
        let every = try EverySecond(origin, in: folder.path)
        let cron = try CronExpression("@daily")
        for name in ["crawl", "", "../x", ".x", "a b"] {
            #expect(throws: SchedulerError.name(name)) {
                try every.scheduler.add(name, cron: cron) { _ in throw CancellationError() }
            }
        }
        let running = Task { try await every.scheduler.run() }
        #expect(try await eventually(withinMs: 30_000) { !every.began.isEmpty })
        await #expect(throws: SchedulerError.alreadyRun) { try await every.scheduler.run() }
        // The directory belongs to one scheduler at a time.
        let other = try EverySecond(origin, in: folder.path)
        await #expect(throws: SchedulerError.store(.locked(path: folder.path))) {
            try await other.scheduler.run()
        }
        every.scheduler.cancel()
        try await running.value
        try folder.write("schedules.json", "{\"format\":1")
        let damaged = try EverySecond(origin, in: folder.path)
        let error = await #expect(throws: SchedulerError.self) { try await damaged.scheduler.run() }
        #expect(error?.description.contains("restore it") == true)
    }
}
