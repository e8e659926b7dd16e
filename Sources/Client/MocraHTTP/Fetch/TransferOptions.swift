#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// Replaces a crawler's limits with a service's for one request. The request's `timeoutMs` is then its only
/// timeout after connecting, unless `firstByteMs` or `idleMs` is set.
package struct TransferOptions: Sendable {
    /// Whether to decode the body. A range response, or one with an unknown coding, is never decoded.
    package var decodes = true
    /// The longest wait for the response to begin.
    package var firstByteMs: Int?
    /// Whether to open a connection although the pool may have one.
    package var wantsFreshConnection = false
    /// The request target to send instead of the URL's. The caller has checked its bytes.
    package var rawTarget: String?
    /// The longest pause within the response.
    package var idleMs: Int?
    /// Whether `timeoutMs` applies only until the response's head arrives.
    package var timesOnlyHead = false
    /// The path of the socket to connect to. The request's `proxy` must be `.direct`.
    package var unixSocket: String?

    package init() {}

    /// The longest path of a Unix socket.
    package static var unixSocketBytesMax: Int { MemoryLayout.size(ofValue: sockaddr_un().sun_path) - 1 }
}

/// What is known once a response has ended.
package struct TransferEnding: Sendable {
    package var trailers: [HeaderField] = []
    /// The body was cut at its limit, or TLS or its content coding did not confirm its end.
    package var isTruncated = false
    /// The response was complete before the whole request was sent.
    package var isEarly = false
    /// The transport removed a content coding, or the chunked transfer coding.
    package var isDecoded = false
    package var isChunked = false

    @inlinable package init() {}
}
