// A server that violates HTTP/2 in many ways. Each fault must give its expected result, leave fetches from a
// good server unaffected, and leak nothing.
import MocraFastPath
import TestSupport
import Testing

@Suite("Hostile HTTP/2", .needsRing, .timeLimit(.minutes(10)))
struct HostileHTTP2Tests {
    struct Case: Sendable, CustomTestStringConvertible {
        var behaviour: String
        /// The acceptable error codes, or nil for success. There can be several, because nghttp2's limit on
        /// CONTINUATION frames depends on its version.
        var code: String?
        var testDescription: String { behaviour }

        init(_ behaviour: String, _ code: String? = nil) {
            self.behaviour = behaviour
            self.code = code
        }
    }

    static let cases: [Case] = [
        Case("ok"), Case("trailers"), Case("interim"), Case("drip"), Case("mid-goaway"),
        Case("padded-value"), Case("many-fields"), Case("goaway-protocol", "HTTP2_PROTOCOL"),
        // The server requires HTTP/1.1.
        Case("needs-http1"),
        // The server responds to this stream, but allows no further ones.
        Case("zero-streams"),
        Case("settings-flood", "FLOOD"), Case("ping-flood", "FLOOD"), Case("priority-flood", "FLOOD"),
        Case("window-flood", "FLOOD"), Case("unknown-flood", "FLOOD"), Case("empty-data-flood", "FLOOD"),
        Case("reset-flood", "STREAM_RESET"), Case("continuation-flood", "FLOOD|HTTP2_PROTOCOL"),
        Case("interim-flood", "HTTP2_PROTOCOL"), Case("endless-headers", "HEADER_TOO_LARGE|HTTP2_PROTOCOL"),
        Case("header-bomb", "FLOOD|HEADER_TOO_LARGE|HTTP2_PROTOCOL"), Case("reset", "STREAM_RESET"),
        Case("reset-mid-body", "STREAM_RESET"), Case("refused", "STREAM_RESET"),

        // A server that closes with our frames unread resets the connection.
        Case("goaway-first", "STREAM_RESET|RESET"), Case("goaway-error", "STREAM_RESET|RESET"),
        Case("close-first", "CLOSED_EARLY|RESET"), Case("close-mid-body", "BODY_SHORT|RESET"),
        Case("close-mid-head", "CLOSED_EARLY|RESET"), Case("data-first", "HTTP2_PROTOCOL"),
        Case("other-stream", "HTTP2_PROTOCOL"), Case("large-frame", "HTTP2_PROTOCOL"),
        Case("bad-hpack", "HTTP2_PROTOCOL"), Case("push", "HTTP2_PROTOCOL"),
        Case("length-long", "HTTP2_PROTOCOL"), Case("length-short", "HTTP2_PROTOCOL"),
        Case("no-status", "HTTP2_PROTOCOL"), Case("upper-case", "HTTP2_PROTOCOL"),
        Case("connection-field", "HTTP2_PROTOCOL"), Case("line-break", "HTTP2_PROTOCOL"),
        Case("window-overflow", "HTTP2_PROTOCOL"), Case("garbage", "HTTP2_PROTOCOL"),
        Case("stall", "FIRST_BYTE_TIMEOUT"), Case("stall-mid-body", "IDLE_TIMEOUT"),
    ]

    private static let origin = Task {
        try await onThread {
            let names =
                cases.map { "\($0.behaviour).localhost" } + [
                    "good.localhost", "video.localhost", "127.0.0.1",
                ]
            let certificates = try TestCertificates.shared()
            let certificate = try certificates.certificate(for: names)
            return (
                origin: try HTTP2Origin(certificate: certificate), caPath: certificates.caPath,
                good: try NginxServer([
                    NginxSite(
                        .directives("location / { return 200 good; }"), certificate: certificate, http2: true)
                ])
            )
        }
    }

    @Test("each HTTP/2 server fault gives its expected result, and affects no other fetch", arguments: cases)
    func outcome(_ one: Case) async throws {
        let (origin, caPath, good) = try await Self.origin.value
        try await withFetcher {
            $0.caFile = caPath
            $0.firstByteTimeoutMs = one.code == "FIRST_BYTE_TIMEOUT" ? 500 : 15_000
            $0.idleTimeoutMs = one.code == "IDLE_TIMEOUT" ? 500 : 15_000
        } _: { fetcher in
            let hostile = Task { () -> String? in
                do {
                    // A POST is not retried over HTTP/1.1, so it shows the error.
                    let method = one.code?.contains("HTTP2_PROTOCOL") == true ? "POST" : "GET"
                    let fetched = try await fetcher.get(origin.url(one.behaviour), method: method)
                    #expect(fetched.status == 200 && fetched.text == "hello")
                    #expect(fetched.isHTTP2 == (one.behaviour != "needs-http1"))
                    return nil
                } catch let error as FetchError {
                    return error.code
                }
            }
            for _ in 0..<5 {
                #expect(try await fetcher.get(good.url(0) + "/").text == "good")
            }
            let code = try await hostile.value
            if let expected = one.code {
                #expect(expected.split(separator: "|").contains(Substring(code ?? "")), "\(code ?? "whole")")
            } else {
                #expect(code == nil)
            }
            let isClean = try await eventually {
                let statistics = await fetcher.loops[0].statistics()
                // Only idle connections remain: the good server's, and any that saw no protocol error.
                return statistics?.fetches == 0 && statistics?.buffersLeased == 0
                    && statistics.map { $0.connections == $0.connectionsIdle } ?? false
            }
            #expect(isClean)
        }
    }

    @Test(
        "a GET is retried over HTTP/1.1 after a protocol error",
        arguments: cases.filter { $0.code == "HTTP2_PROTOCOL" })
    func fallback(_ one: Case) async throws {
        let (origin, caPath, good) = try await Self.origin.value
        try await withFetcher {
            $0.caFile = caPath
        } _: { fetcher in
            let fetched = try await fetcher.get(origin.url(one.behaviour))
            #expect(fetched.text == "hello" && !fetched.isHTTP2)
            #expect(try await fetcher.get(good.url(0) + "/").isHTTP2)
        }
    }

    @Test(
        "with automatic resends off, an HTTP/2 protocol error is retryable, and the retry uses HTTP/1.1",
        arguments: ["upper-case", "bad-hpack", "needs-http1"])
    func pacedFallback(_ behaviour: String) async throws {
        let (origin, caPath, _) = try await Self.origin.value
        try await withFetcher {
            $0.caFile = caPath
        } _: { fetcher in
            var request = FetchRequest(try WebURL(origin.url(behaviour)))
            request.resendsOverFreshConnection = false
            let error = await #expect(throws: FetchError.self) { try await fetcher.response(for: request) }
            #expect(error?.isRetryable == true && error?.kind == .reset)
            let retried = try await fetcher.response(for: request)
            #expect(retried.text == "hello" && !retried.isHTTP2)
        }
    }

    @Test("an HTTP/2 media response over mediaBytesMax is cut off after its headers")
    func skippedMedia() async throws {
        let (origin, caPath, _) = try await Self.origin.value
        try await withFetcher {
            $0.caFile = caPath
        } _: { fetcher in
            var request = FetchRequest(try WebURL(origin.url("video")))
            request.mediaBytesMax = 1_000
            let response = try await fetcher.response(for: request)
            #expect(response.isHTTP2 && response.isTruncated && response.body.isEmpty)
        }
    }

    @Test("a request cancelled by its maySend check leaves its HTTP/2 connection usable")
    func refusedSend() async throws {
        let (_, caPath, good) = try await Self.origin.value
        try await withFetcher {
            $0.caFile = caPath
        } _: { fetcher in
            for isAllowed in [false, true, false, true] {
                var request = FetchRequest(try WebURL(good.url(0) + "/"))
                request.maySend = { isAllowed }
                if isAllowed {
                    let response = try await fetcher.response(for: request)
                    #expect(response.isHTTP2 && response.text == "good")
                } else {
                    let error = await #expect(throws: FetchError.self) {
                        try await fetcher.response(for: request)
                    }
                    #expect(error?.kind == .cancelled)
                    #expect(await fetcher.loops[0].statistics()?.connectionsIdle == 1)
                }
            }
        }
    }

    @Test("a connection left open after GOAWAY frees its pool slot")
    func goodbye() async throws {
        let (origin, caPath, _) = try await Self.origin.value
        try await withFetcher {
            $0.caFile = caPath
            $0.poolPerHost = 1
        } _: { fetcher in
            for _ in 0..<4 {
                let fetched = try await fetcher.get(origin.url("mid-goaway"), timeoutMs: 10_000)
                #expect(fetched.text == "hello")
            }
        }
    }
}
