package import MocraFastPath
import Synchronization

/// The usage preferences in the robots.txt and tdmrep.json files that a process has read, by URL.
///
/// Isolation: any thread.
package final class UsageFileCache: Sendable {
    package enum File: Sendable {
        case robots, tdmRep

        package var path: String { self == .robots ? "/robots.txt" : "/.well-known/tdmrep.json" }
    }

    /// One request on the way to an origin's file.
    package struct Key: Hashable, Sendable {
        package let scope: RobotsCache.Scope
        package let file: File
        package let url: WebURL

        package init(scope: RobotsCache.Scope, file: File, url: WebURL) {
            self.scope = scope
            self.file = file
            self.url = url
        }
    }

    package enum Entry: Sendable {
        case rules(UsageRules)
        /// With the cookies that it sets, as in `RobotsTicket`.
        case redirect(to: WebURL, cookies: [String: String])
        /// A redirect leads here, and the response has yet to arrive.
        case expected
    }

    /// A fetch in flight. A page that holds its host's slot must not wait for a fetch that needs one.
    package struct Claim: Hashable, Sendable {
        package let key: Key
        package let hasSlot: Bool

        package init(key: Key, hasSlot: Bool) {
            self.key = key
            self.hasSlot = hasSlot
        }
    }

    private typealias Entries = LRUCache<Key, (entry: Entry, receivedAt: LoopInstant, freshMs: Int?)>

    private static let bytesMax: Int = 64 << 20

    /// Nil until the first file.
    private let entries = Mutex<Entries?>(nil)
    private let claims = Mutex<Set<Claim>>([])

    package init() {}

    /// The entry, if it is fresh for a run with this TTL.
    package func entry(for key: Key, ttlMs: Int) -> Entry? {
        guard let known = entries.withLock({ $0?.value(for: key) }) else { return nil }
        let lifetimeMs = RobotsMemory.lifetimeMs(freshMs: known.freshMs, ttlMs: ttlMs)
        return known.receivedAt.milliseconds(to: .now()) < lifetimeMs ? known.entry : nil
    }

    package func store(_ entry: Entry, for key: Key, freshMs: Int?) {
        var bytes = 384 + key.url.href.utf8.count
        switch entry {
        case .rules(let rules): bytes += rules.bytes
        case .redirect(let target, let cookies): bytes += target.href.utf8.count + 2_048 * cookies.count
        case .expected: break
        }
        entries.withLock { [bytes] entries in
            if entries == nil { entries = Entries(bytesMax: Self.bytesMax) }
            entries?.insert((entry, .now(), freshMs), for: key, bytes: bytes)
        }
    }

    /// False if another task has the claim. Otherwise the caller must `release` it.
    package func take(_ claim: Claim) -> Bool { claims.withLock { $0.insert(claim).inserted } }

    package func release(_ claim: Claim) { _ = claims.withLock { $0.remove(claim) } }

    func removeAll() { entries.withLock { $0 = nil } }
}
