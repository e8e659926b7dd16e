import MocraClient
import TestSupport
import Testing

@Suite("Client: responses", .timeLimit(.minutes(5)))
struct ClientResponseTests {
    @Test("a buffered body over the size limit is an error, and a streamed one has no default limit")
    func limits() async throws {
        let body = noise(11 << 20)
        let origin = try ScriptedOrigin { _ in .response(body: body) }
        let client = try makeClient { $0.bodyBytesMax = 1 << 20 }
        let error = try await failure { try await client.get(origin.url("/big?key=secret")) }
        #expect(error.kind == .tooLarge && origin.requests.count == 1)
        #expect("\(error)" == "GET \(origin.url("/big")): the body is larger than the limit of 1048576 bytes")
        let whole = isSame(try await client.stream(origin.url()).body.collect(upTo: body.count), body)
        #expect(whole)
        var request = try FetchClient.Request(origin.url())
        request.bodyBytesMax = body.count
        #expect(try await client.send(request).body.count == body.count)
        request.bodyBytesMax = body.count - 1
        let stream = try await client.stream(request)
        #expect(try await failure { for try await _ in stream.body {} }.kind == .tooLarge)
        #expect(try await failure { for try await _ in stream.body {} }.kind == .tooLarge)
    }

    @Test("the client reports an error for a response body that ends early", arguments: [false, true])
    func shortBodies(streams: Bool) async throws {
        // A stored block that is not the last one: all of it decodes, but more could have followed.
        let flushed: [UInt8] = [
            0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3, 0, 1, 0, 0xfe, 0xff, 65, 0, 0, 0, 0xff, 0xff,
        ]
        let gzip = [("Content-Encoding", "gzip")]
        let origin = try ScriptedOrigin([
            "/BODY_SHORT": .truncated("half", promised: 8),
            "/BODY_UNCONFIRMED": .response(headers: gzip, body: flushed),
            "/DECODE": .response(headers: gzip, body: try Gzip.compress(noise(9_000)).dropLast(2_000)),
        ])
        let client = try makeClient()
        for code in ["BODY_SHORT", "BODY_UNCONFIRMED", "DECODE"] {
            let url = origin.url("/" + code)
            let error = try await failure {
                streams
                    ? try await client.stream(url).body.collect(upTo: 1 << 20)
                    : try await client.get(url).body
            }
            #expect(error.code == (code == "BODY_UNCONFIRMED" && !isNative ? "DECODE" : code))
        }
    }

    @Test("a per-call timeout overrides the client's shorter timeouts for a slow response")
    func slowResponses() async throws {
        let origin = try ScriptedOrigin { _ in [.pause(ms: 300)] + .chunked(["a", "b"], pauseMs: 300) }
        let client = try makeClient {
            ($0.network.firstByteTimeoutMs, $0.network.idleTimeoutMs, $0.network.timeoutMs) = (50, 50, 50)
            ($0.timeout, $0.streamIdleTimeout, $0.retry) = (.milliseconds(50), .milliseconds(50), .never)
        }
        #expect(try await client.get(origin.url(), timeout: .seconds(120)).text == "ab")
        let stream = try await client.stream(origin.url(), timeout: .seconds(10 * 86_400))
        #expect(try await stream.body.collect(upTo: 2) == bytes("ab"))
        let silent = try ScriptedOrigin(["/none": [.hold]])
        #expect(try await failure { try await client.get(silent.url("/none")) }.kind == .timeoutTotal)
    }

    @Test("a per-call timeout covers a streamed body, and the client's default covers only the headers")
    func streamDeadlines() async throws {
        let head = ScriptStep.send(Script.head(200, [("Content-Length", "2")]))
        let origin = try ScriptedOrigin(["/stall": [head, .text("a"), .hold], "/none": [.hold]])
        let idle = try makeClient { ($0.timeout, $0.streamIdleTimeout) = (.seconds(3), .seconds(4)) }
        async let pause = failure { try await idle.stream(origin.url("/stall")).body.collect(upTo: 2) }
        async let silence = failure { try await idle.stream(origin.url("/none")) }
        async let total = failure {
            try await idle.stream(origin.url("/stall"), timeout: .seconds(1)).body.collect(upTo: 2)
        }
        #expect(
            try await [pause, silence, total].map(\.kind) == [.timeoutIdle, .timeoutTotal, .timeoutTotal])
    }

    @Test(
        "a response's length and encoding headers match its body, whether or not it was decompressed",
        arguments: isNative ? ["gzip", "br", "zstd"] : ["gzip"])
    func decoding(coding: String) async throws {
        let plain = noise(300_000)
        let encoded = try await onThread {
            coding == "gzip"
                ? try Gzip.compress(plain)
                : coding == "br" ? try Brotli.compress(plain) : try TestSupport.Zstandard.compress(plain)
        }
        let origin = try ScriptedOrigin { _ in
            .response(
                headers: [("Content-Encoding", coding), ("Content-Digest", "sha-256=:AA==:")], body: encoded)
        }
        let client = try makeClient()
        let decoded = try await client.get(origin.url())
        #expect(isSame(decoded.body, plain) && decoded.headers == [HeaderField("Content-Length", "300000")])
        let stream = try await client.stream(origin.url())
        let isWhole = isSame(try await stream.body.collect(upTo: plain.count), plain)
        #expect(isWhole && stream.headers.isEmpty)
        let raw = try await client.send(.init(origin.url(), decoding: .none))
        let rawStream = try await client.stream(origin.url(), decoding: .none)
        let rawBody = try await rawStream.body.collect(upTo: plain.count * 2)
        #expect(isSame(raw.body, encoded) && isSame(rawBody, encoded) && raw.headers == rawStream.headers)
        #expect(
            raw.header("content-encoding") == coding && raw.header("content-length") == "\(encoded.count)")
        #expect(
            origin.requests.map { $0.header("accept-encoding") == "identity" } == [false, false, true, true])
    }

    @Test(
        "the client does not decompress a 206 response or an unknown Content-Encoding",
        arguments: [(206, "gzip"), (200, "x")])
    func undecodable(status: Int, coding: String) async throws {
        let origin = try ScriptedOrigin { _ in
            .response(status, headers: [("Content-Encoding", coding)], body: bytes("part"))
        }
        let client = try makeClient()
        let range = [HeaderField("Range", "bytes=5-8")]
        let response = try await client.get(origin.url(), headers: range)
        #expect(response.text == "part" && response.header("content-encoding") == coding)
        #expect(origin.requests[0].header("accept-encoding") == "identity")
        let stream = try await client.stream(origin.url())
        #expect(try await stream.body.collect(upTo: 4) == bytes("part") && stream.headers == response.headers)
    }

    @Test(
        "the client decompresses a highly compressed body in bounded chunks, but refuses a bomb",
        .native("Compression"))
    func compression() async throws {
        let zeros = try await onThread { try Gzip.compress([UInt8](repeating: 48, count: 3 << 20)) }
        let origin = try ScriptedOrigin([
            "/json": .response(headers: [("Content-Encoding", "gzip")], body: zeros),
            "/huge": .response(
                headers: [("Content-Encoding", "zstd")], body: TestSupport.Zstandard.zeros(blocks: 512)),
        ])
        let untrusted = try makeClient {
            $0.network.maxDecompressionRatio =
                FetchClient.Configuration.untrustedURLs.network.maxDecompressionRatio
        }
        #expect(try await untrusted.get(origin.url("/json")).body.count == 3 << 20)
        #expect(try await failure { try await untrusted.get(origin.url("/huge")) }.kind == .bomb)
        let bomb = try await untrusted.stream(origin.url("/huge"))
        #expect(try await failure { for try await _ in bomb.body {} }.kind == .bomb)
        var sizes: [Int] = []
        for try await chunk in try await makeClient().stream(origin.url("/huge")).body {
            sizes.append(chunk.count)
        }
        #expect(sizes.reduce(0, +) == 64 << 20 && sizes.allSatisfy { $0 <= 17 << 20 })
    }

    @Test(
        "HTTP/1.1 trailers are delivered wherever the input is split", .native("Response"),
        arguments: [1, 7, 1_000])
    func trailers(pieceBytes: Int) async throws {
        let whole =
            Script.head(200, [("Transfer-Encoding", "chunked")])
            + bytes("5\r\nhello\r\n0\r\nX-Sum: 1\r\nno colon\r\nX-End:  two \r\n\r\n")
        let origin = try ScriptedOrigin([
            "/": .dripping(whole, pieceBytes: pieceBytes, pauseMs: 1), "/none": .chunked(["a"]),
        ])
        let (client, expected) = (try makeClient(), [HeaderField("X-Sum", "1"), HeaderField("X-End", "two")])
        let response = try await client.get(origin.url())
        #expect(response.trailers == expected && response.headers == [HeaderField("Content-Length", "5")])
        #expect(try await client.get(origin.url("/none")).trailers.isEmpty)
        let stream = try await client.stream(origin.url())
        #expect(stream.trailers == nil && stream.headers.isEmpty)
        #expect(try await stream.body.collect(upTo: 5) == bytes("hello") && stream.trailers == expected)
    }

    @Test("HTTP/2 trailers are delivered with the response", .native("Response"))
    func http2Trailers() async throws {
        let origin = try ScriptedOrigin { _ in .chunked(["hello"]) }
        let long = String(repeating: "x", count: 3_000)
        let nginx = try await http2Front(
            of: origin,
            directives: """
                add_trailer X-Sum 1;
                location /long { add_trailer A \(long); add_trailer B \(long); add_trailer C \(long);
                    return 200 a; }
                """)
        let client = try await makeTLSClient()
        let response = try await client.get(nginx.url())
        #expect(response.isHTTP2 && response.trailers == [HeaderField("x-sum", "1")])
        let stream = try await client.stream(nginx.url())
        #expect(
            try await stream.body.collect(upTo: 5) == bytes("hello") && stream.trailers == response.trailers)
        #expect(try await failure { try await client.get(nginx.url() + "/long") }.code == "TRAILER_TOO_LARGE")
    }

    @Test("a response's text is decoded by its byte order mark, or else by its charset")
    func charsets() async throws {
        let rows: [(charset: String, body: [UInt8], text: String?)] = [
            ("", [0xC3, 0xA9], "é"), ("\"ISO-8859-1\"; a=b", [0xE9, 0x80], "é€"), ("latin1", [], ""),
            ("shift_jis", [0x82, 0xA0, 0xFF, 0x61, 0x82], "あ\u{FFFD}a\u{FFFD}"),
            ("euc-jp", [0xA4, 0xA2], "あ"),
            ("windows-1258", [0x61], "a"), ("latin1", [0xFE, 0xFF, 0, 0xE9, 0], "é\u{FFFD}"),
            ("utf-16", [0xE9, 0], "é"), ("latin1", [0xEF, 0xBB, 0xBF], ""), ("nothing", [0x61], nil),
            ("latin1", Array(repeating: 0x80, count: 9_000), String(repeating: "€", count: 9_000)),
        ]
        let origin = try ScriptedOrigin {
            let row = rows[$0.index]
            return .response(
                headers: [("Content-Type", "text/plain; Charset=" + row.charset)], body: row.body)
        }
        let client = try makeClient()
        for row in rows {
            let response = try await client.get(origin.url())
            #expect((try? response.decodedText()) == row.text, "\(row.charset)")
            #expect(response.text == row.text ?? "a", "\(row.charset)")
        }
    }
}
