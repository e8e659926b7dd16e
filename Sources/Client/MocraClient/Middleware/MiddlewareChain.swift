internal import Synchronization

/// Takes one attempt of a call through the middleware to the transport.
final class MiddlewareChain: Sendable {
    private struct State {
        var isOpen = true
        var isSending = false
        var hasSent = false
        var failure: FetchError?
        /// Those of the streamed replies so far.
        var permits: [OriginPermit] = []
    }

    /// The attempt without its body, which each send opens again.
    let request: FetchRequest
    let body: FetchClient.Body
    private let upload: RecordedUpload?
    let client: FetchClient
    private let streams: Bool
    private let releasesAtHead: Bool
    /// Nil if each send gets the request's whole timeout.
    let deadline: LoopInstant?
    private let middleware: [any FetchMiddleware]
    private let state = Mutex(State())

    init(
        _ request: FetchRequest, body: FetchClient.Body, upload: RecordedUpload?, client: FetchClient,
        streams: Bool, releasesAtHead: Bool, deadline: LoopInstant?, middleware: [any FetchMiddleware]
    ) {
        self.request = request
        self.body = body
        self.upload = upload
        self.client = client
        self.streams = streams
        self.releasesAtHead = releasesAtHead
        self.deadline = deadline
        self.middleware = middleware
    }

    /// False if the body can be read only once, and its start is gone.
    var canSendAgain: Bool { upload?.isWhole ?? true }

    /// The latest end of a wait that a middleware begins now.
    func waitEnd(from now: LoopInstant) -> LoopInstant {
        deadline ?? now.advanced(byMs: request.timeoutMs ?? .max)
    }

    func load() async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        let reply = try await run()
        guard reply.chain === self, case .whole(let ending) = reply.rest else { throw Self.foreignReply }
        return (reply.fetched, ending)
    }

    func open() async throws(FetchError) -> OpenedResponse {
        let reply = try await run()
        guard reply.chain === self, case .streamed(let opened) = reply.rest else { throw Self.foreignReply }
        return opened
    }

    func pass(_ attempt: FetchClient.Attempt) async throws -> FetchClient.Reply {
        guard attempt.position < middleware.count else { return try await send(attempt.headers) }
        let next = FetchClient.Attempt(headers: attempt.headers, chain: self, position: attempt.position + 1)
        return try await middleware[attempt.position].intercept(next)
    }

    /// Whether the reply's body is a download that is still to come. An error page or a redirect is none, and
    /// an event stream has no end.
    func isDownload(_ opened: OpenedResponse) -> Bool {
        !releasesAtHead && opened.head.status < 300 && request.method != "HEAD" && opened.length != 0
            && !opened.head.headers.declareEvents
    }

    func note(_ permit: OriginPermit) { state.withLock { $0.permits.append(permit) } }

    /// A middleware that sends again still has its earlier reply, and must not wait for that one's permit.
    func releasePermits() {
        for permit in state.withLock({ exchange(&$0.permits, with: []) }) { permit.release() }
    }

    /// Marks an error as this attempt's own, so that the call handles it as it does the transport's.
    func failing(with error: FetchError) -> FetchError {
        state.withLock { $0.failure = error }
        return error
    }

    private static var foreignReply: FetchError { .invalid("a middleware returned another attempt's reply") }

    private func run() async throws(FetchError) -> FetchClient.Reply {
        defer {
            // From here on, only its body keeps a permit. They are dropped outside the lock.
            _ = state.withLock { state in
                state.isOpen = false
                return exchange(&state.permits, with: [])
            }
        }
        do {
            return try await pass(FetchClient.Attempt(headers: request.headers, chain: self, position: 0))
        } catch {
            // The error of another request, such as one for a token, must not cause a retry of this one.
            if let failure = state.withLock({ $0.failure }), failure == error as? FetchError { throw failure }
            if Task.isCancelled { throw .cancelled }
            throw .middleware(error)
        }
    }

    private func send(_ headers: [HeaderField]) async throws(FetchError) -> FetchClient.Reply {
        try begin()
        defer { state.withLock { $0.isSending = false } }
        var request = request
        request.headers = headers
        do throws(FetchError) {
            if !body.isEmpty { try await body.open(into: &request, upload: upload) }
            if let deadline { request.timeoutMs = client.clock.now.milliseconds(to: deadline) }
            if streams {
                let opened = try await client.transport.open(request)
                return FetchClient.Reply(fetched: opened.head, rest: .streamed(opened), chain: self)
            }
            let (fetched, ending) =
                if let loader = client.directLoader {
                    try await loader.transfer(request)
                } else {
                    try await client.transport.load(request)
                }
            return FetchClient.Reply(fetched: fetched, rest: .whole(ending), chain: self)
        } catch {
            throw failing(with: error)
        }
    }

    private func begin() throws(FetchError) {
        try state.withLock { state throws(FetchError) in
            guard state.isOpen, !state.isSending else {
                throw .invalid("an attempt can be sent only once at a time, and only while it is intercepted")
            }
            guard !state.hasSent || upload?.rewind() ?? true else {
                throw .invalid("the body can be read only once, and is too large to be sent again")
            }
            state.isSending = true
            state.hasSent = true
            state.failure = nil
        }
    }
}
