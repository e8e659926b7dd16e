/// How long the phases of a fetch took.
/// - Units: microseconds; 0 for a phase that did not happen (a pooled connection has no connect).
public struct FetchTiming: Sendable, Equatable {
    /// The time to resolve the host.
    public var dnsUs = 0
    /// The time from resolution to a new connection, including waits for the pool and failed attempts.
    public var connectUs = 0
    /// The time to establish a tunnel after connecting to the proxy.
    public var proxyUs = 0
    /// The TLS handshake.
    public var tlsUs = 0
    /// The time from sending the request to the first byte of the response.
    public var firstByteUs = 0
    /// The time from the start to the last byte, or 0 while the body is still arriving.
    public var totalUs = 0
    /// Whether the connection was opened for another fetch.
    public var reusedConnection = false

    /// Creates a timing with all phases at zero.
    @inlinable
    public init() {}
}

/// The parameters that a TLS handshake negotiated.
public struct FetchTLS: Sendable, Equatable {
    /// "1.2" or "1.3".
    public var version: String
    /// The cipher suite's IANA name, for example `TLS_AES_256_GCM_SHA384`.
    public var cipher: String
    /// Whether the handshake resumed an earlier session instead of exchanging certificates.
    public var isResumed: Bool

    /// Creates a value, for example for a mock response.
    public init(version: String, cipher: String, isResumed: Bool = false) {
        self.version = version
        self.cipher = cipher
        self.isResumed = isResumed
    }
}
