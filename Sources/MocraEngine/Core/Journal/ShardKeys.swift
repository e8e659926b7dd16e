/// Where one shard's rows are in a node's shard cache. A key begins with a `KeyPrefix` whose number holds the
/// shard and a run's number within it. Run number 0 has the shard's own rows.
struct ShardKeys: Sendable {
    private static let runBits: UInt64 = 28

    let shard: Int

    var lowerBound: [UInt8] { Self.start(of: shard) }
    var upperBound: [UInt8] { Self.start(of: shard + 1) }

    var prefixNumbers: Range<UInt64> { UInt64(shard + 1) << Self.runBits..<UInt64(shard + 2) << Self.runBits }

    /// In table `meta`, outside the shard's range: each node has its own position.
    var positionKey: [UInt8] { Array("position/\(shard)".utf8) }

    var linkBaseKey: [UInt8] { lowerBound + Array("link-base".utf8) }

    func numberKey(ofRun id: String) -> [UInt8] { lowerBound + Array("run/\(id)".utf8) }

    /// Nil for a number out of range.
    func prefix(ofRun number: UInt64) -> KeyPrefix? {
        number >> Self.runBits == 0 ? KeyPrefix(number: UInt64(shard + 1) << Self.runBits | number) : nil
    }

    func runNumber(in prefix: KeyPrefix) -> UInt64 { prefix.number & (1 << Self.runBits - 1) }

    private static func start(of shard: Int) -> [UInt8] {
        guard let prefix = ShardKeys(shard: shard).prefix(ofRun: 0) else {
            preconditionFailure("a shard out of range")
        }
        return prefix.bytes
    }
}

/// Reads all rows of a shard, a piece at a time.
struct ShardScan {
    private let keys: ShardKeys
    private var tables: ArraySlice<StoreTable> = StoreTable.allCases[...]
    private var next: [UInt8]

    init(_ keys: ShardKeys) { (self.keys, next) = (keys, keys.lowerBound) }

    var isAtEnd: Bool { tables.isEmpty }

    /// The next rows as puts, until they have at least `bytes`.
    mutating func read(from store: any Store, bytes: Int) throws(StoreError) -> StoreBatch {
        var rows = StoreBatch()
        while let table = tables.first {
            var last: [UInt8]?
            try store.scan(table, from: next, below: keys.upperBound, reversed: false) { key, value in
                rows.put(table, key, value)
                if rows.byteCount >= bytes { last = unsafe key.withUnsafeBytes { unsafe Array($0) } }
                return last == nil
            }
            if let last {
                next = last + [0]
                break
            }
            (tables, next) = (tables.dropFirst(), keys.lowerBound)
        }
        return rows
    }
}
