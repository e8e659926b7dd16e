/// An HTTP client for services. It follows redirects, retries, and keeps one deadline for each call.
///
/// ```swift
/// let client = try FetchClient(.internalServices)
/// let page = try await client.get("http://catalogue/items/7").requireSuccess()
/// ```
///
/// A status such as 404 is a response, not an error. A body is never cut silently, and the headers of a
/// response describe the body that comes with it.
/// - Ownership: its threads and connections end with ``shutdown()``, or when the client and its streams have
///   been dropped.
/// - Isolation: any task, any number of them at once.
public final class FetchClient: Sendable {
    /// A client with the preset ``Configuration/untrustedURLs``. It starts on first use, and ignores
    /// ``shutdown()``.
    public static let shared = FetchClient(
        .untrustedURLs, transport: SharedTransport(), clock: EndlessClock())

    /// The settings that it was created with.
    public let configuration: Configuration
    package let transport: any FetchTransport
    package let clock: any ClientClock
    let budgets: RetryBudgets
    let defaults: CallDefaults
    let directLoader: DirectLoader?

    /// Creates a client on the native transport, or on the portable one where only that is built.
    /// - Errors: `.config` when a setting is out of range or not supported by that transport, or a file that
    ///   it names is not readable.
    public convenience init(_ configuration: Configuration) throws(FetchError) {
        try configuration.check()
        try self.init(configuration, transport: try DefaultTransport(configuration))
    }

    /// Creates a client that sends each attempt through `transport`, and shuts it down with itself.
    ///
    /// The transport has its own network settings. Of `network`, the client checks only the address policy.
    /// - Errors: `.config` when a setting is out of range, or if the address policy is `.publicOnly` and the
    ///   transport does not declare it.
    public convenience init(_ configuration: Configuration, transport: some FetchTransport) throws(FetchError)
    {
        try configuration.check()
        guard configuration.network.addressPolicy == .any || transport.addressPolicy == .publicOnly else {
            throw .invalid(
                "network.addressPolicy is .publicOnly, but the transport declares no such guard"
            )
        }
        self.init(configuration, transport: transport, clock: StoppableClock())
    }

    package init(_ configuration: Configuration, transport: any FetchTransport, clock: any ClientClock) {
        self.configuration = configuration
        self.transport = transport
        self.clock = clock
        budgets = RetryBudgets(configuration.retryBudget)
        defaults = CallDefaults(configuration)
        directLoader = transport.directLoader
    }

    /// A client that shares everything with `other` except its transport.
    package init(_ other: FetchClient, transport: any FetchTransport) {
        configuration = other.configuration
        self.transport = transport
        clock = other.clock
        budgets = other.budgets
        defaults = other.defaults
        directLoader = nil
    }

    /// Sends a request, and returns the whole response.
    /// - Errors: `FetchError`; `.tooLarge` if the body exceeds its limit; `.cancelled` if the task is
    ///   cancelled.
    public func send(_ request: consuming Request) async throws(FetchError) -> Response {
        var call = try Call(consume request, client: self, streams: false)
        defer { call.upload?.close() }
        while true {
            do throws(FetchError) {
                var attempt = call.nextAttempt()
                if call.hasBody, !call.usesMiddleware { try await call.addBody(to: &attempt) }
                let (fetched, ending) =
                    if call.usesMiddleware {
                        try await call.middlewareChain(for: attempt).load()
                    } else if let directLoader {
                        try await directLoader.transfer(attempt)
                    } else {
                        try await transport.load(attempt)
                    }
                if !call.accepts(fetched), try await call.continues(after: fetched) { continue }
                if ending.isTruncated || ending.isEarly {
                    try call.limits.check(ending, status: fetched.status, bodyBytes: fetched.body.count)
                }
                return Response(fetched, ending, history: call.history)
            } catch {
                try await call.recover(from: error)
            }
        }
    }

    /// Sends a request, and returns once the head of the final response has arrived. Nothing is retried after
    /// that.
    /// - Errors: as for ``send(_:)``. Reading the body throws the later ones.
    public func stream(_ request: Request) async throws(FetchError) -> Stream {
        let stream = try await open(request)
        try await stream.body.reader.confirmUpload()
        return stream
    }

    private func open(_ request: Request) async throws(FetchError) -> Stream {
        var call = try Call(request, client: self, streams: true)
        defer { call.upload?.close() }
        while true {
            do throws(FetchError) {
                var attempt = call.nextAttempt()
                if call.hasBody, !call.usesMiddleware { try await call.addBody(to: &attempt) }
                let opened =
                    if call.usesMiddleware {
                        try await call.middlewareChain(for: attempt).open()
                    } else {
                        try await transport.open(attempt)
                    }
                if !call.accepts(opened.head),
                    try await call.continues(after: opened.head, closing: opened.source)
                {
                    continue
                }
                let reader = BodyReader(opened, limits: call.limits, upload: call.upload.take())
                return Stream(opened, reader: reader, history: call.history)
            } catch {
                try await call.recover(from: error)
            }
        }
    }

    /// Cancels the calls in flight, and waits until all connections and threads are closed. Later calls fail
    /// with the code `CLOSED`. It is safe to call this twice, and while holding responses or streams.
    ///
    /// If an HTTP/2 server has just answered an upload early, this gives it 5 to 60 seconds to read the rest.
    public func shutdown() async {
        clock.stop()
        await transport.shutdown()
    }
}

extension FetchClient {
    /// Sends a GET request. Nil options use the client's configuration. Errors are as for ``send(_:)``.
    public func get(
        _ url: some FetchURLConvertible, query: KeyValuePairs<String, String> = [:],
        headers: [HeaderField] = [], redirects: RedirectPolicy? = nil, retry: RetryPolicy? = nil,
        timeout: Duration? = nil
    ) async throws(FetchError) -> Response {
        try await send(
            Request(
                url, query: query, headers: headers, redirects: redirects, retry: retry, timeout: timeout))
    }

    /// Sends a HEAD request. Errors are as for ``send(_:)``.
    public func head(
        _ url: some FetchURLConvertible, headers: [HeaderField] = [], timeout: Duration? = nil
    ) async throws(FetchError) -> Response {
        try await send(Request(url, method: "HEAD", headers: headers, timeout: timeout))
    }

    /// Sends a POST request, which the default policy never repeats. Errors are as for ``send(_:)``.
    public func post(
        _ url: some FetchURLConvertible, headers: [HeaderField] = [], body: Body = .empty,
        retry: RetryPolicy? = nil, timeout: Duration? = nil
    ) async throws(FetchError) -> Response {
        try await send(
            Request(url, method: "POST", headers: headers, body: body, retry: retry, timeout: timeout))
    }

    /// Sends a PUT request. Errors are as for ``send(_:)``.
    public func put(
        _ url: some FetchURLConvertible, headers: [HeaderField] = [], body: Body = .empty,
        retry: RetryPolicy? = nil, timeout: Duration? = nil
    ) async throws(FetchError) -> Response {
        try await send(
            Request(url, method: "PUT", headers: headers, body: body, retry: retry, timeout: timeout))
    }

    /// Sends a PATCH request, which the default policy never repeats. Errors are as for ``send(_:)``.
    public func patch(
        _ url: some FetchURLConvertible, headers: [HeaderField] = [], body: Body = .empty,
        retry: RetryPolicy? = nil, timeout: Duration? = nil
    ) async throws(FetchError) -> Response {
        try await send(
            Request(url, method: "PATCH", headers: headers, body: body, retry: retry, timeout: timeout))
    }

    /// Sends a DELETE request. Errors are as for ``send(_:)``.
    public func delete(
        _ url: some FetchURLConvertible, headers: [HeaderField] = [], retry: RetryPolicy? = nil,
        timeout: Duration? = nil
    ) async throws(FetchError) -> Response {
        try await send(Request(url, method: "DELETE", headers: headers, retry: retry, timeout: timeout))
    }

    /// Streams the response to a GET request. Errors are as for ``stream(_:)``.
    public func stream(
        _ url: some FetchURLConvertible, query: KeyValuePairs<String, String> = [:],
        headers: [HeaderField] = [], retry: RetryPolicy? = nil, decoding: Decoding = .automatic,
        timeout: Duration? = nil
    ) async throws(FetchError) -> Stream {
        try await stream(
            Request(url, query: query, headers: headers, retry: retry, decoding: decoding, timeout: timeout))
    }
}
