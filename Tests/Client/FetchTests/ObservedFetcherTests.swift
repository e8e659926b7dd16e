// Logs, metrics and traces of fetches must be accurate, omit secrets, and cost nothing without a backend.
import CAllocationCount
import CoreMetrics
import Glibc
import InMemoryLogging
import InMemoryTracing
import Logging
import MetricsTestKit
import MocraFastPath
import MocraFastPathObservability
import MocraFastPathTesting
import TestSupport
import Testing
import Tracing

@Suite("An observed fetcher")
struct ObservedFetcherTests {
    private static let url = "https://user:secret@example.org:8443/path?key=secret"

    private func logger(_ handler: InMemoryLogHandler, _ level: Logger.Level = .debug) -> Logger {
        var logger = Logger(label: "test") { _ in handler }
        logger.logLevel = level
        return logger
    }

    /// A mock that answers 200, 404, then fails.
    private func mock() throws -> MockFetcher {
        let mock = MockFetcher()
        let gzip = [HeaderField("content-encoding", "X-GZIP")]
        try mock.on(
            Self.url, .response(headers: gzip, body: Array("0123456789".utf8)), .text("no", status: 404),
            .failure(.timeoutIdle))
        return mock
    }

    /// Sends three requests.
    private func ask(_ fetcher: some HTTPFetching) async throws -> [Int] {
        var statuses: [Int] = []
        for _ in 0..<3 {
            do throws(FetchError) {
                statuses.append(try await fetcher.response(for: FetchRequest(try! WebURL(Self.url))).status)
            } catch {
                #expect(error.kind == .timeoutIdle)
                statuses.append(0)
            }
        }
        return statuses
    }

    @Test("each fetch is logged once at debug level, without credentials or query")
    func logs() async throws {
        let handler = InMemoryLogHandler()
        let observed = ObservedFetcher(try mock(), logger: logger(handler), tracing: .off)
        #expect(try await ask(observed) == [200, 404, 0])
        let entries = handler.entries
        #expect(entries.map(\.message) == ["fetched", "fetched", "fetch failed"])
        #expect(entries.allSatisfy { $0.level == .debug })
        #expect(entries.map { $0.metadata["status"] } == ["200", "404", nil])
        #expect(entries[2].metadata["kind"] == "timeout_idle")
        for entry in entries {
            #expect(entry.metadata["url"] == "https://example.org:8443/path?REDACTED")
            #expect(!"\(entry.metadata)".contains("secret"))
        }
        let quiet = InMemoryLogHandler()
        _ = try await ask(ObservedFetcher(try mock(), logger: logger(quiet, .info), tracing: .off))
        #expect(quiet.entries.isEmpty)
    }

    @Test("ObservedFetcher counts requests, errors and bytes under the expected metric names")
    func metrics() async throws {
        let system = TestMetrics()
        let metrics = FetchMetrics(dimensions: [("client", "one")], factory: system)
        let mock = try mock()
        let observed = ObservedFetcher(mock, metrics: metrics, tracing: .off)
        _ = try await ask(observed)
        func total(_ label: String, _ dimensions: [(String, String)]) throws -> Int64 {
            try system.expectCounter(label, dimensions + [("client", "one")]).totalValue
        }
        let requests = "mocra_fetch_requests_total"
        #expect(try total(requests, [("status_class", "2xx"), ("protocol", "http/1.1")]) == 1)
        #expect(try total(requests, [("status_class", "4xx"), ("protocol", "http/1.1")]) == 1)
        #expect(try total(requests, [("status_class", "2xx"), ("protocol", "h2")]) == 0)
        #expect(try total("mocra_fetch_errors_total", [("kind", "timeout_idle")]) == 1)
        #expect(try total("mocra_fetch_errors_total", [("kind", "dns")]) == 0)
        let bytes = "mocra_fetch_bytes_total"
        #expect(try total(bytes, [("direction", "received"), ("encoding", "gzip")]) == 10)
        #expect(try total(bytes, [("direction", "received"), ("encoding", "identity")]) == 2)
        #expect(system.counterTotal(label: requests) == 2)
    }

    @Test("a streamed fetch is logged and counted in metrics when its headers arrive", .needsRing)
    func streams() async throws {
        let origin = try ScriptedOrigin { _ in Script.response(body: Array("streamed".utf8)) }
        let (handler, system) = (InMemoryLogHandler(), TestMetrics())
        try await withFetcher { fetcher async throws in
            let observed = ObservedFetcher(
                fetcher, logger: logger(handler), metrics: FetchMetrics(factory: system), tracing: .off)
            var stream = try await observed.stream(FetchRequest(try WebURL(origin.url("/"))))
            var count = 0
            while let piece = try await stream.next() { count += piece.count }
            #expect(count == 8)
            let refused = FetchRequest(try WebURL("http://127.0.0.1:\(try FreePort.next())/"))
            await #expect(throws: FetchError.self) { _ = try await observed.stream(refused).status }
        }
        #expect(handler.entries.map(\.message) == ["fetched", "fetch failed"])
        #expect(system.counterTotal(label: "mocra_fetch_requests_total") == 1)
    }

    @Test(
        "every status and content encoding gets a metric label, in both HTTP versions",
        arguments: [
            (200, "2xx"), (299, "2xx"), (304, "3xx"), (499, "4xx"), (599, "5xx"), (600, "other"),
            (999, "other"), (199, "other"), (0, "other"),
        ],
        [
            ("br", "br"), ("ZSTD", "zstd"), ("x", "other"), ("x-", "other"), ("gzip, br", "other"),
            ("", "identity"),
        ])
    func everyStatus(status: (Int, String), encoding: (String, String)) throws {
        let system = TestMetrics()
        let metrics = FetchMetrics(factory: system)
        var timing = FetchTiming()
        (timing.dnsUs, timing.totalUs) = (7, 1_000)
        var response = FetchedResponse(
            url: try WebURL("http://a/"), status: status.0,
            headers: [HeaderField("Content-Encoding", encoding.0)], body: [1], timing: timing)
        metrics.record(response)
        response.isHTTP2 = true
        metrics.record(response)
        for version in ["http/1.1", "h2"] {
            let counter = try system.expectCounter(
                "mocra_fetch_requests_total", [("status_class", status.1), ("protocol", version)])
            #expect(counter.totalValue == 1)
        }
        let bytes = try system.expectCounter(
            "mocra_fetch_bytes_total", [("direction", "received"), ("encoding", encoding.1)])
        #expect(bytes.totalValue == 2)
        func nanoseconds(_ phase: String) throws -> [Int64] {
            try system.expectTimer("mocra_fetch_duration_seconds", [("phase", phase)]).values
        }
        #expect(try nanoseconds("dns") == [7_000, 7_000] && nanoseconds("total") == [1_000_000, 1_000_000])
        #expect(try nanoseconds("tls").isEmpty && nanoseconds("connect").isEmpty)
    }

    @Test("each kind of fetch error is counted under its own metric label")
    func everyKind() throws {
        let system = TestMetrics()
        let metrics = FetchMetrics(factory: system)
        for (index, kind) in FetchErrorKind.allCases.enumerated() {
            for _ in 0...index { metrics.record(FetchError(scripted: kind)) }
        }
        for (index, kind) in FetchErrorKind.allCases.enumerated() {
            let counter = try system.expectCounter("mocra_fetch_errors_total", [("kind", kind.rawValue)])
            #expect(counter.totalValue == Int64(index + 1), "\(kind)")
        }
    }

    @Test("a fetch creates a client span in the current trace, and sends its trace headers")
    func traces() async throws {
        let tracer = InMemoryTracer()
        let mock = try mock()
        let observed = ObservedFetcher(mock, tracing: .tracer(tracer))
        try await tracer.withSpan("parent") { _ in _ = try await ask(observed) }
        let spans = tracer.finishedSpans
        #expect(spans.map(\.operationName) == ["GET", "GET", "GET", "parent"])
        let parent = try #require(spans.last)
        for (index, span) in spans.prefix(3).enumerated() {
            #expect(span.kind == .client && span.parentSpanID == parent.spanID)
            let attributes = span.attributes
            #expect(attributes.get("url.full") == "https://example.org:8443/path?REDACTED")
            #expect(attributes.get("server.address") == "example.org")
            #expect(attributes.get("server.port") == 8443)
            let sent = mock.requests[index]
            #expect(sent.header(InMemoryTracer.traceIDKey) == span.traceID)
            #expect(sent.header(InMemoryTracer.spanIDKey) == span.spanID)
        }
        #expect(spans[0].attributes.get("http.response.status_code") == 200 && spans[0].status == nil)
        #expect(spans[0].attributes.get("network.protocol.version") == "1.1")
        #expect(spans[1].attributes.get("error.type") == "404" && spans[1].status?.code == .error)
        #expect(spans[2].attributes.get("error.type") == "timeout_idle" && spans[2].errors.count == 1)
        #expect(tracer.activeSpans.isEmpty)
    }

    @Test("a request's own trace header is replaced only when a tracer is active")
    func fields() async throws {
        let tracer = InMemoryTracer()
        let mock = MockFetcher()
        try mock.always("http://a/", .response())
        let own = [HeaderField(InMemoryTracer.traceIDKey.uppercased(), "old"), HeaderField("X-One", "1")]
        let request = FetchRequest(try WebURL("http://a/"), headers: own)
        _ = try await ObservedFetcher(mock, tracing: .tracer(tracer)).response(for: request)
        let names = try #require(mock.requests.last).request.headers.map { $0.name.lowercased() }
        #expect(names.sorted() == ["in-memory-span-id", "in-memory-trace-id", "x-one"])
        #expect(mock.requests.last?.header(InMemoryTracer.traceIDKey) == tracer.finishedSpans[0].traceID)
        for observed in [ObservedFetcher(mock, tracing: .off), ObservedFetcher(mock, tracing: .system)] {
            _ = try await observed.response(for: request)
            #expect(mock.requests.last?.request.headers == own)
        }
        #expect(tracer.finishedSpans.count == 1)
    }

    @Test("ObservedFetcher sends trace headers for both copying and zero-copy fetches", .needsRing)
    func realFetcher() async throws {
        let origin = try ScriptedOrigin { _ in .html("ok") }
        let refused = try RefusedPort()
        let (tracer, system) = (InMemoryTracer(), TestMetrics())
        let handler = InMemoryLogHandler()
        try await withFetcher { fetcher in
            let observed = ObservedFetcher(
                fetcher, logger: logger(handler), metrics: FetchMetrics(factory: system),
                tracing: .tracer(tracer))
            let request = FetchRequest(try WebURL(origin.url("/")))
            #expect(try await observed.response(for: request).text == "ok")
            let leased = try await observed.fetch(request)
            #expect(leased.bodyCopy() == Array("ok".utf8))
            let nobody = FetchRequest(try WebURL("http://127.0.0.1:\(refused.port)/"))
            await #expect(throws: FetchError.self) { try await observed.fetch(nobody).status }
        }
        #expect(origin.requests.map { $0.header(InMemoryTracer.spanIDKey) } == ["span-1", "span-2"])
        #expect(tracer.finishedSpans.count == 3 && tracer.finishedSpans[2].errors.count == 1)
        #expect(handler.entries.count == 3)
        #expect(system.counterTotal(label: "mocra_fetch_requests_total") == 2)
        #expect(try system.expectCounter("mocra_fetch_errors_total", [("kind", "connect")]).totalValue == 1)
        let total = try system.expectTimer("mocra_fetch_duration_seconds", [("phase", "total")])
        #expect(total.values.count == 2)
    }

    @Test(
        "recording a fetch allocates nothing without a metrics, log or trace backend", .needsRing,
        .enabled(if: mocra_allocation_count_available(), "a sanitizer owns the allocator"))
    func nothingListens() async throws {
        // Runs in its own process, because the counter covers all threads.
        await #expect(processExitsWith: .success) {
            let metrics = FetchMetrics(dimensions: [("client", "one")])
            let response = FetchedResponse(
                url: try WebURL("http://a/"), headers: [HeaderField("Content-Encoding", "GZIP")], body: [1])
            let error = FetchError(scripted: .timeoutFirstByte)
            /// Takes the minimum of several rounds, because other threads also allocate at startup.
            func allocations(_ work: () throws -> Void) rethrows -> UInt64 {
                var least = UInt64.max
                for _ in 0..<10 {
                    let before = mocra_allocation_count()
                    for _ in 0..<1_000 { try work() }
                    least = min(least, mocra_allocation_count() - before)
                }
                return least
            }
            metrics.record(response)
            metrics.record(error)
            let (ofResponse, ofError) = (
                allocations { metrics.record(response) }, allocations { metrics.record(error) }
            )
            // A deliberate allocation proves that the counter works.
            let planted = allocations { _ = [UInt8](repeating: 1, count: Int.random(in: 100...200)) }
            guard ofResponse == 0, ofError == 0, planted >= 1_000 else {
                print("allocations: \(ofResponse) of responses, \(ofError) of errors, \(planted) planted")
                fflush(nil)
                exit(1)
            }
        }
    }

    /// Copying the 16-byte name Content-Encoding would allocate, so one case has that header.
    @Test(
        "without a metrics or trace backend, ObservedFetcher adds no allocations to a zero-copy fetch",
        .needsRing,
        .enabled(if: mocra_allocation_count_available(), "a sanitizer owns the allocator"),
        arguments: [nil, "gzip"])
    func leaseWithoutListeners(encoding: String?) async throws {
        let plain = Array("ok".utf8)
        let body = try await onThread { encoding == nil ? plain : try Gzip.compress(plain) }
        let headers = encoding.map { [("Content-Encoding", $0)] } ?? []
        let origin = try ScriptedOrigin { _ in .response(headers: headers, body: body) }
        try await withFetcher { fetcher in
            let request = FetchRequest(try WebURL(origin.url("/")))
            let observed = ObservedFetcher(fetcher, logger: Logger(label: "test"), metrics: FetchMetrics())
            let executor = fetcher.loops[0].taskExecutor
            let (bare, around, planted) = try await withTaskExecutorPreference(executor) {
                try await (
                    Self.allocations { try await fetcher.fetch(request).status },
                    Self.allocations { try await observed.fetch(request).status },
                    Self.allocations {
                        let more = [UInt8](repeating: 1, count: Int.random(in: 100...200)).count
                        return try await fetcher.fetch(request).status + more
                    }
                )
            }
            // The loop itself allocates occasionally.
            let few = Self.rounds / 10
            #expect(around < bare + few, "\(Self.rounds) fetches: \(bare), observed \(around)")
            #expect(planted >= bare + Self.rounds - few, "what counts nothing would find nothing")
        }
    }

    private static let rounds: UInt64 = 500

    /// Counts allocations on the loop's thread only, after some warm-up rounds.
    private static func allocations(_ work: () async throws -> Int) async throws -> UInt64 {
        for _ in 0..<20 { _ = try await work() }
        let before = mocra_allocation_count_thread()
        for _ in 0..<rounds { _ = try await work() }
        return mocra_allocation_count_thread() - before
    }
}
