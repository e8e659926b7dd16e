#if Portable
internal import AsyncHTTPClient
internal import NIOCore
internal import NIOHTTP1
internal import NIOPosix
internal import NIOSSL
internal import Synchronization

/// One request and its response on AsyncHTTPClient, with their timeouts.
final class PortableExchange: BodySource {
    /// Guard of `@unchecked Sendable`: the client's reads do not overlap. Dropping it ends the request.
    private final class Reader: @unchecked Sendable {
        private var iterator: HTTPClientResponse.Body.AsyncIterator
        private let decoder: PortableDecoder?
        private var undecoded: ByteBuffer = ByteBuffer()
        private var hasEnded: Bool = false

        init(_ body: HTTPClientResponse.Body, decoder: PortableDecoder?) {
            iterator = body.makeAsyncIterator()
            self.decoder = decoder
        }

        /// The next piece, which may be empty, or nil at the end.
        func next() async throws -> ByteBuffer? {
            guard let decoder else { return try await iterator.next() }
            if hasEnded { return nil }
            if undecoded.readableBytes == 0 {
                guard let received = try await iterator.next() else {
                    hasEnded = true
                    return try await decoder.finish()
                }
                undecoded = received
            }
            return try await decoder.decode(&undecoded)
        }
    }

    private struct State {
        var failure: FetchError?
        /// Ends the current step.
        var interrupt: (@Sendable () -> Void)?
        var route: PortableRoute?
        var connection: SendReports.Connection?
        var upload: PortableUpload?
        var reader: Reader?
        var totalTimer: Scheduled<Void>?
        var firstByteTimer: Scheduled<Void>?
        /// Nil until the head has arrived.
        var status: Int?
        var ending: TransferEnding?
    }

    private let message: PortableRequest
    private let loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.any()
    private let state = Mutex(State())

    init(_ message: PortableRequest) { self.message = message }

    deinit { release() }

    /// The route that was tried last.
    var route: PortableRoute? { state.withLock { $0.route } }

    /// What the request was written to on that route. Nil while it waits for a connection.
    var connection: SendReports.Connection? { state.withLock { $0.connection } }

    /// Whether the request may be repeated after a pooled connection has closed (RFC 9112 §9.3.1).
    var mayResend: Bool {
        message.request.isIdempotent && message.request.resendsOverFreshConnection
            && state.withLock { $0.upload == nil }
    }

    var ending: TransferEnding { state.withLock { $0.ending } ?? TransferEnding() }

    /// Fails the exchange after this time, unless the result is cancelled.
    func timer(ms: Int, _ error: FetchError) -> Scheduled<Void> {
        loop.scheduleTask(in: .milliseconds(Int64(ms))) { [weak self] in _ = self?.fail(error) }
    }

    func cancel() { _ = fail(.cancelled) }

    // MARK: The head

    /// Runs `send`, which calls ``send(over:)``, within the request's timeouts.
    func open(
        _ send: @escaping @Sendable () async throws -> HTTPClientResponse
    ) async throws(FetchError) -> OpenedResponse {
        let began: NIODeadline = .now()
        let upload = PortableUpload(message.request) { [weak self] in
            if self?.message.request.content != nil { self?.awaitFirstByte() }
        }
        let total: Scheduled<Void> = timer(ms: message.timeoutMs, .totalTimeout)
        state.withLock { state in
            state.upload = upload
            state.totalTimer = total
        }
        let response: HTTPClientResponse = try await step(send)
        var head = FetchedResponse(
            url: message.request.url, status: Int(response.status.code),
            headers: response.headers.map { HeaderField($0.name, $0.value) },
            isHTTP2: response.version.major == 2)
        head.timing.firstByteUs = Int((NIODeadline.now() - began).nanoseconds / 1_000)
        let decoder: PortableDecoder? = try decoder(for: head, response.headers)
        state.withLock { state in
            state.status = head.status
            if state.failure == nil { state.reader = Reader(response.body, decoder: decoder) }
            state.firstByteTimer?.cancel()
        }
        if message.options.timesOnlyHead { total.cancel() }
        return OpenedResponse(head: head, isDecoded: decoder != nil, source: self)
    }

    /// Nil if the body is to stay as it was sent.
    private func decoder(for head: FetchedResponse, _ headers: HTTPHeaders) throws(FetchError)
        -> PortableDecoder?
    {
        guard message.decodes, head.hasBody(for: message.request), head.status != 204, head.status != 206,
            head.header("content-length") != "0"
        else { return nil }
        let codings: [String] = headers[canonicalForm: "content-encoding"].map { $0.lowercased() }
        guard let coding = codings.first, coding == "gzip" || coding == "deflate" else { return nil }
        guard codings.dropFirst().allSatisfy({ $0 == "identity" }) else {
            throw fail(.final(.decode, "DECODE_UNKNOWN", "the body has more than one content coding"))
        }
        return PortableDecoder(coding: coding, ratioMax: message.decompressionRatioMax, on: loop)
    }

    func send(over route: PortableRoute) async throws(FetchError) -> HTTPClientResponse {
        var request: HTTPClientRequest = message.head
        let upload: PortableUpload? = state.withLock { state in
            state.route = route
            state.connection = nil
            return state.upload
        }
        let mark: Int = route.reports.mark(&request.headers) { [weak self] connection in
            self?.state.withLock { $0.connection = connection }
        }
        defer { route.reports.forget(mark) }
        if let upload {
            request.body = .stream(upload, length: upload.length.map { .known(Int64($0)) } ?? .unknown)
        } else if !message.request.body.isEmpty {
            request.body = .bytes(ByteBuffer(bytes: message.request.body))
        }
        if message.request.content == nil { awaitFirstByte() }
        while true {
            do {
                try Task.checkCancellation()
                return try await route.client.execute(request, deadline: .distantFuture)
            } catch let error as HTTPClientError where error == .getConnectionFromPoolTimeout {
                // The wait for a busy pool is limited by the deadline, and not by the connect timeout.
                continue
            } catch let error as HTTPClientError where error == .cancelled && route.isOpen {
                // The pool has chosen an HTTP/2 connection that was already closing.
                throw .unprocessed
            } catch {
                throw FetchError(portable: error, on: route, hasHead: false)
            }
        }
    }

    private func awaitFirstByte() {
        guard let ms = message.options.firstByteMs else { return }
        state.withLock { state in
            guard state.status == nil, state.failure == nil else { return }
            state.firstByteTimer?.cancel()
            state.firstByteTimer = timer(ms: ms, .firstByteTimeout)
        }
    }

    // MARK: The body

    func next() async throws(FetchError) -> [UInt8]? {
        if state.withLock({ $0.ending != nil }) { return nil }
        let idle: Scheduled<Void>? = message.options.idleMs.map { timer(ms: $0, .idleTimeout) }
        defer { idle?.cancel() }
        let (upload, isSuccess) = state.withLock { ($0.upload, $0.status ?? 0 < 300) }
        var ending = TransferEnding()
        do throws(FetchError) {
            if let chunk = try await step(read) { return chunk }
        } catch {
            // The connection closed without TLS's closing alert, and nothing else marks this body's end.
            ending.isTruncated = error.underlying as? NIOSSLError == .uncleanShutdown
            let endsUpload: Bool = isSuccess && upload?.isComplete == false && error.blame == .target
            guard ending.isTruncated || endsUpload else { throw error }
        }
        ending.isEarly = upload?.isComplete == false
        state.withLock { $0.ending = ending }
        release()
        return nil
    }

    @Sendable private func read() async throws(FetchError) -> [UInt8]? {
        let (reader, route) = state.withLock { ($0.reader, $0.route) }
        guard let reader, let route else { throw .cancelled }
        do {
            while let buffer = try await reader.next() {
                if buffer.readableBytes > 0 { return Array(buffer: buffer) }
            }
            try Task.checkCancellation()
            return nil
        } catch {
            throw FetchError(portable: error, on: route, hasHead: true)
        }
    }

    // MARK: Steps

    /// Runs an operation in a task of its own, so that a timer or `cancel` can end the wait at once.
    private func step<Value: Sendable>(
        _ operation: @escaping @Sendable () async throws -> Value
    ) async throws(FetchError) -> Value {
        if Task.isCancelled { throw fail(.cancelled) }
        let (results, result) = AsyncStream.makeStream(of: Result<Value, any Error>.self)
        try state.withLock { state throws(FetchError) in
            if let failure = state.failure { throw failure }
            let task = Task {
                do { result.yield(.success(try await operation())) } catch { result.yield(.failure(error)) }
            }
            state.interrupt = {
                result.finish()
                task.cancel()
            }
        }
        var iterator = results.makeAsyncIterator()
        switch await iterator.next() {
        case .success(let value):
            state.withLock { $0.interrupt = nil }
            return value
        case .failure(let error): throw fail(error as? FetchError ?? .cancelled)
        case nil: throw fail(.cancelled)
        }
    }

    /// Ends the exchange. Returns its first error.
    private func fail(_ error: FetchError) -> FetchError {
        let (first, interrupt) = state.withLock { state in
            let first: FetchError = state.failure ?? error
            state.failure = first
            return (first, state.interrupt.take())
        }
        interrupt?()
        release()
        return first
    }

    private func release() {
        // What is taken here calls into AsyncHTTPClient when it is dropped, so that happens outside the lock.
        let (upload, reader) = state.withLock { state in
            state.totalTimer.take()?.cancel()
            state.firstByteTimer.take()?.cancel()
            return (state.upload, state.reader.take())
        }
        upload?.cancel()
        withExtendedLifetime(reader) {}
    }
}
#endif
