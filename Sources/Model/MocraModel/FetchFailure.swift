public import MocraFastPath

/// Why a URL got no usable response, after its retries.
public struct FetchFailure: Error, Sendable, Equatable {
    public var kind: ErrorKind
    /// One line for the user: what went wrong, and what to do where that is known.
    public var message: String
    /// Whether the same request may succeed later.
    public var isRetryable: Bool
    /// Such a timeout has the same kind as that of a connection.
    private var isHandshakeTimeout: Bool = false

    public init(kind: ErrorKind, message: String, isRetryable: Bool) {
        self.kind = kind
        self.message = message
        self.isRetryable = isRetryable
    }

    public init(_ error: FetchError) {
        self.init(kind: ErrorKind(error.kind), message: error.message, isRetryable: error.isRetryable)
        if error.isOverloaded, error.source == .process { kind = .internal }
        isHandshakeTimeout = kind == .timeoutConnect && error.phase == .handshake
    }

    /// Whether the URL may work later. Unlike `isRetryable`, this can be true after its host was abandoned.
    package var isTransient: Bool {
        switch kind {
        case .dns, .tls, .robots, .budget, .scope: isRetryable
        default: kind.isTransient
        }
    }

    /// Whether no TCP connection was established.
    package var isConnectFailure: Bool {
        kind == .connect || kind == .timeoutConnect && !isHandshakeTimeout
    }
}
