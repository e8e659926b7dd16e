import MocraFastPath
import Synchronization

/// The cookie jars of a run, one per module and session. All lanes share them, because one site's hosts may
/// be on different lanes.
///
/// Each jar is striped by site, so that lanes rarely contend for a lock. In a persistent run, a response's
/// changes are committed with its page.
///
/// Isolation: any thread.
package final class SessionCookies: Sendable {
    /// Identifies a jar.
    struct Session: Sendable, Hashable {
        /// The index of the module among the registered ones.
        var module: Int
        /// Empty for the default session.
        var name = ""
    }

    private final class Part: Sendable {
        let jars = Mutex<[Session: CookieJar]>([:])
    }

    private static let partCount = 16
    /// About 500 cookies.
    private static let smallJarBytesMax: Int = 128 << 10

    let moduleNames: [String]
    /// By module, whether its requests have a session.
    package let isUsed: [Bool]
    /// The modules that neither have a session nor rule one out. They get one where a site needs it.
    let undecided: Set<Int>
    let lostShortcuts: LostShortcuts = LostShortcuts()
    private let limits: CookieJar.Limits
    private let parts: [Part]

    /// - Parameter limits: Of each jar.
    init(
        moduleNames: [String], isUsed: [Bool], undecided: Set<Int> = [],
        limits: CookieJar.Limits = CookieJar.Limits()
    ) {
        self.moduleNames = moduleNames
        self.isUsed = isUsed
        self.undecided = undecided
        var share = limits
        share.bytesMax = limits.bytesMax / Self.partCount
        self.limits = share
        parts = (0..<Self.partCount).map { _ in Part() }
    }

    // MARK: Requests and responses

    /// Whether a module stores and sends cookies for a URL.
    func applies(to url: WebURL, module: Int) -> Bool {
        isUsed[module] || lostShortcuts.contains(.cookies, at: url) && undecided.contains(module)
    }

    /// The Cookie header for a request; nil if no cookie matches.
    func field(for url: WebURL, of session: Session, at now: WallClockInstant) -> String? {
        let site = CookieJar.site(of: url)
        return part(of: site).jars.withLock { $0[session]?.field(for: url, site: site, at: now) }
    }

    /// Stores a response's Set-Cookie headers, except those that a browser would reject. Returns nil if
    /// nothing changed.
    func take(
        _ fields: [String], from url: WebURL, of session: Session, at now: WallClockInstant
    ) -> CookieChanges? {
        let site = CookieJar.site(of: url)
        let changes = part(of: site).jars.withLock { jars in
            var changes: [Cookie.Identity] = []
            for field in fields {
                // An invalid cookie is ignored.
                try? jars[session, default: CookieJar(limits: limits)]
                    .set(field, from: url, site: site, at: now, &changes)
            }
            return changes
        }
        return changes.isEmpty ? nil : CookieChanges(cookies: self, session: session, changed: changes)
    }

    /// The sessions of a module that have cookies.
    func names(module: Int) -> Set<String> {
        Set(
            parts.flatMap { part in part.jars.withLock { $0.keys.filter { $0.module == module }.map(\.name) }
            })
    }

    /// All cookies of a session that have not expired.
    func cookies(of session: Session, at now: WallClockInstant) -> [Cookie] {
        parts.flatMap { part in part.jars.withLock { $0[session]?.cookies(at: now) ?? [] } }
    }

    /// All cookies of a small jar. Of a large one, those of `sites`, so that a page's cost stays bounded.
    func cookies(of session: Session, atLeastFor sites: Set<String>, at now: WallClockInstant) -> [Cookie] {
        let bytes = parts.reduce(0) { sum, part in sum + part.jars.withLock { $0[session]?.bytes ?? 0 } }
        guard bytes > Self.smallJarBytesMax else { return cookies(of: session, at: now) }
        return sites.flatMap { site in
            part(of: site).jars.withLock { $0[session]?.cookies(ofSite: site, at: now) ?? [] }
        }
    }

    /// Stores cookies, and returns what they and `earlier`, of the same session, have changed.
    func put(_ cookies: [Cookie], in session: Session, after earlier: CookieChanges?) -> CookieChanges? {
        var changes = earlier?.changed ?? []
        for cookie in cookies { put(cookie, in: session, at: .now(), &changes) }
        return changes.isEmpty ? nil : CookieChanges(cookies: self, session: session, changed: changes)
    }

    private func part(of site: String) -> Part {
        parts[KeyLayout.lane(ofHost: site[...], count: parts.count)]
    }

    /// Stores a cookie that has passed validation.
    func put(
        _ cookie: Cookie, in session: Session, at now: WallClockInstant, _ changes: inout [Cookie.Identity]
    ) {
        guard let site = try? CookieJar.site(of: cookie) else { return }
        part(of: site).jars.withLock {
            $0[session, default: CookieJar(limits: limits)].put(cookie, site, at: now, &changes)
        }
    }

    /// Gives a session its initial cookies, unless it already has some.
    func begin(_ session: Session, with cookies: [Cookie], at now: WallClockInstant) {
        guard !cookies.isEmpty, self.cookies(of: session, at: now).isEmpty else { return }
        var changes: [Cookie.Identity] = []
        for cookie in cookies { put(cookie, in: session, at: now, &changes) }
    }

    /// Empties the jars of an in-memory run.
    package func forgetAll() { for part in parts { part.jars.withLock { $0 = [:] } } }

    /// Drops the jar of a session; nil when it was empty.
    func forget(_ session: Session) -> CookieChanges? {
        let now = WallClockInstant.now()
        let cookies = parts.flatMap { part in
            part.jars.withLock { $0.removeValue(forKey: session)?.cookies(at: now) ?? [] }
        }
        guard !cookies.isEmpty else { return nil }
        return CookieChanges(cookies: self, session: session, changed: cookies.map(\.identity))
    }

    /// Restores a stored cookie.
    func restore(_ row: CookieRow, module: Int) {
        if undecided.contains(module) { lostShortcuts.insert(.cookies, of: row.site[...].stableHash) }
        part(of: row.site).jars.withLock {
            $0[Session(module: module, name: row.session), default: CookieJar(limits: limits)]
                .restore(row.entry, site: row.site)
        }
    }

    /// Restores a cookie's SameSite row. Call it after `restore`.
    func restoreSameSite(_ row: CookieRow, module: Int) {
        guard let sameSite = Cookie.SameSite(rawValue: row.entry.cookie.value) else { return }
        part(of: row.site).jars.withLock {
            $0[Session(module: module, name: row.session)]?
                .restore(sameSite, of: row.entry.cookie.identity, site: row.site)
        }
    }

    /// Writes the current values of these cookies, which may be newer than the caller's change. The author of
    /// a newer change writes after this, so the store ends up current.
    func write(_ changed: [Cookie.Identity], of session: Session, _ batch: inout StoreBatch) {
        for identity in changed {
            guard let site = try? CookieJar.site(of: Cookie("", "", domain: identity.domain)) else {
                continue
            }
            let key = CookieRow.key(moduleNames[session.module], session.name, site, identity)
            let entry = part(of: site).jars.withLock { $0[session]?.entry(identity, site: site) }
            if let entry {
                batch.put(.cookies, key, CookieRow.value(entry))
            } else {
                batch.delete(.cookies, key)
            }
            let second = CookieRow.key(
                CookieRow.sameSitePrefix + moduleNames[session.module], session.name, site, identity)
            if var entry, entry.cookie.sameSite != .lax {
                entry.cookie.value = entry.cookie.sameSite.rawValue
                batch.put(.cookies, second, CookieRow.value(entry))
            } else {
                batch.delete(.cookies, second)
            }
        }
    }
}

/// The cookies that a response changed, to be written in its page's commit.
package final class CookieChanges: Sendable, Equatable {
    private let cookies: SessionCookies
    private let session: SessionCookies.Session
    fileprivate let changed: [Cookie.Identity]

    fileprivate init(cookies: SessionCookies, session: SessionCookies.Session, changed: [Cookie.Identity]) {
        self.cookies = cookies
        self.session = session
        self.changed = changed
    }

    package static func == (left: CookieChanges, right: CookieChanges) -> Bool { left === right }

    func write(_ batch: inout StoreBatch) { cookies.write(changed, of: session, &batch) }
}
