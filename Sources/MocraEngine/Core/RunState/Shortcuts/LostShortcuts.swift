package import MocraFastPath
import Synchronization

/// The shortcuts that have failed, by registrable domain.
///
/// ```
/// meta row "lost_shortcuts/" | `WebURL.domainKey` (8 bytes): `Shortcut.rawValue`
/// ```
/// Isolation: any thread.
package final class LostShortcuts: Sendable {
    private static let prefix: String = "lost_shortcuts"
    private static let sitesMax: Int = 1 << 18

    private let sites: Mutex<[UInt64: Shortcut]> = Mutex([:])
    /// Those that any site has lost. It spares most crawls the lock.
    private let union: Atomic<UInt8> = Atomic(0)
    /// The URLs whose redirects have recently set a cookie.
    private let cookieSetters: SharedRecentTable<Bool> = SharedRecentTable(generationMax: 1 << 14)

    @inline(__always)
    package func contains(_ shortcut: Shortcut, at url: WebURL) -> Bool {
        union.load(ordering: .acquiring) & shortcut.rawValue != 0
            && !self[url.domainKey].isDisjoint(with: shortcut)
    }

    package subscript(site: UInt64) -> Shortcut { sites.withLock { $0[site] } ?? [] }

    package func insert(_ shortcuts: Shortcut, of site: UInt64) {
        sites.withLock {
            if $0.count < Self.sitesMax || $0[site] != nil { $0[site, default: []].formUnion(shortcuts) }
        }
        union.bitwiseOr(shortcuts.rawValue, ordering: .releasing)
    }

    /// For an in-memory run.
    package func removeAll() {
        union.store(0, ordering: .releasing)
        sites.withLock { $0 = [:] }
        cookieSetters.removeAll()
    }

    /// A loop of redirects in which a cookie was set needs no test: the next hop is the repeated request.
    func redirected(_ url: WebURL, after chain: [WebURL], to target: WebURL, setsCookie: Bool) {
        if setsCookie { cookieSetters.update(url.fingerprint.low, default: true) { _ in } }
        guard url == target || chain.contains(target), case let hops = chain + [url],
            hops.contains(where: { cookieSetters[$0.fingerprint.low] != nil })
        else { return }
        for hop in hops { insert(.cookies, of: hop.domainKey) }
    }

    package func restore(from store: any Store) throws(StoreError) {
        try store.scanMeta(Self.prefix) { key, value throws(RowError) in
            var reader = RowReader(value)
            insert(
                Shortcut(rawValue: try reader.byte()), of: key.suffix(8).reduce(0) { $0 << 8 | UInt64($1) })
            return true
        }
    }

    package func write(_ site: UInt64, _ batch: inout StoreBatch) {
        let lost = self[site]
        guard !lost.isEmpty else { return }
        var name = RowWriter()
        name.sortable(site)
        batch.put(.meta, Array("\(Self.prefix)/".utf8) + name.bytes, [lost.rawValue])
    }
}
