// Tests a run's events, and its modules' preProcess and postProcess hooks.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

private struct Listed: Module {
    static let name = "listed"
    struct NoDatabase: Error {}
    let calls: Locked<[String]>
    var failsBefore = false
    var failsAfter = false
    var workflow: Workflow { Workflow { List() } }

    func preProcess(_ context: ModuleContext) async throws {
        calls.set(calls.value + ["before \(context.module) \(context.isResumed)"])
        if failsBefore { throw NoDatabase() }
    }

    func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {
        calls.set(calls.value + ["after \(summary.items)"])
        if failsAfter { throw NoDatabase() }
    }

    struct List: Node {
        static let key: NodeKey = "list"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            ["http://a.test/"]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            var output = NodeOutput.items([String(response.url.path)])
            output.follow(contentsOf: response.links().map { Request($0.url) })
            return output
        }
    }
}

@Suite("Events and hooks", .timeLimit(.minutes(2)))
struct EngineEventsTests {
    private static func site() -> FakeSite {
        let site = FakeSite(["http://a.test/": .page(["/1", "/2", "/gone"])])
        for path in ["1", "2"] { site.set("http://a.test/\(path)", .page()) }
        site.set("http://a.test/gone", .failure(.dns))
        return site
    }

    private func engine(_ module: Listed) throws -> Engine {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(module)
        return engine
    }

    private func name(_ event: CrawlEvent) -> String {
        switch event {
        case .runBegan: "began"
        case .request(let page): "request \(page.url.path)"
        case .response(let page, let status, _, _): "response \(page.url.path) \(status)"
        case .items(let page, let count): "items \(page.url.path) \(count)"
        case .failure(let page, let kind, _): "failure \(page.url.path) \(kind.rawValue)"
        case .node(let node, let module): "node \(module).\(node)"
        case .suspended: "suspended"
        case .fieldMissing(let field): "missing \(field.field)"
        case .runEnded(let summary): "ended \(summary.outcome)"
        case .lost(let count): "lost \(count)"
        }
    }

    @Test(arguments: [false, true]) func `a run emits events in order, from its start to its end`(
        isKept: Bool
    ) async throws {
        let engine = try engine(Listed(calls: Locked([])))
        let events = engine.events()
        async let listened = events.reduce(into: []) { $0.append(name($1)) }
        _ = try await engine.run(
            RunOptions(), downloader: FakeDownloader(Self.site()), store: isKept ? MemoryStore() : nil)
        let names = await listened
        #expect(names.first == "began" && names.last == "ended completed")
        // A page's links may be fetched before the event for its items is emitted.
        #expect(names[1...3] == ["node listed.list", "request /", "response / 200"])
        #expect(
            names.contains("failure /gone dns") && names.contains("items / 1")
                && names.filter { $0.hasPrefix("request") }.count == 4)
        #expect(names.filter { $0.hasPrefix("items") }.count == 3)
        var late = engine.events().makeAsyncIterator()
        #expect(await late.next() == nil, "a run that is over tells nothing more")
    }

    @Test func `a full event buffer drops events instead of blocking the run`() async throws {
        let engine = try engine(Listed(calls: Locked([])))
        let events = engine.events(buffering: 2)
        _ = try await engine.run(RunOptions(), downloader: FakeDownloader(Self.site()), store: nil)
        #expect(await events.reduce(into: []) { $0.append(name($1)) } == ["began", "node listed.list"])
    }

    @Test
    func `a module's failed preProcess hook ends the run, and a failed postProcess is only reported`()
        async throws
    {
        let (calls, store) = (Locked<[String]>([]), MemoryStore())
        for _ in 0..<2 {
            let engine = try engine(Listed(calls: calls, failsAfter: true))
            let summary = try await engine.run(
                RunOptions(), downloader: FakeDownloader(Self.site()), store: Reopened(store))
            #expect(summary.notices.last?.message == "module \"listed\": postProcess failed: NoDatabase()")
        }
        #expect(calls.value == ["before listed false", "after 3", "before listed true", "after 3"])
        let engine = try engine(Listed(calls: calls, failsBefore: true))
        await #expect(
            throws: EngineError.moduleStep(module: "listed", step: "preProcess", reason: "NoDatabase()")
        ) {
            try await engine.run(RunOptions(), downloader: FakeDownloader(Self.site()), store: nil)
        }
    }
}
