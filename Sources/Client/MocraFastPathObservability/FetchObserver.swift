import Logging
import MocraClient
import Tracing

/// Logs, counts and traces single fetches.
struct FetchObserver: Sendable {
    let logger: Logger?
    let metrics: FetchMetrics?
    let tracing: FetchTracing

    func end(_ span: (any Span)?, _ request: FetchRequest, _ response: FetchedResponse) {
        metrics?.record(response)
        end(
            span, request, status: response.status, isHTTP2: response.isHTTP2, wireBytes: response.wireBytes,
            totalUs: response.timing.totalUs)
    }

    func begin(_ request: inout FetchRequest) -> (any Span)? {
        let (tracer, instrument): (any Tracer, any Instrument)
        switch tracing {
        case .off: return nil
        case .tracer(let given): (tracer, instrument) = (given, given)
        case .system:
            instrument = InstrumentationSystem.instrument
            // No instrumentation is bootstrapped, so skip building a span.
            if instrument is NoOpInstrument { return nil }
            tracer = InstrumentationSystem.tracer
        }
        let span: any Span = tracer.startSpan(request.method, ofKind: .client)
        if span.isRecording {
            let url = request.url
            let (method, port) = (request.method, Int(url.effectivePort))
            span.updateAttributes { attributes in
                attributes["http.request.method"] = method
                attributes["url.full"] = Self.shown(url)
                attributes["server.address"] = String(url.host)
                attributes["server.port"] = port
            }
        }
        instrument.inject(span.context, into: &request.headers, using: FieldInjector())
        return span
    }

    func end(
        _ span: (any Span)?, _ request: FetchRequest, status: Int, isHTTP2: Bool, wireBytes: Int, totalUs: Int
    ) {
        logger?.debug(
            "fetched",
            metadata: [
                "method": "\(request.method)", "url": "\(Self.shown(request.url))", "status": "\(status)",
                "wire_bytes": "\(wireBytes)", "us": "\(totalUs)",
            ])
        guard let span else { return }
        span.updateAttributes { attributes in
            attributes["http.response.status_code"] = status
            attributes["network.protocol.version"] = isHTTP2 ? "2" : "1.1"
            if status >= 400 { attributes["error.type"] = "\(status)" }
        }
        if status >= 400 { span.setStatus(SpanStatus(code: .error)) }
        span.end()
    }

    func fail(_ span: (any Span)?, _ request: FetchRequest, _ error: FetchError) {
        metrics?.record(error)
        logger?.debug(
            "fetch failed",
            metadata: [
                "method": "\(request.method)", "url": "\(Self.shown(request.url))",
                "kind": "\(error.kind.rawValue)", "code": "\(error.code)", "message": "\(error.message)",
            ])
        guard let span else { return }
        span.updateAttributes { $0["error.type"] = error.kind.rawValue }
        span.recordError(error)
        span.setStatus(SpanStatus(code: .error, message: error.message))
        span.end()
    }

    /// The URL for logs and spans: without credentials or fragment, and with its query replaced by REDACTED.
    private static func shown(_ url: WebURL) -> String {
        "\(url.origin)\(url.path)\(url.query == nil ? "" : "?REDACTED")"
    }
}

/// Writes a tracer's fields into a request; one that is there already is replaced.
private struct FieldInjector: Injector {
    func inject(_ value: String, forKey key: String, into fields: inout [HeaderField]) {
        let name = key.lowercased()
        fields.removeAll { $0.name.lowercased() == name }
        fields.append(HeaderField(key, value))
    }
}
