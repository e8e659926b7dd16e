import MocraFastPath

/// Knows the URLs that this run's sitemaps have listed. A link may have queued them first, with its note.
///
/// ```
/// meta "listed/" | URL's hash    empty
/// ```
///
/// Isolation: any thread.
struct SitemapEntries: Sendable {
    /// Bounds the commit of one sitemap, at several times the size that the protocol allows.
    private static let storedMax: Int = 1 << 18

    private let rows: SiteRows?
    /// For an in-memory run, and until a sitemap's commit is done.
    private let recent: SharedRecentTable<Bool> = SharedRecentTable(generationMax: 1 << 17)

    init(_ rows: SiteRows?) { self.rows = rows }

    func add(entriesOf attempt: Attempt) {
        var hashes: [UInt64] = []
        for requests in attempt.output.entrySlices {
            for request in requests where request.node == SitePage.key {
                let hash: UInt64 = request.url.canonicalView.fingerprint.low
                recent.update(hash, default: true) { _ in }
                if hashes.count < Self.storedMax { hashes.append(hash) }
            }
        }
        guard rows != nil, !hashes.isEmpty else { return }
        attempt.changes.append { [hashes] batch, _ in
            for hash in hashes { batch.put(.meta, Self.key(hash), [UInt8]()) }
        }
    }

    func contains(_ hash: UInt64) -> Bool {
        guard recent[hash] == nil else { return true }
        guard let store = rows?.store.rows else { return false }
        do throws(StoreError) {
            return try store.value(.meta, Self.key(hash)) != nil
        } catch {
            rows?.fail(error)
            return true
        }
    }

    private static func key(_ hash: UInt64) -> [UInt8] { Array("listed/\(hash)".utf8) }
}
