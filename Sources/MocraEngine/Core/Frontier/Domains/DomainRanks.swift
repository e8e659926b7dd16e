import Glibc
package import MocraFastPath

/// The ranks that a seed list gives its domains, where 1 is the most important. Memory: 8 bytes per domain.
///
/// ```
/// meta row "ranks/" | number (8 bytes): entries of 8 bytes, in ascending order
/// ```
package struct DomainRanks: Sendable, Equatable {
    /// A worse rank would hardly change a domain's weight.
    private static let rankMax: Int = 2_000_000
    private static let rankMask: UInt64 = 1 << 24 - 1
    private static let prefix: String = "ranks"
    private static let rowEntries: Int = 8_192

    /// The upper 40 bits of a domain's key, and its rank.
    private var entries: [UInt64] = []
    private var worstRank: Int = 0

    package init() {}

    /// The ranks of several lists. Nil without any.
    init?(merging lists: [DomainRanks]) {
        guard let first = lists.first else { return nil }
        self = first
        for entry in lists.dropFirst().flatMap(\.entries) { append(entry) }
        if lists.count > 1 { sort() }
    }

    package var isEmpty: Bool { entries.isEmpty }

    /// Records a seed's rank. A domain gets the best rank of its URLs. Call `sort` after the last seed.
    package mutating func add(_ url: WebURL, rank: Int) {
        guard rank <= Self.rankMax, entries.count < 2 * Self.rankMax else { return }
        append(url.domainKey & ~Self.rankMask | UInt64(max(1, rank)))
    }

    package mutating func sort() { entries.sort() }

    /// The domain's initial weight: 1 if it has no rank, and up to 1,000 for the best ranks.
    func weight(of domain: UInt64) -> Float {
        let key = domain & ~Self.rankMask
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            if entries[middle] < key { low = middle + 1 } else { high = middle }
        }
        guard low < entries.count, entries[low] & ~Self.rankMask == key else { return 1 }
        return min(1_000, powf(Float(worstRank) / Float(max(1, entries[low] & Self.rankMask)), 0.7))
    }

    private mutating func append(_ entry: UInt64) {
        entries.append(entry)
        worstRank = max(worstRank, Int(entry & Self.rankMask))
    }

    // MARK: Storage

    /// Reads `encoded`.
    package init(encoded: [UInt8]) throws(RowError) {
        var reader = RowReader(unsafe encoded.span.bytes)
        while !reader.isAtEnd { append(try reader.sortable64()) }
    }

    package var encoded: [UInt8] {
        var row = RowWriter(capacity: 8 * entries.count)
        for entry in entries { row.sortable(entry) }
        return row.bytes
    }

    /// The meta row with the `digest` of the ranks that the modules had at the last start.
    static let digestKey: [UInt8] = Array("rank_digest".utf8)

    var digest: [UInt8] {
        var writer = RowWriter(capacity: 8)
        writer.sortable(URLFingerprint(encoded.span).low)
        return writer.bytes
    }

    /// Nil if the run has no ranks.
    package init?(in store: any Store) throws(StoreError) {
        var stored = DomainRanks()
        try store.scanMeta(Self.prefix) { _, value throws(RowError) in
            var reader = RowReader(value)
            while !reader.isAtEnd { stored.append(try reader.sortable64()) }
            return true
        }
        guard !stored.isEmpty else { return nil }
        self = stored
    }

    /// Replaces the stored ranks.
    func put(_ batch: inout StoreBatch) {
        let start = Array("\(Self.prefix)/".utf8)
        batch.deleteRange(.meta, from: start, below: Array("\(Self.prefix)0".utf8))
        for first in stride(from: 0, to: entries.count, by: Self.rowEntries) {
            var (number, row) = (RowWriter(), RowWriter(capacity: 8 * Self.rowEntries))
            number.sortable(UInt64(first))
            for entry in entries[first...].prefix(Self.rowEntries) { row.sortable(entry) }
            batch.put(.meta, start + number.bytes, row.bytes)
        }
    }
}
