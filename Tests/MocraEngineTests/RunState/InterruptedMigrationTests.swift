import Foundation
import TestSupport
import Testing

@testable import MocraBackup
@testable import MocraCore
@testable import MocraEngine
@testable import MocraStore

/// A node directory whose migration was killed while RocksDB created the shared store.
struct InterruptedMigrationTests {
    private let folder: TemporaryDirectory

    init() throws {
        folder = try TemporaryDirectory(prefix: "mocra-migration")
        let own = try RocksDBStore(path: folder.file("data/runs/old/store"))
        try own.put(.seen, [1], [2])
        own.close()
        try folder.write("data/runs/old/run.json", #"{"id": "old"}"#)
        try makeDatabaseWithoutMeta(folder.file("data/shared/store"), hasRow: false)
    }

    private func makeDatabaseWithoutMeta(_ path: String, hasRow: Bool) throws {
        let directory = try StoreDirectory(path)
        try directory.make()
        let opened = try RocksDBOpening(directory: directory, options: StoreOptions())
            .open(
                hasRow ? ["default", "seen"] : ["default"], readOnly: false, RocksDBOptions(StoreOptions()))
        let store = RocksDBStore(directory, opened, lock: try directory.lock())
        defer { store.close() }
        if hasRow { try store.put(.seen, [1], [2]) }
    }

    private func backUpAndRestore() throws {
        let archive = folder.file("backup.tar.zst")
        _ = try BackupArchive.write(DirectorySnapshot(folder.file("data")), to: archive) { _ in }
        _ = try BackupArchive.restore(archive, to: folder.file("restored"))
    }

    @Test("a backup made after an interrupted store migration can be restored")
    func itsBackupCanBeRestored() throws {
        try backUpAndRestore()
        let store = try RocksDBStore.openReadOnly(path: folder.file("restored/runs/old/store"))
        #expect(try store.value(.seen, [1]) == [2])
    }

    @Test("a restore refuses a backup in which a run has items but an empty store")
    func aRestoreRefusesAnEmptyStoreThatShouldHaveARun() throws {
        try StoreDirectory(folder.file("data/runs/new")).make()
        try folder.write("data/runs/new/items.jsonl", "{}\n")
        let error = #expect(throws: StoreError.self) { try backUpAndRestore() }
        #expect(error?.description.contains("it is empty") == true)
    }

    @Test("store verification distinguishes an empty database from another program's")
    func onlyADatabaseWithRowsIsAnotherPrograms() throws {
        try makeDatabaseWithoutMeta(folder.file("other"), hasRow: true)
        let reasons = ["data/shared/store": "it is empty", "other": "it is another program's database"]
        for (name, reason) in reasons {
            #expect(throws: StoreError.foreign(path: folder.file(name), reason: reason)) {
                try StoreVerification().verify(folder.file(name))
            }
        }
    }

    @Test("a store migration's size estimate ignores space preallocated for the write-ahead log")
    func preallocatedSpaceDoesNotCountAsData() throws {
        let migration = StoreMigration(dataDirectory: folder.file("data"))
        let before = try migration.pendingRuns().map(\.bytes)
        // The log of an open store has its preallocation, as after a crash.
        let own = try RocksDBStore(path: folder.file("data/runs/old/store"))
        defer { own.close() }
        try own.put(.seen, [2], [3])
        let after = try migration.pendingRuns().map(\.bytes)
        #expect(zip(after, before).map { $0 - $1 < 1 << 20 } == [true])
    }
}
