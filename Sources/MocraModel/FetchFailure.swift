public import MocraFastPath

/// Why a URL got no usable response, after its retries.
public struct FetchFailure: Error, Sendable, Equatable {
    public var kind: ErrorKind
    /// One line for the user: what went wrong, and what to do where that is known.
    public var message: String
    /// Whether the same request may succeed later.
    public var isRetryable: Bool

    public init(kind: ErrorKind, message: String, isRetryable: Bool) {
        self.kind = kind
        self.message = message
        self.isRetryable = isRetryable
    }

    public init(_ error: FetchError) {
        self.init(kind: ErrorKind(error.kind), message: error.message, isRetryable: error.isRetryable)
        switch kind {
        case .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .dns:
            // The fetch core marks a timeout that the site did not cause (`fetch.c`, `loop.c`).
            if message.contains("local overload: ") { kind = .internal }
        default: break
        }
    }

    /// Whether the URL may work later. Unlike `isRetryable`, this can be true after its host was abandoned.
    package var isTransient: Bool {
        kind == .dns || kind == .tls || kind == .robots ? isRetryable : kind.isTransient
    }

    /// Whether no TCP connection was established. A TLS handshake timeout has the same kind, but is excluded.
    package var isConnectFailure: Bool {
        kind == .connect || kind == .timeoutConnect && !message.contains("TLS handshake")
    }
}
