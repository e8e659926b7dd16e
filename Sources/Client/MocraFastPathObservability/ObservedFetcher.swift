// A wrapper that sees only requests and responses, so it also works around a mock and adds no cost to the
// fetcher itself.
public import Logging
public import MocraClient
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
    private let observer: FetchObserver

    /// Wraps `base`. A nil logger or metrics value turns that output off.
    public init(
        _ base: Base, logger: Logger? = nil, metrics: FetchMetrics? = nil, tracing: FetchTracing = .system
    ) {
        self.base = base
        observer = FetchObserver(logger: logger, metrics: metrics, tracing: tracing)
    }

    /// Fetches one response and copies it.
    /// - Errors: those of `base`.
    public func response(for request: FetchRequest) async throws(FetchError) -> FetchedResponse {
        var request = request
        let span = observer.begin(&request)
        do throws(FetchError) {
            let response = try await base.response(for: request)
            observer.end(span, request, response)
            return response
        } catch {
            observer.fail(span, request, error)
            throw error
        }
    }
}

#if Client && os(Linux)
extension ObservedFetcher where Base == Fetcher {
    /// Fetches one response as a lease, like `Fetcher.fetch`.
    /// - Errors: those of `Fetcher.fetch`.
    public func fetch(_ request: FetchRequest) async throws(FetchError) -> FetchResponse {
        var request = request
        let span = observer.begin(&request)
        do throws(FetchError) {
            let response = try await base.fetch(request)
            observer.metrics?.record(response)
            observer.end(
                span, request, status: response.status, isHTTP2: response.isHTTP2,
                wireBytes: response.wireBytes, totalUs: response.timing.totalUs)
            return response
        } catch {
            observer.fail(span, request, error)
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
        let span = observer.begin(&request)
        do throws(FetchError) {
            let stream = try await base.stream(request)
            observer.metrics?.record(stream)
            observer.end(
                span, request, status: stream.status, isHTTP2: stream.isHTTP2, wireBytes: 0,
                totalUs: stream.timing.firstByteUs)
            return stream
        } catch {
            observer.fail(span, request, error)
            throw error
        }
    }
}
#endif
