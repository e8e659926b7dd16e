import Glibc
import MocraClient
import MocraFastPathTesting
import TestSupport
import Testing

@Suite("Client: retries and the deadline", .timeLimit(.minutes(5)))
struct ClientRetryTests {
    @Test("a POST to a Unix socket with a full listen backlog waits until its timeout")
    func busySocket() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("busy.sock")
        let listener = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(listener) }
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &address.sun_path) { unsafe $0.copyBytes(from: path.utf8) }
        let bound = unsafe withUnsafeBytes(of: address) {
            unsafe bind(listener, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
        }
        try #require(bound == 0 && listen(listener, 0) == 0)
        // Nothing accepts, so the first connection fills the backlog for good.
        let client = try makeClient { $0.unixSocket = path }
        for _ in 0..<3 {
            let error = try await failure {
                try await client.post("http://a.test/", timeout: .milliseconds(200))
            }
            #expect(error.kind == .timeoutTotal)
        }
    }

    private let url = "https://a.test/"
    private let clock = ManualClock()
    private let mock: MockFetcher
    private let client: FetchClient

    init() throws {
        var configuration = FetchClient.Configuration.internalServices
        configuration.retry.schedule = .none
        mock = MockFetcher(clock: clock)
        client = try FetchClient(mock: mock, configuration)
    }

    private func busy(_ retryAfter: String) -> MockAnswer {
        .response(429, headers: [HeaderField("Retry-After", retryAfter)])
    }

    @Test("only idempotent requests are retried, and only after transient failures")
    func whatIsRetried() async throws {
        try mock.on(url, .failure(.reset), .response(503), .text("third"), .response(500), .failure(.tls))
        let third = try await client.get(url)
        #expect(third.text == "third" && third.retries == 2)
        #expect(try await client.get(url).status == 500)
        #expect(try await failure { try await client.get(url) }.kind == .tls)
        try mock.on(url, method: "POST", .failure(.reset), .response(503), .response(503), .response(201))
        #expect(try await failure { try await client.post(url) }.kind == .reset)
        #expect(try await client.post(url).status == 503)
        var policy = FetchClient.RetryPolicy.anyMethod
        policy.schedule = .none
        #expect(try await client.post(url, retry: policy).status == 201)
        try mock.always(url, .failure(.connect))
        #expect(try await failure { try await client.get(url) }.message.hasSuffix("(3 attempts)"))
        #expect(mock.requests.count == 12)
    }

    @Test("a POST is retried while no connection can be made, but not after a slow response")
    func unsent() async throws {
        let late = MockAnswer.response(201).after(.seconds(5))
        try mock.on(url, method: "POST", .failure(.connect), .failure(.timeoutConnect), .response(201), late)
        #expect(try await client.post(url).retries == 2)
        var request = try FetchClient.Request(url, method: "POST")
        request.firstByteTimeout = .seconds(1)
        let task = Task { [request] in try await client.send(request) }
        try await clock.sleepers(1)
        clock.advance(by: .seconds(1))
        #expect(try await failure { try await task.value }.kind == .timeoutFirstByte)
    }

    @Test("a status-only retry policy retries a POST after those statuses, but not after a reset")
    func onlyStatuses() async throws {
        try mock.on(url, method: "POST", .response(503), .response(201), .response(502), .failure(.reset))
        var policy = FetchClient.RetryPolicy.only(statuses: [503])
        policy.schedule = .none
        #expect(try await client.post(url, retry: policy).status == 201)
        #expect(try await client.post(url, retry: policy).status == 502)
        #expect(try await failure { try await client.post(url, retry: policy) }.kind == .reset)
        #expect(mock.requests.count == 4)
    }

    @Test("a retry waits for Retry-After, unless that would pass the call's deadline")
    func retryAfter() async throws {
        try mock.on(url, busy("20"), busy("Sun, 06 Nov 1994 08:49:37 GMT"), busy("11"), .text("too late"))
        let task = Task { try await client.get(url, retry: client.configuration.retry.upTo(9)) }
        try await clock.sleepers(1)
        clock.advance(by: .seconds(19))
        #expect(mock.requests.count == 1)
        clock.advance(by: .seconds(1))
        #expect(try await task.value.header("retry-after") == "11")
        #expect(mock.requests.map(\.request.timeoutMs) == [30_000, 10_000, 10_000])
    }

    @Test("a call's timeout covers all of its redirects together")
    func deadline() async throws {
        try mock.always(url, MockAnswer.redirect(to: "/").after(.seconds(4)))
        let task = Task { try await client.get(url, timeout: .seconds(10)) }
        for seconds in [4, 4, 2] {
            try await clock.sleepers(1)
            clock.advance(by: .seconds(seconds))
        }
        #expect(try await failure { try await task.value }.kind == .timeoutTotal && mock.requests.count == 3)
    }

    @Test("a failing host exhausts its own retry budget without affecting other hosts' retries")
    func budget() async throws {
        try mock.always(url, .response(503))
        for _ in 0..<100 { #expect(try await client.get(url).status == 503) }
        #expect(mock.requests.count == 100 + 10 + 20)
        try mock.on("https://b.test/", .response(503), .response(200))
        #expect(try await client.get("https://b.test/").status == 200)
    }

    @Test("cancelling a call ends its wait before a retry")
    func cancellation() async throws {
        try mock.on(url, busy("5"))
        let task = Task { try await client.stream(url) }
        try await clock.sleepers(1)
        task.cancel()
        #expect(try await failure { try await task.value }.kind == .cancelled)
    }

    @Test("MockFetcher can script a streamed response with chunks, trailers, failures and timeouts")
    func mockStreams() async throws {
        let (chunks, sum) = ([bytes("a"), bytes("b")], [HeaderField("X-Sum", "2")])
        let (live, feed) = AsyncThrowingStream.makeStream(of: [UInt8].self)
        try mock.on(
            url, .stream(chunks, trailers: sum), .stream(chunks, trailers: sum),
            .stream(chunks, failure: .reset),
            .text("whole"), .stream(from: live), .stream(chunks, interval: .seconds(400)))
        let whole = try await client.get(url)
        let stream = try await client.stream(url)
        #expect(try await stream.body.reduce([]) { $0 + [$1] } == chunks && stream.trailers == sum)
        #expect(whole.text == "ab" && whole.trailers == sum)
        #expect(try await failure { try await client.stream(url).body.collect(upTo: 9) }.kind == .reset)
        #expect(try await client.stream(url).body.first(bytes: 3) == bytes("who"))
        var iterator = try await client.stream(url).body.makeAsyncIterator()
        feed.yield([7])
        #expect(try await iterator.next() == [7])
        let slow = Task { try await client.stream(url).body.collect(upTo: 9) }
        try await clock.sleepers(1)
        clock.advance(by: .seconds(300))
        #expect(try await failure { try await slow.value }.kind == .timeoutIdle)
        await client.shutdown()
        #expect(try await failure { try await client.get(url) }.code == "CLOSED")
    }

    @Test("a silently lost HTTP/2 connection is not used again")
    func lostConnection() async throws {
        let origin = try ScriptedOrigin { _ in .html("page") }
        let (nginx, directory) = (try await http2Front(of: origin), try TemporaryDirectory())
        let script = TestData.packageRoot + "/Tests/Client/ClientTests/support/relay.py"
        let relay = try RunningProcess(
            "/usr/bin/python3", [script, "\(nginx.ports[0])", directory.file("lose")])
        defer { relay.terminate(graceMs: 100) }
        try #require(try await eventually { relay.standardOutput.hasSuffix("\n") })
        let url = "https://127.0.0.1:\(relay.standardOutput.dropLast())/"
        let client = try await makeTLSClient { $0.retry = .never }
        #expect(try await client.get(url).isHTTP2)
        try directory.write("lose", "")
        _ = try await failure { try await client.post(url, timeout: .seconds(1)) }
        let after = try await client.post(url, timeout: .seconds(60))
        #expect(after.text == "page" && !after.timing.reusedConnection)
        withExtendedLifetime((nginx, origin, directory)) {}
    }
}
