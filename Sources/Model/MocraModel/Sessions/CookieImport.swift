// Loads the cookie files that curl, wget and browser extensions export.

/// The usable cookies of a cookies.txt or JSON export. One invalid entry does not affect the others.
package struct CookieImport: Sendable {
    package private(set) var cookies: [Cookie] = []
    /// Invalid entries. They never quote a value.
    package private(set) var problems: [String] = []

    package init(_ file: TextFile) {
        let first = file.entries.first?.text[...].trimmed ?? ""
        // A cookies.txt line can also start with a bracket, for an IPv6 host.
        if first.hasPrefix("{") || first.hasPrefix("[") && !first.contains("]\t") {
            readJSON(file.entries.map(\.text).joined(separator: "\n"))
            return
        }
        for line in file.lines {
            do throws(CookieFileError) {
                if let cookie = try CookieFile.cookie(on: line) { cookies.append(cookie) }
            } catch {
                problems.append(error.description)
            }
        }
    }

    /// Reads an array of WebExtensions, DevTools or Cookie Quick Manager cookies, bare or under `cookies`.
    private mutating func readJSON(_ text: String) {
        guard let root = try? JSONDocument(text).root else {
            problems.append("invalid JSON; export the cookies again")
            return
        }
        let list = root["cookies"] ?? root
        for (number, entry) in zip(1..., list.kind == .array ? list.elements : [list]) {
            guard let cookie = Self.cookie(in: entry) else {
                problems.append("cookie \(number): expected the fields name, value and domain")
                continue
            }
            // Crawls store their cookies as cookies.txt, which cannot hold a tab or line break in a path.
            if let fault = cookie.path.utf8.contains(where: { $0 < 0x20 }) ? .controlCharacter : cookie.fault
            {
                problems.append("cookie \(number): \(fault)")
            } else {
                cookies.append(cookie)
            }
        }
    }

    /// The members that end in `raw` are Cookie Quick Manager's. It writes its flags as strings, and the
    /// domain as a URL, such as `https://.example.org/`.
    private static func cookie(in entry: JSONNode) -> Cookie? {
        func text(_ names: String...) -> String? { names.lazy.compactMap { entry[$0]?.text }.first }
        let host: String? = text("Host raw").map {
            String($0[($0.firstRange(of: "://")?.upperBound ?? $0.startIndex)...].prefix { $0 != "/" })
        }
        guard let name = text("name", "Name raw"), let value = text("value", "Content raw"),
            let domain = text("domain") ?? host
        else { return nil }
        var cookie = Cookie(
            name, value, domain: domain,
            includesSubdomains: text("hostOnly", "This domain only raw") == "false",
            path: text("path", "Path raw") ?? "/", isSecure: text("secure", "Send for raw") == "true",
            expiresAt: text("expirationDate", "expires", "expiry", "Expires raw")
                .flatMap { CookieFile.expiry($0[...]) })
        cookie.isHTTPOnly = text("httpOnly", "HTTP only raw") == "true"
        return CookieFile.normalized(cookie)
    }
}
