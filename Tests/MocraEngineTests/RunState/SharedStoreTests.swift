import Foundation
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraStore

@Suite("The store that runs share")
struct SharedStoreTests {
    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory(prefix: "mocra-shared") }

    private func open(_ id: String, in shared: SharedStore) throws -> (store: any Store, writer: StoreWriter)
    {
        let store = try RunDirectory(of: id, in: folder.path).openForWriting(in: shared)
        return (store, StoreWriter(store, syncMode: .fsync))
    }

    private static func randomBatch(_ random: inout SeededRandom) -> StoreBatch {
        func key() -> [UInt8] { (0..<random.next() % 3).map { _ in [0, 7, 255][Int(random.next() % 3)] } }
        var batch = StoreBatch()
        for _ in 0..<6 {
            let table = [StoreTable.meta, .seen][Int(random.next() % 2)]
            switch random.next() % 8 {
            case 0: batch.deleteRange(table, from: key(), below: key())
            case 1: batch.delete(table, key())
            default: batch.put(table, key(), [UInt8](number: Int(random.next() % 1_000)))
            }
        }
        return batch
    }

    @Test("each run's view of a shared store behaves like a separate store")
    func eachRunBehavesLikeAStoreOfItsOwn() async throws {
        var random = SeededRandom(seed: 23)
        let shared = try SharedStore(dataDirectory: folder.path)
        let runs = try (0..<4).map { (view: try open("\($0)", in: shared), model: MemoryStore()) }
        for _ in 0..<10 {
            for _ in 0..<12 {
                let (run, changes) = (runs[Int(random.next() % 4)], Self.randomBatch(&random))
                try run.model.write(changes, durably: false)
                run.view.writer.submit {
                    $0.append(contentsOf: changes)
                } then: {
                    #expect($0 == nil)
                }
            }
            for ((store, writer), model) in runs {
                try await writer.commit { _ in }
                for table in [StoreTable.meta, .seen] {
                    #expect(try store.rows(table) == model.rows(table))
                    #expect(
                        try store.rows(table, from: [7], below: [255], reversed: true)
                            == model.rows(table, from: [7], below: [255], reversed: true))
                    #expect(try store.value(table, [7]) == model.value(table, [7]))
                    var values: [[UInt8]?] = []
                    let keys: [UInt8] = [0, 7, 255]
                    unsafe try store.read(table, keys: keys.span.bytes, keyBytes: 1) { _, value in
                        if let value { values.append([UInt8](value)) } else { values.append(nil) }
                    }
                    #expect(values == (try keys.map { try model.value(table, [$0]) }))
                }
            }
        }
        await shared.close()
    }

    @Test("a new run is registered in the shared store in the same write as its first commit")
    func aNewRunsKeyPrefixAndDeferredRowsAreStoredWithItsFirstCommit() async throws {
        let shared = try SharedStore(dataDirectory: folder.path)
        let (store, writer) = try open("a", in: shared)
        var first = StoreBatch()
        first.put(.meta, [1], [1])
        writer.submitWithNext(first)
        #expect(try shared.prefix(of: "a") == nil)
        try await writer.commit { $0.put(.meta, [2], [2]) }
        #expect(try shared.prefix(of: "a") != nil && store.rows(.meta).count == 2)
        #expect(writer.statistics.writes == 1)
        await shared.close()
    }

    @Test func oneRunsErrorInASharedWriteBatchDoesNotFailAnotherRun() async throws {
        let shared = try SharedStore(dataDirectory: folder.path)
        let (first, second) = (try open("a", in: shared), try open("b", in: shared))
        try await shared.commit { _ in }
        let (gate, events) = (DispatchSemaphore(value: 0), Locked<[String]>([]))
        let isAtGate = Locked(false)
        first.writer.perform {
            isAtGate.set(true)
            gate.wait()
        }
        // Wait until the writer is blocked, or it could batch some of the next jobs with the blocking one.
        try #require(try await eventually { isAtGate.value })
        first.writer.submit {
            $0.put(.seen, [1], [1])
        } then: {
            #expect($0 == nil)
        }
        first.writer.perform {
            let rows = try? (first.store.rows(.seen).count, second.store.rows(.seen).count)
            events.update { $0.append("read \(rows?.0 ?? -1) and \(rows?.1 ?? -1)") }
        }
        first.writer.submit { batch in
            events.update { $0.append("later change") }
            batch.put(.seen, [2], [2])
        } then: { _ in
        }
        second.writer.submit { batch throws(StoreError) in
            batch.put(.seen, [9], [9])
            throw .io(path: "b", reason: "planted")
        } then: {
            #expect($0 == .io(path: "b", reason: "planted"))
        }
        second.writer.submit {
            $0.put(.seen, [3], [3])
        } then: {
            #expect($0 == nil)
        }
        gate.signal()
        await first.writer.stop()
        #expect(events.value == ["read 1 and 1", "later change"])
        #expect(first.writer.statistics.syncs + second.writer.statistics.syncs == 2)
        await #expect(throws: StoreError.self) { try await first.writer.commit { _ in } }
        try await second.writer.commit { $0.put(.seen, [4], [4]) }
        #expect(try second.store.rows(.seen).map(\.key) == [[3], [4]])
        await shared.close()
    }

    @Test("deleting runs from a shared store leaves the other runs' rows intact", arguments: [3, 1_000])
    func removingARunLeavesItsNeighbours(rowCount: Int) async throws {
        var shared = try SharedStore(dataDirectory: folder.path)
        let records = RunRecordWriter(dataDirectory: folder.path, store: shared) { Issue.record($0) }
        _ = try records.load { _, _ in }
        for id in ["a", "b", "c", "d"] {
            records.write(id) {
                Array(id.utf8)
            } then: {
                #expect($0 == nil)
            }
            let run = try open(id, in: shared)
            try await run.writer.commit { batch in
                for number in 0..<rowCount { batch.put(.log, [UInt8](number: number), []) }
            }
            run.store.close()
        }
        for id in ["b", "d"] { records.remove(id) { #expect($0 == nil) } }
        await records.flush()
        await shared.close()

        shared = try SharedStore(dataDirectory: folder.path)
        #expect(try shared.records().keys.sorted() == ["a", "c"])
        #expect(try shared.database.rows(.log).count == 2 * rowCount)
        #expect(!FileManager.default.fileExists(atPath: folder.file("runs/b")))
        // The new run gets the number that "d" had.
        try await open("e", in: shared).writer.commit { $0.put(.log, [1], []) }
        for (id, count) in [("a", rowCount), ("c", rowCount), ("e", 1)] {
            #expect(try open(id, in: shared).store.rows(.log).count == count)
        }
        await shared.close()
    }

    @Test("deleting runs from a shared store frees their disk space")
    func removingRunsFreesTheirFiles() async throws {
        var random = SeededRandom(seed: 5)
        var shared = try SharedStore(dataDirectory: folder.path)
        // Each run is too small to trigger a compaction by itself.
        for id in ["a", "b", "c", "d"] {
            let values = (0..<1_500).map { _ in (0..<128).flatMap { _ in Self.bytes(random.next()) } }
            let run = try open(id, in: shared)
            try await run.writer.commit { batch in
                for (number, value) in values.enumerated() { batch.put(.log, [UInt8](number: number), value) }
            }
            run.store.close()
        }
        await shared.close()
        let path = SharedStore.path(in: folder.path)
        @Sendable func tableBytes() -> Int {
            let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
            return names.filter { $0.hasSuffix(".sst") }.reduce(0) { sum, name in
                sum
                    + ((try? FileManager.default.attributesOfItem(atPath: path + "/" + name))?[.size] as? Int
                        ?? 0)
            }
        }
        #expect(tableBytes() > 6_000_000)

        shared = try SharedStore(dataDirectory: folder.path)
        let records = RunRecordWriter(dataDirectory: folder.path, store: shared) { Issue.record($0) }
        _ = try records.load { _, _ in }
        for id in ["a", "b", "c"] { records.remove(id) { #expect($0 == nil) } }
        await records.flush()
        #expect(try await eventually { tableBytes() < 2_000_000 })
        #expect(try shared.database.rows(.log).count == 1_500)
        await shared.close()
    }

    private static func bytes(_ number: UInt64) -> [UInt8] {
        (0..<8).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    }

    @Test("a run that delivers no items writes no range deletion to the store")
    func anOutboxWithoutItemsWritesNoRangeTombstone() async throws {
        final class RangeCounter: StoreWrapper {
            let inner: any Store = MemoryStore()
            let ranges = Locked(0)

            func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
                batch.forEach { kind, _, _, _ in if kind == .deleteRange { ranges.update { $0 += 1 } } }
                try inner.write(batch, durably: durably)
            }
        }
        let store = RangeCounter()
        let writer = StoreWriter(store, syncMode: .fsync)
        let outbox = Outbox(
            [], of: RunIdentifier(high: 1, low: 2), writer: writer,
            names: SinkNames(beside: store, below: nil))
        outbox.close()
        await outbox.drain { Issue.record("\($0)") }
        await writer.stop()
        #expect(try store.value(.meta, Outbox.key) != nil)
        #expect(store.ranges.value == 0)
    }

    @Test("a sink's stored name has its path relative to the node's data directory")
    func storedSinkNamesUsePathsRelativeToTheDataDirectory() {
        let names = SinkNames(beside: MemoryStore(), below: "/dätä")
        #expect(names.name("jsonl:/dätä/é:/a.jsonl") == "jsonl:~/é:/a.jsonl")
        #expect(names.name("jsonl:gz:/dätä/a") == "jsonl:gz:~/a")
        #expect(names.name("jsonl:/dätä2/a") == "jsonl:/dätä2/a")
    }

    @Test("a standalone crawl refuses to write to a store that belongs to a node")
    func aCrawlCannotWriteIntoANodesStore() async throws {
        let shared = try SharedStore(dataDirectory: folder.path)
        let records = RunRecordWriter(dataDirectory: folder.path, store: shared) { Issue.record($0) }
        _ = try records.load { _, _ in }
        records.write("a") {
            [1]
        } then: {
            #expect($0 == nil)
        }
        await records.flush()
        await shared.close()
        for path in [folder.file("runs/a"), folder.file("shared")] {
            #expect(throws: StoreError.foreign(path: path, reason: "it belongs to a node")) {
                try RunDirectory(path).openForWriting(in: nil)
            }
        }
    }

    /// A stopped node's directory with the run "a", which has a row and the record `[1]`.
    private func makeNode() async throws {
        let shared = try SharedStore(dataDirectory: folder.path)
        let records = RunRecordWriter(dataDirectory: folder.path, store: shared) { Issue.record($0) }
        _ = try records.load { _, _ in }
        records.write("a", { [1] }, then: { #expect($0 == nil) })
        await records.flush()
        let run = try open("a", in: shared)
        try await run.writer.commit { $0.put(.log, [1], []) }
        run.store.close()
        await shared.close()
    }

    private func loadRecords() async throws -> [String: [UInt8]] {
        let shared = try SharedStore(dataDirectory: folder.path)
        let writer = RunRecordWriter(dataDirectory: folder.path, store: shared) { Issue.record($0) }
        let result = Result { try writer.load { _, _ in } }
        await shared.close()
        return try result.get()
    }

    @Test("a node refuses a run whose link to the shared store was replaced by a copy, until it is deleted")
    func aRunWhoseStoreSymlinkBecameACopyIsRefusedUntilTheCopyIsDeleted() async throws {
        try await makeNode()
        let (files, link) = (FileManager.default, folder.file("runs/a/store"))
        try files.removeItem(atPath: link)
        try files.copyItem(atPath: folder.file("shared/store"), toPath: link)
        let error = await #expect(throws: StoreError.self) { try await loadRecords() }
        #expect(error?.description.contains("copy of the node's shared store") == true)
        try files.removeItem(atPath: link)
        #expect(try await loadRecords() == ["a": [1]] && RunDirectory(folder.file("runs/a")).isShared)
    }

    @Test("a node ignores and reports a copied run directory, such as runs/a.bak", arguments: [true, false])
    func aCopyOfARunsDirectoryIsIgnored(hasOwnStore: Bool) async throws {
        try await makeNode()
        let files = FileManager.default
        try files.createDirectory(atPath: folder.file("runs/a.bak"), withIntermediateDirectories: true)
        try folder.write("runs/a.bak/run.json", #"{"id": "a"}"#)
        let store = folder.file("runs/a.bak/store")
        if hasOwnStore {
            try RocksDBStore(path: store).close()
        } else {
            try files.createSymbolicLink(atPath: store, withDestinationPath: "../../shared/store")
        }
        let (shared, errors) = (try SharedStore(dataDirectory: folder.path), Locked<[String]>([]))
        let writer = RunRecordWriter(dataDirectory: folder.path, store: shared) { error in
            errors.update { $0.append(error.description) }
        }
        #expect(try writer.load { _, _ in } == ["a": [1]])
        #expect(errors.value == [folder.file("runs/a.bak") + ": ignored, because it is a copy of run a"])
        #expect(try StoreMigration(dataDirectory: folder.path).pendingRuns().isEmpty)
        await shared.close()
    }

    @Test("verification reports a run directory that has no rows in the shared store")
    func verificationReportsARunThatTheStoreLacks() async throws {
        try await makeNode()
        try FileManager.default.moveItem(atPath: folder.file("runs/a"), toPath: folder.file("runs/b"))
        let verification = try SharedStoreVerification(path: folder.file("shared/store"))
        #expect(verification.hasStarted(RunDirectory(folder.file("runs/b"))))
        #expect(try !StoredRun.verify(folder.file("runs/b"), in: verification).isWhole)
    }

    @Test("migrating a run into the shared store fails without copying if disk space is short")
    func aMigrationWithoutFreeSpaceCopiesNothing() async throws {
        let own = try RocksDBStore(path: folder.file("runs/old/store"))
        try own.put(.seen, [1], [1])
        own.close()
        let shared = try SharedStore(dataDirectory: folder.path)
        let error = await #expect(throws: StoreError.self) {
            try await StoreMigration(dataDirectory: folder.path)
                .move(StoreMigration.Run(id: "old", bytes: 1 << 58), into: shared)
        }
        #expect(error?.description.contains("free disk space") == true)
        #expect(try shared.database.rows(.seen).isEmpty && RunDirectory(folder.file("runs/old")).hasOwnStore)
        await shared.close()
    }

    @Test("a store in format 2 is upgraded only when it is opened for writing")
    func formatTwoIsRaisedOnlyByAWriter() throws {
        let place = try StorePlace()
        let old = try place.open()
        try old.put(.meta, StoreFormat.key, StoreFormat.value(of: 2))
        try old.put(.seen, [1], [1])
        old.close()
        #expect(try StoreVerification().verify(place.path).format == 2)
        #expect(try place.open().value(.seen, [1]) == [1])
        #expect(try StoreVerification().verify(place.path).format == StoreFormat.current)
    }
}
