// The internal fetcher operations that `FetchClient` uses.
internal import CMocraIO

extension TransferOptions {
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

extension TransferEnding {
    init(_ response: UnsafePointer<mocra_response>) {
        self.init()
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
