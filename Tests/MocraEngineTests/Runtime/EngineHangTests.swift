// Tests that the engine abandons a hung module's worker, and continues its work.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A module that hangs in `place`, up to `timesMax` times.
private struct Stuck: Module {
    enum Callback: Sendable, CaseIterable { case generate, parse, handleFailure }

    static let name = "stuck"
    let site: FakeSite
    let place: Callback
    let timesMax: Int
    /// Called when the module hangs.
    var meanwhile: @Sendable () -> Void = {}
    let times = Locked(0)

    var workflow: Workflow { Workflow { StuckNode(module: self) } }

    func hang(in place: Callback) async {
        guard place == self.place, times.value < timesMax else { return }
        times.set(times.value + 1)
        meanwhile()
        // The continuation is leaked on purpose, so that even cancellation cannot end the wait.
        unsafe await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
    }
}

private struct StuckNode: Node {
    static let key: NodeKey = "stuck"
    let module: Stuck

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
        await module.hang(in: .generate)
        return ["http://a.test/1", "http://a.test/stuck", "http://a.test/2"]
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        if response.url.path == "/stuck" { await module.hang(in: .parse) }
        return .items([response.url.href])
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        await module.hang(in: .handleFailure)
        return .items([request.url.href])
    }
}

/// A downloader whose shutdown hangs, as if a module still held one of its responses.
private struct HeldDownloader: Downloader {
    let downloader: FakeDownloader
    var lanes: [FakeLane] { downloader.lanes }

    func shutdown() async {
        await downloader.shutdown()
        unsafe await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
    }
}

/// A module that blocks its thread until the test sets `isFree`.
private struct Busy: Module {
    struct Page: Node {
        static let key: NodeKey = "page"
        let isFree: Locked<Bool>
        let urls: [String]

        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            try urls.map { Request(try WebURL($0)) }
        }

        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            if response.url.path == "/stuck" { while !isFree.value {} }
            return .items([response.url.href])
        }
    }

    static let name = "busy"
    let isFree = Locked(false)
    let urls: [String]
    var workflow: Workflow { Workflow { Page(isFree: isFree, urls: urls) } }
}

@Suite("Engine: modules that hang", .timeLimit(.minutes(5)))
struct EngineHangTests {
    private func engine(_ change: (inout EngineConfiguration) -> Void = { _ in }) throws -> Engine {
        try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.crawler.moduleTurnMs = 1_000
                $0.crawler.requestMaxRetries = 1
                var soon = PolicyOverride()
                soon.kind = .hang
                soon.backoff = .linear(stepMs: 1, maxMs: 1)
                soon.maxRetries = 1
                $0.policy.overrides = [soon]
                change(&$0)
            })
    }

    private func site(fails: Bool = false) -> FakeSite {
        FakeSite([
            "http://a.test/1": .page(), "http://a.test/2": .page(),
            "http://a.test/stuck": fails ? .failure(.protocol) : .page(),
        ])
    }

    private func run(_ place: Stuck.Callback, timesMax: Int) async throws -> (RunSummary, FakeSite) {
        let site = site(fails: place == .handleFailure)
        let engine = try engine()
        try engine.register(Stuck(site: site, place: place, timesMax: timesMax))
        try engine.add(KeepingSink())
        return (try await engine.crawl(downloader: FakeDownloader(site)), site)
    }

    @Test(arguments: [Stuck.Callback.generate, .parse])
    fileprivate func `a request or page is retried after its module's callback hangs once`(
        place: Stuck.Callback
    ) async throws {
        let (summary, _) = try await run(place, timesMax: 1)
        #expect(summary.outcome == .completed && summary.ledger.done == 3 && summary.items == 3)
        #expect(summary.errors.isEmpty && summary.ledger.isBalanced)
    }

    @Test func `a page is dead-lettered when its module hangs twice`() async throws {
        let (summary, site) = try await run(.parse, timesMax: 9)
        #expect(summary.outcome == .completed && summary.ledger.done == 2 && summary.ledger.dead == 1)
        #expect(summary.errors == [.hang: 1] && summary.ledger.isBalanced)
        #expect(site.count("http://a.test/stuck") == 2)
    }

    @Test func `a failed URL is not fetched again when its failure handler hangs`()
        async throws
    {
        let (summary, site) = try await run(.handleFailure, timesMax: 9)
        #expect(summary.outcome == .completed && summary.ledger.done == 2 && summary.ledger.dead == 1)
        #expect(summary.errors == [.protocol: 1, .hang: 1])
        #expect(site.count("http://a.test/stuck") == 1)
    }

    @Test func `a cancelled run does not wait for a module that ignores cancellation`() async throws {
        let site = site()
        let engine = try engine()
        try engine.register(Stuck(site: site, place: .parse, timesMax: 9) { engine.cancel() })
        let summary = try await engine.crawl(downloader: HeldDownloader(downloader: FakeDownloader(site)))
        #expect(summary.outcome == .cancelled)
        #expect(summary.ledger.isBalanced && summary.ledger.leased == 0 && summary.ledger.queued > 0)
    }

    @Test func `a parser thread blocked by a module is replaced, and other pages finish`()
        async throws
    {
        var large = FakeAnswer.page()
        large.body += [UInt8](repeating: 0x20, count: ParserPool.bodyBytesMin)
        let urls = ["http://a.test/stuck"] + (0..<10).map { "http://a.test/\($0)" }
        let site = FakeSite(Dictionary(uniqueKeysWithValues: urls.map { ($0, large) }))
        let module = Busy(urls: urls)
        defer { module.isFree.set(true) }
        let engine = try engine { $0.node.parserThreads = 1 }
        try engine.register(module)
        try engine.add(KeepingSink())
        let summary = try await engine.crawl(downloader: HeldDownloader(downloader: FakeDownloader(site)))
        #expect(summary.outcome == .completed && summary.ledger.done == 10 && summary.ledger.dead == 1)
        #expect(summary.errors == [.hang: 1] && summary.ledger.isBalanced)
    }

    @Test func `a run fails with a stuck error when a module blocks an I/O thread`() async throws {
        let module = Busy(urls: ["http://a.test/stuck", "http://a.test/1"])
        defer { module.isFree.set(true) }
        let engine = try engine()
        // There is no sink, because it would get a late item when the test releases the module.
        try engine.register(module)
        await #expect(throws: EngineError.stuck(afterMs: 1_000)) {
            _ = try await engine.run(RunOptions(), downloader: FakeDownloader(site()))
        }
        // Reading the progress does not block either.
        _ = await engine.progress()
    }

    @Test func `a module callback is abandoned only if it misses its deadline`() {
        func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }
        var turns = ModuleTurns<String>()
        turns.began("a", worker: 0, lostAt: at(100))
        turns.began("b", worker: 3, lostAt: at(50))
        #expect(turns.firstLostAt == at(50))
        #expect(turns.writeOff(at: at(49)).isEmpty)
        #expect(turns.writeOff(at: at(50)).map(\.work) == ["b"])
        let (late, inTime) = (turns.ended(worker: 3), turns.ended(worker: 0))
        #expect(late == nil && inTime == "a" && turns.firstLostAt == nil)
        turns.began("c", worker: 0, lostAt: at(1_000))
        turns.hurry(until: at(200))
        #expect(turns.writeOff(at: at(200)).map(\.worker) == [0])
    }
}
