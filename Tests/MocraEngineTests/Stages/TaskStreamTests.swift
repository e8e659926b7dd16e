import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

private struct Pages: Spider {
    static let name = "pages"
    var options = ModuleOptions(robots: .ignore)
    var start: [Request] { [] }

    func parse(_ page: borrowing Response, into output: inout Output<[String: String]>) throws {
        try output.emit(["url": page.url.href])
        output.follow(page.links())
    }
}

private struct Line: Decodable {
    var taskId: String
    var taskMeta: [String: String]?
    var state: String?
    var error: String?
    var pages: Int?
    var items: Int?
}

@Suite("Task streams", .timeLimit(.minutes(5)))
struct TaskStreamTests {
    private struct Broken: Error {}

    private let items = KeepingSink()
    private let results = KeepingSink()

    private func engine(_ items: any Sink, _ results: any Sink, in directory: String? = nil) throws -> Engine
    {
        let engine = try Engine(
            configuration: quickConfiguration {
                if let directory { ($0.channel.backend, $0.node.dataDirectory) = (.rocksdb, directory) }
                $0.download.fetch.addressPolicy = .any
            })
        var spider = Pages()
        spider.options.sinks = ["items"]
        spider.options.stream = TaskStreamOptions(resultSink: "results", maxBacklog: 50)
        try engine.register(spider)
        try engine.add(items, named: "items")
        try engine.add(results, named: "results")
        return engine
    }

    private func decode(_ lines: some Sequence<some StringProtocol>) throws -> [Line] {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try lines.map { try decoder.decode(Line.self, from: Data($0.utf8)) }
    }

    /// Adds the tasks to a standing run, which completes when idle. Cancels it after `visitsMax` requests.
    private func run(
        _ tasks: [StreamTask], on engine: Engine, _ site: FakeSite, _ store: MemoryStore,
        visitsMax: Int = .max
    ) async throws -> RunSummary {
        var options = RunOptions()
        options.standing = StandingRun(idleMs: 500)
        let feeder = Task {
            while try await engine.add(tasks, reportsRefusals: false) == nil { await Task.yield() }
            if try await eventually(withinMs: 60_000, { site.visits.count >= visitsMax }) { engine.cancel() }
        }
        defer { feeder.cancel() }
        return try await engine.run(
            options, downloader: FakeDownloader(site, lanes: 3), store: Reopened(store))
    }

    @Test func tasksFromAnAsyncSequenceYieldResultsBeforeTheSequenceEnds() async throws {
        let origin = try ScriptedOrigin(["/": .html("<a href=/a>a</a>"), "/a": .html("a")])
        let directory = try TemporaryDirectory()
        let engine = try engine(items, results, in: directory.path)
        let (tasks, producer) = AsyncStream.makeStream(of: StreamTask.self)
        async let summary = engine.run(tasks: tasks)
        producer.yield(StreamTask(id: "first", url: origin.url("/"), meta: ["sku": "7"]))
        #expect(try await eventually { results.lines.count == 1 })
        // These tasks exceed the backlog's capacity.
        for id in 0..<200 { producer.yield(StreamTask(id: "\(id % 150)", url: origin.url("/a"))) }
        producer.yield(StreamTask(id: "bad", url: "ftp://127.0.0.1/"))
        producer.finish()
        #expect(try await summary.outcome == .completed)
        let states = Dictionary(grouping: try decode(results.lines), by: \.state).mapValues(\.count)
        #expect(states == ["completed": 151, "refused": 1])
        let tagged = try decode(items.lines).filter { $0.taskMeta == ["sku": "7"] }
        #expect(items.lines.count == 152 && tagged.map(\.taskId) == ["first", "first"])
    }

    @Test("an error from the sequence that supplies tasks is thrown after its earlier tasks complete")
    func aTaskSequencesErrorIsThrownAfterItsEarlierTasksComplete() async throws {
        let origin = try ScriptedOrigin(["/": .html("a")])
        let directory = try TemporaryDirectory()
        let engine = try engine(items, results, in: directory.path)
        let (tasks, producer) = AsyncThrowingStream.makeStream(of: StreamTask.self)
        producer.yield(StreamTask(id: "1", url: origin.url("/")))
        producer.finish(throwing: Broken())
        await #expect(throws: Broken.self) { try await engine.run(tasks: tasks) }
        #expect(try decode(results.lines).map(\.state) == ["completed"])
    }

    @Test("a streamed task follows its URL's redirect to another host, but no links off that host")
    func aTaskFollowsItsRedirectsAndStaysOnItsHost() async throws {
        let site = FakeSite([
            "http://a.test/": .redirect(301, "http://b.test/"),
            "http://b.test/": .page(["/", "/2", "http://c.test/"]),
            "http://b.test/2": .page(["/"]),
            "http://a.test/loop": .redirect(302, "/back"),
            "http://a.test/back": .redirect(302, "/loop"),
        ])
        let tasks = ["http://a.test/", "http://a.test/loop"].map { StreamTask(id: $0, url: $0) }
        _ = try await run(tasks, on: try engine(items, results), site, MemoryStore())
        let found = try decode(results.lines).sorted { $0.taskId < $1.taskId }
        #expect(found.map(\.state) == ["completed", "failed"] && found.map(\.items) == [2, 0])
        #expect(site.count("http://c.test/") == 0)
    }

    /// Each task spans a host and its `www` variant, so its pages can be committed concurrently.
    @Test func everyStreamedTaskGetsOneResultDespiteRepeatedRunCancellations() async throws {
        let (site, store, directory) = (FakeSite(), MemoryStore(), try TemporaryDirectory())
        var tasks: [StreamTask] = []
        for host in 0..<8 {
            let urls = (0..<6).map { "http://\($0 % 2 == 0 ? "" : "www.")h\(host).test/\($0)" }
            for url in urls { site.set(url, .page(urls)) }
            tasks += (0..<3).map { StreamTask(id: "\(host)-\($0)", url: urls[0]) }
        }
        let paths = ["items", "results"].map { "\(directory.path)/\($0).jsonl" }
        var (runs, outcome) = (0, RunOutcome.cancelled)
        while outcome != .completed {
            runs += 1
            try #require(runs < 100)
            let engine = try engine(JSONLinesSink(path: paths[0]), JSONLinesSink(path: paths[1]))
            outcome = try await run(tasks, on: engine, site, store, visitsMax: site.visits.count + 20 + runs)
                .outcome
        }
        let files = try paths.map {
            try decode(String(contentsOfFile: $0, encoding: .utf8).split(separator: "\n"))
        }
        #expect(runs > 2 && files[0].count == tasks.count * 6)
        #expect(files[1].map(\.taskId).sorted() == tasks.map(\.id).sorted())
        #expect(files[1].allSatisfy { $0.state == "completed" && $0.pages == 6 && $0.items == 6 })
    }

    @Test(
        "a streamed task stays within its page limit, and completes when its last page does",
        arguments: 0..<20 as Range<UInt64>)
    func aStreamedTaskKeepsToItsPageBudgetAndEndsWithItsLastPage(
        seed: UInt64
    ) {
        var (random, machine) = (SeededRandom(seed: seed), TaskPagesMachine())
        var (open, seen, charged): ([UInt64], Set<UInt64>, Int) = ([0], [0], 1)
        _ = machine.admit(0, isFree: false, pagesMax: 12)
        while !open.isEmpty {
            #expect(!machine.hasEnded)
            for _ in 0..<Int.random(in: 0...4, using: &random) {
                let link = UInt64.random(in: 0..<40, using: &random)
                let isFree = link % 5 == 1
                let admission = machine.admit(link, isFree: isFree, pagesMax: 12)
                #expect((admission == .duplicate) == seen.contains(link))
                #expect((admission == .overBudget) == (!seen.contains(link) && !isFree && charged == 12))
                guard case .admitted = admission else { continue }
                seen.insert(link)
                open.append(link)
                if !isFree { charged += 1 }
            }
            machine.end(open.remove(at: .random(in: open.indices, using: &random)), TaskPage())
            // A restart reads the same state from the rows.
            let rows = machine.pages
            machine = TaskPagesMachine()
            for (number, page) in rows { machine.restore(number, page) }
        }
        #expect(machine.hasEnded)
    }
}
