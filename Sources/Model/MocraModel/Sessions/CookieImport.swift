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

    /// Reads an array of WebExtensions or DevTools cookies, bare or under `cookies`.
    private mutating func readJSON(_ text: String) {
        guard let root = try? JSONDocument(text).root else {
            problems.append("invalid JSON; export the cookies again")
            return
        }
        let list = root["cookies"] ?? root
        for (number, entry) in zip(1..., list.kind == .array ? list.elements : [list]) {
            guard let name = entry["name"]?.text, let value = entry["value"]?.text,
                let domain = entry["domain"]?.text
            else {
                problems.append("cookie \(number): expected the fields name, value and domain")
                continue
            }
            var cookie = Cookie(
                name, value, domain: domain, includesSubdomains: entry["hostOnly"]?.bool == false,
                path: entry["path"]?.text ?? "/", isSecure: entry["secure"]?.bool ?? false,
                expiresAt: ["expirationDate", "expires", "expiry"].compactMap { entry[$0]?.text }.first
                    .flatMap { CookieFile.expiry($0[...]) })
            cookie.isHTTPOnly = entry["httpOnly"]?.bool ?? false
            cookie = CookieFile.normalized(cookie)
            // Crawls store their cookies as cookies.txt, which cannot hold a tab or line break in a path.
            if let fault = cookie.path.utf8.contains(where: { $0 < 0x20 }) ? .controlCharacter : cookie.fault
            {
                problems.append("cookie \(number): \(fault)")
            } else {
                cookies.append(cookie)
            }
        }
    }
}
