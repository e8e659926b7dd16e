// Tests persistent runs with removed steps, slow sinks, and more requests than fit in memory.

import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A module whose list step leads to a detail step. `hasDetail: false` models a version without that step.
private struct Growing: Module {
    static let name = "growing"
    let hasDetail: Bool
    let stopsFirst: Bool

    var workflow: Workflow {
        hasDetail
            ? Workflow { List(stops: stopsFirst) --> [Detail()] } : Workflow { List(stops: stopsFirst) }
    }

    struct List: Node {
        static let key: NodeKey = "list"
        let stops: Bool

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://a.test/"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput()
            for link in response.links() {
                var request = Request(link.url)
                request.node = "detail"
                output.follow(request)
            }
            output.next("detail", "http://a.test/input")
            if stops { output.stop() }
            return output
        }
    }

    struct Detail: Node {
        static let key: NodeKey = "detail"

        func generate(_ input: String, _ context: GenerateContext) async throws -> [Request] {
            [try Request(input)]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items([String(response.url.path)])
        }
    }
}

/// A module that streams requests for `count` numbered pages, one at a time.
private struct Many: Module {
    static let name = "many"
    let count: Int
    let sent: Locked<Int>
    let seen: Locked<Int>
    /// The peak number of requests that were sent but not yet parsed.
    let most: Locked<Int>

    var workflow: Workflow { Workflow { Source(module: self) } }

    struct Source: StreamingNode {
        static let key: NodeKey = "source"
        let module: Many

        func generate(
            _ input: NoInput, _ context: GenerateContext, into outlet: RequestOutlet
        ) async throws {
            for number in 0..<module.count {
                try await outlet.send(try Request("http://a.test/\(number)"))
                module.sent.set(number + 1)
                module.most.set(max(module.most.value, number + 1 - module.seen.value))
            }
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            module.seen.update { $0 += 1 }
            return NodeOutput()
        }
    }
}

/// Blocks until another sink has received every item.
private final class LateSink: Sink {
    let name: String
    let first: KeepingSink
    let count: Int
    let kept = KeepingSink()

    init(name: String = "late", behind first: KeepingSink, count: Int = 40) {
        (self.name, self.first, self.count) = (name, first, count)
    }

    func write(_ items: ItemBatch) async throws(SinkError) {
        while first.lines.count < count { await Task.yield() }
        try await kept.write(items)
    }

    func close() async throws(SinkError) { try await kept.close() }
}

@Suite("Engine: kept work", .timeLimit(.minutes(5)))
struct EngineKeptWorkTests {
    private func run(
        _ module: some Module, _ site: FakeSite, _ store: MemoryStore
    ) async throws -> (summary: RunSummary, lines: [String]) {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(module)
        let sink = KeepingSink()
        try engine.add(sink)
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        return (summary, sink.lines)
    }

    @Test
    func `a resume dead-letters, once, the queued requests of a step that the module no longer has`()
        async throws
    {
        let site = FakeSite([
            "http://a.test/": .page((0..<30).map { "/\($0)" }), "http://a.test/input": .page(),
        ])
        for page in 0..<30 { site.set("http://a.test/\(page)", .page()) }
        let store = MemoryStore()
        let first = try await run(Growing(hasDetail: true, stopsFirst: true), site, store)
        #expect(first.summary.outcome == .stopped && first.summary.ledger.queued == 30)
        let second = try await run(Growing(hasDetail: false, stopsFirst: false), site, store)
        #expect(second.summary.outcome == .completed && second.summary.ledger.dead == 30)
        // The 31st error is for the step input.
        #expect(second.summary.errors == [.config: 31] && second.lines.isEmpty)
        let third = try await run(Growing(hasDetail: true, stopsFirst: false), site, store)
        #expect(third.summary.ledger.dead == 30 && third.summary.errors == [.config: 31])
    }

    @Test func `a slow sink does not delay delivery to the other sinks`() async throws {
        let site = FakeSite(["http://a.test/": .page((0..<39).map { "/\($0)" })])
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        let quick = KeepingSink()
        let late = LateSink(behind: quick)
        try engine.add(late)
        try engine.add(quick)
        let store = MemoryStore()
        let summary = try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        #expect(summary.items == 40 && quick.lines.count == 40 && late.kept.lines == quick.lines)
        var left = 0
        try store.scan(.outbox, from: [], below: nil, reversed: false) { _, _ in
            left += 1
            return true
        }
        #expect(left == 0, "rows that every sink has")
    }

    @Test(arguments: [false, true])
    func `a step that generates a stream of requests waits while the frontier is full`(isKept: Bool)
        async throws
    {
        let count = TestSize.pick(4_500, full: 8_000)
        let many = Many(count: count, sent: Locked(0), seen: Locked(0), most: Locked(0))
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.memoryBudgetMb = 1
            })
        try engine.register(many)
        let site = FunctionDownloader { _ in OwnedAnswer(status: 200) }
        let summary = try await engine.run(
            RunOptions(), downloader: site, store: isKept ? MemoryStore() : nil)
        #expect(summary.ledger.done == count && summary.outcome == .completed && many.seen.value == count)
        // A mebibyte of queued URLs, one batch in flight and one being filled.
        #expect(many.most.value < 1_024 + 2 * 1_000 + 100, "\(many.most.value)")
    }

    @Test
    func `a request generator that waits for a full frontier does not block the only fetch slot`()
        async throws
    {
        let many = Many(count: 3_000, sent: Locked(0), seen: Locked(0), most: Locked(0))
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.memoryBudgetMb = 1
                $0.download.fetch.poolSize = 1
            })
        try engine.register(many)
        let summary = try await engine.run(
            RunOptions(), downloader: FunctionDownloader { _ in OwnedAnswer(status: 200) })
        #expect(summary.ledger.done == 3_000)
    }

    /// A sink whose server never responds.
    private final class AwaySink: Sink {
        let name = "away"

        func write(_ items: ItemBatch) async throws(SinkError) {
            // tidy: allow sleep because it is what the sink does.
            try? await Task.sleep(for: .seconds(1_000))
            if Task.isCancelled { throw .refused(place: name, reason: "nobody is there") }
        }

        func close() async throws(SinkError) { throw .refused(place: name, reason: "nobody is there") }
    }

    @Test func `a time limit ends a run whose sink hangs, and a resume delivers the items`() async throws {
        let site = FakeSite(["http://a.test/": .page(["/1"]), "http://a.test/1": .page()])
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        let quick = KeepingSink()
        try engine.add(quick)
        try engine.add(AwaySink())
        let store = MemoryStore()
        let summary = try await engine.run(
            RunOptions(maxTimeMs: 5_000), downloader: FakeDownloader(site), store: Reopened(store))
        #expect(summary.outcome == .limited(.maxTime) && quick.lines.count == 2)
        #expect(summary.notices.first?.message.contains("on resume") == true)
        // A resume delivers the items that the sink missed.
        let again = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        try again.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        let late = LateSink(name: "away", behind: quick, count: quick.lines.count)
        try again.add(late)
        _ = try await again.run(RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        #expect(late.kept.lines.count == 2)
    }

    @Test func `a step that generates requests endlessly ends when its run is stopped`() async throws {
        let many = Many(count: .max, sent: Locked(0), seen: Locked(0), most: Locked(0))
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.frontier.memoryBudgetMb = 1
            })
        try engine.register(many)
        let site = FunctionDownloader { _ in OwnedAnswer(status: 200) }
        let stopping = Task {
            while many.seen.value < 3_000 { await Task.yield() }
            engine.stop()
        }
        let summary = try await engine.run(RunOptions(), downloader: site)
        await stopping.value
        #expect(summary.outcome == .stopped && summary.ledger.isBalanced && summary.errors.isEmpty)
    }
}
