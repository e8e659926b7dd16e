import MocraConfiguration

/// Copies a session's cookies into a browser context, and finds out what the page did to them.
struct ContextCookies: Sendable {
    private let process: BrowserProcess
    private let context: String
    private var initial: [Cookie.Identity: Cookie] = [:]

    init(_ cookies: [Cookie], in context: String, of process: BrowserProcess) async throws(RenderFailure) {
        (self.process, self.context) = (process, context)
        guard !cookies.isEmpty else { return }
        // One cookie that Chromium rejects fails them all.
        if try await !set(cookies) { for cookie in cookies { _ = try await set([cookie]) } }
        initial = try await read()
    }

    /// The cookies that were added or changed, and expired copies of those that were deleted.
    func changes() async throws(RenderFailure) -> [Cookie] {
        let current = try await read()
        var changes = current.values.filter { cookie in
            guard let before = initial[cookie.identity], before.value == cookie.value,
                before.sameSite == cookie.sameSite
            else { return true }
            // Ignore small changes of the expiry: the browser applies the document's Set-Cookie again, later.
            return abs((before.expiresAt?.milliseconds ?? 0) - (cookie.expiresAt?.milliseconds ?? 0)) > 60_000
        }
        for var cookie in initial.values where current[cookie.identity] == nil {
            cookie.expiresAt = WallClockInstant(milliseconds: 0)
            changes.append(cookie)
        }
        return changes
    }

    private func set(_ cookies: [Cookie]) async throws(RenderFailure) -> Bool {
        let reply = try await process.send("Storage.setCookies") { message in
            message.field("browserContextId", context)
            message.key("cookies")
            message.beginArray()
            for cookie in cookies {
                message.beginObject()
                message.field("name", cookie.name)
                message.field("value", cookie.value)
                message.field("domain", (cookie.includesSubdomains ? "." : "") + cookie.domain)
                message.field("path", cookie.path)
                message.field("secure", cookie.isSecure)
                message.field("httpOnly", cookie.isHTTPOnly)
                message.field("sameSite", cookie.sameSite.rawValue)
                if let end = cookie.expiresAt { message.field("expires", Double(end.milliseconds) / 1_000) }
                message.endObject()
            }
            message.endArray()
        }
        return if case .result = reply { true } else { false }
    }

    private func read() async throws(RenderFailure) -> [Cookie.Identity: Cookie] {
        let result = try await process.call("Storage.getCookies") { $0.field("browserContextId", context) }
        var cookies: [Cookie.Identity: Cookie] = [:]
        for entry in result["cookies"]?.elements ?? [] where entry["partitionKey"] == nil {
            let domain = entry["domain"]?.text ?? ""
            var cookie = Cookie(
                entry["name"]?.text ?? "", entry["value"]?.text ?? "",
                domain: String(domain.drop { $0 == "." }),
                includesSubdomains: domain.hasPrefix("."), path: entry["path"]?.text ?? "/",
                isSecure: entry["secure"]?.bool ?? false)
            cookie.isHTTPOnly = entry["httpOnly"]?.bool ?? false
            cookie.sameSite = Cookie.SameSite(rawValue: entry["sameSite"]?.text ?? "") ?? .lax
            if let seconds = entry["expires"]?.double, seconds > 0, seconds < 1e12 {
                cookie.expiresAt = WallClockInstant(milliseconds: Int64(seconds * 1_000))
            }
            if cookie.fault == nil { cookies[cookie.identity] = cookie }
        }
        return cookies
    }
}
