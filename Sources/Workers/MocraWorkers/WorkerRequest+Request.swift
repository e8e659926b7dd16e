import MocraEngine
import MocraFastPath

/// The keys under which `Request.meta` stores a worker's request fields. Every released version stores
/// `meta`, so these fields need no new cluster command version.
enum MetaKey {
    static let callback: String = "callback"
    static let errback: String = "errback"
    static let context: String = "context"
    /// See `WorkerRequest.statuses`.
    static let statuses: String = "statuses"
    /// Present if the worker prepares each attempt.
    static let attempts: String = "attempts"
    /// As in a `Cookie` header.
    static let cookies: String = "cookies"
    /// In a dead letter: digests of the output that the page has committed, separated by spaces.
    static let written: String = "written"
}

extension WorkerRequest {
    /// Nil if the URL is not a valid http or https URL, which happens with links of any site.
    ///
    /// Errors: for any other invalid field, which is a bug in the spider.
    func request(on page: WebURL?) throws(WorkerError) -> Request? {
        let base = base.flatMap { try? WebURL($0, base: page) } ?? page
        guard let url = try? WebURL(url, base: base) else { return nil }
        var request = Request(url)
        (request.priority, request.dontFilter) = (priority, dontFilter)
        if let method {
            guard (1...32).contains(method.utf8.count), method.utf8.allSatisfy({ 65...90 ~= $0 || $0 == 45 })
            else { throw invalid("method") }
            request.method = method
        }
        if !headers.isEmpty { request.headers = try headers.headerFields() }
        if let body { request.body = body }
        if let timeoutMs {
            guard (1...86_400_000).contains(timeoutMs) else { throw invalid("timeout") }
            request.timeoutMs = timeoutMs
        }
        if let maxRetries {
            guard (0...1_000).contains(maxRetries) else { throw invalid("retry limit") }
            request.maxRetries = maxRetries
        }
        if let session { request.session = session }
        if let render {
            guard let mode = RenderMode(rawValue: render) else { throw invalid("render mode") }
            request.render = RenderOptions(mode)
        }
        if let fingerprint, !dontFilter {
            // Another method would send the key as a header.
            if request.isSafe {
                request.idempotencyKey = fingerprint
            } else {
                request.work = RequestWork(salt: URLFingerprint(Array(fingerprint.utf8).span).low, .proposed)
            }
        }
        var meta: [String: String] = [:]
        (meta[MetaKey.callback], meta[MetaKey.errback], meta[MetaKey.context]) = (callback, errback, context)
        meta[MetaKey.statuses] = statuses
        if preparesAttempts { meta[MetaKey.attempts] = "1" }
        if !cookies.isEmpty { meta[MetaKey.cookies] = try cookieLine(host: String(url.host)) }
        if !cookieScopes.isEmpty { request.notes[ExternalAttempt.cookieScopes] = try cookieScopeLine() }
        if !meta.isEmpty { request.meta = meta }
        return request
    }

    /// Returns a queued request with the changes for one attempt. Its identity stays the same.
    func applied(to queued: Request) throws(WorkerError) -> Request {
        guard let own = try request(on: nil) else { throw invalid("URL") }
        var request = queued
        request.headers = own.headers
        request.timeoutMs = own.timeoutMs
        request.maxRetries = own.maxRetries
        request.session = own.session ?? queued.session
        for key in [MetaKey.callback, MetaKey.errback, MetaKey.context, MetaKey.statuses, MetaKey.cookies] {
            request.meta[key] = own.meta[key]
        }
        request.notes[ExternalAttempt.cookieScopes] = own.notes[ExternalAttempt.cookieScopes]
        return request
    }

    func chosenProxy(_ command: SpiderCommand) throws(WorkerError) -> FetchProxy? {
        guard let proxy else { return nil }
        guard command.choosesProxies != false else {
            throw WorkerError("the spider chose a proxy: allow that with choose_proxies = true in its module")
        }
        do throws(FetchError) {
            return try FetchProxy(proxy)
        } catch {
            throw WorkerError("meta['proxy']: \(error.message)")
        }
    }

    private func cookieLine(host: String) throws(WorkerError) -> String {
        for cookie in cookies {
            let isValid =
                !cookie.name.isEmpty && !cookie.name.contains("=")
                && !(cookie.name + cookie.value).contains(";")
                && Cookie(cookie.name, cookie.value, domain: host).fault == nil
            guard isValid else { throw invalid("cookie \(cookie.name.prefix(40).debugDescription)") }
        }
        return cookies.map { "\($0.name)=\($0.value)" }.joined(separator: ";")
    }

    private func cookieScopeLine() throws(WorkerError) -> String {
        let isValid = cookieScopes.allSatisfy { scope in
            (scope.name + scope.value).utf8.allSatisfy { $0 >= 0x20 && $0 != UInt8(ascii: ";") }
        }
        guard isValid, cookieScopes.count == cookies.count else { throw invalid("cookie domain or path") }
        return cookieScopes.map {
            $0.name.replacing("/", with: "%2F") + ($0.value.hasPrefix("/") ? $0.value : "/")
        }
        .joined(separator: ";")
    }

    private func invalid(_ field: String) -> WorkerError {
        WorkerError("the request for \(Redaction.text(String(url.prefix(200)))) has an invalid \(field)")
    }
}

extension [NamedText] {
    func headerFields() throws(WorkerError) -> [HeaderField] {
        try map { field throws(WorkerError) in
            guard !field.name.contains(":") else { throw WorkerError("a header name contains a colon") }
            do throws(FetchError) {
                return try HeaderField(line: "\(field.name):\(field.value)")
            } catch {
                throw WorkerError(error.message)
            }
        }
    }
}
