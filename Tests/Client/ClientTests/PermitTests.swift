import MocraClient
import MocraFastPathTesting
import TestSupport
import Testing

@Suite("Client: the permits of streams", .timeLimit(.minutes(5)))
struct PermitTests {
    enum Ending: CaseIterable { case read, failed, tooLarge, cancelled, cut, dropped }

    private let url = "https://a.test/"
    private let limiter = OriginLimiter(concurrency: .init(limitMax: 1))
    /// Its time stands still, so a call that waits for a permit never ends.
    private let mock = MockFetcher(clock: ManualClock())

    private func client(_ outer: any FetchMiddleware...) throws -> FetchClient {
        var configuration = FetchClient.Configuration.internalServices
        configuration.retry.schedule = .none
        configuration.middleware = outer + [limiter]
        return try FetchClient(mock: mock, configuration)
    }

    @Test("a download holds its permit until it ends, however it ends", arguments: Ending.allCases)
    func endings(_ ending: Ending) async throws {
        let client = try client()
        try mock.on(url, .stream([[1], [2]], failure: ending == .failed ? .reset : nil), .text("next"))
        var stream: FetchClient.Stream? = try await client.stream(url)
        let next = Task { [url] in try await client.get(url) }
        #expect(try await eventually { limiter.waitingCount == 1 })
        #expect(mock.requests.count == 1)
        switch ending {
        case .read, .failed: _ = try? await stream?.body.collect(upTo: 2)
        case .tooLarge: _ = try? await stream?.body.collect(upTo: 0)
        case .cancelled: stream?.cancel()
        case .cut: _ = try await stream?.body.first(bytes: 1)
        case .dropped: stream = nil
        }
        #expect(try await next.value.text == "next")
        withExtendedLifetime(stream) {}
    }

    @Test("events, errors, empty bodies and requests that ask for it release their permits at the head")
    func atHead() async throws {
        let client = try client()
        try mock.on(
            url, .events([ServerEvent(data: "a")]), .text("gone", status: 404), .response(204),
            .response(headers: [HeaderField("Content-Length", "0")]), .stream([[1]]), .text("last"))
        try mock.on(url, method: "HEAD", .response(headers: [HeaderField("Content-Length", "9")]))
        var streams: [FetchClient.Stream] = [try await client.stream(.init(url, method: "HEAD"))]
        for _ in 0..<4 { streams.append(try await client.stream(url)) }
        var request = try FetchClient.Request(url)
        request.releasesPermitAtHead = true
        streams.append(try await client.stream(request))
        #expect(try await client.get(url).text == "last")
        withExtendedLifetime(streams) {}
    }

    private struct Twice: FetchMiddleware {
        func intercept(_ attempt: FetchClient.Attempt) async throws -> FetchClient.Reply {
            let first = try await attempt.send()
            _ = try await attempt.send()
            return first
        }
    }

    @Test("a stream does not wait for the permit of its own redirect, retry or earlier reply")
    func ownPermits() async throws {
        try mock.on(url, .redirect(to: "/"), .text("busy", status: 502), .text("a"), .text("b"), .text("c"))
        #expect(try await client().stream(url).body.collect(upTo: 1) == bytes("a"))
        #expect(try await client(Twice()).stream(url).body.collect(upTo: 1) == bytes("b"))
    }

    @Test("a server never has more downloads in progress than the limit")
    func server() async throws {
        let isReleased = Locked(false)
        let origin = try ScriptedOrigin { _ in
            [
                .send(Script.head(200, [("Content-Length", "2")])), .text("a"),
                .awaitCondition { isReleased.value }, .text("b"),
            ]
        }
        let limiter = OriginLimiter(concurrency: .init(limitMax: 2))
        let client = try makeClient { $0.middleware = [limiter] }
        let opened = Locked(0)
        let calls = (0..<16).map { _ in
            Task {
                let stream = try await client.stream(origin.url())
                opened.update { $0 += 1 }
                return try await stream.body.collect(upTo: 2)
            }
        }
        #expect(try await eventually { opened.value == 2 && limiter.waitingCount == 14 })
        #expect(origin.requests.count == 2)
        isReleased.set(true)
        for call in calls { #expect(try await call.value == bytes("ab")) }
    }
}
