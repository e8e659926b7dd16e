// The internal fetcher operations that `FetchClient` uses.
internal import CMocraIO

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
    package static var unixSocketBytesMax: Int { Int(MOCRA_UNIX_PATH_BYTES_MAX) }

    func apply(to options: inout mocra_fetch_options, timeoutMs: Int) {
        let never = UInt64(MOCRA_TIMEOUT_NS_MAX)
        func nanoseconds(_ ms: Int) -> UInt64 { min(UInt64(max(ms, 0)), never / 1_000_000) * 1_000_000 }
        unsafe options.total_ns = nanoseconds(timeoutMs)
        unsafe options.first_byte_ns = firstByteMs.map(nanoseconds) ?? never
        unsafe options.idle_ns = idleMs.map(nanoseconds) ?? never
        unsafe options.decoding = decodes ? MOCRA_DECODING_POSSIBLE : MOCRA_DECODING_NEVER
        unsafe options.total_to_head = timesOnlyHead
        unsafe options.keeps_trailers = true
        unsafe options.tells_refusal = true
        unsafe options.fresh = wantsFreshConnection
        unsafe options.finishes_upload = true
        unsafe options.unpools_events = true
    }
}

/// What is known once a response has ended.
package struct TransferEnding: Sendable {
    package var trailers: [HeaderField] = []
    /// The body was cut at its limit, or TLS or its content coding did not confirm its end.
    package var isTruncated = false
    /// The response was complete before the whole request was sent.
    package var isEarly = false
    /// The loop removed a content coding, or the chunked transfer coding.
    package var isDecoded = false
    package var isChunked = false

    package init() {}

    init(_ response: UnsafePointer<mocra_response>) {
        let flags = unsafe response.pointee.flags
        isTruncated = flags & UInt32(MOCRA_RESPONSE_TRUNCATED) != 0
        isEarly = flags & UInt32(MOCRA_RESPONSE_EARLY) != 0
        isDecoded = flags & UInt32(MOCRA_RESPONSE_DECODED) != 0
        isChunked = unsafe response.pointee.head?.pointee.framing == UInt8(MOCRA_FRAMING_CHUNKED.rawValue)
        let section = unsafe response.pointee.trailers
        guard unsafe section.length > 2 else { return }
        let lines = unsafe Array(UnsafeBufferPointer(start: section.data, count: Int(section.length)))
        trailers = lines.split { $0 == 0x0D || $0 == 0x0A }.compactMap {
            try? HeaderField(line: String(decoding: $0, as: UTF8.self))
        }
    }
}

extension Fetcher {
    /// Like `response(for:)`, for a request that has `transfer` options.
    package func transfer(
        _ request: FetchRequest
    ) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        let response = try await fetch(request)
        return (FetchedResponse(copying: response, from: request.url), response.ending)
    }

    /// Like `shutdown()`, without waiting.
    package func requestStop() {
        for loop in loops { loop.requestStop() }
    }
}

/// Milliseconds since 1970.
package func wallClockMs() -> Int64 { mocra_wall_clock_ms() }

extension WebURL {
    /// `user:password` without percent-encoding, as Basic authentication sends it.
    package var decodedCredentials: [UInt8] {
        let text = Array("\(username):\(password)".utf8)
        return percentDecoded(text.span, text.indices)
    }
}
