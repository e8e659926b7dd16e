import Glibc
package import MocraEngine
import MocraFastPath

/// Exports, drops and imports the shards of a standalone crawl.
///
/// A shard is the frontier, seen set and host state of the domains that hash to it. The crawl log, dead
/// letters, cookies and counters stay with the run.
package struct RunShards {
    /// One line of `list`.
    package struct Summary: Sendable, Equatable {
        package var shard: UInt8
        package var queued = 0
        /// Seen-set entries. A dropped shard has none.
        package var seen = 0
        package var isDropped = false
    }

    private let store: any Store
    private let opening: RunOpening

    /// The shard of a host, which is the same in every crawl.
    package static func shard(ofHost host: Substring) -> UInt8 {
        KeyLayout.shard(ofHostKey: KeyLayout.sharded.hostKey(host))
    }

    /// Opens the crawl in a state directory for `body`. Changing it requires that no process has it open.
    package static func with<Value>(
        _ directory: String, changing: Bool, _ body: (RunShards) throws(StoreError) -> Value
    ) throws(StoreError) -> Value {
        let run = RunDirectory(directory)
        // A directory that holds no crawl must not become one.
        var store = try run.openForReading(in: nil)
        if changing {
            store.close()
            guard !run.isShared else {
                throw .io(path: directory, reason: "the shards of a node's run cannot be dropped or imported")
            }
            store = try run.openForWriting(in: nil)
        }
        defer { store.close() }
        return try body(try RunShards(store))
    }

    init(_ store: any Store) throws(StoreError) {
        self.store = store
        opening = try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0))
        guard !opening.isNew else { throw .foreign(path: store.path, reason: "it contains no crawl") }
        guard opening.layout == .sharded else {
            throw .io(path: store.path, reason: "version 0.1.0 started this crawl, so it has no shards")
        }
    }

    /// The shards that have URLs or were dropped. Complexity: O(URLs).
    package func list() throws(StoreError) -> [Summary] {
        try (UInt8.min...UInt8.max).map { shard throws(StoreError) in
            guard let entry = opening.absent.entries[shard] else { return try summary(of: shard) }
            return Summary(shard: shard, queued: entry.queued, isDropped: true)
        }.filter { $0 != Summary(shard: $0.shard) }
    }

    /// Copies a shard to a new file, which is on disk on return.
    package func export(_ shard: UInt8, to path: String) throws(StoreError) -> Summary {
        try requirePresent(shard)
        let summary = try summary(of: shard)
        guard summary != Summary(shard: shard) else {
            throw .io(path: store.path, reason: "shard \(shard) has no URLs: see `mocra shard ls`")
        }
        try StoreError.writing(path) {
            let file = try DurableFile(creating: path)
            _ = try encode(shard) { piece throws(StoreError) in try file.write(piece.span) }
            try file.publish(as: path)
        }
        return summary
    }

    /// Deletes the shard that the file is an export of, if the file has exactly its current rows.
    package func drop(exportedTo path: String) throws(StoreError) -> Summary {
        let file = try open(path)
        try requirePresent(file.shard)
        guard try encode(file.shard, write: { _ in }) == file.checksum else {
            throw .io(
                path: path, reason: "shard \(file.shard) has changed since this export: export it again")
        }
        let summary = try summary(of: file.shard)
        var batch = StoreBatch()
        for (table, lower, upper) in Self.ranges(of: file.shard) {
            batch.deleteRange(table, from: lower, below: upper)
        }
        try forEachHost(in: file.shard) { table, key, _ in batch.delete(table, key) }
        IndexRow.deleteAll(&batch)
        let entry = AbsentShards.Entry(queued: summary.queued, checksum: file.checksum)
        batch.put(.meta, AbsentShards.key(file.shard), entry.bytes)
        try store.write(batch, durably: true)
        return summary
    }

    /// Restores a dropped shard from the export that it was dropped with. It can be repeated after an
    /// interruption, and the crawl refuses to resume until then.
    package func `import`(from path: String) throws(StoreError) -> Summary {
        let file = try open(path)
        guard var entry = opening.absent.entries[file.shard] else {
            throw .io(path: path, reason: "the crawl has shard \(file.shard) already")
        }
        guard entry.checksum == file.checksum else {
            throw .io(path: path, reason: "shard \(file.shard) was dropped with another export: import that")
        }
        entry.isImporting = true
        var batch = StoreBatch()
        batch.put(.meta, AbsentShards.key(file.shard), entry.bytes)
        try file.forEachRow { table, key, value throws(StoreError) in
            // The seen row of an idempotency key can belong to another shard's request, which has finished.
            if table == .seen, try store.read(.seen, key, { $0 != nil }) { return }
            batch.put(table, key, value)
            guard batch.byteCount >= 4 << 20 else { return }
            try store.write(batch, durably: false)
            batch.removeAll()
        }
        batch.delete(.meta, AbsentShards.key(file.shard))
        IndexRow.deleteAll(&batch)
        // Steps may have been removed in the meantime.
        batch.delete(.meta, LostNodes.key)
        try store.write(batch, durably: true)
        return try summary(of: file.shard)
    }

    private func open(_ path: String) throws(StoreError) -> ShardFile {
        let file = try ShardFile(path)
        guard file.run == opening.run else {
            throw .io(path: path, reason: "it is from crawl \(file.run), and this is crawl \(opening.run)")
        }
        return file
    }

    private func requirePresent(_ shard: UInt8) throws(StoreError) {
        guard opening.absent.entries[shard] != nil else { return }
        throw .io(path: store.path, reason: "shard \(shard) was dropped: run `mocra shard import` first")
    }

    private func summary(of shard: UInt8) throws(StoreError) -> Summary {
        var summary = Summary(shard: shard)
        summary.seen = try HostLogRows.urlCount(in: store, from: [shard], below: Self.end(of: shard))
        summary.queued = try SmallHosts.urlCount(ofShard: shard, in: store)
        let start = FrontierKey(host: UInt64(shard) << 56, order: 0, depth: 0, sequence: 0)
        try FrontierTable(store, .sharded).scan(from: start) { key, _ in
            guard KeyLayout.shard(ofHostKey: key.host) == shard else { return false }
            summary.queued += 1
            return true
        }
        return summary
    }

    /// Passes the shard's export to `write`, and returns its checksum.
    private func encode(_ shard: UInt8, write: ([UInt8]) throws(StoreError) -> Void) throws(StoreError)
        -> [UInt8]
    {
        let encoder = ShardFile.Encoder(run: opening.run, shard: shard)
        for (table, lower, upper) in Self.ranges(of: shard) {
            try store.scan(table, from: lower, below: upper, reversed: false) {
                key, value throws(StoreError) in
                if let piece = encoder.add(table, key, value) { try write(piece) }
                return true
            }
        }
        try forEachHost(in: shard) { table, key, value throws(StoreError) in
            if let piece = encoder.add(table, key, value) { try write(piece) }
        }
        let (piece, checksum) = encoder.finish()
        try write(piece)
        return checksum
    }

    /// Table `hosts` is keyed by name, so this scans all of it.
    private func forEachHost(in shard: UInt8, _ visit: ShardFile.Visit) throws(StoreError) {
        try store.scan(.hosts, from: [], below: nil, reversed: false) { key, value throws(StoreError) in
            let name = unsafe key.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
            if Self.shard(ofHost: name[...]) == shard { try visit(.hosts, key, value) }
            return true
        }
    }

    /// The shard's key ranges, as (table, lower bound, upper bound), for the rows that are keyed by host key.
    private static func ranges(of shard: UInt8) -> [(StoreTable, [UInt8], [UInt8])] {
        let names = DeferredURLs.Reason.allCases.map(\.rawValue) + [FailedURLs.prefix]
        let meta: [(StoreTable, [UInt8])] = names.map { "\($0)/" }.sorted().map { (.meta, Array($0.utf8)) }
        return ([(.seen, []), (.frontier, [])] + meta).map { table, prefix in
            (table, prefix + [shard], prefix + end(of: shard))
        }
    }

    /// The first key after a shard's. Seen and frontier keys have 24 bytes.
    private static func end(of shard: UInt8) -> [UInt8] { [shard] + [UInt8](repeating: 0xff, count: 24) }
}
