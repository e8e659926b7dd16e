import MocraFastPath

/// Knows the URLs that this run's sitemaps have listed. A link may have queued them first, with its note.
///
/// ```
/// meta "listed/" | URL's hash    empty
/// ```
///
/// Isolation: the lane that owns it.
struct SitemapEntries {
    /// Bounds the commit of one sitemap, at several times the size that the protocol allows.
    private static let storedMax: Int = 1 << 18

    private let context: FeatureContext
    /// For an in-memory run, and until a sitemap's commit is done.
    private var recent: RecentTable<Bool> = RecentTable(generationMax: 1 << 17)

    init(_ context: FeatureContext) { self.context = context }

    mutating func add(entriesOf attempt: Attempt) {
        var hashes: [UInt64] = []
        for requests in attempt.output.entrySlices {
            for request in requests where request.node == SitePage.key {
                let hash: UInt64 = request.url.canonicalView.fingerprint.low
                recent.update(hash, default: true) { _ in }
                if hashes.count < Self.storedMax { hashes.append(hash) }
            }
        }
        guard context.store != nil, !hashes.isEmpty else { return }
        attempt.changes.append { [hashes] batch, _ in
            for hash in hashes { batch.put(.meta, Self.key(hash), [UInt8]()) }
        }
    }

    func contains(_ hash: UInt64) -> Bool {
        guard recent[hash] == nil else { return true }
        guard let store = context.store?.rows else { return false }
        do throws(StoreError) {
            return try store.value(.meta, Self.key(hash)) != nil
        } catch {
            context.fail(.store(error))
            return true
        }
    }

    private static func key(_ hash: UInt64) -> [UInt8] { Array("listed/\(hash)".utf8) }
}
