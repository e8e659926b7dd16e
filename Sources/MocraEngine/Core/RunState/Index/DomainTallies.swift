import MocraFastPath

/// One partition's counts and votes for a registrable domain, whose hosts may be in several partitions.
///
/// ```
/// "~d" | name | a space | partition (4 bytes): queued | deferred | pages | `DomainStanding.words`, if any
/// "~t" | `DomainOrder` (1 byte) | leading zero bits of its value (1 byte) | the rest of that key: empty
/// ```
struct DomainTally: Sendable {
    /// A smaller value has no "~t" row.
    static let listedMin: Int = 8

    /// These two are shares, and can be negative.
    var queued: Int = 0
    var deferred: Int = 0
    /// The domain's total, as of this partition's last page.
    var pages: Int = 0
    var standing: DomainStanding?

    var isEmpty: Bool { queued == 0 && deferred == 0 && pages == 0 }

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: 64)
        writer.share(queued)
        writer.share(deferred)
        writer.share(pages)
        if let words = standing?.words { for index in words.indices { writer.sortable(words[index]) } }
        return writer.bytes
    }

    /// Its position among the "~t" rows, if it has one.
    func level(_ order: DomainOrder) -> UInt8? {
        let value: Int =
            switch order {
            case .pages: pages
            case .weight: isEmpty ? 0 : Int(standing?.weight ?? 0)
            case .queued: queued
            case .deferred: deferred
            }
        return value < Self.listedMin ? nil : UInt8(value.leadingZeroBitCount)
    }

    static func name(inKey key: RawSpan) -> String {
        unsafe key.withUnsafeBytes { unsafe String(decoding: $0.dropLast(5), as: UTF8.self) }
    }
}

extension DomainTally {
    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        queued = try reader.share()
        deferred = try reader.share()
        pages = try reader.share()
        guard !reader.isAtEnd else { return }
        var words: [5 of UInt64] = [0, 0, 0, 0, 0]
        for index in words.indices { words[index] = try reader.sortable64() }
        standing = DomainStanding(words: words)
    }

    /// Visits the sums of the domains' rows by name, until `visit` returns false.
    ///
    /// - Parameter domain: Nil for all.
    static func scan(_ domain: String?, in store: any Store, _ visit: (String, DomainTally) -> Bool)
        throws(StoreError)
    {
        let start = domain.map { IndexRow.domain.key() + "\($0) ".utf8 }
        var last: (name: String, sum: DomainTally)?
        try IndexRow.domain.scan(store, from: start, below: start.map { $0 + [0xFF] }) {
            key, value throws(RowError) in
            let name = Self.name(inKey: key)
            var row = try DomainTally(value)
            if let (earlier, sum) = last.take() {
                if earlier == name {
                    row.add(sum)
                } else if !sum.isEmpty, !visit(earlier, sum) {
                    return false
                }
            }
            last = (name, row)
            return true
        }
        if let (name, sum) = last, !sum.isEmpty { _ = visit(name, sum) }
    }

    mutating func add(_ other: DomainTally) {
        queued += other.queued
        deferred += other.deferred
        pages = max(pages, other.pages)
        guard let theirs = other.standing else { return }
        if standing?.merge(theirs) == nil { standing = theirs }
    }
}

/// Changes a partition's `DomainTally` rows, and keeps the run's weights in step with them.
///
/// Isolation: the partition's store thread.
final class DomainTallies {
    private final class Entry {
        let key: UInt64
        /// The end of its rows' keys.
        let name: [UInt8]
        var written: DomainTally = DomainTally()
        var row: DomainTally = DomainTally()
        var isChanged: Bool = false

        init(_ domain: String, partition: Int) {
            var writer = RowWriter(capacity: 48)
            for byte in domain.utf8 { writer.byte(byte) }
            writer.byte(UInt8(ascii: " "))
            writer.sortable(UInt32(partition))
            name = writer.bytes
            key = domain[...].stableHash
        }
    }

    private static let orders: [DomainOrder] = DomainOrder.allCases

    let weights: DomainWeights?
    private let store: any Store
    private let partition: Int
    private let hasOtherPartitions: Bool
    private var cache: RowCache<Entry> = RowCache()
    private var changed: [Entry] = []

    init(_ store: any Store, _ weights: DomainWeights?, partition: Int, hasOtherPartitions: Bool) {
        self.store = store
        self.weights = weights
        self.partition = partition
        self.hasOtherPartitions = hasOtherPartitions
    }

    /// Changes a domain's row. It is written with the domain's latest votes.
    func update(_ domain: String, _ change: (inout DomainTally) -> Void) throws(StoreError) {
        let entry = try entry(domain)
        change(&entry.row)
        if !exchange(&entry.isChanged, with: true) { changed.append(entry) }
    }

    /// The domain's bucket in the `WaitingOrder`.
    func bucket(of domain: String) throws(StoreError) -> UInt8 {
        guard weights != nil, let standing = standing(of: try entry(domain)) else { return 0 }
        return WaitingOrder.bucket(rank: standing.rank)
    }

    func flush(_ batch: inout StoreBatch) {
        for entry in changed {
            entry.isChanged = false
            entry.row.standing = standing(of: entry)
            let (old, new) = (exchange(&entry.written, with: entry.row), entry.row)
            let key = IndexRow.domain.key() + entry.name
            if !new.isEmpty {
                batch.put(.meta, key, new.bytes)
            } else if !old.isEmpty {
                batch.delete(.meta, key)
            }
            for order in Self.orders where old.level(order) != new.level(order) {
                if let level = old.level(order) { batch.delete(.meta, order.key + [level] + entry.name) }
                if let level = new.level(order) { batch.put(.meta, order.key + [level] + entry.name, []) }
            }
        }
        changed.removeAll(keepingCapacity: true)
        cache.trim(batch)
    }

    private func standing(of entry: Entry) -> DomainStanding? {
        guard let stored = entry.row.standing else { return weights?[entry.key] }
        return weights?.restore(stored, of: entry.key) ?? stored
    }

    private func entry(_ domain: String) throws(StoreError) -> Entry {
        if let known = cache.row(domain[...].stableHash) { return known }
        let entry = Entry(domain, partition: partition)
        let stored = try IndexRow.read(IndexRow.domain.key() + entry.name, in: store) {
            bytes throws(RowError) in try DomainTally(bytes)
        }
        if let stored {
            entry.written = stored
            entry.row = stored
        } else if weights != nil, hasOtherPartitions {
            try DomainTally.scan(domain, in: store) { _, sum in
                entry.row.standing = sum.standing
                return false
            }
        }
        cache.insert(entry, entry.key)
        return entry
    }
}
