import MocraFastPath
import Synchronization

/// The `ShortcutMachine` of each site that has set a cookie, or whose links were changed. Memory caches the
/// rows of the sites that were visited last.
///
/// ```
/// meta row "shortcuts/" | `WebURL.domainKey` (8 bytes): `ShortcutMachine.encoded`
/// ```
/// Isolation: any thread.
final class SiteExperiments: Sendable {
    private static let prefix: String = "shortcuts"

    private let machines: SharedRecentTable<ShortcutMachine> = SharedRecentTable(generationMax: 1 << 12)
    private let modules: [CompiledModule]
    private let store: FeatureStore?
    /// Whether an earlier process has left rows.
    private let isResumed: Bool
    private let hasMachines: Atomic<Bool> = Atomic(false)

    init(_ modules: [CompiledModule], _ store: FeatureStore?) throws(StoreError) {
        self.modules = modules
        self.store = store
        var hasRows = false
        try store?.rows.scanMeta(Self.prefix) { _, _ in
            hasRows = true
            return false
        }
        isResumed = hasRows
    }

    /// The key of the URL's site, if that has a machine or may have a row.
    @inline(__always)
    func site(of url: WebURL) -> UInt64? {
        guard isResumed || hasMachines.load(ordering: .relaxed) else { return nil }
        let site = url.domainKey
        return isResumed || machines[site] != nil ? site : nil
    }

    func update<Result: Sendable>(_ site: UInt64, _ change: @Sendable (inout ShortcutMachine) -> Result)
        -> Result
    {
        if !hasMachines.load(ordering: .relaxed) { hasMachines.store(true, ordering: .relaxed) }
        return machines.update(site, default: stored(site) ?? ShortcutMachine(), change)
    }

    /// For an in-memory run.
    func removeAll() { if hasMachines.exchange(false, ordering: .relaxed) { machines.removeAll() } }

    /// Writes the site's current state, so that the last of several commits leaves the newest.
    func write(_ site: UInt64, _ batch: inout StoreBatch) {
        if let machine = machines[site] { batch.put(.meta, Self.key(site), machine.encoded(modules)) }
    }

    /// The crawl learns again what an unreadable row would have told it.
    private func stored(_ site: UInt64) -> ShortcutMachine? {
        guard isResumed, let row = try? store?.rows.value(.meta, Self.key(site)) else { return nil }
        return unsafe try? ShortcutMachine(row.span.bytes, modules)
    }

    private static func key(_ site: UInt64) -> [UInt8] {
        var name = RowWriter()
        name.sortable(site)
        return Array("\(prefix)/".utf8) + name.bytes
    }
}
