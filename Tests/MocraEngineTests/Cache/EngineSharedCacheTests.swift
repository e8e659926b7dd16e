import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Increments a shared-cache counter in each of its async hooks, and emits the current count.
private struct Counting: Module {
    struct Page: Node {
        static let key: NodeKey = "page"

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            [try Request("http://a.test/\(try await context.cache.increment("n"))")]
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            .items([try await context.cache.increment("n")])
        }
    }

    struct Token: Login {
        func signIn(_ client: LoginClient) async throws -> [HeaderField] {
            try await client.cache.increment("n")
            return []
        }
    }

    struct Counter: Middleware {
        func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
            try await place.cache.increment("n")
            return .keep
        }
    }

    static let name = "counting"
    var login: (any Login)? { Token() }
    var workflow: Workflow { Workflow { Page() } }

    func preProcess(_ context: ModuleContext) async throws { try await context.cache.increment("n") }

    func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {
        try await context.cache.increment("n")
    }
}

@Suite("Engine: shared cache and cluster settings", .timeLimit(.minutes(5)))
struct EngineSharedCacheTests {
    private let site = FakeSite(["http://a.test/2": .page(), "http://a.test/8": .page()])

    private func run(_ options: RunOptions = RunOptions(), in directory: String? = nil) async throws
        -> [String]
    {
        let engine = try Engine(
            configuration: quickConfiguration {
                if let directory { ($0.channel.backend, $0.node.dataDirectory) = (.rocksdb, directory) }
            })
        try engine.register(Counting())
        try engine.use(Counting.Counter())
        let sink = KeepingSink()
        try engine.add(sink)
        _ = try await engine.run(options, downloader: FakeDownloader(site))
        return sink.lines
    }

    @Test
    func `runs given the same SharedCache share its values, and other runs each get their own`() async throws
    {
        #expect(try await run() + run() == ["4", "4"])
        var options = RunOptions()
        options.cache = try SharedCache.local(CacheConfiguration(), directory: nil)
        #expect(try await run(options) + run(options) == ["4", "10"])
    }

    @Test
    func `a run's key-value cache survives a resume, and is created on disk only when used`() async throws {
        let directory = try TemporaryDirectory()
        let again = RunOptions(startsAgain: true)
        #expect(try await run(in: directory.path) + run(again, in: directory.path) == ["4", "10"])
        let unused = try TemporaryDirectory()
        _ = try await crawl(site, from: ["http://a.test/2"]) {
            ($0.channel.backend, $0.node.dataDirectory) = (.rocksdb, unused.path)
        }
        #expect(!FileManager.default.fileExists(atPath: unused.file("cache")))
    }

    @Test func `ModuleTester keeps one shared cache across all its calls`() async throws {
        let tester = try ModuleTester(Counting())
        try await tester.cache.set("n", "40")
        #expect(try await tester.generate().map(\.url.path) == ["/41"])
        _ = try await tester.run(on: [])
        #expect(try await tester.cache.string("n") == "45")
    }

    @Test(arguments: [
        "raft.addr", "cache.backend", "channel_config.kafka.brokers", "channel_config.nats.url",
    ])
    func `an Engine refuses cluster settings, and its error points to NodeService`(key: String) throws {
        var configuration = EngineConfiguration()
        switch key {
        case "raft.addr": configuration.raft.address = "127.0.0.1:7000"
        case "cache.backend": configuration.cache.backend = .raftRocksDB
        case "channel_config.kafka.brokers": configuration.channel.kafka.brokers = ["127.0.0.1:9092"]
        default: configuration.channel.nats.url = "nats://user:hunter2@127.0.0.1:4222"
        }
        let error = #expect(throws: EngineError.self) { try Engine(configuration: configuration) }
        let lines = try #require(error).description.split(separator: "\n")
        #expect(lines.contains { $0.hasPrefix(key) && $0.contains("NodeService") })
        #expect(!lines.contains { $0.contains("hunter2") })
    }
}
