import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("A standing engine", .timeLimit(.minutes(5)))
struct StandingEngineTests {
    private let folder: TemporaryDirectory
    private let runtime: CrawlRuntime
    private let orders = HostOrders()
    private let origin: ScriptedOrigin

    init() throws {
        folder = try TemporaryDirectory()
        var configuration = EngineConfiguration()
        configuration.node.dataDirectory = folder.file("data")
        runtime = try CrawlRuntime(configuration) { Issue.record($0) }
        origin = try ScriptedOrigin { _ in .html("<a href=/next>Next</a>") }
    }

    private func engine(staysOpen: Bool = true) throws -> StandingEngine {
        let url = try WebURL("http://127.0.0.1:\(origin.port)/")
        let engine = try Engine(
            configuration: quickConfiguration { configuration in
                configuration.download.fetch.addressPolicy = .any
                configuration.politeness.robots = .ignore
            })
        try engine.register(SiteModule(starts: [url]))
        var options = RunOptions()
        (options.runtime, options.home, options.hostOrders) = (runtime, url, orders)
        return StandingEngine(engine, options, staysOpen: staysOpen)
    }

    @Test func `each round fetches its pages again, in one run`() async throws {
        let standing = try engine()
        #expect(await standing.crawl()?.ledger.done == 2)
        for round in 2...4 {
            try #require(standing.reserve())
            #expect(await standing.crawl()?.ledger.done == 2 * round)
        }
        let summary = try await standing.end()
        #expect(summary.outcome == .completed && summary.progress.ledger.done == 8)
        #expect(origin.requests.count == 8 && !standing.reserve())
        await runtime.close()
    }

    @Test func `a reserved round outlasts the closing, and ends the run`() async throws {
        let standing = try engine()
        _ = await standing.crawl()
        try #require(standing.reserve())
        standing.close()
        #expect(await standing.crawl() == nil)
        #expect(try await standing.end().progress.ledger.done == 4)
        await runtime.close()
    }

    @Test func `a cancellation between rounds ends the reserved one`() async throws {
        let standing = try engine()
        _ = await standing.crawl()
        try #require(standing.reserve())
        standing.engine.cancel()
        #expect(await standing.crawl() == nil)
        #expect(try await standing.end().outcome == .cancelled && origin.requests.count == 2)
        await runtime.close()
    }

    @Test func `a run takes no round after a new override, or if it is not to stay open`() async throws {
        let (standing, single) = (try engine(), try engine(staysOpen: false))
        #expect(await single.crawl() == nil)
        #expect(!single.reserve())
        _ = await standing.crawl()
        orders.set("example.org", HostOrder())
        #expect(!standing.reserve())
        #expect(try await standing.end().outcome == .completed)
        await runtime.close()
    }
}
