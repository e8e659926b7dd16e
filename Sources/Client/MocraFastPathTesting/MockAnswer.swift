public import MocraClient

/// One scripted result of a `MockFetcher`.
public struct MockAnswer: Sendable {
    enum Kind: Sendable {
        case response(status: Int, headers: [HeaderField], body: [UInt8])
        case failure(FetchError)
        case made(@Sendable (FetchRequest) async throws(FetchError) -> FetchedResponse)
        case stream(status: Int, headers: [HeaderField], trailers: [HeaderField], Source)
    }

    enum Source: Sendable {
        case scripted(MockChunks)
        case live(AsyncThrowingStream<[UInt8], any Error>)
    }

    let kind: Kind
    private(set) var delay = Duration.zero

    private init(_ kind: Kind) { self.kind = kind }

    /// A response with bytes.
    public static func response(
        _ status: Int = 200, headers: [HeaderField] = [], body: [UInt8] = []
    ) -> MockAnswer {
        MockAnswer(.response(status: status, headers: headers, body: body))
    }

    /// A response with text, and its content type.
    public static func text(
        _ text: String, status: Int = 200, contentType: String = "text/plain; charset=utf-8",
        headers: [HeaderField] = []
    ) -> MockAnswer {
        .response(
            status, headers: [HeaderField("Content-Type", contentType)] + headers, body: Array(text.utf8))
    }

    /// A redirect.
    public static func redirect(to location: String, status: Int = 302) -> MockAnswer {
        .response(status, headers: [HeaderField("Location", location)])
    }

    /// A response whose chunks each arrive after `interval` on the mock's clock. It then ends with its
    /// trailers, or with `failure`.
    public static func stream(
        _ chunks: [[UInt8]], status: Int = 200, headers: [HeaderField] = [], trailers: [HeaderField] = [],
        interval: Duration = .zero, failure: FetchErrorKind? = nil
    ) -> MockAnswer {
        let script = MockChunks(chunks, interval: interval, failure: failure.map(FetchError.init(scripted:)))
        return MockAnswer(.stream(status: status, headers: headers, trailers: trailers, .scripted(script)))
    }

    /// A response whose chunks the test yields while the code under test reads them. It serves one request,
    /// and has no timeouts after its head.
    public static func stream(
        from chunks: AsyncThrowingStream<[UInt8], any Error>, status: Int = 200, headers: [HeaderField] = []
    ) -> MockAnswer {
        MockAnswer(.stream(status: status, headers: headers, trailers: [], .live(chunks)))
    }

    /// A response with server-sent events. `interval` and `failure` are as for a stream.
    public static func events(
        _ events: [ServerEvent], interval: Duration = .zero, failure: FetchErrorKind? = nil
    ) -> MockAnswer {
        let chunks = events.map { event in
            let lines = event.data.utf8.split(separator: 0x0A, omittingEmptySubsequences: false)
            let data = lines.map { "data: \(Substring($0))\n" }.joined()
            return Array("event: \(event.type)\nid: \(event.id)\n\(data)\n".utf8)
        }
        return .stream(
            chunks, headers: [HeaderField("Content-Type", "text/event-stream")], interval: interval,
            failure: failure)
    }

    /// An error, thrown as the fetcher throws it.
    public static func failure(_ error: FetchError) -> MockAnswer { MockAnswer(.failure(error)) }

    /// An error of this kind. `isRetryable` matches the fetcher's most common error of the kind.
    public static func failure(_ kind: FetchErrorKind) -> MockAnswer {
        .failure(FetchError(scripted: kind))
    }

    /// A response that the closure computes from the request.
    public static func made(
        _ make: @escaping @Sendable (FetchRequest) async throws(FetchError) -> FetchedResponse
    ) -> MockAnswer {
        MockAnswer(.made(make))
    }

    /// Delays this result on the mock's clock. A delay beyond the request's `timeoutMs` times out.
    public func after(_ delay: Duration) -> MockAnswer {
        precondition(delay >= .zero, "delay must not be negative")
        var answer = self
        answer.delay = delay
        return answer
    }
}

extension FetchError {
    /// An error for tests: its code is the kind's most common one, its message says that it was scripted.
    public init(scripted kind: FetchErrorKind) {
        let (code, isRetryable) =
            switch kind {
            case .dns: ("DNS_FAILED", true)
            case .connect: ("CONNECT_REFUSED", true)
            case .reset: ("RESET", true)
            case .timeoutConnect: ("CONNECT_TIMEOUT", true)
            case .timeoutFirstByte: ("FIRST_BYTE_TIMEOUT", true)
            case .timeoutIdle: ("IDLE_TIMEOUT", true)
            case .timeoutTotal: ("TOTAL_TIMEOUT", true)
            case .slow: ("SLOW", true)
            case .tls: ("TLS_UNTRUSTED", false)
            case .protocol: ("NOT_HTTP", false)
            case .decode: ("DECODE", false)
            case .tooLarge: ("TOO_LARGE", false)
            case .proxy: ("PROXY_CONNECT", true)
            case .bomb: ("BOMB", false)
            case .blocked: ("ADDRESS_BLOCKED", false)
            case .cancelled: ("CANCELLED", false)
            case .config: ("ARGUMENT", false)
            case .internal: ("CLOSED", false)
            }
        self.init(
            kind: kind, code: code, message: "scripted by a mock: \(kind.rawValue)", isRetryable: isRetryable)
    }
}
