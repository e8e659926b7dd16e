/// The error kinds that a fetch can end with; the same names appear in metrics, policy, dead letters and
/// logs.
public enum FetchErrorKind: String, Sendable, CaseIterable {
    /// The host name does not exist, or DNS resolution timed out. A missing name is not retryable.
    case dns
    /// No connection could be established to any of the host's addresses.
    case connect
    /// The connection or HTTP/2 stream closed before the response was complete.
    case reset
    /// Connecting, including the TLS handshake, exceeded `FetchConfiguration.connectTimeoutMs`.
    case timeoutConnect = "timeout_connect"
    /// No response byte arrived within `FetchConfiguration.firstByteTimeoutMs` of sending the request.
    case timeoutFirstByte = "timeout_first_byte"
    /// The response stalled for longer than `FetchConfiguration.idleTimeoutMs`.
    case timeoutIdle = "timeout_idle"
    /// The fetch took longer than `FetchRequest.timeoutMs`, or than `FetchConfiguration.timeoutMs`.
    case timeoutTotal = "timeout_total"
    /// The response arrived more slowly than `FetchConfiguration.minRateBytesPerS`.
    case slow
    /// The certificate is untrusted, which is permanent, or the handshake or a record failed, which a retry
    /// may fix.
    case tls
    /// The response violates HTTP, or its headers exceed a limit.
    case `protocol`
    /// The content coding is unknown, or the encoded body is corrupt.
    case decode
    /// The body exceeds its limit. A `Fetcher` truncates and flags such a body instead, so this kind is for
    /// callers that treat truncation as a failure.
    case tooLarge = "too_large"
    /// The proxy was unreachable, refused the request or sent an invalid reply. Another proxy may work.
    case proxy
    /// The body grows beyond `FetchConfiguration.maxDecompressionRatio` when it is decoded.
    case bomb
    /// The address policy does not allow the host's addresses.
    case blocked
    /// The caller's task was cancelled, or its fetcher shut down, before the response was there.
    case cancelled
    /// The configuration or the request is invalid. The message says what to change.
    case config
    /// This process ran out of memory, descriptors or fetch slots, or the loop has shut down.
    case `internal`
}

/// Why a fetch failed.
public struct FetchError: Error, Sendable, Equatable, CustomStringConvertible {
    private struct Wrapped: Equatable {
        var error: (any Error)?

        static func == (left: Wrapped, right: Wrapped) -> Bool { true }
    }

    /// The category used by policies, metrics and dead letters.
    public var kind: FetchErrorKind
    /// The error's name in the error table, for example `TLS_EXPIRED`.
    public var code: String
    /// A one-line, human-readable description.
    public var message: String
    /// Whether the same request may succeed when it is tried again.
    public var isRetryable: Bool
    /// What the fetch core knows of a timeout beyond its code.
    package var isOverloaded: Bool = false
    package var isProxyUnreachable: Bool = false
    private var wrapped: Wrapped = Wrapped()

    /// The error of a middleware or a transport that this one reports. `==` ignores it.
    public var underlying: (any Error)? {
        get { wrapped.error }
        set { wrapped.error = newValue }
    }

    /// Creates an error.
    public init(kind: FetchErrorKind, code: String, message: String, isRetryable: Bool) {
        self.kind = kind
        self.code = code
        self.message = message
        self.isRetryable = isRetryable
    }

    public var description: String { message }

    package static func configuration(_ message: String) -> FetchError {
        FetchError(kind: .config, code: "ARGUMENT", message: message, isRetryable: false)
    }
}
