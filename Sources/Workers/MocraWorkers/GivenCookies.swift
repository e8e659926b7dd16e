import MocraEngine
import MocraFastPath

/// The cookies that `WorkerRequest.request` has stored with a request.
struct GivenCookies {
    private(set) var cookies: [Cookie] = []
    /// Set if a cookie's own domain does not apply.
    private(set) var warning: CrawlWarning?

    init(of request: Request) {
        guard let line = request.meta[MetaKey.cookies] else { return }
        var scopes = (request.notes[ExternalAttempt.cookieScopes] ?? "").split(separator: ";")[...]
        for pair in line.split(separator: ";") {
            let name = pair.prefix { $0 != "=" }
            let plain = Cookie(
                String(name), String(pair.dropFirst(name.count + 1)), domain: String(request.url.host),
                isSecure: request.url.isSecure)
            let scope = scopes.popFirst()
            // A dead letter can be edited before it is imported.
            guard plain.fault == nil else { continue }
            let scoped = Self.applying(scope ?? "/", to: plain)
            cookies.append(scoped ?? plain)
            guard scoped == nil else { continue }
            warning = CrawlWarning("spider_cookie_domain", example: request.url.withoutCredentials.href)
        }
    }

    /// Nil unless the domain covers the cookie's host, and is that host or no public suffix.
    private static func applying(_ scope: Substring, to plain: Cookie) -> Cookie? {
        var cookie = plain
        let name = scope.prefix { $0 != "/" }
        if name.count < scope.count { cookie.path = String(scope.dropFirst(name.count)) }
        if !name.isEmpty {
            guard let domain = try? WebURL("http://\(name.trimmingPrefix("."))/").host,
                ".\(plain.domain)".hasSuffix(".\(domain)")
            else { return nil }
            cookie.domain = String(domain)
            cookie.includesSubdomains = true
            // An address, a name such as localhost, and a `__Host-` cookie have no subdomains.
            if cookie.fault != nil, domain == plain.domain { cookie.includesSubdomains = false }
        }
        // A public suffix may also lie between the host and the domain, as s3.amazonaws.com does.
        let isSameSite = (try? CookieJar.site(of: cookie)) == (try? CookieJar.site(of: plain))
        return cookie.fault == nil && isSameSite ? cookie : nil
    }
}
