public import MocraClient
internal import Synchronization

/// An in-memory fetcher for tests. It returns scripted responses and records the requests.
///
/// ```swift
/// let mock = MockFetcher()
/// try mock.on("https://api.example.org/rates", .failure(.reset), .text("{\"EUR\":1}"))
/// let rates = try await Rates(fetcher: mock).current()   // retries once
/// #expect(mock.requests.count == 2)
/// #expect(mock.unusedAnswers.isEmpty)
/// ```
///
/// Like a `Fetcher`, it rejects invalid requests, truncates bodies at `bodyBytesMax`, omits the body for
/// HEAD, enforces the request's `timeoutMs`, and throws `.cancelled` in a cancelled task. Testing pooling,
/// DNS or configuration limits needs a real server. `FetchClient(mock:)` puts a whole client on top of it.
/// - Isolation: any task, any number of them at once.
public final class MockFetcher: HTTPFetching {
    /// A request that the mock received.
    public struct Recorded: Sendable {
        /// The request as it was passed in.
        public let request: FetchRequest
        /// The request's `body`, or all chunks of its `content`.
        public let body: [UInt8]
        /// Whether a result was scripted for it.
        public let isExpected: Bool

        /// The value of the first field with this name, in any case.
        public func header(_ name: String) -> String? {
            request.headers.first { $0.name.lowercased() == name.lowercased() }?.value
        }
    }

    /// A URL without its fragment, which is not sent, and a method.
    private struct Key: Hashable, Sendable, CustomStringConvertible {
        let method: String
        let url: Substring

        init(_ method: String, _ url: WebURL) {
            self.method = method
            self.url = url.href.prefix { $0 != "#" }
        }

        var description: String { "\(method) \(url)" }
    }

    private struct Script: Sendable {
        var next: [MockAnswer] = []
        var always: MockAnswer?
    }

    private struct State: Sendable {
        var scripts: [Key: Script] = [:]
        var requests: [Recorded] = []
    }

    let clock: any Clock<Duration>
    private let onUnexpected: (@Sendable (FetchRequest) -> Void)?
    private let state = Guarded(State())

    /// Creates a mock with an empty script.
    /// - Parameters:
    ///   - clock: The clock for scripted delays. Use a `ManualClock` to avoid real waits.
    ///   - onUnexpected: Called for an unscripted request, before the error is thrown. Use it to fail the
    ///     test if the code under test might swallow the error.
    public init(
        clock: any Clock<Duration> = ContinuousClock(),
        onUnexpected: (@Sendable (FetchRequest) -> Void)? = nil
    ) {
        self.clock = clock
        self.onUnexpected = onUnexpected
    }

    // MARK: The script

    /// Appends results for a URL and method. Each request consumes one, in order.
    /// - Errors: `URLError` if the URL is invalid.
    public func on(_ url: String, method: String = "GET", _ answers: MockAnswer...) throws(URLError) {
        let key = Key(method, try WebURL(url))
        state.withLock { $0.scripts[key, default: Script()].next += answers }
    }

    /// Sets the result to use for a URL and method whenever none from `on` remains.
    /// - Errors: `URLError` if the URL is invalid.
    public func always(_ url: String, method: String = "GET", _ answer: MockAnswer) throws(URLError) {
        let key = Key(method, try WebURL(url))
        state.withLock { $0.scripts[key, default: Script()].always = answer }
    }

    // MARK: What happened

    /// The requests received, in order, excluding those rejected as invalid.
    public var requests: [Recorded] { state.withLock { $0.requests } }

    /// The requests that had no scripted result.
    public var unexpectedRequests: [Recorded] { requests.filter { !$0.isExpected } }

    /// The unconsumed results from `on`, sorted and formatted as `2 × GET https://…`.
    public var unusedAnswers: [String] {
        state.withLock { Self.unused($0) }
    }

    private static func unused(_ state: State) -> [String] {
        state.scripts.filter { !$0.value.next.isEmpty }.map { "\($0.value.next.count) × \($0.key)" }.sorted()
    }

    // MARK: Answering

    /// Returns the next scripted result for the request.
    /// - Errors: the scripted error; `.config` with code `MOCK_UNEXPECTED` if nothing is scripted; or a
    ///   `Fetcher`'s error for an invalid request, a cancelled task or a timeout.
    public func response(for request: FetchRequest) async throws(FetchError) -> FetchedResponse {
        try await whole(for: request).0
    }

    /// Returns the response with its whole body. For a streamed body, also its source, which has the
    /// trailers.
    func whole(for request: FetchRequest) async throws(FetchError) -> (FetchedResponse, MockBody?) {
        var (response, body) = try await head(for: request)
        while !response.isTruncated, let chunk = try await body?.next() {
            response.body += chunk
            response.wireBytes += chunk.count
            Self.truncate(&response, for: request)
        }
        return (response, body)
    }

    /// The response, and the source of its body if that is streamed.
    func head(for request: FetchRequest) async throws(FetchError) -> (FetchedResponse, MockBody?) {
        if Task.isCancelled { throw FetchError(scripted: .cancelled) }
        try request.checkFields()
        let body = try await Self.body(of: request)
        let key = Key(request.method, request.url)
        let (answer, known) = state.withLock { state -> (MockAnswer?, [String]) in
            let answer = Self.take(&state.scripts, key)
            state.requests.append(Recorded(request: request, body: body, isExpected: answer != nil))
            return (answer, answer == nil ? Self.unused(state) : [])
        }
        guard let answer else {
            onUnexpected?(request)
            let left =
                known.isEmpty
                ? "no responses are registered" : "it has responses for " + known.joined(separator: ", ")
            throw FetchError(
                kind: .config, code: "MOCK_UNEXPECTED",
                message: "MockFetcher has no response left for \(key): \(left)", isRetryable: false)
        }
        if let ms = request.transfer?.firstByteMs, answer.delay > .milliseconds(ms) {
            try await wait(.milliseconds(ms), timeoutMs: request.timeoutMs)
            throw FetchError(scripted: .timeoutFirstByte)
        }
        try await wait(answer.delay, timeoutMs: request.timeoutMs)
        return try await respond(answer, to: request)
    }

    private static func take(_ scripts: inout [Key: Script], _ key: Key) -> MockAnswer? {
        guard var script = scripts[key] else { return nil }
        guard !script.next.isEmpty else { return script.always }
        let answer = script.next.removeFirst()
        scripts[key] = script
        return answer
    }

    private static func body(of request: FetchRequest) async throws(FetchError) -> [UInt8] {
        guard let content = request.content else { return request.body }
        var body: [UInt8] = []
        do {
            while let piece = try await content.next() { body += piece }
        } catch {
            if Task.isCancelled { throw FetchError(scripted: .cancelled) }
            throw FetchError(content: "\(error)")
        }
        // Some sequences end early on cancellation, which must not pass for a complete body.
        if Task.isCancelled { throw FetchError(scripted: .cancelled) }
        guard content.length == nil || content.length == body.count else {
            throw FetchError(content: "its length differs from the declared length")
        }
        return body
    }

    private func wait(_ delay: Duration, timeoutMs: Int?) async throws(FetchError) {
        let limit = timeoutMs.map { Duration.milliseconds($0) }
        let isLate = limit.map { delay > $0 || $0 <= .zero } ?? false
        if delay > .zero {
            do {
                try await clock.sleep(for: isLate ? limit ?? delay : delay)
            } catch {
                throw FetchError(scripted: .cancelled)
            }
        }
        if isLate { throw FetchError(scripted: .timeoutTotal) }
    }

    private func respond(
        _ answer: MockAnswer, to request: FetchRequest
    ) async throws(FetchError) -> (FetchedResponse, MockBody?) {
        var response = FetchedResponse(url: request.url)
        var streamed: MockBody?
        switch answer.kind {
        case .failure(let error): throw error
        case .made(let make): return (try await make(request), nil)
        case .response(let status, let headers, let body):
            response = FetchedResponse(
                url: request.url, status: status, headers: headers, body: request.method == "HEAD" ? [] : body
            )
            Self.truncate(&response, for: request)
        case .stream(let status, let headers, let trailers, let source):
            (response.status, response.headers) = (status, headers)
            guard request.method != "HEAD" else { break }
            streamed = MockBody(trailers: trailers, pull(source, for: request, after: answer.delay))
        }
        response.timing.totalUs = Int(answer.delay / .microseconds(1))
        return (response, streamed)
    }

    private func pull(
        _ source: MockAnswer.Source, for request: FetchRequest, after delay: Duration
    ) -> MockBody.Pull {
        switch source {
        case .scripted(let chunks):
            let timeoutMs = request.transfer?.timesOnlyHead == true ? nil : request.timeoutMs
            return chunks.pull(
                clock: clock, idle: request.transfer?.idleMs.map { .milliseconds($0) },
                left: timeoutMs.map { .milliseconds($0) - delay })
        case .live(let chunks):
            let content = FetchContent(chunks)
            return { () throws(FetchError) in
                do {
                    let chunk = try await content.next()
                    try Task.checkCancellation()
                    return chunk
                } catch {
                    throw error as? FetchError ?? FetchError(scripted: Task.isCancelled ? .cancelled : .reset)
                }
            }
        }
    }

    private static func truncate(_ response: inout FetchedResponse, for request: FetchRequest) {
        guard let most = request.bodyBytesMax, most > 0, response.body.count > most else { return }
        response.body.removeSubrange(most...)
        response.isTruncated = true
    }
}

extension FetchError {
    fileprivate init(content reason: String) {
        self.init(
            kind: .internal, code: "CONTENT", message: "the request body stream failed: \(reason)",
            isRetryable: false)
    }
}
