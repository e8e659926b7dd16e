import MocraFastPath
import Synchronization

/// The robots.txt responses that the runs of a process share, by URL. Origins that redirect to one file
/// share it too.
///
/// One run fetches a file while the others wait. Failures are not shared: the next waiting run fetches the
/// file itself, under its own retry policy. Each redirect is a fetch of its own, so no run depends on another
/// run's queue.
///
/// Isolation: any thread.
package final class RobotsCache: Sendable {
    /// Everything about a run that can change the response or the rules parsed from it. Runs share responses
    /// only within a scope.
    package final class Scope: Hashable, Sendable {
        /// Includes the user agent, and with it the product token.
        private let settings: LoopPool.Settings
        private let proxyPool: Int?
        private let isSigned: Bool
        private let run: RunIdentifier?

        /// - Parameter run: Set for a run whose archive needs the responses. Only its own engines share them.
        init(
            _ settings: LoopPool.Settings, proxyPool: ProxyPool?, isSigned: Bool = false,
            onlyFor run: RunIdentifier? = nil
        ) {
            self.run = run
            (self.settings, self.isSigned) = (settings, isSigned)
            self.proxyPool = proxyPool?.id
        }

        var userAgent: String { settings.fetch.userAgent }

        package static func == (left: Scope, right: Scope) -> Bool {
            left === right
                || (left.proxyPool == right.proxyPool && left.isSigned == right.isSigned
                    && left.run == right.run
                    && left.settings == right.settings)
        }

        package func hash(into hasher: inout Hasher) {
            hasher.combine(proxyPool)
            hasher.combine(run)
            hasher.combine(settings.fetch.userAgent)
        }
    }

    /// One request on the way to an origin's robots.txt.
    struct Key: Hashable, Sendable {
        fileprivate let scope: Scope
        fileprivate let url: String
        fileprivate let usesSearchDomains: Bool
        /// The `Cookie` header of the request, if it has one.
        fileprivate let cookies: String?

        init(_ ticket: RobotsTicket, scope: Scope, usesSearchDomains: Bool) {
            (self.scope, self.usesSearchDomains) = (scope, usesSearchDomains)
            (url, cookies) = (ticket.url.href, ticket.cookieHeader)
        }

        fileprivate init(_ entry: Entry, scope: Scope) {
            self.scope = scope
            url = entry.home
            usesSearchDomains = entry.usesSearchDomains
            cookies = nil
        }
    }

    /// A response that other runs may use.
    enum Response: Sendable {
        /// The origin's rules, and how long the response's headers say that they are fresh.
        case rules(RobotsRules, freshMs: Int?)
        /// With the cookies for the next request to the same origin.
        case redirect(to: WebURL, cookies: [String: String])
    }

    /// An origin's final response.
    struct Entry {
        let home: String
        let usesSearchDomains: Bool
        let rules: RobotsRules
        let freshMs: Int?
        let receivedAt: LoopInstant
    }

    enum Lookup: Sendable {
        case hit(Response, ageMs: Int)
        /// The caller fetches the file, and must then call `finish`.
        case miss
        case cancelled
    }

    /// One run's access to the cache.
    package struct Client: Sendable {
        let cache: RobotsCache
        package let scope: Scope
    }

    private struct State {
        var responses: LRUCache<Key, (response: Response, receivedAt: LoopInstant)>
        /// The fetches in flight, each with the runs that wait for it, oldest first.
        var fetches: [Key: [TaskWaiter<Lookup>]] = [:]

        mutating func hit(_ key: Key, ttlMs: Int, at now: LoopInstant) -> Lookup? {
            guard let (response, receivedAt) = responses.value(for: key) else { return nil }
            let ageMs = max(0, receivedAt.milliseconds(to: now))
            return ageMs < response.lifetimeMs(ttlMs: ttlMs) ? .hit(response, ageMs: ageMs) : nil
        }
    }

    private let state: Mutex<State>

    init(bytesMax: Int = 32 << 20) { state = Mutex(State(responses: LRUCache(bytesMax: bytesMax))) }

    /// Returns a response that is fresh for a run with this TTL. Waits while another run fetches it.
    func lookup(_ key: Key, ttlMs: Int, at now: LoopInstant) async -> Lookup {
        await TaskWaiter<Lookup>.suspend { waiter in
            state.withLock { state -> Lookup? in
                if Task.isCancelled { return .cancelled }
                if let hit = state.hit(key, ttlMs: ttlMs, at: now) { return hit }
                guard state.fetches[key] != nil else {
                    state.fetches[key] = []
                    return .miss
                }
                state.fetches[key]?.append(waiter)
                return nil
            }
        } onCancel: { ticket in
            state.withLock { state in
                let index = state.fetches[key]?.firstIndex { $0.ticket == ticket }
                return index.flatMap { state.fetches[key]?.remove(at: $0) }
            }?.resume(returning: .cancelled)
        }
    }

    /// Ends the fetch that followed a miss. Without a response, the first waiting run takes it over.
    func finish(_ key: Key, with response: Response?, at now: LoopInstant) {
        let waiters = state.withLock { state -> [TaskWaiter<Lookup>] in
            var waiters = state.fetches.removeValue(forKey: key) ?? []
            guard let response else {
                guard !waiters.isEmpty else { return [] }
                let successor = waiters.removeFirst()
                state.fetches[key] = waiters
                return [successor]
            }
            state.responses.insert((response, now), for: key, bytes: Self.bytes(key, response))
            return waiters
        }
        for waiter in waiters { waiter.resume(returning: response.map { .hit($0, ageMs: 0) } ?? .miss) }
    }

    /// The scope's cached rules for the wanted origins, most recently used first, up to `bytesMax`.
    func entries(in scope: Scope, bytesMax: Int, where isWanted: (_ home: String) -> Bool) -> [Entry] {
        var (entries, bytes): ([Entry], Int) = ([], 0)
        for (key, value) in state.withLock({ $0.responses.newestFirst }) where key.scope == scope {
            guard case .rules(let rules, let freshMs) = value.response, key.cookies == nil, isWanted(key.url)
            else { continue }
            bytes += Self.bytes(key, value.response)
            guard bytes <= bytesMax else { break }
            entries.append(
                Entry(
                    home: key.url, usesSearchDomains: key.usesSearchDomains, rules: rules, freshMs: freshMs,
                    receivedAt: value.receivedAt))
        }
        return entries
    }

    /// Stores an origin's rules that came from another URL or process, unless it has later ones.
    func add(_ entry: Entry, in scope: Scope) {
        let (key, response) = (Key(entry, scope: scope), Response.rules(entry.rules, freshMs: entry.freshMs))
        state.withLock { state in
            if let own = state.responses.value(for: key), case .rules = own.response,
                own.receivedAt >= entry.receivedAt
            {
                return
            }
            state.responses.insert((response, entry.receivedAt), for: key, bytes: Self.bytes(key, response))
        }
    }

    /// An entry's estimated memory. The fixed part covers the table entry, and a scope that only it retains.
    private static func bytes(_ key: Key, _ response: Response) -> Int {
        1_024 + key.url.utf8.count + (key.cookies?.utf8.count ?? 0) + response.bytes
    }

    /// Drops the cached responses. Fetches in flight continue.
    func removeAll() {
        state.withLock { $0.responses = LRUCache(bytesMax: $0.responses.bytesMax) }
    }
}

extension RobotsCache.Response {
    /// A redirect only has to last until its target is fetched, and its cookies may soon expire.
    private static let redirectLifetimeMs = 60_000

    fileprivate func lifetimeMs(ttlMs: Int) -> Int {
        switch self {
        case .rules(_, let freshMs): RobotsMemory.lifetimeMs(freshMs: freshMs, ttlMs: ttlMs)
        case .redirect: min(ttlMs, Self.redirectLifetimeMs)
        }
    }

    fileprivate var bytes: Int {
        switch self {
        case .rules(let rules, _):
            rules.sitemaps.reduce(rules.patterns.count + 16 * rules.rules.count) { $0 + 48 + $1.utf8.count }
        case .redirect(let url, let cookies):
            cookies.reduce(url.href.utf8.count) { $0 + 96 + $1.key.utf8.count + $1.value.utf8.count }
        }
    }
}
