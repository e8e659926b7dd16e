internal import Synchronization

extension FetchClient {
    /// A response whose body is read while it arrives. A slow reader slows the server down.
    /// - Ownership: the fetch ends when the last copy of this value and of its body is dropped.
    public struct Stream: FetchResponseHead {
        /// The URL that responded, after any redirects and without credentials.
        public let url: WebURL
        /// The status code, 200 to 999.
        public let status: Int
        /// The headers, which describe ``body``. A decoded body has no `Content-Length`.
        public let headers: [HeaderField]
        /// The body, which can be read once.
        public let body: Chunks
        /// The URLs that redirected, starting with the request's.
        public let redirects: [WebURL]
        /// How often the call was retried.
        public let retries: Int
        /// How long the phases of the last attempt took, up to the head.
        public let timing: FetchTiming
        /// The negotiated TLS parameters, or nil for plain HTTP.
        public let tls: FetchTLS?
        /// Whether the response used HTTP/2.
        public let isHTTP2: Bool

        init(_ opened: OpenedResponse, reader: BodyReader, history: Call.History) {
            let head = opened.head
            url = head.url
            status = head.status
            body = Chunks(reader: reader)
            (redirects, retries) = (history.redirects, history.retries)
            timing = head.timing
            tls = head.tls
            isHTTP2 = head.isHTTP2
            let isFramed = opened.isDecoded || head.headers.has("transfer-encoding")
            headers = isFramed ? head.headers.withoutFraming(isDecoded: opened.isDecoded) : head.headers
        }

        /// The fields that followed the body, or nil until the body has been read to its end.
        public var trailers: [HeaderField]? { body.reader.trailers }

        /// Returns this stream if its status is 2xx.
        @discardableResult
        public func requireSuccess() throws(FetchStatusError) -> Stream {
            guard isSuccess else {
                throw FetchStatusError(url: url, status: status, headers: headers, body: [])
            }
            return self
        }

        /// Ends the fetch now. Reading the rest of the body then throws `.cancelled`.
        public func cancel() { body.reader.cancel() }

        /// The error for an unwanted status, with the start of the body. It ends the fetch.
        func statusError() async -> FetchStatusError {
            let start: [UInt8]? = try? await body.first(bytes: 64 << 10)
            return FetchStatusError(url: url, status: status, headers: headers, body: start ?? [])
        }
    }

    /// A streamed body. It ends without an error only if it is complete.
    /// - Isolation: any task, one reader at a time. A second concurrent reader gets an error.
    public struct Chunks: AsyncSequence, Sendable {
        /// An iterator over the remaining chunks.
        public struct AsyncIterator: AsyncIteratorProtocol {
            fileprivate let reader: BodyReader

            /// Returns the next chunk, which is never empty, or nil at the end.
            /// - Errors: `FetchError`, which every later call repeats.
            public mutating func next(
                isolation actor: isolated (any Actor)? = #isolation
            ) async throws(FetchError) -> [UInt8]? {
                try await reader.next()
            }
        }

        let reader: BodyReader

        /// Returns an iterator that continues after the last chunk read.
        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(reader: reader) }

        /// Reads the rest of the body.
        /// - Errors: those of reading; `.tooLarge` if it has more than `bytesMax` bytes.
        public func collect(upTo bytesMax: Int) async throws(FetchError) -> [UInt8] {
            var body: [UInt8] = []
            while let chunk = try await reader.next() {
                guard body.count + chunk.count <= bytesMax else { throw reader.fail(.tooLarge(bytesMax)) }
                body += chunk
            }
            return body
        }

        /// Reads up to `bytes` bytes, and ends the fetch.
        /// - Errors: those of reading.
        public func first(bytes: Int) async throws(FetchError) -> [UInt8] {
            defer { reader.cancel() }
            var body: [UInt8] = []
            while body.count < bytes, let chunk = try await reader.next() {
                body += chunk.prefix(bytes - body.count)
            }
            return body
        }
    }
}

/// Lets the copies of a stream share its source, and applies the call's limits.
final class BodyReader: Sendable {
    private struct State {
        var isBusy = false
        var bytes = 0
        /// The trailers, or the failure.
        var end: Result<[HeaderField], FetchError>?
    }

    private let source: any BodySource
    private let status: Int
    private let limits: BodyLimits
    /// The request's body, which may still be on its way.
    private let upload: RecordedUpload?
    /// The body's length, if it is known and the response reports an upload as successful. Whoever has that
    /// many bytes may stop reading, so the end is checked before the last of them are returned.
    private let confirmsAt: Int?
    private let state = Mutex(State())

    init(_ opened: OpenedResponse, limits: BodyLimits, upload: RecordedUpload?) {
        (source, status, self.limits, self.upload) = (opened.source, opened.head.status, limits, upload)
        let isConfirmed = limits.hasUpload && 200...299 ~= status
        confirmsAt = isConfirmed ? opened.length : nil
    }

    /// Throws if an empty 2xx response ended before the upload did. The check normally runs at the end of the
    /// body, but callers do not read an empty one.
    func confirmUpload() async throws(FetchError) {
        if confirmsAt == 0 { _ = try await next() }
    }

    deinit { upload?.close() }

    var trailers: [HeaderField]? { state.withLock { try? $0.end?.get() } }

    func cancel() { _ = fail(.cancelled) }

    /// Ends the body with an error, unless it has ended. Returns the error to throw.
    func fail(_ error: FetchError) -> FetchError {
        let described = error.describing(limits.method, limits.url)
        let end = state.withLock { state in
            state.end = state.end ?? .failure(described)
            return state.end
        }
        source.cancel()
        upload?.close()
        if case .failure(let first)? = end { return first }
        return described
    }

    func next() async throws(FetchError) -> [UInt8]? {
        guard try begin() else { return nil }
        defer { state.withLock { $0.isBusy = false } }
        do throws(FetchError) {
            if Task.isCancelled { throw .cancelled }
            guard let chunk = try accept(try await source.next()) else { return nil }
            guard let confirmsAt, state.withLock({ $0.bytes }) == confirmsAt else { return chunk }
            return chunk + (try accept(try await source.next()) ?? [])
        } catch {
            throw fail(error)
        }
    }

    /// Returns false at the end of the body.
    private func begin() throws(FetchError) -> Bool {
        try state.withLock { state throws(FetchError) in
            if try state.end?.get() != nil { return false }
            guard !state.isBusy else {
                throw .invalid(
                    "a response body supports one reader at a time, and another is already waiting")
            }
            state.isBusy = true
            return true
        }
    }

    private func accept(_ chunk: [UInt8]?) throws(FetchError) -> [UInt8]? {
        guard let chunk else {
            let ending = source.ending
            try limits.check(ending, status: status, bodyBytes: 0)
            let end = state.withLock { state in
                state.end = state.end ?? .success(ending.trailers)
                return state.end
            }
            _ = try end?.get()
            upload?.close()
            return nil
        }
        let bytes = state.withLock { state in
            state.bytes += chunk.count
            return state.bytes
        }
        if let bytesMax = limits.bytesMax, bytes > bytesMax { throw .tooLarge(bytesMax) }
        return chunk
    }
}
