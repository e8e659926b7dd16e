public import MocraFastPath

/// One scripted result of a `MockFetcher`.
public struct MockAnswer: Sendable {
    enum Kind: Sendable {
        case response(status: Int, headers: [HeaderField], body: [UInt8])
        case failure(FetchError)
        case made(@Sendable (FetchRequest) async throws(FetchError) -> FetchedResponse)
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
