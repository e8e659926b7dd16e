import MocraClient
import TestSupport
import Testing

@Suite("Client: lifetime and misuse", .timeLimit(.minutes(5)))
struct ClientLifetimeTests {
    private static let endless: Script = [
        .send(Script.head(200, [])), .sendRepeatedly(bytes("0123456789"), bytesMax: 1 << 40),
    ]

    @Test(
        "a released client frees its threads and sockets once its last response stream is released",
        .native("Threads"))
    func dropping() async throws {
        let origin = try ScriptedOrigin { _ in .chunked(["a", "b"], pauseMs: 100) }
        // No other test starts nine loops, so the thread's name identifies this client.
        let isRunning = { @Sendable in try threadNames().contains("mocra-loop-8") }
        var stream: FetchClient.Stream? = try await makeClient { $0.loops = 9 }.stream(origin.url())
        #expect(try await stream?.body.collect(upTo: 2) == bytes("ab"))
        #expect(try isRunning())
        withExtendedLifetime(stream) {}
        stream = nil
        #expect(try await eventually { try !isRunning() && origin.counts.open == 0 })
    }

    @Test("a client's shutdown cancels calls in flight, and does not wait for unread streams")
    func shutdown() async throws {
        let origin = try ScriptedOrigin([
            "/small": .html("small"), "/endless": Self.endless, "/hang": [.hold],
        ])
        let client = try makeClient()
        let finished = try await client.stream(origin.url("/small"))
        let unread = try await client.stream(origin.url("/endless"))
        let waiting = Task { try await client.get(origin.url("/hang")) }
        #expect(try await eventually { origin.requests.count == 3 })
        await client.shutdown()
        await client.shutdown()
        #expect(try await finished.body.collect(upTo: 5) == bytes("small"))
        #expect(try await failure { for try await _ in unread.body {} }.kind == .cancelled)
        #expect(try await failure { try await waiting.value }.kind == .cancelled)
        #expect(try await failure { try await client.get(origin.url()) }.code == "CLOSED")
        #expect(try await failure { try await client.stream(origin.url()) }.code == "CLOSED")
    }

    @Test(
        "a client's shutdown cancels a server-sent event stream that is waiting to reconnect",
        .timeLimit(.minutes(5)))
    func shutdownWhileWaiting() async throws {
        let text = "retry: 3600000\ndata: a\n\n"
        let head = [("Content-Type", "text/event-stream"), ("Content-Length", String(text.utf8.count))]
        let origin = try ScriptedOrigin { _ in [.send(Script.head(200, head) + bytes(text))] }
        let client = try makeClient()
        let error = try await failure {
            for try await _ in try client.events(.init(origin.url()), reconnectsMax: 1) {
                await client.shutdown()
            }
        }
        #expect(error.kind == .cancelled && !Task.isCancelled)
        withExtendedLifetime(origin) {}
    }

    @Test("the closure that produces a request body can call the same client, or shut it down")
    func reentrancy() async throws {
        let origin = try ScriptedOrigin { .response(body: $0.method == "GET" ? bytes("copy") : $0.body) }
        let client = try makeClient()
        let copy = FetchClient.Body.stream(length: 4) { try await client.stream(origin.url()).body }
        #expect(try await client.put(origin.url(), body: copy).text == "copy")
        let stopping = FetchClient.Body.stream(length: 1) {
            await client.shutdown()
            return sequence([[1]])
        }
        #expect(try await failure { try await client.put(origin.url(), body: stopping) }.kind == .cancelled)
    }

    @Test("unread response streams do not starve other requests of receive buffers")
    func unreadStreams() async throws {
        let origin = try ScriptedOrigin { .html($0.target) }
        let client = try makeClient { if isNative { $0.network.receiveBuffers = 4 } }
        var streams: [FetchClient.Stream] = []
        for number in 0..<30 { streams.append(try await client.stream(origin.url("/\(number)"))) }
        for (number, stream) in streams.enumerated() {
            #expect(try await stream.body.collect(upTo: 9) == bytes("/\(number)"))
        }
    }

    @Test("releasing, cancelling or partly reading a response stream closes its connection")
    func abandoning() async throws {
        let origin = try ScriptedOrigin { _ in Self.endless }
        let client = try makeClient()
        _ = try await client.stream(origin.url())
        let (cancelled, cut) = (try await client.stream(origin.url()), try await client.stream(origin.url()))
        cancelled.cancel()
        #expect(try await cut.body.first(bytes: 12) == bytes("012345678901"))
        #expect(try await eventually { origin.counts.open == 0 })
        #expect(try await failure { try await cancelled.body.collect(upTo: 9) }.kind == .cancelled)
        withExtendedLifetime((client, cut)) {}
    }

    @Test("when two tasks read one response stream at once, one gets the body and the other an error")
    func twoReaders() async throws {
        let isReleased = Locked(false)
        let origin = try ScriptedOrigin { _ in
            [
                .send(Script.head(200, [("Content-Length", "1")])), .awaitCondition { isReleased.value },
                .text("a"),
            ]
        }
        let stream = try await makeClient().stream(origin.url())
        @Sendable func read() async -> String {
            defer { isReleased.set(true) }
            do {
                return "\(try await stream.body.collect(upTo: 1))"
            } catch {
                return error.code
            }
        }
        async let one = read()
        async let other = read()
        #expect(await [one, other].sorted() == ["ARGUMENT", "[97]"])
        withExtendedLifetime(origin) {}
    }

    @Test("200 concurrent calls all succeed with adaptive concurrency enabled", .native("Settings"))
    func window() async throws {
        let origin = try ScriptedOrigin { .html($0.target) }
        let client = try makeClient { ($0.network.window, $0.network.poolPerHost) = (FetchWindow(), 8) }
        try await withThrowingDiscardingTaskGroup { group in
            for number in 0..<200 {
                group.addTask {
                    let response = try await client.get(origin.url("/\(number)"))
                    #expect(response.text == "/\(number)")
                }
            }
        }
    }

    @Test("the client refuses an invalid URL, header, method or setting with a specific error")
    func badInput() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let client = try makeClient()
        #expect(try await failure { try await client.get("ftp://a.test/") }.code == "URL")
        #expect(
            try await failure { try await client.get(origin.url(), timeout: .seconds(-1)) }.kind
                == .timeoutTotal)
        let injected = try await failure {
            try await client.get(origin.url(), headers: [.bearer("secret\r\nA: b")])
        }
        #expect(injected.kind == .config && !injected.message.contains("secret"))
        let method = try await failure { try await client.send(.init(origin.url(), method: "GET\r\n")) }
        #expect(method.kind == .config && !method.message.utf8.contains(10))
        #expect(try await failure { try makeClient { $0.timeout = .zero } }.message.contains("timeout"))
        #expect(try await failure { try makeClient { $0.bodyBytesMax = 0 } }.message.contains("bodyBytesMax"))
        #expect(origin.requests.isEmpty)
        #expect(try await client.get(origin.url(), timeout: .seconds(Int.max)).status == 200)
    }
}
