import Synchronization

/// Frees the disk space of runs that were deleted from a shared store or a shard cache.
///
/// A deletion only writes tombstones. RocksDB applies them when later writes cause a compaction, and a node
/// that has paused for lack of space writes nothing.
///
/// Isolation: any thread. Compactions run on its own thread.
package final class SpaceReclaimer: Sendable {
    /// A compaction also rewrites the neighbouring rows, so smaller ranges wait until they have grown.
    private static let bytesMin: Int = 4 << 20

    private let database: RocksDBStore
    private let thread = NamedThread(name: "mocra-reclaim")
    /// The numbers of deleted runs whose rows may still be in files. Nil after `stop`.
    private let deleted = Mutex<RangeSet<UInt64>?>(RangeSet())

    package init(_ database: RocksDBStore) { self.database = database }

    deinit { thread.stop() }

    /// Call it once the deletion of a run's rows is committed.
    package func reclaim(_ prefix: KeyPrefix) { reclaim(prefix.number..<prefix.number + 1) }

    /// As for one prefix, for all those with these numbers.
    package func reclaim(_ numbers: Range<UInt64>) {
        deleted.withLock { deleted in
            guard deleted != nil else { return }
            deleted?.insert(contentsOf: numbers)
            // A failed compaction is ignored: the space is then only freed later.
            thread.post { try? self.compactRange(around: numbers.lowerBound) }
        }
    }

    /// Aborts a compaction in progress. Call it before the database closes.
    package func stop() async {
        guard deleted.withLock({ $0.take() != nil }) else { return }
        // A closed database has no compaction to abort.
        try? database.cancelCompactions()
        await withCheckedContinuation { continuation in thread.post { continuation.resume() } }
    }

    private func compactRange(around number: UInt64) throws(StoreError) {
        guard let range = deleted.withLock({ $0?.ranges.first { $0.contains(number) } }),
            let lower = KeyPrefix(number: range.lowerBound)?.bytes,
            let upper = KeyPrefix(number: range.upperBound - 1)?.upperBound
        else { return }
        var sizes: [(table: StoreTable, bytes: Int)] = []
        for table in StoreTable.allCases {
            sizes.append((table, try database.fileBytes(of: table, from: lower, below: upper)))
        }
        guard sizes.reduce(0, { $0 + $1.bytes }) >= Self.bytesMin else { return }
        for (table, bytes) in sizes where bytes > 0 { try database.compact(table, from: lower, below: upper) }
        deleted.withLock { $0?.remove(contentsOf: range) }
    }
}
