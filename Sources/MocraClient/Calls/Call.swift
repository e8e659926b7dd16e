internal import MocraHTTPRules

/// One call, from its first attempt to its final response: redirects, retries, cookies and the deadline.
struct Call {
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
    private var hasUpload = false
    private(set) var history = History()
    /// Set for a body that can be read only once.
    var upload: RecordedUpload?

    init(_ request: FetchClient.Request, client: FetchClient, streams: Bool) throws(FetchError) {
        (self.client, self.request, self.streams) = (client, request, streams)
        timeoutMs = (request.timeout ?? client.configuration.timeout).roundedUpMs
        let now = client.transport.now
        deadline = now.advanced(byMs: timeoutMs)
        do {
            try self.request.prepare(with: client.configuration)
            upload = try request.body.claim()
        } catch {
            throw error.describing(request.method, request.url)
        }
        client.budgets.began(request.url, at: now)
    }

    var limits: BodyLimits {
        BodyLimits(method: request.method, url: request.url, bytesMax: bytesMax, hasUpload: hasUpload)
    }

    private var bytesMax: Int? { request.bodyBytesMax ?? (streams ? nil : client.configuration.bodyBytesMax) }

    private var cookies: FetchCookieJar? { request.cookies ?? client.configuration.cookies }

    /// With a window, time in its queue must not count, so each attempt has the whole timeout.
    private var remainingMs: Int {
        let isAtStart =
            history.retries == 0 && refusals == 0 && history.redirects.isEmpty && request.body.isEmpty
            && busyDeadline == nil
        if isAtStart || client.configuration.network.window != nil { return timeoutMs }
        return client.transport.now.milliseconds(to: deadline)
    }

    // MARK: Attempts

    func nextAttempt() async throws(FetchError) -> FetchRequest {
        var attempt = FetchRequest(request.url, method: request.method, headers: request.headers)
        if let field = cookies?.field(for: request.url) { attempt.headers.addCookies(field) }
        if !request.body.isEmpty { try await request.body.open(into: &attempt, upload: upload) }
        var transfer = TransferOptions()
        transfer.decodes = request.decoding == .automatic
        transfer.unixSocket = request.unixSocket
        transfer.timesOnlyHead = streams && request.timeout == nil
        let idle = transfer.timesOnlyHead ? client.configuration.streamIdleTimeout : nil
        transfer.idleMs = (request.idleTimeout ?? idle)?.roundedUpMs
        attempt.transfer = transfer
        attempt.timeoutMs = remainingMs
        // A stream's reader applies its limit, after decoding.
        attempt.bodyBytesMax = streams ? .max : bytesMax.map { min($0, 1 << 40) }
        attempt.expectsContinue = request.expectsContinue && attempt.hasBody
        attempt.proxy = request.unixSocket == nil ? request.proxy : .direct
        return attempt
    }

    /// Follows a redirect or waits for a retry. Returns false if the response is the final one.
    mutating func continues(
        after response: FetchedResponse, closing source: (any BodySource)? = nil
    ) async throws(FetchError) -> Bool {
        cookies?.store(from: response)
        hasUpload = !request.body.isEmpty
        guard response.status >= 300 else { return false }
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
        if error.isRetryable, error.kind != .timeoutTotal,
            let waitMs = busyWaitMs(after: error) ?? takeRetry(askedMs: 0)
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
        let now = client.transport.now
        let end = busyDeadline ?? now.advanced(byMs: client.configuration.network.connectTimeoutMs)
        busyDeadline = end
        return now < end && rewinds() ? .random(in: 5...50) : nil
    }

    /// Whether the body can be sent again. If so, nothing of it is discarded until that has begun.
    private func rewinds() -> Bool { request.body.isEmpty || upload?.rewind() ?? true }

    // MARK: Retries

    private var retryPolicy: FetchClient.RetryPolicy { request.retry ?? client.configuration.retry }

    /// Charges a retry to the budget and returns its wait, or nil if there is to be none.
    private mutating func takeRetry(askedMs: Int) -> Int? {
        let policy = retryPolicy
        let isIdempotent = FetchRequest(request.url, method: request.method).isIdempotent
        guard history.retries < policy.retriesMax, isIdempotent || policy.includesAnyMethod else {
            return nil
        }
        // A longer Retry-After is read as this maximum.
        guard askedMs < RetryAfter.waitMsMax else { return nil }
        let waitMs = max(
            askedMs, policy.schedule.waitMs(retry: history.retries, random: .random(in: 0 ... .max)))
        let now = client.transport.now
        let leftMs = client.configuration.network.window == nil ? now.milliseconds(to: deadline) : timeoutMs
        guard waitMs < leftMs, upload?.isWhole ?? true || request.body.isEmpty,
            client.budgets.take(request.url, at: now), rewinds()
        else { return nil }
        history.retries += 1
        return waitMs
    }

    private func wait(ms: Int) async throws(FetchError) {
        do {
            if ms > 0 { try await client.transport.wait(ms: ms) }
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
            (request.method, request.body) = ("GET", .empty)
            request.headers.removeAll { Redirects.isBoundToBody($0.name) }
        } else if !rewinds() {
            throw .final(
                .protocol, "REDIRECT_BODY",
                "the redirect to \(target.shown) needs the body again, which can be read only once")
        }
        if leavesOrigin {
            request.headers.removeAll { field in
                Redirects.isBoundToOrigin(field.name) || policy.privateHeaders.contains(where: field.isNamed)
            }
        }
        history.redirects.append(request.url)
        request.url = target
        if leavesOrigin { client.budgets.began(target, at: client.transport.now) }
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
    /// From 0 to about 30 years.
    var roundedUpMs: Int {
        guard self > .zero else { return 0 }
        let (seconds, attoseconds) = Swift.min(self, .seconds(1_000_000_000)).components
        return Int(seconds) * 1_000 + Int((attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000)
    }
}
