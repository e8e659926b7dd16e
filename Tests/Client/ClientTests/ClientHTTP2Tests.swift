import MocraClient
import TestSupport
import Testing

@Suite("Client: HTTP/2 transfers", .timeLimit(.minutes(10)))
struct ClientHTTP2Tests {
    private func serve(_ behaviours: String...) async throws -> HTTP2Origin {
        try await onThread {
            let names = behaviours.map { $0 + ".localhost" }
            return try HTTP2Origin(certificate: TestCertificates.shared().certificate(for: names))
        }
    }

    @Test(
        "the client treats WINDOW_UPDATE frames as a flood only beyond those that its upload needs",
        .native("HTTP/2"))
    func uploadCredit() async throws {
        let origin = try await serve("upload", "upload-flood")
        let client = try await makeTLSClient()
        #expect(try await client.post(origin.url("upload"), body: .bytes(noise(2_000_000))).text == "2000000")
        let error = try await failure { try await client.post(origin.url("upload-flood"), body: .text("a")) }
        #expect(error.code == "FLOOD")
        withExtendedLifetime(origin) {}
    }

    @Test("an HTTP/2 upload continues when the server sends a 2xx before reading the body")
    func earlySuccess() async throws {
        let origin = try await serve("early", "early-size", "ok")
        let client = try await makeTLSClient()
        let body = FetchClient.Body.bytes(noise(100_000))
        #expect(try await client.post(origin.url("early"), body: body).text == "hello")
        #expect(try await client.get(origin.url("early-size")).text == "100000")
        var unread = try FetchClient.Request(origin.url("ok"), method: "POST", body: body)
        unread.idleTimeout = .seconds(2)
        let code = try await failure { try await client.send(unread) }.code
        // The portable transport may have buffered the whole body by then.
        #expect(code == "UPLOAD_UNFINISHED" || !isNative && code == "IDLE_TIMEOUT", "\(code)")
        withExtendedLifetime(origin) {}
    }

    @Test(
        "an upload with an early response completes despite pool eviction or shutdown", .native("HTTP/2"),
        arguments: [false, true])
    func lingers(shutsDown: Bool) async throws {
        let origin = try await serve("early-slow", "early-size")
        let client = try await makeTLSClient {
            $0.network.poolSize = 1
            $0.network.poolPerHost = 1
        }
        #expect(try await client.post(origin.url("early-slow"), body: .bytes(noise(300_000))).text == "hello")
        if shutsDown { await client.shutdown() }
        let next = shutsDown ? try await makeTLSClient() : client
        #expect(try await next.get(origin.url("early-size")).text == "300000")
        withExtendedLifetime(origin) {}
    }

    @Test("a GET with a distant deadline waits for a stalled HTTP/2 server, and is not resent")
    func blockedServer() async throws {
        let origin = try await serve("blocked")
        let client = try await makeTLSClient()
        for text in ["hello", "late"] { #expect(try await client.get(origin.url("blocked")).text == text) }
        withExtendedLifetime(origin) {}
    }

    @Test(
        "the HTTP/2 receive window grows, so a 16 MiB download takes under 32 round trips", .native("HTTP/2"))
    func windowGrows() async throws {
        let origin = try await serve("far")
        let whole = try await makeTLSClient().get(origin.url("far"))
        #expect(whole.body.count == 16 << 20)
        #expect(try #require(whole.trailers.first.flatMap { Int($0.value) }) < 32)
        let stream = try await makeTLSClient().stream(origin.url("far"))
        #expect(try await stream.body.reduce(0) { $0 + $1.count } == 16 << 20)
        #expect(try #require(stream.trailers?.first.flatMap { Int($0.value) }) < 32)
        withExtendedLifetime(origin) {}
    }

    @Test(
        "concurrent requests share one new HTTP/2 connection after a GOAWAY",
        arguments: isNative ? [(1_000, 15, 3), (1, 1, 91)] : [(1_000, 15, 3)])
    func sharesPending(requestsMax: Int, calls: Int, connectionsMax: Int) async throws {
        let nginx = try await http2Front(
            of: ScriptedOrigin([:]), directives: "keepalive_requests \(requestsMax); return 204;")
        let client = try await makeTLSClient { $0.retry = .never }
        _ = try await client.get(nginx.url())
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<90 {
                group.addTask { for _ in 0..<calls { _ = try await client.get(nginx.url()) } }
            }
        }
        let log = try await settled(90 * calls + 1) { try nginx.accessLog() }
        #expect(Set(log.map(\.connection)).count <= connectionsMax)
        try await onThread { nginx.stop() }
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<20 {
                group.addTask {
                    let error = try await failure { try await client.get(nginx.url()) }
                    #expect(error.code == "CONNECT_REFUSED")
                }
            }
        }
    }

    @Test("an unanswered PING moves a GET to a new connection before its deadline", .native("HTTP/2"))
    func unansweredPing() async throws {
        // This origin serves one request on each connection, and then stops responding.
        let origin = try await serve("ok")
        let client = try await makeTLSClient { $0.retry = .never }
        for _ in 0..<2 {
            #expect(try await client.get(origin.url("ok"), timeout: .seconds(30)).text == "hello")
        }
        withExtendedLifetime(origin) {}
    }

    @Test("an unanswered PING does not shorten a POST's timeout")
    func busyServer() async throws {
        let origin = try await serve("ok")
        let client = try await makeTLSClient { $0.retry = .never }
        #expect(try await client.get(origin.url("ok")).text == "hello")
        let began = ContinuousClock.now
        _ = try await failure { try await client.post(origin.url("ok"), timeout: .seconds(27)) }
        #expect(ContinuousClock.now - began > .seconds(26))
        withExtendedLifetime(origin) {}
    }

    @Test("white space around a header's value is not sent")
    func trimsValues() async throws {
        let nginx = try await http2Front(of: ScriptedOrigin([:]), directives: "return 200 [$http_x_a];")
        let response = try await makeTLSClient().get(nginx.url(), headers: [HeaderField("X-A", "\ta b \t")])
        #expect(response.text == "[a b]")
        withExtendedLifetime(nginx) {}
    }
}
