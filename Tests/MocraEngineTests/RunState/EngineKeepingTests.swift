// Tests that a persistent run loses nothing when output paths change, steps fail or sinks hang.

import Foundation
import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Fails until the test calls `mend()`.
private struct Fragile: Module {
    final class Source: Sendable {
        private let mended = Atomic(false)

        var isMended: Bool { mended.load(ordering: .relaxed) }
        func mend() { mended.store(true, ordering: .relaxed) }
    }

    struct Broken: Error {}

    struct Page: Node {
        static let key: NodeKey = "page"
        let source: Source

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            guard source.isMended else { throw Broken() }
            return ["http://a.test/"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            output.emit(response.url.href)
            return output
        }
    }

    static let name = "fragile"
    let source: Source
    var workflow: Workflow { Workflow { Page(source: source) } }
}

/// A sink that hangs without reporting an error.
private struct StuckSink: Sink {
    func write(_ items: ItemBatch) async throws(SinkError) {
        // tidy: allow sleep because this waits for its cancellation.
        try? await Task.sleep(for: .seconds(3_600))
        throw .closed(path: "stuck")
    }

    func close() async throws(SinkError) {}
}

/// Emits a megabyte for each page.
private struct Talkative: Spider {
    static let name = "talkative"
    var start: [Request] { ["http://a.test/"] }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        output.emit(String(repeating: "x", count: 1 << 20))
        output.follow(page.links())
    }
}

@Suite("Engine: what is kept beside the crawl", .timeLimit(.minutes(5)))
struct EngineKeepingTests {
    private let site = FakeSite([
        "http://a.test/": .page((1..<40).map { "/\($0)" })
    ])

    init() {
        for number in 1..<40 { site.set("http://a.test/\(number)", .page()) }
    }

    private func crawl(_ store: any Store, to path: String, pages: Int) async throws -> RunSummary {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.maxPages = pages
            })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        try engine.add(JSONLinesSink(path: path, appending: true))
        return try await engine.run(RunOptions(), downloader: FakeDownloader(site), store: store)
    }

    private func lines(_ path: String) throws -> [Substring] {
        try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n")
    }

    @Test
    func `a resume appends to its output file, even if the path is spelled differently or changed back`()
        async throws
    {
        let directory = try TemporaryDirectory()
        let (one, other) = (directory.path + "/one.jsonl", directory.path + "/other.jsonl")
        let store = MemoryStore()
        _ = try await crawl(Reopened(store), to: one, pages: 10)
        #expect(try lines(one).count == 10)
        _ = try await crawl(Reopened(store), to: directory.path + "/./one.jsonl", pages: 20)
        #expect(try lines(one).count == 20)
        try Data("kept\n".utf8).write(to: URL(fileURLWithPath: other))
        _ = try await crawl(Reopened(store), to: other, pages: 30)
        #expect(try lines(other).count == 11 && lines(other)[0] == "kept")
        let summary = try await crawl(Reopened(store), to: one, pages: 99)
        #expect(summary.outcome == .completed)
        #expect(try lines(one).count == 30 && Set(lines(one) + lines(other)).count == 41)
    }

    private func run(
        _ module: some Module, in directory: TemporaryDirectory, robots: RobotsMode = .ignore,
        maxPages: Int? = nil
    ) async throws -> (summary: RunSummary, lines: [String]) {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = robots
                $0.frontier.maxPages = maxPages
                $0.channel.backend = .rocksdb
                $0.node.dataDirectory = directory.path
            })
        try engine.register(module)
        let sink = KeepingSink()
        try engine.add(sink)
        return (try await engine.run(downloader: FakeDownloader(site)), sink.lines)
    }

    /// Requeues all dead letters, and returns them.
    private func requeue(_ directory: TemporaryDirectory) async throws -> [DeadLetter] {
        let kept = try StoredRun(changing: directory.path)
        let letters = try kept.letters.list(.init()).compactMap { entry in
            if case .letter(let letter) = entry { return letter }
            return nil
        }
        #expect(try await kept.requeue(letters.map(\.id)).done.count == letters.count)
        await kept.close()
        #expect(try StoredRun.verify(directory.path).isWhole)
        return letters
    }

    @Test
    func `the input of a workflow step that throws is dead-lettered and can be requeued`() async throws {
        let directory = try TemporaryDirectory()
        let source = Fragile.Source()
        #expect(try await run(Fragile(source: source), in: directory).lines == [])
        source.mend()
        #expect(try await run(Fragile(source: source), in: directory).lines == [], "nobody asked for it")
        let letters = try await requeue(directory)
        #expect(letters.map(\.kind) == ["generate"] && letters[0].message.url == "")
        #expect(try letters[0].input()?.node == "page")
        let (summary, lines) = try await run(Fragile(source: source), in: directory)
        #expect(summary.outcome == .completed && lines == ["\"http://a.test/\""])
    }

    /// The pages were never fetched, so they do not count against the page budget.
    @Test func `pages dead-lettered by a failed robots.txt can be requeued`() async throws {
        let directory = try TemporaryDirectory()
        site.set("http://a.test/robots.txt", .failure(.protocol))
        let module = SiteModule(starts: try (0..<3).map { try WebURL("http://a.test/\($0)") })
        let first = try await run(module, in: directory, robots: .obey, maxPages: 2)
        #expect(first.summary.outcome == .completed && first.summary.ledger.dead == 2)
        #expect(first.lines.count == 1 && first.lines[0].contains("protocol"), "the first one stands for all")
        site.set("http://a.test/robots.txt", .text(""))
        #expect(try await requeue(directory).map(\.kind) == ["protocol", "protocol"])
        let second = try await run(module, in: directory, robots: .obey, maxPages: 2)
        #expect(second.summary.ledger.dead == 0 && second.lines.count == 2)
    }

    @Test func `items get a unique _mocra_id field if their sink may receive them twice`() async throws {
        let items = ItemBatch(lines: Array("{\"a\":\"}\\n\"}\n\"text\"\n{}\n".utf8), count: 3)
        let lines = String(decoding: items.identified(by: "r-7").lines, as: UTF8.self)
        #expect(
            lines == """
                {"a":"}\\n","_mocra_id":"r-7-0"}
                "text"
                {"_mocra_id":"r-7-2"}

                """)
        let directory = try TemporaryDirectory()
        let module = SiteModule(starts: [try WebURL("http://a.test/")])
        let (summary, kept) = try await run(module, in: directory)
        let identities = Set(kept.compactMap { $0.split(separator: "\"_mocra_id\":").last })
        #expect(identities.count == 40 && identities.allSatisfy { $0.contains(summary.run.description) })
    }

    @Test func `a cancelled run ends although its sink hangs`() async throws {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(Talkative())
        try engine.add(StuckSink())
        let site = site
        let breaker = Task {
            // By then the pending items exceed the buffer's capacity.
            _ = try await eventually { site.visits.count >= 25 }
            engine.cancel()
        }
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: MemoryStore())
        try await breaker.value
        #expect(summary.outcome == .cancelled)
    }

    @Test func `an engine's progress can be read at any moment of a run`() async throws {
        for _ in 0..<20 {
            let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
            try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
            let asking = Task {
                while !Task.isCancelled {
                    await Task.yield()
                    _ = await engine.progress()
                }
            }
            let summary = try await engine.run(
                RunOptions(), downloader: FakeDownloader(site), store: MemoryStore())
            asking.cancel()
            await asking.value
            #expect(summary.outcome == .completed)
        }
    }
}
