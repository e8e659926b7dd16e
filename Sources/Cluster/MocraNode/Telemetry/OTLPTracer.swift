import MocraFastPath
import Synchronization
import Tracing

/// A finished span.
struct OTLPSpanData: Sendable {
    var trace: TraceContext
    var parent: TraceContext?
    var name: String
    var kind: SpanKind
    /// Units: nanoseconds since 1970.
    var startedAt: UInt64
    var endedAt: UInt64 = 0
    var attributes: SpanAttributes = [:]
    var status: SpanStatus?
    var events: [SpanEvent] = []
}

/// A tracer that passes finished spans to `onEnd`, and propagates W3C Trace Context.
struct OTLPTracer: Tracer {
    private let onEnd: @Sendable (OTLPSpanData) -> Void

    init(onEnd: @escaping @Sendable (OTLPSpanData) -> Void) { self.onEnd = onEnd }

    func startSpan<Instant: TracerInstant>(
        _ operationName: String, context: @autoclosure () -> InstrumentationContext, ofKind kind: SpanKind,
        at instant: @autoclosure () -> Instant, function: String, file fileID: String, line: UInt
    ) -> OTLPSpan {
        var context = context()
        let parent = context.otlp
        var numbers = SystemRandomNumberGenerator()
        func next() -> UInt64 { numbers.next(upperBound: .max) + 1 }
        // The ids are never zero, so the context is valid.
        guard
            let trace = TraceContext(
                traceHigh: parent?.traceHigh ?? next(), traceLow: parent?.traceLow ?? next(), span: next(),
                flags: parent?.flags ?? 1, state: parent?.state ?? "")
        else { preconditionFailure("a trace without numbers") }
        context.otlp = trace
        return OTLPSpan(
            context,
            OTLPSpanData(
                trace: trace, parent: parent, name: operationName, kind: kind,
                startedAt: instant().nanosecondsSinceEpoch), onEnd)
    }

    func forceFlush() {}

    func extract<Carrier, Extract: Extractor>(
        _ carrier: Carrier, into context: inout InstrumentationContext, using extractor: Extract
    ) where Extract.Carrier == Carrier {
        guard let parent = extractor.extract(key: "traceparent", from: carrier) else { return }
        let state = extractor.extract(key: "tracestate", from: carrier) ?? ""
        context.otlp = TraceContext(parent: parent, state: state) ?? context.otlp
    }

    func inject<Carrier, Inject: Injector>(
        _ context: InstrumentationContext, into carrier: inout Carrier, using injector: Inject
    ) where Inject.Carrier == Carrier {
        guard let trace = context.otlp else { return }
        injector.inject(trace.parent, forKey: "traceparent", into: &carrier)
        if !trace.state.isEmpty { injector.inject(trace.state, forKey: "tracestate", into: &carrier) }
    }
}

/// Isolation: any thread. Changes after `end` are ignored.
final class OTLPSpan: Span {
    let context: InstrumentationContext
    private let data: Mutex<OTLPSpanData?>
    private let onEnd: @Sendable (OTLPSpanData) -> Void

    fileprivate init(
        _ context: InstrumentationContext, _ data: OTLPSpanData,
        _ onEnd: @escaping @Sendable (OTLPSpanData) -> Void
    ) {
        self.context = context
        self.data = Mutex(data)
        self.onEnd = onEnd
    }

    var operationName: String {
        get { data.withLock { $0?.name ?? "" } }
        set { data.withLock { $0?.name = newValue } }
    }

    var attributes: SpanAttributes {
        get { data.withLock { $0?.attributes ?? [:] } }
        set { data.withLock { $0?.attributes = newValue } }
    }

    var isRecording: Bool { data.withLock { $0 != nil } }

    func setStatus(_ status: SpanStatus) { data.withLock { $0?.status = status } }

    func addEvent(_ event: SpanEvent) { data.withLock { $0?.events.append(event) } }

    func recordError<Instant: TracerInstant>(
        _ error: any Error, attributes: SpanAttributes, at instant: @autoclosure () -> Instant
    ) {
        var attributes = attributes
        attributes["exception.type"] = "\(type(of: error))"
        attributes["exception.message"] = "\(error)"
        addEvent(SpanEvent(name: "exception", at: instant(), attributes: attributes))
    }

    /// mocra's spans have no links.
    func addLink(_ link: SpanLink) {}

    func end<Instant: TracerInstant>(at instant: @autoclosure () -> Instant) {
        let data = data.withLock { data in
            defer { data = nil }
            return data
        }
        guard var data else { return }
        data.endedAt = instant().nanosecondsSinceEpoch
        onEnd(data)
    }
}

extension InstrumentationContext {
    private struct Key: InstrumentationContextKey {
        typealias Value = TraceContext
    }

    /// The parent of the next span.
    var otlp: TraceContext? {
        get { self[Key.self] }
        set { self[Key.self] = newValue }
    }
}
