import MocraEngine
import MocraFastPath
import MocraRaft

/// A member's durable state, in the RocksDB store `store` under the Raft directory.
///
/// | Table | Key | Value |
/// |---|---|---|
/// | `meta` | `raft/format` | The version of this layout |
/// | `meta` | `raft/identity` | `Identity` |
/// | `meta` | `raft/state` | Term, vote, commit index and last index |
/// | `meta` | `raft/snapshot` | `SnapshotRecord` |
/// | `log` | Index | Entry |
/// | `queue` | Snapshot index, chunk number | Snapshot data |
///
/// Isolation: one thread, except that `writeChunks` may run on another.
final class RaftStore: @unchecked Sendable {
    /// Whose directory this is.
    struct Identity: Equatable {
        var clusterName: String
        var nodeName: String
        var member: MemberIdentity
        /// Why this node is no longer a member.
        var retirement: String?
    }

    /// Describes snapshot data that `writeChunks` has stored.
    struct SnapshotRecord: Sendable {
        var metadata: SnapshotMetadata
        var byteCount: Int
        var checksum: [UInt8]
    }

    struct Contents {
        var identity: Identity
        var stored: StoredState
        var snapshotData: [UInt8]

        var lastIndex: UInt64 { stored.entries.last?.index ?? stored.snapshot.index }

        /// The latest membership, committed or not.
        var membership: Membership {
            for entry in stored.entries.reversed() {
                if case .membership(let membership) = entry.payload { return membership }
            }
            return stored.snapshot.membership
        }
    }

    static let chunkBytes = 1 << 20
    private static let format: UInt64 = 1
    private static let formatKey = Array("raft/format".utf8)
    private static let identityKey = Array("raft/identity".utf8)
    private static let stateKey = Array("raft/state".utf8)
    private static let snapshotKey = Array("raft/snapshot".utf8)

    let directory: String
    private let store: RocksDBStore
    private var lastIndex: UInt64 = 0
    private var batch = StoreBatch()
    private var row = RaftEncoder()

    init(directory: String, readOnly: Bool = false) throws(ClusterError) {
        var options = StoreOptions(writtenWithin: ResourcePlan.process.raftStoreBytes)
        options.walBytesMax = 64 << 20
        options.logBytesLeftMax = 16 << 20
        self.directory = directory
        let path = directory + "/store"
        do throws(StoreError) {
            store =
                try readOnly
                ? RocksDBStore.openReadOnly(path: path, options: options)
                : RocksDBStore(path: path, options: options)
        } catch {
            throw Self.failure(error, in: directory)
        }
    }

    func close() { store.close() }

    // MARK: Reading

    /// Reads and checks everything. Returns nil if the node has not joined a cluster.
    func load() throws(ClusterError) -> Contents? {
        let format = try read(Self.formatKey) { row throws(RaftDecodingError) in try row.number() }
        guard let format else {
            try checkUnused()
            return nil
        }
        guard format == Self.format else {
            throw .configuration(
                "\(directory) has Raft log format \(format), but this mocra supports format \(Self.format):"
                    + " upgrade mocra")
        }
        let identity = try read(Self.identityKey) { row throws(RaftDecodingError) in
            try Identity(
                clusterName: row.text(), nodeName: row.text(), member: MemberIdentity(from: &row),
                retirement: row.flag() ? row.text() : nil)
        }
        let state = try read(Self.stateKey) { row throws(RaftDecodingError) in
            try (HardState(term: row.number(), vote: row.optional(), commit: row.number()), row.number())
        }
        guard let identity, let (hardState, last) = state else {
            throw damage("the identity or the hard state is missing")
        }
        let snapshot = try read(Self.snapshotKey) { row throws(RaftDecodingError) in
            try SnapshotRecord(
                metadata: row.metadata(), byteCount: row.count(max: 1 << 40), checksum: row.blob())
        }
        let metadata = snapshot?.metadata ?? SnapshotMetadata()
        let stored = StoredState(
            hardState: hardState, snapshot: metadata, entries: try entries(after: metadata.index))
        let contents = Contents(identity: identity, stored: stored, snapshotData: try data(of: snapshot))
        guard contents.lastIndex == last, hardState.commit <= last else {
            throw damage("the log ends at entry \(contents.lastIndex), not \(max(last, hardState.commit))")
        }
        lastIndex = last
        return contents
    }

    private func checkUnused() throws(ClusterError) {
        for table in StoreTable.allCases {
            try scan(table, from: []) { key, _ throws(RaftDecodingError) in
                guard key == StoreFormat.key else { throw .init("it has data but no Raft format version") }
            }
        }
    }

    private func entries(after snapshotIndex: UInt64) throws(ClusterError) -> [Entry] {
        var entries: [Entry] = []
        var index = snapshotIndex &+ 1
        try scan(.log, from: Self.key(index)) { key, value throws(RaftDecodingError) in
            guard key == Self.key(index) else { throw .init("entry \(index) is missing") }
            var row = RaftDecoder(value)
            do throws(RaftDecodingError) {
                entries.append(try row.entry(index: index))
                try row.finish()
            } catch {
                throw .init("entry \(index): \(error)")
            }
            index &+= 1
        }
        return entries
    }

    private func data(of snapshot: SnapshotRecord?) throws(ClusterError) -> [UInt8] {
        guard let snapshot else { return [] }
        var data: [UInt8] = []
        let prefix = Self.key(snapshot.metadata.index)
        try scan(.queue, from: prefix) { key, value in
            if key.starts(with: prefix), data.count < snapshot.byteCount { data += value }
        }
        guard Self.checksum(of: data) == snapshot.checksum else {
            throw damage("the snapshot at entry \(snapshot.metadata.index) fails its checksum")
        }
        return data
    }

    private func read<Value>(
        _ key: [UInt8], _ decode: (inout RaftDecoder) throws(RaftDecodingError) -> Value
    ) throws(ClusterError) -> Value? {
        guard let bytes = try storing({ () throws(StoreError) in try store.value(.meta, key) }) else {
            return nil
        }
        var row = RaftDecoder(bytes)
        do throws(RaftDecodingError) {
            return try decode(&row)
        } catch {
            throw damage("row \(String(decoding: key, as: UTF8.self)): \(error)")
        }
    }

    private func scan(
        _ table: StoreTable, from start: [UInt8],
        _ visit: ([UInt8], [UInt8]) throws(RaftDecodingError) -> Void
    ) throws(ClusterError) {
        do throws(StoreError) {
            try store.scan(table, from: start, below: nil, reversed: false) { key, value throws(StoreError) in
                let key = unsafe key.withUnsafeBytes { unsafe Array($0) }
                let value = unsafe value.withUnsafeBytes { unsafe Array($0) }
                do throws(RaftDecodingError) {
                    try visit(key, value)
                } catch {
                    throw .corrupt(path: directory, reason: error.description)
                }
                return true
            }
        } catch {
            throw Self.failure(error, in: directory)
        }
    }

    // MARK: Writing

    /// Stores an identity atomically with a hard state and the entries that follow the log.
    func save(_ identity: Identity, hardState: HardState, appending entries: [Entry]) throws(ClusterError) {
        put(identity)
        try write(hardState, entries: entries, snapshot: nil, sync: true)
    }

    func save(_ identity: Identity) throws(ClusterError) {
        put(identity)
        try commit(sync: true)
    }

    /// Stores one `Ready.Write` atomically. A snapshot replaces the entire log.
    func write(
        _ hardState: HardState, entries: [Entry], snapshot: SnapshotRecord?, sync: Bool
    ) throws(ClusterError) {
        if let snapshot {
            put(snapshot)
            batch.deleteRange(.log, from: Self.key(0), below: Self.key(.max))
            lastIndex = snapshot.metadata.index
        }
        if let first = entries.first, first.index <= lastIndex {
            batch.deleteRange(.log, from: Self.key(first.index), below: Self.key(lastIndex + 1))
        }
        for entry in entries {
            put(.log, Self.key(entry.index)) { $0.entry(entry) }
            lastIndex = entry.index
        }
        put(.meta, Self.stateKey) { [lastIndex] row in
            row.number(hardState.term)
            row.optional(hardState.vote)
            row.number(hardState.commit)
            row.number(lastIndex)
        }
        try commit(sync: sync)
    }

    /// Stores snapshot data. It takes effect only when the returned record is passed to `write` or `compact`.
    func writeChunks(_ data: [UInt8], of metadata: SnapshotMetadata) throws(ClusterError) -> SnapshotRecord {
        var chunk = StoreBatch()
        for start in stride(from: 0, to: data.count, by: Self.chunkBytes) {
            let key = Self.key(metadata.index) + Self.key(UInt64(start / Self.chunkBytes))
            chunk.removeAll()
            chunk.put(.queue, key, Array(data[start..<min(start + Self.chunkBytes, data.count)]))
            // Syncing each chunk keeps a large snapshot from stalling the next append.
            try storing { () throws(StoreError) in try store.write(chunk, durably: true) }
        }
        return SnapshotRecord(metadata: metadata, byteCount: data.count, checksum: Self.checksum(of: data))
    }

    /// Makes a snapshot the current one and deletes the entries that it covers.
    func compact(to snapshot: SnapshotRecord) throws(ClusterError) {
        put(snapshot)
        batch.deleteRange(.log, from: Self.key(0), below: Self.key(snapshot.metadata.index + 1))
        try commit(sync: true)
    }

    private func put(_ identity: Identity) {
        put(.meta, Self.formatKey) { $0.number(Self.format) }
        put(.meta, Self.identityKey) { row in
            row.text(identity.clusterName)
            row.text(identity.nodeName)
            identity.member.encode(to: &row)
            row.flag(identity.retirement != nil)
            if let retirement = identity.retirement { row.text(retirement) }
        }
    }

    private func put(_ snapshot: SnapshotRecord) {
        put(.meta, Self.snapshotKey) { row in
            row.metadata(snapshot.metadata)
            row.count(snapshot.byteCount)
            row.blob(snapshot.checksum)
        }
        batch.deleteRange(.queue, from: Self.key(0), below: Self.key(snapshot.metadata.index))
    }

    private func put(_ table: StoreTable, _ key: [UInt8], _ encode: (inout RaftEncoder) -> Void) {
        row.bytes.removeAll(keepingCapacity: true)
        encode(&row)
        batch.put(table, key, row.bytes)
    }

    private func commit(sync: Bool) throws(ClusterError) {
        defer { batch.removeAll() }
        try storing { () throws(StoreError) in try store.write(batch, durably: sync) }
    }

    // MARK: Helpers

    static func checksum(of data: [UInt8]) -> [UInt8] { ContentHash(of: data.span).bytes }

    /// Big-endian, so that keys sort by value.
    private static func key(_ number: UInt64) -> [UInt8] {
        unsafe withUnsafeBytes(of: number.bigEndian) { unsafe Array($0) }
    }

    private func storing<Value>(_ body: () throws(StoreError) -> Value) throws(ClusterError) -> Value {
        do throws(StoreError) {
            return try body()
        } catch {
            throw Self.failure(error, in: directory)
        }
    }

    func damage(_ reason: String) -> ClusterError {
        Self.failure(.corrupt(path: directory, reason: reason), in: directory)
    }

    private static func failure(_ error: StoreError, in directory: String) -> ClusterError {
        guard case .corrupt(_, let reason) = error else { return .storage("Raft log: \(error)") }
        return .storage(
            "the Raft log in \(directory) is damaged (\(reason)): if the other members have a quorum, remove"
                + " this directory and restart the node to join as a new member; otherwise restore a backup")
    }
}
