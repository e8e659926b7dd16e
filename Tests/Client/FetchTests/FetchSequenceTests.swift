// Bodies as asynchronous sequences, in both directions.
import MocraFastPath
import TestSupport
import Testing

@Suite("Bodies as sequences", .needsRing, .timeLimit(.minutes(5)))
struct FetchSequenceTests {
    private func origin() throws -> ScriptedOrigin {
        try ScriptedOrigin { request in
            switch request.target {
            case "/chunked": .chunked(["a", "b", "c"], pauseMs: 5)
            case "/short": .truncated("hello", promised: 100_000)
            case "/hold":
                [
                    .send(Script.head(200, [("Transfer-Encoding", "chunked")])),
                    .text("5\r\nfirst\r\n"), .hold,
                ]
            case "/large": .html(String(repeating: "0123456789", count: 100_000))
            default: .response(body: request.body)
            }
        }
    }

    @Test("a response body's sequence delivers each chunk once, across iterators")
    func pieces() async throws {
        let origin = try origin()
        try await withFetcher { fetcher in
            let stream = try await fetcher.stream(FetchRequest(try WebURL(origin.url("/chunked"))))
            let chunks = stream.chunks()
            var iterator = chunks.makeAsyncIterator()
            let first = try #require(try await iterator.next())
            var rest: [UInt8] = []
            for try await chunk in chunks {
                #expect(!chunk.isEmpty)
                rest += chunk
            }
            #expect(first + rest == Array("abc".utf8) && !chunks.isTruncated)
            #expect(try await iterator.next() == nil)
            var request = FetchRequest(try WebURL(origin.url("/large")))
            request.bodyBytesMax = 1_000
            let cut = try await fetcher.stream(request).chunks()
            var count = 0
            for try await chunk in cut { count += chunk.count }
            #expect(count == 1_000 && cut.isTruncated)
        }
    }

    /// Either reader may come first. The other gets an error and consumes no data.
    @Test("a second concurrent reader of a body gets an error, and the first continues")
    func twoReaders() async throws {
        let isOpen = Locked(false)
        let origin = try ScriptedOrigin { _ in
            [
                .send(Script.head(200, [("Transfer-Encoding", "chunked")])),
                .awaitCondition { isOpen.value }, .text("5\r\nfirst\r\n0\r\n\r\n"),
            ]
        }
        try await withFetcher { fetcher in
            let stream = try await fetcher.stream(FetchRequest(try WebURL(origin.url("/"))))
            let chunks = stream.chunks()
            await withTaskGroup(of: Result<[UInt8]?, FetchError>.self) { group in
                for _ in 0..<2 { group.addTask { await Self.read(chunks) } }
                #expect(await Self.isRefused(group.next()))
                // The remaining reader is now waiting. A cancelled third reader must not end its fetch.
                let third = Task {
                    unsafe withUnsafeCurrentTask { unsafe $0?.cancel() }
                    return await Self.read(chunks)
                }
                #expect(Self.isRefused(await third.value))
                isOpen.set(true)
                #expect(await group.next() == .success(Array("first".utf8)))
            }
            #expect(await Self.read(chunks) == .success(nil))
        }
    }

    private static func read(_ chunks: FetchChunks) async -> Result<[UInt8]?, FetchError> {
        var iterator = chunks.makeAsyncIterator()
        do throws(FetchError) {
            return .success(try await iterator.next())
        } catch {
            return .failure(error)
        }
    }

    private static func isRefused(_ result: Result<[UInt8]?, FetchError>?) -> Bool {
        guard case .failure(let error) = result else { return false }
        return error.kind == .config && !error.isRetryable && error.message.contains("reader")
    }

    @Test("iterating over a truncated response body throws, and stopping early closes the connection")
    func ends() async throws {
        let origin = try origin()
        try await withFetcher { fetcher in
            let short = FetchRequest(try WebURL(origin.url("/short")))
            // The end of the body may arrive together with the head.
            do throws(FetchError) {
                for try await _ in try await fetcher.stream(short).chunks() {}
                Issue.record("the body was whole")
            } catch {
                #expect(error.kind == .reset)
            }
            do {
                let held = try await fetcher.stream(FetchRequest(try WebURL(origin.url("/hold"))))
                for try await chunk in held.chunks() {
                    #expect(chunk == Array("first".utf8))
                    break
                }
            }
            #expect(try await eventually { origin.counts.open == 0 })
        }
    }

    @Test("an AsyncSequence is sent as a request body, with or without a length")
    func upload() async throws {
        let echo = try origin()
        // nginx accepts the fetcher's chunked body, and forwards it with a Content-Length.
        let site = NginxSite.Source.directives(
            "location / { proxy_pass http://127.0.0.1:\(echo.port); proxy_http_version 1.1; }")
        let nginx = try await onThread { try NginxServer([NginxSite(site)]) }
        let url = try WebURL(nginx.url() + "/echo")
        try await withFetcher { fetcher in
            for length in [6, nil] {
                let (pieces, more) = AsyncStream.makeStream(of: [UInt8].self)
                for text in ["ab", "", "cdef"] { more.yield(Array(text.utf8)) }
                more.finish()
                var request = FetchRequest(url, method: "PUT")
                request.content = FetchContent(length: length, pieces)
                let response = try await fetcher.response(for: request)
                #expect(response.text == "abcdef")
                // The sequence is now consumed, so a second request cannot send the declared length.
                if length != nil {
                    await #expect(throws: FetchError.self) { try await fetcher.response(for: request) }
                }
            }
        }
    }

    @Test("a request body's sequence that throws fails the fetch with its reason")
    func failingUpload() async throws {
        let origin = try origin()
        try await withFetcher { fetcher in
            let (pieces, more) = AsyncThrowingStream.makeStream(of: [UInt8].self)
            more.yield([1])
            more.finish(throwing: TestSupportError("no more"))
            var request = FetchRequest(try WebURL(origin.url("/echo")), method: "PUT")
            request.content = FetchContent(pieces)
            let error = await #expect(throws: FetchError.self) {
                try await fetcher.response(for: request)
            }
            #expect(error?.code == "CONTENT" && error?.message.contains("no more") == true)
        }
    }
}
