import Logging
import MocraEngine
import MocraFastPath
import Synchronization
import Tracing

/// Exports spans to a collector in batches. A slow or unavailable collector loses spans, and never slows the
/// node.
///
/// Isolation: any thread.
///
/// Source: OTLP 1.3 over HTTP, in its JSON form.
final class OTLPExporter: Sendable {
    private struct State {
        var spans: [OTLPSpanData] = []
        var lost = 0
        var isAway = false
        var shutdownDeadline: LoopInstant?
    }

    private struct Failure {
        var reason: String
        /// Nil if there was no response.
        var status: Int?
        var retryAfterMs: Int?

        var isRetryable: Bool { status.map([429, 502, 503, 504].contains) ?? true }
    }

    /// The most spans that are buffered. Further ones are dropped.
    private static let spansMax = 8_192
    private static let batchMax = 512
    private static let everyMs = 2_000
    /// The timeout of a request, and of the flush at shutdown.
    private static let timeoutMs = 5_000
    private static let attemptsMax = 5
    private static let retryAfterMsMax = 300_000
    private static let backoff = RetrySchedule.fullJitter(baseMs: 1_000, maxMs: 30_000)

    private let endpoint: OTLPEndpoint
    private let resource: SpanAttributes
    private let log: Logger
    private let fetcher: Fetcher
    private let state = Mutex(State())

    /// Errors: `configuration` for an invalid endpoint.
    init(_ configuration: EngineConfiguration, endpoint: String, node: String, _ log: Logger)
        throws(NodeError)
    {
        var fetch = FetchConfiguration()
        fetch.usesSearchDomains = true
        // A collector is usually on this machine.
        fetch.addressPolicy = .any
        fetch.timeoutMs = Self.timeoutMs
        self.endpoint = try OTLPEndpoint(endpoint)
        do {
            fetcher = try Fetcher(fetch)
        } catch {
            throw .configuration("telemetry.otlp_endpoint: \(error)")
        }
        let service = configuration.telemetry.serviceName
        var attributes = [
            "service.name": service, "service.instance.id": node, "service.version": Engine.version,
        ].merging(self.endpoint.resource) { $1 }
        if service != EngineConfiguration().telemetry.serviceName { attributes["service.name"] = service }
        resource = SpanAttributes(attributes.mapValues { .string($0) })
        self.log = log
    }

    /// The number of dropped spans.
    var lost: Int { state.withLock { $0.lost } }

    func add(_ span: OTLPSpanData) {
        state.withLock { state in
            if state.spans.count < Self.spansMax { state.spans.append(span) } else { state.lost += 1 }
        }
    }

    /// Exports periodically until the task is cancelled, and then flushes.
    func run() async {
        while !Task.isCancelled {
            // Cancellation ends the sleep and the loop.
            try? await Task.sleep(for: .milliseconds(Self.everyMs))
            while await sendBatch(), shutdownLeftMs() ?? 1 > 0 {}
        }
        // Spans may have ended while the last batch was being retried.
        while shutdownLeftMs() ?? 0 > 0, await sendBatch() {}
        await fetcher.shutdown()
    }

    /// Sends one batch. Returns whether another may be ready.
    private func sendBatch() async -> Bool {
        let spans = state.withLock { state in
            let batch = Array(state.spans.prefix(Self.batchMax))
            state.spans.removeFirst(batch.count)
            return batch
        }
        guard !spans.isEmpty else { return false }
        let url = endpoint.url
        let request = FetchRequest(url, method: "POST", headers: endpoint.headers, body: json(spans))
        let reason = await deliver(request)?.reason
        let wasAway = state.withLock { state in
            defer { state.isAway = reason != nil }
            if reason != nil { state.lost += spans.count }
            return state.isAway
        }
        if let reason, !wasAway {
            log.warning("traces are lost: export to \(url.origin) failed: \(reason)")
        } else if reason == nil, wasAway {
            log.info("trace export to \(url.origin) has recovered")
        }
        return reason == nil && spans.count == Self.batchMax
    }

    /// Sends a batch, retrying transient failures. Returns the last failure if the batch is dropped.
    private func deliver(_ request: FetchRequest) async -> Failure? {
        var attempts = 0
        while let failure = await post(request) {
            attempts += 1
            guard failure.isRetryable, attempts < Self.attemptsMax else { return failure }
            let waitMs = max(
                Self.backoff.waitMs(retry: attempts - 1, random: .random(in: 0...UInt64.max)),
                min(failure.retryAfterMs ?? 0, Self.retryAfterMsMax))
            let due = ContinuousClock.now + .milliseconds(waitMs)
            try? await Task.sleep(until: due)
            guard let leftMs = shutdownLeftMs() else { continue }
            // Shutdown waits only for a collector that responds, and only until the deadline.
            guard failure.status != nil, due < ContinuousClock.now + .milliseconds(leftMs) else {
                return failure
            }
            _ = await Task.detached { try await Task.sleep(until: due) }.result
        }
        return nil
    }

    private func post(_ request: FetchRequest) async -> Failure? {
        var request = request
        request.timeoutMs = shutdownLeftMs().map { max($0, 1) }
        // Detached, so that shutdown does not abort the last spans.
        return await Task.detached { [fetcher, request] () async -> Failure? in
            do throws(FetchError) {
                let response = try await fetcher.fetch(request)
                let (status, retryAfter) = (response.status, response.header("retry-after"))
                if 200..<300 ~= status { return nil }
                return Failure(
                    reason: "status \(status)", status: status,
                    retryAfterMs: retryAfter.flatMap { RetryAfter.waitMs($0, now: .now()) })
            } catch {
                return Failure(reason: error.message)
            }
        }.value
    }

    /// Nil until the task is cancelled; the first call after that starts the countdown.
    private func shutdownLeftMs() -> Int? {
        guard Task.isCancelled else { return nil }
        return state.withLock { state in
            let now = LoopInstant.now()
            let deadline = state.shutdownDeadline ?? now.advanced(byMs: Self.timeoutMs)
            state.shutdownDeadline = deadline
            return now < deadline ? now.milliseconds(to: deadline) : 0
        }
    }

    // MARK: JSON

    private func json(_ spans: [OTLPSpanData]) -> [UInt8] {
        var writer = JSONWriter(capacity: spans.count * 512)
        writer.beginObject()
        writer.key("resourceSpans")
        writer.beginArray()
        writer.beginObject()
        writer.key("resource")
        writer.beginObject()
        Self.write(resource, to: &writer)
        writer.endObject()
        writer.key("scopeSpans")
        writer.beginArray()
        writer.beginObject()
        writer.key("scope")
        writer.beginObject()
        writer.field("name", "mocra")
        writer.endObject()
        writer.key("spans")
        writer.beginArray()
        for span in spans { Self.write(span, to: &writer) }
        writer.endArray()
        writer.endObject()
        writer.endArray()
        writer.endObject()
        writer.endArray()
        writer.endObject()
        return writer.bytes
    }

    private static func write(_ span: OTLPSpanData, to writer: inout JSONWriter) {
        // 00-TRACE-SPAN-FLAGS
        let parts = span.trace.parent.split(separator: "-")
        writer.beginObject()
        writer.field("traceId", String(parts[1]))
        writer.field("spanId", String(parts[2]))
        if let parent = span.parent {
            writer.field("parentSpanId", String(parent.parent.split(separator: "-")[2]))
        }
        writer.field("name", span.name)
        writer.field("kind", number(span.kind))
        writer.field("startTimeUnixNano", "\(span.startedAt)")
        writer.field("endTimeUnixNano", "\(span.endedAt)")
        write(span.attributes, to: &writer)
        if !span.events.isEmpty {
            writer.key("events")
            writer.beginArray()
            for event in span.events {
                writer.beginObject()
                writer.field("timeUnixNano", "\(event.nanosecondsSinceEpoch)")
                writer.field("name", event.name)
                write(event.attributes, to: &writer)
                writer.endObject()
            }
            writer.endArray()
        }
        if let status = span.status {
            writer.key("status")
            writer.beginObject()
            writer.field("code", status.code == .ok ? 1 : 2)
            if let message = status.message { writer.field("message", message) }
            writer.endObject()
        }
        writer.endObject()
    }

    private static func number(_ kind: SpanKind) -> Int {
        switch kind {
        case .internal: 1
        case .server: 2
        case .client: 3
        case .producer: 4
        case .consumer: 5
        }
    }

    private static func write(_ attributes: SpanAttributes, to writer: inout JSONWriter) {
        writer.key("attributes")
        writer.beginArray()
        attributes.forEach { name, value in
            writer.beginObject()
            writer.field("key", name)
            writer.key("value")
            writer.beginObject()
            switch value {
            case .int32(let number): writer.field("intValue", "\(number)")
            case .int64(let number): writer.field("intValue", "\(number)")
            case .double(let number): writer.field("doubleValue", number)
            case .bool(let flag): writer.field("boolValue", flag)
            case .string(let text): writer.field("stringValue", text)
            default: writer.field("stringValue", "\(value)")
            }
            writer.endObject()
            writer.endObject()
        }
        writer.endArray()
    }
}
