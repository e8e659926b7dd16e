import MocraFastPath

/// The persistent state of a registrable domain that has had a page, in table `meta`.
///
/// ```
/// "domain/" | name: pages (8 bytes) | in a crawl with weights, `DomainStanding.words` (40 bytes)
/// ```
struct StoredDomain: Sendable {
    static let prefix: String = "domain"

    var pages: Int
    var standing: DomainStanding?

    static func key(_ domain: String) -> [UInt8] { Array("\(prefix)/\(domain)".utf8) }

    /// Allocates nothing, because every page writes a row.
    func put(at key: [UInt8], _ batch: inout StoreBatch) {
        let own = standing?.words ?? [0, 0, 0, 0, 0]
        let words = [6 of UInt64] { ($0 == 0 ? UInt64(pages) : own[$0 - 1]).bigEndian }
        unsafe batch.put(.meta, key.span.bytes, words.span.bytes.extracting(first: standing == nil ? 8 : 48))
    }
}

extension StoredDomain {
    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        pages = Int(Int32(clamping: try reader.sortable64()))
        guard !reader.isAtEnd else { return }
        var words: [5 of UInt64] = [0, 0, 0, 0, 0]
        for index in 0..<5 { words[index] = try reader.sortable64() }
        standing = DomainStanding(words: words)
    }

    /// Nil if the domain has no row.
    init?(_ domain: String, in store: any Store) throws(StoreError) {
        guard let value = try store.value(.meta, Self.key(domain)) else { return nil }
        do throws(RowError) {
            self = unsafe try StoredDomain(value.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"\(Self.prefix)\": \(error)")
        }
    }
}
