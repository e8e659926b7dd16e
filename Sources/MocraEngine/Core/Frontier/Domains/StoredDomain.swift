import MocraFastPath

/// The persistent state of a registrable domain that has had a page, in table `meta`.
///
/// ```
/// "domain/" | name | a space and the partition (2 bytes), except for partition 0
///     : pages (8 bytes) | in a crawl with weights, `DomainStanding.words` (40 bytes)
/// ```
///
/// Partitions write in no common order, so each has its own row, and the one with the most pages counts.
package struct StoredDomain: Sendable {
    package static let prefix: String = "domain"
    /// It sorts before every byte of a name, so a domain's rows are adjacent.
    private static let separator: UInt8 = 0x20

    package var pages: Int
    var standing: DomainStanding?

    static func key(_ domain: String) -> [UInt8] { Array("\(prefix)/\(domain)".utf8) }

    package static func name(inKey key: [UInt8]) -> String {
        String(decoding: key.dropFirst(prefix.utf8.count + 1).prefix { $0 != separator }, as: UTF8.self)
    }

    func put(at domainKey: [UInt8], partition: Int = 0, _ batch: inout StoreBatch) {
        let number = UInt16(partition)
        let key =
            partition == 0
            ? domainKey : domainKey + [Self.separator, UInt8(number >> 8), UInt8(truncatingIfNeeded: number)]
        let own = standing?.words ?? [0, 0, 0, 0, 0]
        let words = [6 of UInt64] { ($0 == 0 ? UInt64(pages) : own[$0 - 1]).bigEndian }
        unsafe batch.put(.meta, key.span.bytes, words.span.bytes.extracting(first: standing == nil ? 8 : 48))
    }
}

extension StoredDomain {
    package init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        pages = Int(Int32(clamping: try reader.sortable64()))
        guard !reader.isAtEnd else { return }
        var words: [5 of UInt64] = [0, 0, 0, 0, 0]
        for index in 0..<5 { words[index] = try reader.sortable64() }
        standing = DomainStanding(words: words)
    }

    /// Nil if the domain has no row.
    init?(_ domain: String, in store: any Store) throws(StoreError) {
        let key = Self.key(domain)
        var latest: StoredDomain?
        try store.scan(.meta, from: key, below: key + [Self.separator + 1], reversed: false) {
            _, value throws(StoreError) in
            do throws(RowError) {
                let row = try StoredDomain(value)
                if row.pages >= latest?.pages ?? 0 { latest = row }
                return true
            } catch {
                throw .corrupt(path: store.path, reason: "meta row \"\(Self.prefix)\": \(error)")
            }
        }
        guard let latest else { return nil }
        self = latest
    }
}
