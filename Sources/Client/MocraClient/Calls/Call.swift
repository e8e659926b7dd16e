internal import MocraHTTPRules

/// One call, from its first attempt to its final response: redirects, retries, cookies and the deadline.
struct Call: ~Copyable {
    struct History: Sendable {
        var redirects: [WebURL] = []
        var retries = 0
    }

    /// How often a server may refuse a streamed body unprocessed, as the loop allows for other requests.
    private static let refusalsMax = 16

    private let client: FetchClient
    /// The current hop, with the client's defaults applied.
    private var request: FetchClient.Request
    private let streams: Bool
    private let timeoutMs: Int
    private let deadline: LoopInstant
    private var refusals = 0
    /// When to stop waiting for a Unix socket whose backlog is full.
    private var busyDeadline: LoopInstant?
    /// Whether the last attempt got no response in time. The pool's connections may lead to the same server.
    private var wasUnanswered = false
    /// Once a redirect has left the origin, only limiters run, so that a middleware's credentials stay there.
    private var hasLeftOrigin: Bool = false
    private(set) var usesMiddleware: Bool
    private(set) var hasBody: Bool
    private(set) var history = History()
    /// Set for a body that can be read only once.
    var upload: RecordedUpload?

    init(_ request: consuming FetchClient.Request, client: FetchClient, streams: Bool) throws(FetchError) {
        timeoutMs = request.timeout?.roundedUpMs ?? client.defaults.timeoutMs
        let now = client.clock.now
        deadline = now.advanced(byMs: timeoutMs)
        do {
            try request.prepare(with: client.defaults)
            upload = try request.body.claim()
        } catch {
            throw error.describing(request.method, request.url)
        }
        client.budgets.began(request.url, at: now)
        hasBody = !request.body.isEmpty
        usesMiddleware = !client.defaults.middleware.isEmpty
        self.request = consume request
        self.client = client
        self.streams = streams
    }

    var limits: BodyLimits {
        BodyLimits(method: request.method, url: request.url, bytesMax: bytesMax, hasUpload: hasBody)
    }

    private var bytesMax: Int? { request.bodyBytesMax ?? (streams ? nil : client.defaults.bodyBytesMax) }

    private var cookies: FetchCookieJar? { request.cookies ?? client.defaults.cookies }

    /// The next attempt's timeout. With a `window`, it is the whole timeout, since queueing must not count.
    private var remainingMs: Int {
        let isAtStart =
            history.retries == 0 && refusals == 0 && history.redirects.isEmpty && !hasBody
            && busyDeadline == nil
        if isAtStart || client.defaults.hasWindow { return timeoutMs }
        return client.clock.now.milliseconds(to: deadline)
    }

    // MARK: Attempts

    /// Builds the next attempt without its body. `addBody` is separate because it can suspend, and most calls
    /// do not need it.
    func nextAttempt() -> FetchRequest {
        var attempt = FetchRequest(request.url, method: request.method, headers: request.headers)
        if let field = cookies?.field(for: request.url) { attempt.headers.addCookies(field) }
        var transfer = TransferOptions()
        transfer.decodes = request.decoding == .automatic
        transfer.unixSocket = request.unixSocket
        transfer.timesOnlyHead = streams && request.timeout == nil
        let idle = transfer.timesOnlyHead ? client.configuration.streamIdleTimeout : nil
        transfer.idleMs = (request.idleTimeout ?? idle)?.roundedUpMs
        transfer.firstByteMs = request.firstByteTimeout?.roundedUpMs ?? client.defaults.firstByteMs
        transfer.wantsFreshConnection = wasUnanswered
        transfer.rawTarget = request.rawTarget
        attempt.transfer = transfer
        attempt.timeoutMs = remainingMs
        // A stream's reader applies its limit, after decoding.
        attempt.bodyBytesMax = streams ? .max : bytesMax.map { min($0, 1 << 40) }
        attempt.proxy = request.unixSocket == nil ? request.proxy : .direct
        return attempt
    }

    func addBody(to attempt: inout FetchRequest) async throws(FetchError) {
        try await request.body.open(into: &attempt, upload: upload)
        attempt.timeoutMs = remainingMs
        attempt.expectsContinue = request.expectsContinue && attempt.hasBody
    }

    func middlewareChain(for attempt: FetchRequest) -> MiddlewareChain {
        var attempt = attempt
        attempt.expectsContinue = request.expectsContinue && hasBody
        return MiddlewareChain(
            attempt, body: request.body, upload: hasBody ? upload : nil, client: client, streams: streams,
            releasesAtHead: request.releasesPermitAtHead,
            deadline: client.defaults.hasWindow ? nil : deadline,
            middleware: hasLeftOrigin ? client.defaults.limiters : client.defaults.middleware)
    }

    /// Stores a response's cookies. Returns false if `continues` must decide whether it is the final one.
    func accepts(_ response: borrowing FetchedResponse) -> Bool {
        cookies?.store(from: response)
        return response.status < 300
    }

    /// Follows a redirect or waits for a retry. Returns false if the response is the final one.
    mutating func continues(
        after response: FetchedResponse, closing source: (any BodySource)? = nil
    ) async throws(FetchError) -> Bool {
        wasUnanswered = false
        if Redirects.statuses.contains(response.status) { return try follow(response) }
        guard retryPolicy.statuses.contains(response.status) else { return false }
        let askedMs = response.header("retry-after").flatMap { RetryAfter.waitMs($0, now: .now()) }
        guard let waitMs = takeRetry(askedMs: askedMs ?? 0) else { return false }
        source?.cancel()
        try await wait(ms: waitMs)
        return true
    }

    /// Returns when the request is to be sent again. Otherwise throws the call's error.
    mutating func recover(from error: FetchError) async throws(FetchError) {
        // The server has not seen it, so this is safe for any method (RFC 9113 §8.7).
        if error.code == "UNPROCESSED", refusals < Self.refusalsMax, rewinds() {
            refusals += 1
            return
        }
        var error = error
        wasUnanswered = error.kind == .timeoutFirstByte
        // A middleware's own request, such as one for a token, has had its retries.
        if error.isRetryable, error.kind != .timeoutTotal, error.code != "MIDDLEWARE",
            let waitMs = busyWaitMs(after: error)
                ?? (retryPolicy.includesErrors ? takeRetry(askedMs: 0, isUnsent: error.precedesRequest) : nil)
        {
            do {
                return try await wait(ms: waitMs)
            } catch let cancelled {
                error = cancelled
            }
        }
        if error.kind == .timeoutTotal { error.message += " (\(timeoutMs) ms)" }
        if error.kind == .connect, let path = request.unixSocket { error.message += " (socket \(path))" }
        if let first = history.redirects.first { error.message += " (redirected from \(first.shown))" }
        if history.retries > 0 { error.message += " (\(history.retries + 1) attempts)" }
        throw error.describing(request.method, request.url)
    }

    /// The wait before connecting to a busy Unix socket again, for as long as connecting may take.
    private mutating func busyWaitMs(after error: FetchError) -> Int? {
        guard error.code == "SOCKET_BUSY" else { return nil }
        let now = client.clock.now
        let end = busyDeadline ?? now.advanced(byMs: client.configuration.network.connectTimeoutMs)
        busyDeadline = end
        return now < end && rewinds() ? .random(in: 5...50) : nil
    }

    /// Rewinds the body, and returns whether it can be sent again. If so, its recorded chunks are kept until
    /// the next attempt reads them.
    private func rewinds() -> Bool { request.body.isEmpty || upload?.rewind() ?? true }

    // MARK: Retries

    private var retryPolicy: FetchClient.RetryPolicy { request.retry ?? client.configuration.retry }

    /// Charges a retry to the budget and returns its wait, or nil if there is to be none.
    private mutating func takeRetry(askedMs: Int, isUnsent: Bool = false) -> Int? {
        let policy = retryPolicy
        let isIdempotent = FetchRequest(request.url, method: request.method).isIdempotent
        guard history.retries < policy.retriesMax, isIdempotent || isUnsent || policy.includesAnyMethod else {
            return nil
        }
        // Longer Retry-After values are clamped to this maximum, so the real wait is unknown: do not retry.
        guard askedMs < RetryAfter.waitMsMax else { return nil }
        let waitMs = max(
            askedMs, policy.schedule.waitMs(retry: history.retries, random: .random(in: 0 ... .max)))
        let now = client.clock.now
        let leftMs = client.defaults.hasWindow ? timeoutMs : now.milliseconds(to: deadline)
        guard waitMs < leftMs, upload?.isWhole ?? true || request.body.isEmpty,
            client.budgets.take(request.url, at: now), rewinds()
        else { return nil }
        history.retries += 1
        return waitMs
    }

    private func wait(ms: Int) async throws(FetchError) {
        do {
            if ms > 0 { try await client.clock.wait(ms: ms) }
        } catch {
            throw .cancelled
        }
    }

    // MARK: Redirects

    /// Source: Fetch Standard, "HTTP-redirect fetch".
    private mutating func follow(_ response: FetchedResponse) throws(FetchError) -> Bool {
        let policy = request.redirects ?? client.configuration.redirects
        guard policy.hopsMax > 0, request.unixSocket == nil, let location = response.header("location") else {
            return false
        }
        let target: WebURL
        do {
            target = try WebURL(location, base: request.url).withoutCredentials
        } catch {
            throw .final(.protocol, "REDIRECT_INVALID", "the redirect cannot be followed: \(error)")
        }
        let leavesOrigin = target.origin != request.url.origin
        if leavesOrigin, !policy.leavesOrigin { return false }
        guard history.redirects.count < policy.hopsMax else {
            throw .final(.protocol, "REDIRECT_LIMIT", "there are more than \(policy.hopsMax) redirects")
        }
        guard target.isSecure || !request.url.isSecure || policy.allowsDowngrade else {
            throw .final(
                .blocked, "REDIRECT_INSECURE",
                "the redirect to \(target.shown) leaves https (allowsDowngrade permits that)")
        }
        let becomesGET =
            response.status == 303
            ? request.method != "HEAD" : response.status < 303 && request.method == "POST"
        if becomesGET {
            request.method = "GET"
            request.body = .empty
            hasBody = false
            request.headers.removeAll { Redirects.isBoundToBody($0.name) }
        } else if !rewinds() {
            throw .final(
                .protocol, "REDIRECT_BODY",
                "the redirect to \(target.shown) needs the body again, which can be read only once")
        }
        if leavesOrigin {
            hasLeftOrigin = true
            usesMiddleware = !client.defaults.limiters.isEmpty
            request.headers.removeAll { field in
                Redirects.isBoundToOrigin(field.name) || policy.privateHeaders.contains(where: field.isNamed)
            }
        }
        history.redirects.append(request.url)
        request.url = target
        request.rawTarget = nil
        if leavesOrigin { client.budgets.began(target, at: client.clock.now) }
        return true
    }
}

extension FetchRequest {
    fileprivate var hasBody: Bool { content != nil || !body.isEmpty }
}

extension [HeaderField] {
    /// A request has at most one Cookie header (RFC 6265 §5.4).
    fileprivate mutating func addCookies(_ field: String) {
        guard let index = firstIndex(where: { $0.isNamed("cookie") }) else {
            return append(HeaderField("Cookie", field))
        }
        self[index].value += "; " + field
    }

    func has(_ name: String) -> Bool { contains { $0.isNamed(name) } }
}

extension Duration {
    /// The duration in milliseconds, rounded up, and clamped between 0 and about 30 years.
    var roundedUpMs: Int {
        guard self > .zero else { return 0 }
        let (seconds, attoseconds) = Swift.min(self, .seconds(1_000_000_000)).components
        return Int(seconds) * 1_000 + Int((attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000)
    }
}
