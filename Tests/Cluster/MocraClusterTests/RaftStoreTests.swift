import Foundation
import MocraEngine
import MocraRaft
import TestSupport
import Testing

@testable import MocraCluster

struct RaftStoreTests {
    private static let identity = RaftStore.Identity(
        clusterName: "test", nodeName: "a",
        member: MemberIdentity(clusterID: "c", generation: 1, id: 1, joinedIndex: 1))

    private static func entries(_ indexes: ClosedRange<UInt64>, term: UInt64 = 1) -> [Entry] {
        indexes.map { Entry(term: term, index: $0, payload: .command(Array("command \($0)".utf8))) }
    }

    /// Stores a snapshot at entry 3, and the entries 4 to 9, one write each.
    private func fill(_ path: String) throws {
        let store = try RaftStore(directory: path)
        defer { store.close() }
        try store.save(Self.identity, hardState: HardState(term: 1), appending: Self.entries(1...3))
        try store.compact(to: store.writeChunks([1, 2, 3], of: SnapshotMetadata(index: 3, term: 1)))
        for entry in Self.entries(4...9) {
            try store.write(HardState(term: 1, commit: 3), entries: [entry], snapshot: nil, sync: true)
        }
    }

    private func load(_ path: String) throws -> RaftStore.Contents {
        let store = try RaftStore(directory: path)
        defer { store.close() }
        return try #require(try store.load())
    }

    @Test("the Raft store overwrites conflicting entries, and a snapshot replaces the whole log")
    func aWriteReplacesTheConflictingSuffixAndASnapshotTheWholeLog() throws {
        let directory = try TemporaryDirectory()
        try fill(directory.path)
        let state = HardState(term: 2, vote: 7, commit: 5)
        var store = try RaftStore(directory: directory.path)
        _ = try store.load()
        try store.write(state, entries: Self.entries(6...7, term: 2), snapshot: nil, sync: true)
        // Chunks without a snapshot record, as after a crash, are ignored.
        _ = try store.writeChunks([9], of: SnapshotMetadata(index: 5, term: 1))
        store.close()
        var contents = try load(directory.path)
        #expect(contents.stored.entries == Self.entries(4...5) + Self.entries(6...7, term: 2))
        #expect(contents.stored.hardState == state && contents.snapshotData == [1, 2, 3])

        store = try RaftStore(directory: directory.path)
        _ = try store.load()
        let data = [UInt8](repeating: 5, count: RaftStore.chunkBytes + 1)
        let snapshot = try store.writeChunks(data, of: SnapshotMetadata(index: 6, term: 3))
        try store.write(HardState(term: 3, commit: 6), entries: [], snapshot: snapshot, sync: true)
        store.close()
        contents = try load(directory.path)
        #expect(contents.stored.entries.isEmpty && contents.lastIndex == 6 && contents.snapshotData == data)
    }

    @Test func aFlippedByteInTheMiddleOfTheRaftLogIsReported() async throws {
        let directory = try TemporaryDirectory()
        try fill(directory.path)
        let names = try FileManager.default.contentsOfDirectory(atPath: directory.file("store"))
        let name = try "store/" + #require(names.first { $0.hasSuffix(".log") })
        var bytes = try readBytes(directory.file(name))
        bytes[try #require(bytes.firstRange(of: Array("command 6".utf8))).lowerBound] ^= 1
        try directory.write(name, bytes)
        #expect(await failureText { try load(directory.path) }.contains("is damaged"))
        #expect(await failureText { try RaftDirectory.inspect(directory.path) }.contains("is damaged"))
    }

    @Test(
        arguments: [
            (StoreTable.log, [0, 0, 0, 0, 0, 0, 0, 6], nil, "entry 6 is missing"),
            (.log, [0, 0, 0, 0, 0, 0, 0, 9], nil, "ends at entry 8, not 9"),
            (.log, [0, 0, 0, 0, 0, 0, 0, 5], [1, 9], "entry 5: unknown entry type"),
            (.queue, [0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 0], [1, 2, 4], "fails its checksum"),
            (.meta, Array("raft/state".utf8), nil, "hard state is missing"),
            (.meta, Array("raft/format".utf8), nil, "no Raft format version"),
            (.meta, Array("raft/format".utf8), [2], "upgrade mocra"),
        ] as [(StoreTable, [UInt8], [UInt8]?, String)])
    func aDamagedRaftStoreRowIsReportedOnLoad(
        table: StoreTable, key: [UInt8], value: [UInt8]?, message: String
    ) async throws {
        let directory = try TemporaryDirectory()
        try fill(directory.path)
        let store = try RocksDBStore(path: directory.file("store"))
        var batch = StoreBatch()
        if let value { batch.put(table, key, value) } else { batch.delete(table, key) }
        try store.write(batch, durably: true)
        store.close()
        #expect(await failureText { try load(directory.path) }.contains(message))
    }

    @Test("a Raft directory that is a file or has no state gives a clear error")
    func unusableDirectoriesAreReported() async throws {
        let directory = try TemporaryDirectory()
        let file = try directory.write("file", "")
        #expect(await failureText { try RaftStore(directory: file) }.contains("Not a directory"))
        #expect(
            await failureText { try RaftDirectory.recover(directory.path) }.contains("holds no Raft state"))
        #expect(try RaftDirectory.inspectIfJoined(directory.path) == nil)
    }
}
