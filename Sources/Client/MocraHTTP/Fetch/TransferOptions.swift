#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// What a `FetchClient` asks of its transport for one request. The request's `timeoutMs` is its only timeout
/// after connecting, unless `firstByteMs` or `idleMs` is set.
public struct TransferOptions: Sendable {
    /// Whether to decode the body. A range response, or one with an unknown coding, is never decoded.
    public package(set) var decodes = true
    /// The longest wait for the response to begin.
    public package(set) var firstByteMs: Int?
    /// Whether to open a connection although the pool may have one.
    public package(set) var wantsFreshConnection = false
    /// The request target to send instead of the URL's. The client has checked its bytes.
    public package(set) var rawTarget: String?
    /// The longest pause within the response.
    public package(set) var idleMs: Int?
    /// Whether `timeoutMs` applies only until the response's head arrives.
    public package(set) var timesOnlyHead = false
    /// The path of the socket to connect to. The request's `proxy` is then `.direct`.
    public package(set) var unixSocket: String?

    package init() {}

    /// The longest path of a Unix socket.
    package static var unixSocketBytesMax: Int { MemoryLayout.size(ofValue: sockaddr_un().sun_path) - 1 }
}

/// What is known once a response has ended.
public struct TransferEnding: Sendable {
    /// The fields that followed the body.
    public var trailers: [HeaderField] = []
    /// The body was cut at its limit, or TLS or its content coding did not confirm its end.
    public var isTruncated = false
    /// The response was complete before the whole request was sent.
    public var isEarly = false
    /// The transport removed a content coding.
    public var isDecoded = false
    /// The transport removed the chunked transfer coding.
    public var isChunked = false

    /// The ending of a complete body that was passed on as it arrived.
    @inlinable
    public init() {}
}
