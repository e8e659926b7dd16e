public import MocraHTTP

// Each of these gives a URL its `registrableDomain`.
#if Client && os(Linux)
internal import MocraFastPath
#else
internal import MocraSuffixList
#endif

/// One session's cookies, stored and sent by a browser's rules. The caller supplies the time.
///
/// Every request counts as same-site, whatever page had the link. SameSite protects a browser's user from
/// forged requests, while a module's requests are intended.
///
/// Shape: a value; copies share memory until one changes.
/// Source: RFC 6265bis §5.
public struct CookieJar: Sendable {
    /// The limits of a jar.
    public struct Limits: Sendable, Equatable {
        /// The maximum number of cookies per registrable domain, including its subdomains.
        public var cookiesPerSite = 180
        /// The approximate memory limit for all cookies. Those of the least recently used sites are evicted
        /// first. Units: bytes.
        public var bytesMax = 64 << 20

        public init() {}
    }

    /// A cookie with its send order and last use, for eviction.
    package struct Entry: Sendable, Equatable {
        package var cookie: Cookie
        /// The creation order. A replacement inherits it.
        package var order: UInt64
        fileprivate var usedAt: UInt64 = 0

        package init(cookie: Cookie, order: UInt64) {
            self.cookie = cookie
            self.order = order
        }

        /// The approximate memory use in bytes.
        fileprivate var bytes: Int {
            200 + cookie.name.utf8.count + cookie.value.utf8.count + cookie.path.utf8.count
                + cookie.domain.utf8.count
        }
    }

    private struct Site: Sendable {
        var entries: [Entry] = []
        var usedAt: UInt64 = 0
    }

    /// The maximum Cookie value, because common servers reject a header line over 8 KiB.
    static let fieldBytesMax = 8_150

    private let limits: Limits
    private var sites: [String: Site] = [:]
    package private(set) var bytes = 0
    private var lastOrder: UInt64 = 0
    /// A logical clock for LRU eviction.
    private var uses: UInt64 = 0

    /// An empty jar.
    public init(limits: Limits = Limits()) {
        self.limits = limits
    }

    // MARK: Changes

    /// Stores the cookie in a Set-Cookie field of a response from `url`.
    ///
    /// - Errors: the reason for rejecting the cookie. Browsers ignore such cookies, and callers may too.
    public mutating func set(
        _ field: String, from url: WebURL, at now: WallClockInstant
    ) throws(CookieFault) {
        var changes: [Cookie.Identity] = []
        try set(field, from: url, site: Self.site(of: url), at: now, &changes)
    }

    /// Adds a cookie. An expired one deletes the cookie that it would replace.
    ///
    /// - Errors: the reason for rejecting the cookie, such as an invalid name, domain or prefix.
    public mutating func set(_ cookie: Cookie, at now: WallClockInstant) throws(CookieFault) {
        if let fault = cookie.fault { throw fault }
        var changes: [Cookie.Identity] = []
        put(cookie, try Self.site(of: cookie), at: now, &changes)
    }

    /// Like the public `set`, and appends the identities of changed cookies to `changes`.
    package mutating func set(
        _ field: String, from url: WebURL, site: String, at now: WallClockInstant,
        _ changes: inout [Cookie.Identity]
    ) throws(CookieFault) {
        let said = try SetCookie(field, at: now)
        var cookie = Cookie(
            said.name, said.value, domain: String(url.host), path: said.path ?? Self.folder(of: url.path),
            isSecure: said.isSecure, expiresAt: said.expiresAt)
        cookie.isHTTPOnly = said.isHTTPOnly
        cookie.sameSite = said.sameSite ?? .lax
        if let fault = cookie.pairFault { throw fault }
        if let domain = said.domain, !domain.isEmpty {
            guard Self.isHost(url.host, within: domain) else { throw .foreignDomain }
            // The site is the registrable domain, so a shorter domain is a public suffix. A host that is
            // itself a suffix or an IP address may name only itself, and gets a host-only cookie.
            let isOwnSuffix = url.registrableDomain == nil
            if isOwnSuffix ? domain != url.host : domain.utf8.count < site.utf8.count { throw .publicSuffix }
            cookie.domain = domain
            cookie.includesSubdomains = !isOwnSuffix
        }
        if cookie.isSecure, !url.isSecure { throw .secureOverHTTP }
        if !cookie.isSecure, !url.isSecure, shadowsSecure(cookie, site) { throw .shadowsSecure }
        if said.sameSite == SetCookie.SameSite.none, !cookie.isSecure { throw .sameSiteNone }
        if !Self.keepsPromise(cookie, hasPath: said.path != nil) { throw .prefix }
        put(cookie, site, at: now, &changes)
    }

    /// Restores a saved entry.
    package mutating func restore(_ entry: Entry, site: String) {
        lastOrder = max(lastOrder, entry.order)
        sites[site, default: Site()].entries.append(entry)
        bytes += entry.bytes
    }

    package mutating func restore(_ sameSite: Cookie.SameSite, of identity: Cookie.Identity, site: String) {
        guard let index = sites[site]?.entries.firstIndex(where: { $0.cookie.identity == identity }) else {
            return
        }
        sites[site]?.entries[index].cookie.sameSite = sameSite
    }

    /// Forgets all cookies.
    public mutating func removeAll() {
        sites = [:]
        bytes = 0
    }

    // MARK: Queries

    /// The value of the Cookie field for a request; nil when no cookie goes there.
    ///
    /// It marks the cookies as recently used. Complexity: O(n log n) in the site's cookies.
    public mutating func field(for url: WebURL, at now: WallClockInstant) -> String? {
        field(for: url, site: Self.site(of: url), at: now)
    }

    package mutating func field(for url: WebURL, site name: String, at now: WallClockInstant) -> String? {
        guard let place = sites.index(forKey: name) else { return nil }
        uses += 1
        sites.values[place].usedAt = uses
        let host = url.host
        let path = url.path
        let isSecure = url.isSecure
        var found: [(pathBytes: Int, order: UInt64, index: Int)] = []
        for (index, entry) in sites.values[place].entries.enumerated() {
            let cookie = entry.cookie
            guard isSecure || !cookie.isSecure, !Self.isOver(cookie, at: now),
                cookie.includesSubdomains ? Self.isHost(host, within: cookie.domain) : cookie.domain == host,
                Self.isPath(path, within: cookie.path)
            else { continue }
            found.append((cookie.path.utf8.count, entry.order, index))
        }
        guard !found.isEmpty else { return nil }
        found.sort { $0.pathBytes != $1.pathBytes ? $0.pathBytes > $1.pathBytes : $0.order < $1.order }
        var field = ""
        for (_, _, index) in found {
            let cookie = sites.values[place].entries[index].cookie
            let length = field.utf8.count + cookie.name.utf8.count + cookie.value.utf8.count + 3
            guard length <= Self.fieldBytesMax else { continue }
            cookie.append(to: &field)
            sites.values[place].entries[index].usedAt = uses
        }
        return field
    }

    /// All unexpired cookies, ordered by site and then by creation.
    public func cookies(at now: WallClockInstant) -> [Cookie] {
        sites.sorted { $0.key < $1.key }.flatMap { site in
            site.value.entries.sorted { $0.order < $1.order }.map(\.cookie)
                .filter { !Self.isOver($0, at: now) }
        }
    }

    package func cookies(ofSite site: String, at now: WallClockInstant) -> [Cookie] {
        (sites[site]?.entries ?? []).map(\.cookie).filter { !Self.isOver($0, at: now) }
    }

    package func entry(_ identity: Cookie.Identity, site: String) -> Entry? {
        sites[site]?.entries.first { $0.cookie.identity == identity }
    }

    // MARK: Rules

    /// The unit for cookie limits and sharing: the registrable domain, or else the host.
    package static func site(of url: WebURL) -> String { String(url.registrableDomain ?? url.host) }

    package static func site(of cookie: Cookie) throws(CookieFault) -> String {
        // The domain must be in a URL's normalized form, or no request would match it.
        guard let url = try? WebURL("http://\(cookie.domain)/"), url.host == cookie.domain else {
            throw .foreignDomain
        }
        guard let domain = url.registrableDomain else {
            if cookie.includesSubdomains { throw .publicSuffix }
            return cookie.domain
        }
        return String(domain)
    }

    package static func isOver(_ cookie: Cookie, at now: WallClockInstant) -> Bool {
        cookie.expiresAt.map { $0 <= now } ?? false
    }

    /// Source: RFC 6265bis §5.1.3.
    private static func isHost(_ host: some StringProtocol, within domain: String) -> Bool {
        let (host, domain) = (host.utf8, domain.utf8)
        guard host.count >= domain.count, host.suffix(domain.count).elementsEqual(domain) else {
            return false
        }
        return host.count == domain.count || host.dropLast(domain.count).last == UInt8(ascii: ".")
    }

    /// Source: RFC 6265bis §5.1.4.
    private static func isPath(_ path: some StringProtocol, within folder: String) -> Bool {
        let (path, folder) = (path.utf8, folder.utf8)
        guard path.starts(with: folder) else { return false }
        return path.count == folder.count || folder.last == UInt8(ascii: "/")
            || path.dropFirst(folder.count).first == UInt8(ascii: "/")
    }

    /// Source: RFC 6265bis §5.1.4.
    private static func folder(of path: Substring) -> String {
        guard let slash = path.lastIndex(of: "/"), slash > path.startIndex else { return "/" }
        return String(path[..<slash])
    }

    /// Checks the `__Secure-` and `__Host-` prefixes, ignoring case. A nameless cookie's value must not start
    /// with either, since it would look like a prefixed name.
    ///
    /// Source: RFC 6265bis §5.7, steps 20 to 22.
    static func keepsPromise(_ cookie: Cookie, hasPath: Bool) -> Bool {
        func hasPrefix(_ text: String, _ prefix: String) -> Bool {
            text.utf8.count >= prefix.utf8.count
                && text.prefix(prefix.count).lowercased() == prefix
        }
        if cookie.name.isEmpty {
            return !hasPrefix(cookie.value, "__secure-") && !hasPrefix(cookie.value, "__host-")
        }
        if hasPrefix(cookie.name, "__secure-") { return cookie.isSecure }
        guard hasPrefix(cookie.name, "__host-") else { return true }
        return cookie.isSecure && !cookie.includesSubdomains && hasPath && cookie.path == "/"
    }

    /// Whether an insecure cookie would shadow a Secure one. Source: RFC 6265bis §5.7, step 16.
    private func shadowsSecure(_ cookie: Cookie, _ site: String) -> Bool {
        sites[site]?.entries.contains { entry in
            let other = entry.cookie
            return other.isSecure && other.name == cookie.name && Self.isPath(cookie.path, within: other.path)
                && (Self.isHost(cookie.domain, within: other.domain)
                    || Self.isHost(other.domain, within: cookie.domain))
        } ?? false
    }

    // MARK: Storage

    /// Adds a validated cookie to its site.
    package mutating func put(
        _ cookie: Cookie, _ name: String, at now: WallClockInstant, _ changes: inout [Cookie.Identity]
    ) {
        let identity = cookie.identity
        var site = sites.removeValue(forKey: name) ?? Site()
        defer { if !site.entries.isEmpty { sites[name] = site } }
        uses += 1
        site.usedAt = uses
        if let index = site.entries.firstIndex(where: { $0.cookie.identity == identity }) {
            let before = site.entries[index]
            if Self.isOver(cookie, at: now) {
                site.entries.remove(at: index)
                bytes -= before.bytes
                return changes.append(identity)
            }
            site.entries[index].cookie = cookie
            site.entries[index].usedAt = uses
            bytes += site.entries[index].bytes - before.bytes
            if before.cookie != cookie || before.cookie.sameSite != cookie.sameSite {
                changes.append(identity)
            }
            return
        }
        guard !Self.isOver(cookie, at: now) else { return }
        if site.entries.count >= limits.cookiesPerSite { evict(from: &site, at: now, &changes) }
        lastOrder += 1
        var entry = Entry(cookie: cookie, order: lastOrder)
        entry.usedAt = uses
        site.entries.append(entry)
        bytes += entry.bytes
        changes.append(identity)
        if bytes > limits.bytesMax { evictSites(&changes) }
    }

    /// Evicts the site's expired cookies, or else its least recently used one, preferring a non-Secure
    /// cookie.
    private mutating func evict(
        from site: inout Site, at now: WallClockInstant, _ changes: inout [Cookie.Identity]
    ) {
        let over = site.entries.filter { Self.isOver($0.cookie, at: now) }
        let victims =
            over.isEmpty
            ? site.entries.min {
                $0.cookie.isSecure != $1.cookie.isSecure ? $1.cookie.isSecure : $0.usedAt < $1.usedAt
            }.map { [$0] } ?? [] : over
        let orders = Set(victims.map(\.order))
        site.entries.removeAll { orders.contains($0.order) }
        for victim in victims {
            bytes -= victim.bytes
            changes.append(victim.cookie.identity)
        }
    }

    /// Evicts whole sites until an eighth of the limit is free, so that the sort runs rarely.
    private mutating func evictSites(_ changes: inout [Cookie.Identity]) {
        let wanted = limits.bytesMax / 8 * 7
        for (name, site) in sites.sorted(by: { $0.value.usedAt < $1.value.usedAt }) where bytes > wanted {
            sites[name] = nil
            for entry in site.entries {
                bytes -= entry.bytes
                changes.append(entry.cookie.identity)
            }
        }
    }
}
