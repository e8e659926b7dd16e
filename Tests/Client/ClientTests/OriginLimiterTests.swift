import MocraClient
import MocraFastPathTesting
import TestSupport
import Testing

// The example of docs/http-client.md.
func limitedConfiguration() -> FetchClient.Configuration {
    var configuration = FetchClient.Configuration.untrustedURLs
    configuration.middleware = [OriginLimiter(perSecond: 10, concurrency: .init(limitMax: 8))]
    return configuration
}

@Suite("Client: limits for each origin", .timeLimit(.minutes(5)))
struct OriginLimiterTests {
    private typealias Call = Task<FetchClient.Response, any Error>

    private let a = "https://a.test/"
    private let b = "https://b.test/"
    private let clock = ManualClock()
    private let mock: MockFetcher

    init() { mock = MockFetcher(clock: clock) }

    private func client(_ middleware: any FetchMiddleware...) throws -> FetchClient {
        var configuration = FetchClient.Configuration.internalServices
        configuration.retry = .never
        configuration.middleware = middleware
        return try FetchClient(mock: mock, configuration)
    }

    private func start(_ count: Int = 1, _ url: String, _ client: FetchClient, timeout: Int = 30) -> [Call] {
        (0..<count).map { _ in Call { try await client.get(url, timeout: .seconds(timeout)) } }
    }

    private func refusal(seconds: Int) -> MockAnswer {
        .response(429, headers: [HeaderField("Retry-After", "\(seconds)")])
    }

    /// Moves the time once the limiter's timer is asleep.
    private func advance(ms: Int, sleepers: Int = 1) async throws {
        try await clock.sleepers(sleepers)
        clock.advance(by: .milliseconds(ms))
    }

    @Test("after a stall, the attempts that waited start at the rate, and not all at once")
    func stall() async throws {
        let limiter = OriginLimiter(perSecond: 10, concurrency: .init(limitMax: 1))
        try mock.on(a, .response().after(.seconds(7)))
        try mock.always(a, .response())
        let calls = start(20, a, try client(limiter))
        #expect(try await eventually { limiter.waitingCount == 19 })
        try await advance(ms: 7_000, sleepers: 2)
        for sent in 2..<20 {
            #expect(try await eventually { mock.requests.count >= sent })
            try await clock.sleepers(1)
            #expect(mock.requests.count == sent)
            clock.advance(by: .milliseconds(100))
        }
        for call in calls { #expect(try await call.value.status == 200) }
    }

    @Test("an origin that refuses everything lowers only its own limit")
    func isolation() async throws {
        let limiter = OriginLimiter()
        let client = try client(limiter)
        try mock.always(a, .response(429))
        try mock.always(b, .response().after(.seconds(1)))
        for _ in 0..<20 { _ = try await client.get(a) }
        #expect(limiter.limit(for: try WebURL(a)) == 1)
        let calls = start(20, b, client)
        try await advance(ms: 1_000, sleepers: 20)
        for call in calls { #expect(try await call.value.status == 200) }
    }

    @Test("Retry-After pauses its origin for other calls, and no other origin")
    func pause() async throws {
        let limiter = OriginLimiter()
        let client = try client(limiter)
        try mock.on(a, refusal(seconds: 5), .response())
        try mock.always(b, .response())
        #expect(try await client.get(a).status == 429)
        let calls = start(1, a, client)
        #expect(try await client.get(b).status == 200)
        try await advance(ms: 4_999)
        try await clock.sleepers(1)
        #expect(limiter.waitingCount == 1)
        clock.advance(by: .milliseconds(1))
        #expect(try await calls[0].value.status == 200)
    }

    @Test("a pause beyond the deadline fails new and waiting calls at once")
    func longPause() async throws {
        let limiter = OriginLimiter(concurrency: .init(limitMax: 1))
        let client = try client(limiter)
        try mock.on(a, refusal(seconds: 600).after(.milliseconds(10)))
        let first = start(1, a, client)
        try await clock.sleepers(1)
        let second = start(1, a, client)
        try await advance(ms: 10, sleepers: 2)
        #expect(try await first[0].value.status == 429)
        #expect(try await failure { try await second[0].value }.code == "ORIGIN_LIMITED")
        #expect(try await failure { try await client.get(a) }.message.contains("another 600 s"))
        #expect(mock.requests.count == 1)
    }

    @Test("a waiting call ends at its own deadline, even behind one with a later deadline")
    func deadline() async throws {
        let limiter = OriginLimiter(perSecond: 0.1)
        let client = try client(limiter)
        try mock.always(a, .response())
        _ = try await client.get(a)
        let patient = start(1, a, client)
        #expect(try await eventually { limiter.waitingCount == 1 })
        let hasty = start(1, a, client, timeout: 2)
        #expect(try await eventually { limiter.waitingCount == 2 })
        try await advance(ms: 2_000)
        let error = try await failure { try await hasty[0].value }
        #expect(error.kind == .timeoutTotal)
        #expect(error.code == "ORIGIN_LIMITED")
        try await advance(ms: 8_000)
        #expect(try await patient[0].value.status == 200)
        #expect(mock.requests.map(\.request.timeoutMs) == [30_000, 20_000])
    }

    @Test(
        "a timeout lowers the limit, and another error does not",
        arguments: [(FetchErrorKind.timeoutTotal, 15), (.timeoutFirstByte, 15), (.tls, 20)])
    func timeouts(kind: FetchErrorKind, limit: Int) async throws {
        let limiter = OriginLimiter()
        try mock.on(a, .failure(kind))
        #expect(try await failure { try await client(limiter).get(a) }.kind == kind)
        #expect(limiter.limit(for: try WebURL(a)) == limit)
    }

    @Test(
        "a timeout in a download's body lowers the limit, and another error does not",
        arguments: [(FetchErrorKind.timeoutTotal, 15), (.timeoutIdle, 15), (.reset, 20)])
    func bodyTimeouts(kind: FetchErrorKind, limit: Int) async throws {
        let limiter: OriginLimiter = OriginLimiter()
        try mock.on(a, .stream([[1]], failure: kind))
        let stream: FetchClient.Stream = try await client(limiter).stream(a)
        #expect(try await failure { try await stream.body.collect(upTo: 2) }.kind == kind)
        #expect(limiter.limit(for: try WebURL(a)) == limit)
    }

    @Test("a call that used up its deadline in the line does not lower the limit")
    func ownDelay() async throws {
        let limiter = OriginLimiter(perSecond: 0.25)
        let client = try client(limiter)
        try mock.on(a, .response(), .failure(.timeoutTotal))
        _ = try await client.get(a)
        let calls = start(1, a, client, timeout: 5)
        try await advance(ms: 4_000)
        #expect(try await failure { try await calls[0].value }.code == "TOTAL_TIMEOUT")
        #expect(limiter.limit(for: try WebURL(a)) == 20)
    }

    @Test(
        "a redirect to another origin is limited there, without the other middleware",
        arguments: [false, true])
    func redirects(streams: Bool) async throws {
        let client = try client(BearerTokens { _ in "secret" }, OriginLimiter())
        try mock.always(a, .redirect(to: b))
        try mock.on(b, refusal(seconds: 600))
        #expect(try await (streams ? client.stream(a).status : client.get(a).status) == 429)
        #expect(try await failure { try await client.get(a) }.code == "ORIGIN_LIMITED")
        #expect(mock.requests.map { $0.header("authorization") != nil } == [true, false, true])
    }

    @Test("a retry takes a turn of its own")
    func retries() async throws {
        let client = try client(OriginLimiter(perSecond: 1))
        try mock.on(a, .failure(.reset), .response())
        var policy = FetchClient.RetryPolicy.idempotent
        policy.schedule = .none
        let call = Call { [a, policy] in try await client.get(a, retry: policy) }
        try await clock.sleepers(1)
        #expect(mock.requests.count == 1)
        clock.advance(by: .seconds(1))
        #expect(try await call.value.retries == 1)
    }

    @Test("the number of origins is bounded, and a paused origin outlives idle ones", arguments: [2, 8])
    func bounded(originsMax: Int) async throws {
        let limiter = OriginLimiter(originsMax: originsMax)
        let client = try client(limiter)
        try mock.on(a, refusal(seconds: 600))
        _ = try await client.get(a)
        for index in 0..<50 {
            try mock.on("https://\(index).example.test/", .response())
            _ = try await client.get("https://\(index).example.test/")
            #expect(limiter.originCount <= originsMax)
        }
        #expect(try await failure { try await client.get(a) }.code == "ORIGIN_LIMITED")
    }

    @Test("cancelling a call and shutting the client down both end a wait")
    func ending() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let limiter = OriginLimiter(perSecond: 1e-3)
        let client = try makeClient { $0.middleware = [limiter] }
        let url = origin.url()
        _ = try await client.get(url)
        let calls = (0..<2).map { _ in Call { try await client.get(url) } }
        #expect(try await eventually { limiter.waitingCount == 2 })
        calls[0].cancel()
        #expect(try await failure { try await calls[0].value }.kind == .cancelled)
        await client.shutdown()
        #expect(try await failure { try await calls[1].value }.kind == .cancelled)
        #expect(origin.requests.count == 1)
    }

    @Test("cancelling calls at arbitrary moments leaks no permit")
    func races() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let limiter = OriginLimiter(perSecond: 5_000, concurrency: .init(limitMax: 1))
        let client = try makeClient { $0.middleware = [limiter] }
        let url = origin.url()
        let calls = (0..<150).map { _ in Call { try await client.get(url) } }
        for index in stride(from: 0, to: calls.count, by: 3) {
            #expect(try await calls[index].value.status == 200)
            calls[index + 2].cancel()
        }
        for call in calls { _ = await call.result }
        #expect(try await client.get(url).status == 200)
    }

    /// Advances by a second whenever it is read, and records a sleep's deadline without waiting.
    private struct HurriedClock: Clock {
        typealias Duration = Swift.Duration

        let base = ManualClock()
        let deadline = Locked(Duration.zero)
        let minimumResolution = Duration.nanoseconds(1)

        var now: ManualClock.Instant {
            defer { base.advance(by: .seconds(1)) }
            return base.now
        }

        func sleep(until instant: ManualClock.Instant, tolerance: Duration?) async throws {
            deadline.update { $0 = instant.offset }
        }
    }

    @Test("a limiter's timer keeps its deadline if the mock's clock advances as the timer starts")
    func timerDeadline() async throws {
        let clock = HurriedClock()
        let clientClock = try FetchClient(mock: MockFetcher(clock: clock)).clock
        try await clientClock.wait(until: .init(nanoseconds: 10_000_000_000))
        #expect(clock.deadline.value == .seconds(10))
    }

    @Test("the guide's configuration fetches")
    func guide() async throws {
        try mock.on(a, .response())
        #expect(try await FetchClient(mock: mock, limitedConfiguration()).get(a).status == 200)
    }
}
