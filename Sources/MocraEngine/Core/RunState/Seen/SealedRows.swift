import MocraFastPath

/// Reads and caches the rows of table `seen` that never change: sealed log rows, and the pages of their
/// index. Reads include the batch that is not written yet.
///
/// ```
/// key of a page: host key (8 bytes) | `Kind` (1 byte) | run (4 bytes) | page (4 bytes)
/// ```
/// Isolation: one thread.
final class SealedRows {
    enum Kind: UInt8 {
        case log, filter, entries
    }

    struct Key: Hashable {
        static let pageByteCount: Int = 17

        let host: UInt64
        let kind: Kind
        var run: UInt32 = 0
        let number: UInt32

        var bytes: [UInt8] {
            guard kind != .log else {
                return HostLogRows.keyBytes(host: host, row: number == 0 ? HostLogRows.movedRow : number)
            }
            var writer = RowWriter(capacity: Self.pageByteCount)
            writer.sortable(host)
            writer.byte(kind.rawValue)
            writer.sortable(run)
            writer.sortable(number)
            return writer.bytes
        }

        /// Replaces `Hasher`, since each new URL of a large host looks up several pages.
        func _rawHashValue(seed: Int) -> Int {
            let page = UInt64(run) << 34 ^ UInt64(number) << 2 ^ UInt64(kind.rawValue)
            return Int(truncatingIfNeeded: IndexRun.mix(host ^ page &+ UInt64(truncatingIfNeeded: seed)))
        }
    }

    private static let overheadBytes: Int = 128

    var bytesMax: Int
    private(set) var memoryBytes: Int = 0
    let store: any Store
    private var cached: [Key: [UInt8]] = [:]
    /// The candidates for eviction. It is random, because hosts take turns: with too little memory, evicting
    /// the oldest page would miss every time.
    private var keys: [Key] = []
    private var evictions: UInt64 = 0
    private var unwritten: [Key: [UInt8]] = [:]
    private var generation: UInt64 = 0

    init(_ store: any Store, bytesMax: Int) {
        self.store = store
        self.bytesMax = bytesMax
    }

    /// Errors: `corrupt` if the row is missing.
    ///
    /// - Parameter evicts: Whether caching it is worth evicting another row.
    func value(_ key: Key, evicts: Bool = true) throws(StoreError) -> [UInt8] {
        if let value = cached[key] ?? unwritten[key] { return value }
        guard let value = try store.value(.seen, key.bytes) else { throw corrupt("a row is missing") }
        if evicts || memoryBytes < bytesMax - bytesMax / 8 { cache(key, value) }
        return value
    }

    func put(_ key: Key, _ value: [UInt8], _ batch: inout StoreBatch) {
        batch.put(.seen, key.bytes, value)
        pin(key, value, batch)
        if key.kind == .filter { cache(key, value) }
    }

    /// Keeps a row of the batch readable until that is written.
    func pin(_ key: Key, _ value: [UInt8], _ batch: borrowing StoreBatch) {
        forgetWrittenRows(batch)
        unwritten[key] = value
    }

    func delete(_ key: Key, _ batch: inout StoreBatch) {
        batch.delete(.seen, key.bytes)
        memoryBytes -= cached.removeValue(forKey: key)?.count ?? 0
    }

    func forgetWrittenRows(_ batch: borrowing StoreBatch) {
        guard exchange(&generation, with: batch.generation) != batch.generation else { return }
        if !unwritten.isEmpty { unwritten = [:] }
        evict()
    }

    func corrupt(_ reason: String) -> StoreError {
        .corrupt(
            path: store.path, reason: "a large host's seen URLs: \(reason); `mocra rebuild` repairs that")
    }

    private func cache(_ key: Key, _ value: [UInt8]) {
        memoryBytes += value.count + Self.overheadBytes
        evict()
        cached[key] = value
        keys.append(key)
    }

    private func evict() {
        while memoryBytes > bytesMax, !keys.isEmpty {
            evictions += 1
            keys.swapAt(Int(IndexRun.mix(evictions) % UInt64(keys.count)), keys.count - 1)
            memoryBytes -= (cached.removeValue(forKey: keys.removeLast())?.count ?? 0) + Self.overheadBytes
        }
    }
}
