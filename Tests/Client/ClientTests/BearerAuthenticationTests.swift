import MocraClient
import MocraFastPathTesting
import TestSupport
import Testing

@Suite("Client: bearer tokens", .timeLimit(.minutes(5)))
struct BearerAuthenticationTests {
    private let url = "https://a.test/"
    private let clock = ManualClock()
    private let mock: MockFetcher
    private let refreshes = Locked(0)

    init() { mock = MockFetcher(clock: clock) }

    /// The tokens are "1", "2" and so on. `prepare` runs before each is returned.
    private func tokens(
        for origin: String, lifetime: Duration? = nil,
        prepare: @escaping @Sendable (Int) async throws -> Void = { _ in }
    ) throws -> BearerAuthentication {
        try BearerAuthentication(origin: origin) { [refreshes] in
            var number = 0
            refreshes.update { count in
                count += 1
                number = count
            }
            try await prepare(number)
            return .init("\(number)", lifetime: lifetime)
        }
    }

    private func client(_ tokens: BearerAuthentication) throws -> FetchClient {
        var configuration = FetchClient.Configuration.internalServices
        configuration.middleware = [tokens]
        return try FetchClient(mock: mock, configuration)
    }

    private static func wait(_ seconds: Int, on clock: ManualClock) async throws {
        // tidy: allow sleep because the test advances this clock.
        try await clock.sleep(for: .seconds(seconds))
    }

    private var sent: [String?] { mock.requests.map { $0.header("authorization") } }

    @Test("concurrent calls whose token is rejected share one refresh")
    func sharedRefresh() async throws {
        let origin = try ScriptedOrigin {
            $0.header("authorization") == "Bearer 2" ? .response(body: $0.body) : .response(401)
        }
        let client = try makeClient { $0.middleware = [try tokens(for: origin.url())] }
        let calls = (0..<20).map { number in
            Task { try await client.post(origin.url(), body: .text("\(number)")).text }
        }
        for (number, call) in calls.enumerated() { #expect(try await call.value == "\(number)") }
        #expect(refreshes.value == 2)
    }

    @Test("a rejected stream is closed before the refresh ends")
    func rejectedStream() async throws {
        let origin: ScriptedOrigin = try ScriptedOrigin {
            $0.index > 0 ? .response() : [.send(Script.head(401, [("Content-Length", "9")])), .hold]
        }
        let wasClosed: Locked<Bool> = Locked(false)
        let tokens: BearerAuthentication = try tokens(for: origin.url()) { number in
            if number == 2 { wasClosed.set(try await eventually { origin.counts.open == 0 }) }
        }
        #expect(try await makeClient { $0.middleware = [tokens] }.stream(origin.url()).status == 200)
        #expect(wasClosed.value)
    }

    @Test("the token goes to its own origin only, and replaces no caller's credentials")
    func oneOrigin() async throws {
        let client = try client(tokens(for: url + "api"))
        let others = ["https://b.test/", "http://a.test/", "https://a.test:8443/", "https://x.a.test/"]
        for other in others {
            try mock.always(other, .response(401))
            _ = try await client.get(other)
        }
        try mock.on(url, .response(401), .redirect(to: others[0]))
        _ = try await client.get(url, headers: [.bearer("own")])
        _ = try await client.get(url)
        #expect(sent == [nil, nil, nil, nil, "Bearer own", "Bearer 1", nil])
    }

    @Test("a token is replaced shortly before it expires")
    func expiry() async throws {
        let client = try client(tokens(for: url, lifetime: .seconds(100)))
        try mock.always(url, .response())
        for seconds in [0, 89, 1] {
            clock.advance(by: .seconds(seconds))
            _ = try await client.get(url)
        }
        #expect(sent == ["Bearer 1", "Bearer 1", "Bearer 2"])
    }

    @Test("a second 401 is the response, and so is the first if the body cannot be sent again")
    func refusals() async throws {
        let client = try client(tokens(for: url))
        try mock.always(url, method: "POST", .response(401))
        #expect(try await client.post(url).status == 401)
        #expect(try await client.post(url, body: .once(sequence([noise(2 << 20)]))).status == 401)
        _ = try await client.post(url)
        #expect(sent == ["Bearer 1", "Bearer 2", "Bearer 2", "Bearer 3", "Bearer 4"])
    }

    @Test(
        "a failed refresh fails its call with advice on retrying, and is not cached", arguments: [400, 503])
    func failedRefresh(status: Int) async throws {
        let login = try FetchClient(mock: mock)
        try mock.on("https://login.test/", method: "POST", .response(status), .response())
        try mock.on(url, .response())
        let client = try client(
            tokens(for: url) { _ in try await login.post("https://login.test/").requireSuccess() })
        let error = try await failure { try await client.get(url) }
        #expect(error.code == "MIDDLEWARE")
        #expect(error.isRetryable == (status == 503))
        #expect((error.underlying as? FetchStatusError)?.status == status)
        #expect(try await client.get(url).status == 200)
    }

    @Test("a call that is cancelled or late stops waiting, and the refresh still serves the others")
    func waiting() async throws {
        let client = try client(tokens(for: url) { [clock] _ in try await Self.wait(10, on: clock) })
        try mock.always(url, .response())
        let starter = Task { [url] in try await client.get(url) }
        try await clock.sleepers(2)
        let hasty = Task { [url] in try await client.get(url, timeout: .seconds(1)) }
        let patient = Task { [url] in try await client.get(url) }
        try await clock.sleepers(4)
        starter.cancel()
        #expect(try await failure { try await starter.value }.kind == .cancelled)
        clock.advance(by: .seconds(1))
        #expect(try await failure { try await hasty.value }.kind == .timeoutTotal)
        clock.advance(by: .seconds(9))
        #expect(try await patient.value.status == 200)
        #expect(sent == ["Bearer 1"])
    }

    @Test("a refresh that hangs is replaced, and its waiters get the new token")
    func hanging() async throws {
        let client = try client(
            tokens(for: url) { [clock] in if $0 == 1 { try await Self.wait(9_999, on: clock) } })
        try mock.always(url, .response())
        let first = Task { [url] in try await client.get(url, timeout: .seconds(60)) }
        try await clock.sleepers(2)
        clock.advance(by: .seconds(30))
        #expect(try await client.get(url).status == 200)
        #expect(try await first.value.status == 200)
        #expect(sent == ["Bearer 2", "Bearer 2"])
    }
}
