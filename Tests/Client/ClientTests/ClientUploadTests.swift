import MocraClient
import TestSupport
import Testing

@Suite("Client: request bodies", .timeLimit(.minutes(5)))
struct ClientUploadTests {
    @Test(
        "when a server responds before an upload ends, a 2xx is an error and a 413 is returned",
        arguments: [false, true])
    func unfinished(http2: Bool) async throws {
        let origin = try ScriptedOrigin(
            onConnect: { [.awaitBytes] + .response($0 < 2 ? 200 : 413) + [$0 < 2 ? .shutdownWrite : .hold] },
            answer: { _ in [.close] })
        let nginx =
            http2
            ? try await http2Front(
                of: origin, directives: "location /2 { return 200; } location /4 { return 413; }")
            : nil
        let (client, base) = (try await makeTLSClient(), nginx?.url() ?? origin.url(""))
        let stalled = FetchClient.Body.stream(length: 10_000) { AsyncStream<[UInt8]> { _ in } }
        #expect(
            try await failure { try await client.post(base + "/2", body: stalled) }.code
                == "UPLOAD_UNFINISHED")
        let error = try await failure {
            try await client.stream(.init(base + "/2", method: "POST", body: stalled)).body.collect(upTo: 9)
        }
        #expect(error.code == "UPLOAD_UNFINISHED")
        #expect(try await client.post(base + "/4", body: stalled).status == 413)
        withExtendedLifetime((origin, nginx)) {}
    }

    @Test(
        "a response stream throws before its last byte if the request's upload did not finish",
        arguments: ["", "ok"])
    func unfinishedStream(text: String) async throws {
        let origin = try ScriptedOrigin(
            onConnect: { _ in [.awaitBytes] + .response(body: bytes(text)) + [.shutdownWrite] },
            answer: { _ in [.close] })
        let stalled = FetchClient.Body.stream(length: 10_000) { AsyncStream<[UInt8]> { _ in } }
        let error = try await failure {
            let stream = try await makeClient().stream(.init(origin.url(), method: "PUT", body: stalled))
            return try await stream.body.first(bytes: text.count)
        }
        #expect(error.code == "UPLOAD_UNFINISHED")
        withExtendedLifetime(origin) {}
    }

    @Test(
        "an HTTP/1.1 upload continues when the server sends a 2xx before reading the body",
        arguments: [false, true])
    func earlySuccess(streams: Bool) async throws {
        let origin = try ScriptedOrigin(
            onConnect: { _ in [.awaitBytes] + .response(202, body: bytes("ok")) }, answer: { _ in [.hold] })
        let body = FetchClient.Body.stream(length: 4) {
            sequence([bytes("ab"), bytes("cd")]).map { chunk in
                // tidy: allow sleep because the server must have time to respond before the sequence ends.
                try await Task.sleep(for: .milliseconds(100))
                return chunk
            }
        }
        let request = try FetchClient.Request(origin.url(), method: "POST", body: body)
        let client = try makeClient()
        let text =
            try await streams ? client.stream(request).body.collect(upTo: 9) : client.send(request).body
        #expect(text == bytes("ok"))
        #expect(try await eventually { origin.requests.map(\.body) == [bytes("abcd")] })
    }

    @Test(
        "uploading a small file succeeds even if the server responds without reading it",
        arguments: [false, true])
    func smallFile(http2: Bool) async throws {
        let nginx = try await http2Front(of: ScriptedOrigin([:]), directives: "return 200;")
        let directory = try TemporaryDirectory()
        let path = try directory.write("small", noise(1_000))
        let client = try await makeTLSClient { $0.network.http2 = http2 }
        for _ in 0..<50 { #expect(try await client.post(nginx.url(), body: .file(path)).status == 200) }
        withExtendedLifetime((nginx, directory)) {}
    }

    @Test("the client accepts a caller's Content-Length or Transfer-Encoding, unless they conflict")
    func framingHeaders() async throws {
        let origin = try ScriptedOrigin { .response(body: $0.body) }
        let nginx = try await http2Front(of: origin)
        let client = try await makeTLSClient { $0.network.http2 = false }
        func post(_ lines: [String]) async throws -> String {
            let headers = try lines.map { try HeaderField(line: $0) }
            return try await client.post(nginx.url(), headers: headers, body: .stream { sequence([[97]]) })
                .text
        }
        for line in ["Expect: 100-Continue", "Transfer-Encoding: chunked", "Content-Length: 1"] {
            #expect(try await post([line]) == "a")
        }
        let conflicts = [
            ["Transfer-Encoding: chunked", "Content-Length: 1"], ["Transfer-Encoding: gzip, chunked"],
            ["Content-Length: 1", "Content-Length: 1"], ["Content-Length: +1"], ["Content-Length: -1"],
        ]
        for lines in conflicts { #expect(try await failure { try await post(lines) }.kind == .config) }
        #expect(try await failure { try await post(["Content-Length: 2"]) }.code == "CONTENT")
        #expect(origin.requests.count == 3)
    }

    @Test("a request's rawTarget is sent without normalization, and is not reused after a redirect")
    func rawTarget() async throws {
        let origin = try ScriptedOrigin { $0.index == 0 ? .redirect(to: "/next") : .response() }
        let client = try makeClient()
        var request = try FetchClient.Request(origin.url())
        request.rawTarget = "/b/%2E%2E/k"
        _ = try await client.send(request)
        for target in ["", "@b.test/", "/a b", "/a\r\nB:c", "/é", "/#"] {
            request.rawTarget = target
            #expect(try await failure { try await client.send(request) }.kind == .config)
        }
        #expect(origin.requests.map(\.target) == ["/b/%2E%2E/k", "/next"])
    }

    @Test("an upload succeeds if its body sequence ends only after the server has responded")
    func lateEnd() async throws {
        let origin = try ScriptedOrigin { .response(body: $0.body) }
        let body = FetchClient.Body.stream(length: 3) {
            sequence([bytes("abc"), []]).map { chunk in
                // tidy: allow sleep because the server must have time to respond before the sequence ends.
                if chunk.isEmpty { try await Task.sleep(for: .milliseconds(200)) }
                return chunk
            }
        }
        #expect(try await makeClient().post(origin.url(), body: body).text == "abc")
    }

    @Test(
        "streamed POSTs succeed although the server closes each HTTP/2 connection after five requests",
        arguments: [false, true])
    func refusedStreams(once: Bool) async throws {
        let origin = try ScriptedOrigin { .response(body: $0.body) }
        let nginx = try await http2Front(of: origin, directives: "keepalive_requests 5;")
        let client = try await makeTLSClient { $0.retry = .never }
        try await withThrowingDiscardingTaskGroup { group in
            for number in 0..<40 {
                group.addTask {
                    let chunks = [bytes("request "), bytes("\(number)")]
                    let body: FetchClient.Body = once ? .once(sequence(chunks)) : .stream { sequence(chunks) }
                    let response = try await client.post(nginx.url(), body: body)
                    #expect(response.text == "request \(number)")
                }
            }
        }
        #expect(origin.requests.count == 40)
    }

    @Test("every kind of request body is resent after a retry and after a 307 redirect")
    func replays() async throws {
        let (directory, content) = (try TemporaryDirectory(), noise(300_000))
        let path = try directory.write("content", content)
        let halves = [Array(content[..<1_000]), Array(content[1_000...])]
        let bodies: [FetchClient.Body] = [
            .bytes(content), .file(path), .stream(length: content.count) { sequence(halves) },
            .once(sequence(halves), length: content.count),
        ]
        let client = try makeClient()
        for body in bodies {
            let origin = try ScriptedOrigin {
                [.response(503), .redirect(307, to: "/b"), .response()][$0.index]
            }
            let response = try await client.put(origin.url(), body: body)
            #expect(response.status == 200 && response.retries == 1)
            #expect(
                origin.requests.map { $0.method == "PUT" && isSame($0.body, content) } == [true, true, true])
        }
        withExtendedLifetime(directory) {}
    }

    @Test("a large single-use request body is not resent on a retry, a redirect or a second call")
    func singleUse() async throws {
        let origin = try ScriptedOrigin(["/busy": .response(503), "/moved": .redirect(308, to: "/busy")])
        let (client, chunk) = (try makeClient(), noise(700_000))
        func large() -> FetchClient.Body { .once(sequence([chunk, chunk, chunk]), length: 2_100_000) }
        let body = large()
        #expect(try await client.put(origin.url("/busy"), body: body).status == 503)
        #expect(try await failure { try await client.put(origin.url("/busy"), body: body) }.kind == .config)
        let moved = try await failure { try await client.put(origin.url("/moved"), body: large()) }
        #expect(moved.code == "REDIRECT_BODY" && origin.requests.map(\.body.count) == [2_100_000, 2_100_000])
    }

    @Test("Python parses the client's form, query and multipart encodings correctly")
    func encodings() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let (client, directory) = (try makeClient(), try TemporaryDirectory())
        _ = try await client.post(origin.url(), body: .form(["q": "tea & café", "a=b": "+"]))
        _ = try await client.get(origin.url("/?x=1#part"), query: ["q": "a&b #c"])
        let parts: [FetchClient.Part] = [
            .field("note", "one\r\n--two"), .file("a\"\r\nX: y", bytes: [0, 255], filename: "b\".bin"),
            .file("disk", path: try directory.write("c.txt", "from disk"), type: "text/plain"),
            .file("empty", path: try directory.write("d", "")),
        ]
        _ = try await client.post(origin.url(), body: .multipart(parts))
        let (form, query, multipart) = (origin.requests[0], origin.requests[1], origin.requests[2])
        #expect(form.header("content-type") == "application/x-www-form-urlencoded")
        let message =
            bytes("Content-Type: \(multipart.header("content-type") ?? "")\r\n\r\n") + multipart.body
        let script = """
            import email, sys, urllib.parse as u
            print(ascii(u.parse_qsl(sys.argv[1])), u.parse_qsl(u.urlsplit(sys.argv[2]).query))
            for p in email.message_from_bytes(open(sys.argv[3], "rb").read()).get_payload():
                name = p.get_param("name", header="content-disposition")
                print(name, p.get_filename(), p.get_payload(decode=True))
            """
        let arguments = [
            String(decoding: form.body, as: UTF8.self), query.target, try directory.write("m", message),
        ]
        let result = try await run("/usr/bin/python3", ["-c", script] + arguments)
        #expect(
            result.standardOutput == #"""
                [('q', 'tea & caf\xe9'), ('a=b', '+')] [('x', '1'), ('q', 'a&b #c')]
                note None b'one\r\n--two'
                a%22%0D%0AX: y b%22.bin b'\x00\xff'
                disk c.txt b'from disk'
                empty d b''

                """#)
    }

    @Test("a request body that cannot be read fails the call, and the server gets no complete request")
    func badBodies() async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let (client, directory) = (try makeClient(), try TemporaryDirectory())
        for path in [directory.file("missing"), directory.path, "a\0b"] {
            let error = try await failure { try await client.put(origin.url(), body: .file(path)) }
            #expect(error.code == "FILE" && error.message.contains(path.debugDescription))
        }
        let bodies: [FetchClient.Body] = [
            .stream(length: 3) { sequence([bytes("ab")]) },
            .stream(length: 3) { sequence([bytes("abc"), [1]]) },
            .stream(length: 3) { () -> AsyncStream<[UInt8]> in throw TestSupportError("no source") },
            .once(AsyncThrowingStream<[UInt8], any Error> { throw TestSupportError("broken") }, length: 3),
        ]
        for body in bodies {
            #expect(try await failure { try await client.put(origin.url(), body: body) }.code == "CONTENT")
        }
        #expect(origin.requests.isEmpty)
    }
}
