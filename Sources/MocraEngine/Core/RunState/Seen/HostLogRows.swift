package import MocraFastPath

/// The rows of table `seen` that hold the hosts' logs.
///
/// ```
/// key:   host key (8 bytes) | 0 (8 bytes) | number of the row in its host, from 0 (4 bytes)
/// value: groups of a `HostLog`
/// ```
/// Row 0 may instead be a `SmallHost`, a `LogIndex`, or empty if the host also has `SeenRows`. A log's keys
/// sort before the host's others.
package enum HostLogRows {
    typealias Key = [20 of UInt8]

    /// What a key of table `seen` names.
    enum Kind: Equatable {
        case log(UInt32)
        case indexPage
        /// One of `SeenRows`. In the flat layout, its host and fingerprint mean nothing.
        case url(URLFingerprint)
    }

    /// A host's log as it was read, without its sealed rows.
    struct Loaded {
        var log: HostLog = HostLog()
        /// Where each row ends in `log`.
        var rowEnds: [UInt32] = []
        var hasSpilled: Bool = false
        var index: LogIndex?
        var small: SmallHost?

        var sealedRows: UInt32 { index?.sealedRows ?? 0 }
        var rowCount: UInt32 { sealedRows + UInt32(rowEnds.count) }

        /// Adds row 0, or a later row that is not sealed.
        mutating func add(_ value: RawSpan, number: UInt32, host: UInt64) throws(RowError) {
            var reader = RowReader(value)
            switch number == 0 && !value.isEmpty ? try reader.byte() : nil {
            case LogIndex.marker: index = try LogIndex(host: host, value)
            case SmallHost.marker:
                small = try SmallHost(key: host, value)
                log = small?.log ?? log
            default:
                if value.isEmpty { hasSpilled = true }
                try log.load(value)
                rowEnds.append(UInt32(log.byteCount))
            }
        }
    }

    /// Where a log's first groups are once its index has taken row 0.
    static let movedRow: UInt32 = .max

    static func key(host: UInt64, row: UInt32) -> Key {
        var key = Key(repeating: 0)
        for index in 0..<8 { key[index] = UInt8(truncatingIfNeeded: host >> (56 - 8 * index)) }
        for index in 0..<4 { key[16 + index] = UInt8(truncatingIfNeeded: row >> (24 - 8 * index)) }
        return key
    }

    static func keyBytes(host: UInt64, row: UInt32) -> [UInt8] {
        let key = key(host: host, row: row)
        return key.indices.map { key[$0] }
    }

    static func decode(_ key: RawSpan) throws(RowError) -> (host: UInt64, kind: Kind) {
        var reader = RowReader(key)
        let host = try reader.sortable64()
        let high = try reader.sortable64()
        switch key.byteCount {
        case Key.count: return (host, .log(try reader.sortable32()))
        case SealedRows.Key.pageByteCount: return (host, .indexPage)
        default:
            return (host, .url(URLFingerprint(high: high, low: reader.isAtEnd ? 0 : try reader.sortable64())))
        }
    }

    /// Complexity: one filtered lookup for a new or small host, and a range scan only for several rows.
    static func load(host: UInt64, from store: any Store) throws(StoreError) -> Loaded {
        var loaded = Loaded()
        for _ in 0..<3 {
            let number = loaded.rowCount
            guard loaded.small == nil, let value = try store.value(.seen, keyBytes(host: host, row: number))
            else { return loaded }
            try decoding(in: store) { () throws(RowError) in
                unsafe try loaded.add(value.span.bytes, number: number, host: host)
            }
        }
        try store.scan(
            .seen, from: keyBytes(host: host, row: loaded.rowCount),
            below: keyBytes(host: host, row: movedRow),
            reversed: false
        ) { key, value throws(StoreError) in
            try decoding(in: store) { () throws(RowError) in
                if case .log(let number) = try decode(key).kind {
                    try loaded.add(value, number: number, host: host)
                }
            }
            return true
        }
        return loaded
    }

    /// Visits the current row of each URL whose key is in the range, which must not split a host.
    ///
    /// Complexity: O(rows), in bounded memory.
    package static func forEachEntry(
        in store: any Store, from lower: [UInt8] = [], below upper: [UInt8]? = nil,
        _ visit: (_ host: UInt64, URLFingerprint, SeenRow) -> Void
    ) throws(StoreError) {
        var host: UInt64 = 0
        var loaded = Loaded()
        try store.scan(.seen, from: lower, below: upper, reversed: false) { key, value throws(StoreError) in
            let (keyHost, kind) = try decoding(in: store) { () throws(RowError) in try decode(key) }
            if keyHost != host {
                try forEachURL(of: exchange(&loaded, with: Loaded()), in: store) { visit(host, $0, $1) }
                host = keyHost
            }
            try decoding(in: store) { () throws(RowError) in
                switch kind {
                case .log(let number) where loaded.sealedRows..<movedRow ~= number:
                    try loaded.add(value, number: number, host: host)
                case .url(let identity) where loaded.log.find(identity) == nil:
                    visit(host, identity, try SeenRow(value))
                case .log, .url, .indexPage: break
                }
            }
            return true
        }
        try forEachURL(of: loaded, in: store) { visit(host, $0, $1) }
    }

    /// The number of URLs that a range of whole hosts has seen.
    package static func urlCount(in store: any Store, from lower: [UInt8], below upper: [UInt8])
        throws(StoreError) -> Int
    {
        var count = 0
        try forEachEntry(in: store, from: lower, below: upper) { _, _, _ in count += 1 }
        return count
    }

    private static func forEachURL(
        of loaded: Loaded, in store: any Store, _ visit: (URLFingerprint, SeenRow) -> Void
    ) throws(StoreError) {
        loaded.log.forEachURL(visit)
        guard let index = loaded.index else { return }
        let rows = SealedRows(store, bytesMax: 128 << 20)
        for number in 0..<index.sealedRows {
            let groups = try rows.value(.init(host: index.host, kind: .log, number: number), evicts: false)
            var log = HostLog()
            try decoding(in: store) { () throws(RowError) in unsafe try log.load(groups.span.bytes) }
            try log.forEachURL { identity, row throws(StoreError) in
                guard loaded.log.find(identity) == nil,
                    try index.find(identity, from: number + 1, rows) == nil
                else { return }
                visit(identity, row)
            }
        }
    }

    static func decoding<Value>(in store: any Store, _ body: () throws(RowError) -> Value)
        throws(StoreError)
        -> Value
    {
        do {
            return try body()
        } catch {
            throw .corrupt(path: store.path, reason: "table seen: \(error)")
        }
    }
}
