import MocraFastPath

/// The rows of table `seen` that hold the hosts' logs.
///
/// ```
/// key:   host key (8 bytes) | 0 (8 bytes) | number of the row in its host, from 0 (4 bytes)
/// value: groups of a `HostLog`. An empty row 0 says that the host also has `SeenRows`.
/// ```
/// These keys sort before those of the host's `SeenRows`.
package enum HostLogRows {
    typealias Key = [20 of UInt8]

    /// A host's log as it was read.
    struct Loaded {
        var log: HostLog = HostLog()
        var rowCount: UInt32 = 0
        var hasSpilled: Bool = false
    }

    static func key(host: UInt64, row: UInt32) -> Key {
        var key = Key(repeating: 0)
        for index in 0..<8 { key[index] = UInt8(truncatingIfNeeded: host >> (56 - 8 * index)) }
        for index in 0..<4 { key[16 + index] = UInt8(truncatingIfNeeded: row >> (24 - 8 * index)) }
        return key
    }

    static func isKey(_ key: RawSpan) -> Bool { key.byteCount == Key.count }

    /// Complexity: one filtered lookup for a new host, otherwise one range scan.
    static func load(host: UInt64, from store: any Store) throws(StoreError) -> Loaded {
        var loaded = Loaded()
        let first = key(host: host, row: 0)
        guard unsafe try store.read(.seen, first.span.bytes, { $0 != nil }) else { return loaded }
        let prefix = (0..<16).map { first[$0] }
        try store.scan(.seen, from: prefix, below: prefix + [0xff], reversed: false) {
            key, value throws(StoreError) in
            guard isKey(key) else { return true }
            loaded.rowCount += 1
            if value.isEmpty { loaded.hasSpilled = true }
            try decoding(in: store) { () throws(RowError) in try loaded.log.load(value) }
            return true
        }
        return loaded
    }

    /// Errors: `RowError` unless the key and value are a readable row of table `seen`, of either kind.
    static func check(key: RawSpan, value: RawSpan) throws(RowError) {
        guard isKey(key) else {
            _ = try SeenRow(value)
            return
        }
        var log = HostLog()
        try log.load(value)
    }

    /// Visits the current row of each URL whose key is in the range, which must not split a host.
    ///
    /// Complexity: O(rows), with one host's log in memory.
    static func forEachURL(
        in store: any Store, from lower: [UInt8] = [], below upper: [UInt8]? = nil, _ visit: (SeenRow) -> Void
    ) throws(StoreError) {
        try forEachEntry(in: store, from: lower, below: upper) { visit($2) }
    }

    /// As `forEachURL`, with each URL's host key and fingerprint. In the flat layout, those mean nothing.
    static func forEachEntry(
        in store: any Store, from lower: [UInt8] = [], below upper: [UInt8]? = nil,
        _ visit: (_ host: UInt64, URLFingerprint, SeenRow) -> Void
    ) throws(StoreError) {
        var (host, log): (UInt64, HostLog) = (0, HostLog())
        try store.scan(.seen, from: lower, below: upper, reversed: false) { key, value throws(StoreError) in
            try decoding(in: store) { () throws(RowError) in
                var reader = RowReader(key)
                let keyHost = try reader.sortable64()
                if keyHost != host {
                    log.forEachURL { visit(host, $0, $1) }
                    (host, log) = (keyHost, HostLog())
                }
                guard !isKey(key) else { return try log.load(value) }
                let high = try reader.sortable64()
                let identity = URLFingerprint(high: high, low: reader.isAtEnd ? 0 : try reader.sortable64())
                if log.find(identity) == nil { visit(host, identity, try SeenRow(value)) }
            }
            return true
        }
        log.forEachURL { visit(host, $0, $1) }
    }

    /// The number of URLs that a range of whole hosts has seen.
    package static func urlCount(in store: any Store, from lower: [UInt8], below upper: [UInt8])
        throws(StoreError) -> Int
    {
        var count = 0
        try forEachURL(in: store, from: lower, below: upper) { _ in count += 1 }
        return count
    }

    private static func decoding<Value>(in store: any Store, _ body: () throws(RowError) -> Value)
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
