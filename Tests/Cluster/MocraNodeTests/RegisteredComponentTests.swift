import MocraEngine
import MocraFastPath
import MocraNode
import TestSupport
import Testing

/// An embedder's own sink and downloader on a node.
@Suite(.timeLimit(.minutes(5)))
struct RegisteredComponentTests {
    private struct Book: SinkFactory, Sink {
        let title: String
        let entries: Locked<[String]>
        let isOpen: Locked<Bool>
        var run = ""

        func makeSink(for context: SinkContext) throws -> any Sink {
            Book(title: title, entries: entries, isOpen: isOpen, run: context.runID ?? "")
        }

        func checkReadiness(_ check: ReadinessCheck) async -> String? { isOpen.value ? nil : "it is locked" }

        func write(_ items: ItemBatch) async throws(SinkError) {
            entries.update { $0 += Array(repeating: "\(title) \(run)", count: items.count) }
        }

        func close() async throws(SinkError) {}
    }

    /// Replaces a page with the one at `source`, which it fetches through the run's client.
    private struct Mirror: NamedDownloader {
        let source: String
        let calls: Locked<Int>
        var fault: String?

        func download(_ request: FetchRequest, using client: DownloaderClient) async throws(FetchError)
            -> OwnedAnswer
        {
            calls.update { $0 += 1 }
            guard let url = try? WebURL(source) else { return OwnedAnswer(status: 500) }
            return try await client.fetch(FetchRequest(url))
        }

        func checkReadiness(_ check: ReadinessCheck) async -> String? { fault }
    }

    private struct Mirrored: Spider {
        static let name = "mirrored"
        let url: String

        var start: [Request] {
            var request = Request(stringLiteral: url)
            request.downloader = "mirror"
            return [request]
        }

        func parse(_ page: borrowing Response, into output: inout Output<[String: String?]>) throws {
            try output.emit(["title": page.title])
        }
    }

    private let calls = Locked(0)

    private func mirrorRegistry() throws -> ComponentRegistry {
        var registry = ComponentRegistry()
        try registry.register(
            DownloaderType("mirror") { [calls] in
                Mirror(source: $0.requiredString("source"), calls: calls, fault: $0.string("fault"))
            })
        return registry
    }

    @Test("a node health-checks a custom sink, opens it for each run and reloads its settings")
    func sinkIsCheckedOpenedForEachRunAndReloaded() async throws {
        let (entries, isOpen) = (Locked<[String]>([]), Locked(false))
        var registry = ComponentRegistry()
        try registry.register(
            SinkType("book") { Book(title: $0.requiredString("title"), entries: entries, isOpen: isOpen) })
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1><a href=/a></a>") }
        let folder = try TemporaryDirectory()
        let node = try await TestNode(
            "[warmup]\nattempts = 1\nbackoff_ms = 10\n[[sinks]]\ntype = 'book'\ntitle = 'first'\n"
                + TestNode.titles(origin.url()), in: folder, registry: registry)
        #expect(try await node.ask("/health").text.contains("cannot deliver items to book-0"))
        #expect(node.log.value.joined().contains("it is locked"))
        isOpen.update { $0 = true }
        #expect(try await eventually { try await !node.ask("/health").text.contains("book-0") })

        let first = try await node.crawl().id
        _ = try folder.write("mocra.toml", try readText(node.file).replacing("'first'", with: "'second'"))
        #expect(try await node.ask("/control/reload", method: "POST").text.contains("sinks"))
        let second = try await node.crawl().id
        try await node.stop()
        #expect(
            entries.value == ["first \(first)", "first \(first)", "second \(second)", "second \(second)"])
    }

    @Test("a node health-checks a custom downloader, which fetches with the run's HTTP client")
    func downloaderFetchesThroughTheRunsClient() async throws {
        let origin = try ScriptedOrigin { _ in .html("<title>Copy</title>") }
        let node = try await TestNode(
            "[downloaders.mirror]\nsource = '\(origin.url("/copy"))'\nfault = 'cold'\n"
                + "[warmup]\nattempts = 1\n"
                + TestNode.titles(), in: TemporaryDirectory(),
            linked: [NodeModule(Mirrored(url: origin.url("/original")))], registry: try mirrorRegistry())
        #expect(try await node.ask("/health").text.contains("cannot fetch with mirror"))
        let id = try await node.dispatch(#"{"module": "mirrored"}"#)
        _ = try await node.run(id, reaches: .completed)
        #expect(try node.items(id) == [#"{"title":"Copy"}"#] && calls.value == 1)
        try await node.stop()
    }

    @Test("a URL at a private address is blocked before a custom downloader is called")
    func addressPolicyAppliesBeforeTheDownloader() async throws {
        let origin = try ScriptedOrigin { _ in .html("<title>Private</title>") }
        var layers = ConfigurationLayers()
        layers.registry = try mirrorRegistry()
        try layers.set("downloaders.mirror.source", origin.url(), flag: "test")
        try layers.set("politeness.robots", "ignore", flag: "test")
        let engine = try Engine(configuration: layers.finish())
        try engine.register(Mirrored(url: origin.url()))
        try engine.useDownloaders(of: layers)
        let summary = try await engine.run()
        #expect(calls.value == 0 && summary.ledger.filtered == 1, "\(summary.text())")
    }
}
