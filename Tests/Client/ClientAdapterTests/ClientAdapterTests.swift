import CoreMetrics
import InMemoryLogging
import InMemoryTracing
import Logging
import MetricsTestKit
import MocraClientLifecycle
import MocraClientNIO
import MocraFastPathObservability
import MocraFastPathTesting
import NIOCore
import ServiceLifecycle
import TestSupport
import Testing
import Tracing

@Suite("Client: adapters", .timeLimit(.minutes(5)))
struct ClientAdapterTests {
    @Test("NIO ByteBuffers work as request and response bodies")
    func buffers() async throws {
        let origin = try ScriptedOrigin { .response(body: $0.body) }
        let client = try FetchClient(.internalServices)
        var buffer = ByteBuffer(string: "-hello")
        buffer.moveReaderIndex(forwardBy: 1)
        let echo = try await client.stream(.init(origin.url(), method: "POST", body: .buffer(buffer)))
        #expect(
            try await client.post(origin.url(), body: .once(echo.byteBuffers, length: 5)).byteBuffer == buffer
        )
    }

    @Test("shutting down a ServiceGroup shuts down the HTTP client in it", arguments: [false, true])
    func lifecycle(cancels: Bool) async throws {
        let origin = try ScriptedOrigin { _ in .response() }
        let client = try FetchClient(.internalServices)
        let started = Locked(false)
        let group = ServiceGroup(services: [client, Signal(started: started)], logger: Logger(label: "test"))
        let running = Task { try await group.run() }
        #expect(try await eventually { started.value })
        #expect(try await client.get(origin.url()).status == 200)
        if cancels { running.cancel() } else { await group.triggerGracefulShutdown() }
        _ = await running.result
        let error = await #expect(throws: FetchError.self) { try await client.get(origin.url()) }
        #expect(error?.code == "CLOSED")
    }

    private struct Signal: Service {
        let started: Locked<Bool>

        func run() async throws {
            started.set(true)
            try? await gracefulShutdown()
        }
    }

    @Test("the HTTP client logs, counts and traces each attempt, including a body that fails midway")
    func observing() async throws {
        let (mock, handler, metrics, tracer) = (
            MockFetcher(), InMemoryLogHandler(), TestMetrics(), InMemoryTracer()
        )
        try mock.on("https://a.test/?key=secret", .failure(.reset), .redirect(to: "/b"))
        try mock.on("https://a.test/b", .text("b"), .stream([[1]], failure: .reset))
        var logger = Logger(label: "test") { _ in handler }
        logger.logLevel = .debug
        let client = try FetchClient(mock: mock).observed(
            logger: logger, metrics: FetchMetrics(factory: metrics), tracing: .tracer(tracer))
        #expect(try await client.get("https://a.test/?key=secret").text == "b")
        await #expect(throws: FetchError.self) {
            try await client.stream("https://a.test/b").body.collect(upTo: 9)
        }
        #expect(
            handler.entries.map(\.message) == [
                "fetch failed", "fetched", "fetched", "fetched", "fetch failed",
            ])
        #expect(!"\(handler.entries)".contains("secret"))
        #expect(try metrics.expectCounter("mocra_fetch_errors_total", [("kind", "reset")]).totalValue == 2)
        #expect(tracer.finishedSpans.count == 4 && Set(mock.requests.map(\.request.headers)).count == 4)
    }
}
