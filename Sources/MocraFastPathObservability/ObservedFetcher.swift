// A wrapper that sees only requests and responses, so it also works around a mock and adds no cost to the
// fetcher itself.
public import Logging
public import MocraFastPath
public import Tracing

/// Where the spans of fetches go.
public enum FetchTracing: Sendable {
    /// Use the tracer of `InstrumentationSystem`, looked up for each fetch. All of its instruments inject
    /// headers.
    case system
    /// Use this tracer.
    case tracer(any Tracer)
    /// Create no spans and inject no headers.
    case off
}

/// Logs, counts and traces what another fetcher does.
///
/// ```swift
/// let fetcher = try Fetcher(FetchConfiguration())
/// let observed = ObservedFetcher(fetcher, logger: logger, metrics: FetchMetrics())
/// let response = try await observed.response(for: request)
/// ```
///
/// - Each fetch logs one line at debug level, even on failure, since the caller gets the error and can judge
///   its severity. At higher log levels no message is built.
/// - Each fetch is counted by `FetchMetrics`.
/// - Each fetch is a client span in the current context, named after its method, with OpenTelemetry's HTTP
///   attributes. The tracer's headers (`traceparent`) are added to the request.
///
/// User names, passwords and query strings are neither logged nor traced.
public struct ObservedFetcher<Base: HTTPFetching>: HTTPFetching {
    /// The wrapped fetcher. Calls made on it directly are not observed.
    public let base: Base
    private let logger: Logger?
    private let metrics: FetchMetrics?
    private let tracing: FetchTracing

    /// Wraps `base`. A nil logger or metrics value turns that output off.
    public init(
        _ base: Base, logger: Logger? = nil, metrics: FetchMetrics? = nil, tracing: FetchTracing = .system
    ) {
        self.base = base
        self.logger = logger
        self.metrics = metrics
        self.tracing = tracing
    }

    /// Fetches one response and copies it.
    /// - Errors: those of `base`.
    public func response(for request: FetchRequest) async throws(FetchError) -> FetchedResponse {
        var request = request
        let span = begin(&request)
        do throws(FetchError) {
            let response = try await base.response(for: request)
            metrics?.record(response)
            end(
                span, request, status: response.status, isHTTP2: response.isHTTP2,
                wireBytes: response.wireBytes, totalUs: response.timing.totalUs)
            return response
        } catch {
            fail(span, request, error)
            throw error
        }
    }

    private func begin(_ request: inout FetchRequest) -> (any Span)? {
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

    private func end(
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

    private func fail(_ span: (any Span)?, _ request: FetchRequest, _ error: FetchError) {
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

    /// Without credentials, and with the word REDACTED in the place of a query.
    private static func shown(_ url: WebURL) -> String {
        "\(url.origin)\(url.path)\(url.query == nil ? "" : "?REDACTED")"
    }
}

extension ObservedFetcher where Base == Fetcher {
    /// Fetches one response as a lease, like `Fetcher.fetch`.
    /// - Errors: those of `Fetcher.fetch`.
    public func fetch(_ request: FetchRequest) async throws(FetchError) -> FetchResponse {
        var request = request
        let span = begin(&request)
        do throws(FetchError) {
            let response = try await base.fetch(request)
            metrics?.record(response)
            end(
                span, request, status: response.status, isHTTP2: response.isHTTP2,
                wireBytes: response.wireBytes, totalUs: response.timing.totalUs)
            return response
        } catch {
            fail(span, request, error)
            throw error
        }
    }
}

extension ObservedFetcher where Base == Fetcher {
    /// Starts a streamed fetch. Logs, metrics and the span end at the response head, because the body's
    /// duration depends on its reader.
    /// - Errors: those of `Fetcher.stream`.
    public func stream(_ request: FetchRequest) async throws(FetchError) -> FetchStream {
        var request = request
        let span = begin(&request)
        do throws(FetchError) {
            let stream = try await base.stream(request)
            metrics?.record(stream)
            end(
                span, request, status: stream.status, isHTTP2: stream.isHTTP2, wireBytes: 0,
                totalUs: stream.timing.firstByteUs)
            return stream
        } catch {
            fail(span, request, error)
            throw error
        }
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
