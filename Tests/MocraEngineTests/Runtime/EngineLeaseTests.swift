import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

private struct Paged: Spider {
    struct Token: Login {
        func signIn(_ client: LoginClient) async throws -> [HeaderField] {
            _ = try await client.fetch("http://a.test/login")
            return []
        }
    }

    static let name = "paged"
    var start: [Request] { ["http://a.test/"] }
    var login: (any Login)?

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        output.emit(page.url.href)
        output.follow(page.links())
    }
}

/// Blocks the lane just before a request, as a frozen process would, until the lease has expired.
private struct Freeze: Middleware {
    let lease: LeaseDeadline

    func send(_ request: inout FetchRequest, _ place: MiddlewarePlace) { _ = waitUntil { !lease.isValid } }
}

@Suite("Engine: the node's lease", .timeLimit(.minutes(5)))
struct EngineLeaseTests {
    private let site = FakeSite([
        "http://a.test/": .page(["/1"]), "http://a.test/1": .page(["/2"]), "http://a.test/2": .page(),
    ])
    private let store = MemoryStore()

    private func run(
        _ spider: Paged = Paged(), _ lease: LeaseDeadline, robots: RobotsMode = .ignore,
        to sink: RecordingServerSink = RecordingServerSink()
    ) async throws -> RunSummary {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = robots })
        try engine.register(spider)
        try engine.add(sink)
        var options = RunOptions()
        options.lease = lease
        return try await engine.run(options, downloader: FakeDownloader(site), store: Reopened(store))
    }

    private func lease(ms: Int) -> LeaseDeadline {
        let lease = LeaseDeadline()
        lease.extend(to: LoopInstant.now().advanced(byMs: ms))
        return lease
    }

    /// Runs under a lease that is renewed until `isLost` returns true.
    private func run(
        to sink: RecordingServerSink, until isLost: @escaping @Sendable () -> Bool
    ) async throws -> RunSummary {
        let lease = lease(ms: 2_000)
        async let summary = run(Paged(), lease, to: sink)
        _ = try await eventually(withinMs: 10_000) {
            lease.extend(to: LoopInstant.now().advanced(byMs: 2_000))
            return isLost()
        }
        return try await summary
    }

    /// Resumes the run, and returns the items that it delivers.
    private func finish(_ spider: Paged = Paged()) async throws -> [OutgoingItem] {
        let sink = RecordingServerSink()
        let summary = try await run(spider, lease(ms: 3_600_000), to: sink)
        #expect(summary.outcome == .completed && summary.ledger.done == 3)
        #expect(summary.retries == 0 && summary.errors.isEmpty)
        return sink.items
    }

    @Test func `a cluster node's lease starts expired, and a renewal never shortens it`() {
        let lease = LeaseDeadline()
        #expect(!lease.isValid)
        lease.extend(to: LoopInstant.now().advanced(byMs: 3_600_000))
        lease.extend(to: LoopInstant(nanoseconds: 1))
        #expect(lease.isValid)
    }

    @Test(arguments: ["page", "robots.txt", "login"])
    func `a run sends no request while its cluster node has no valid lease`(first: String) async throws {
        let spider = Paged(login: first == "login" ? Paged.Token() : nil)
        let summary = try await run(spider, LeaseDeadline(), robots: first == "robots.txt" ? .obey : .ignore)
        #expect(summary.outcome == .cancelled && site.visits.isEmpty)
        #expect(try await finish(spider).count == 3)
    }

    @Test func `a run cancelled by the expiry of its node's lease stays cancelled after a renewal`() async {
        let lease = LeaseDeadline()
        let coordinator = RunCoordinator(laneCount: 1)
        let fence = RunFence(lease, coordinator)
        #expect(!fence.permitsSending())
        lease.extend(to: LoopInstant.now().advanced(byMs: 3_600_000))
        #expect(!fence.permitsSending())
        if case .cancelled = await coordinator.waitForEnd() {
        } else {
            Issue.record("the run was not cancelled")
        }
    }

    @Test(arguments: [true, false])
    func `a shard writes items to a shared sink only while its node's lease is valid`(isValid: Bool)
        async throws
    {
        let (folder, sink) = (try TemporaryDirectory(), KeepingSink())
        let shared = try await SharedSinks(
            [("kept", sink)], run: RunIdentifier(high: 1, low: 2), directory: folder.path,
            escapesFormulas: false
        ) { _ in }
        let shares = shared.makeShares()
        let coordinator = RunCoordinator(laneCount: 1)
        RunFence(isValid ? lease(ms: 3_600_000) : LeaseDeadline(), coordinator).guardDeliveries(of: shares)
        try await shares[0].write(ItemBatch(lines: Array("1\n".utf8), count: 1))
        if isValid {
            _ = try await shares[0].commit()
        } else {
            await #expect(throws: SinkError.self) { try await shares[0].commit() }
        }
        #expect(await shared.close() == nil)
        #expect(sink.lines.count == (isValid ? 1 : 0))
    }

    @Test
    func `a request is not sent if the node's lease expires while middleware holds the request`() async throws
    {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        let lease = lease(ms: 500)
        try engine.register(Paged())
        try engine.use(Freeze(lease: lease))
        var options = RunOptions()
        options.lease = lease
        let summary = try await engine.crawl(options, downloader: FakeDownloader(site))
        #expect(summary.outcome == .cancelled && site.visits.isEmpty && summary.ledger.dead == 0)
    }

    @Test
    func `a request in flight may no longer be sent once its cluster node's lease has expired`() async throws
    {
        site.set("http://a.test/", FakeAnswer(hangs: true))
        let wasAllowed = Locked<Bool?>(nil)
        _ = try await run(to: RecordingServerSink()) { [site] in
            wasAllowed.update { $0 = site.visits.first?.request.maySend?() }
            return wasAllowed.value != nil
        }
        #expect(wasAllowed.value == true)
        #expect(site.visits.first?.request.maySend?() == false)
    }

    @Test func `the expiry of a cluster node's lease aborts its run's fetch in flight`() async throws {
        site.set("http://a.test/1", FakeAnswer(hangs: true))
        let sink = RecordingServerSink()
        let summary = try await run(to: sink) { [site] in site.count("http://a.test/1") == 1 }
        #expect(summary.outcome == .cancelled && site.count("http://a.test/2") == 0)
        site.set("http://a.test/1", .page(["/2"]))
        let items = try await sink.items + finish()
        #expect(Set(items.map(\.identity)).count == 3)
    }

    @Test
    func `a node whose lease has expired stops sink deliveries, and a resume delivers the items`()
        async throws
    {
        let attempts = Locked(0)
        let sink = RecordingServerSink {
            attempts.update { $0 += 1 }
            return .failed("down", retryAfterMs: 3_600_000)
        }
        let summary = try await run(to: sink) { [site] in attempts.value > 0 && site.visits.count == 3 }
        #expect(summary.outcome == .cancelled && attempts.value <= 1)
        #expect(try await finish().count == 3)
    }

    @Test func `a network sink sends nothing if its check before each delivery fails`() async throws {
        let sink = RecordingServerSink()
        sink.sender.guardDeliveries { false }
        try await sink.write(ItemBatch(lines: Array("1\n".utf8), count: 1))
        await #expect(throws: SinkError.self) { try await sink.close() }
        #expect(sink.items.isEmpty)
    }
}
