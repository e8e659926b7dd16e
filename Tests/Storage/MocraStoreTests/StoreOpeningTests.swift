import Foundation
import Glibc
// Tests which directories open as a store, and the errors for the others.
import LayerTestSupport
import MocraStore
import TestSupport
import Testing

@Suite struct StoreOpeningTests {
    private func refusal(_ path: String) -> StoreError? {
        do throws(StoreError) {
            _ = try RocksDBStore(path: path)
            return nil
        } catch {
            return error
        }
    }

    @Test("opening a store creates its missing directories")
    func makesDirectoriesThatAreMissing() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("a/b/c/")
        let store = try RocksDBStore(path: path)
        #expect(try store.value(.meta, StoreFormat.key) == StoreFormat.value(of: StoreFormat.current))
        #expect(store.bytesOnDisk > 0)
        #expect(!store.isReadOnly)
    }

    /// The flush saves the next start from replaying the log.
    @Test("closing a store flushes its write-ahead log only if it is large", arguments: [true, false])
    func writesALongLogOutWhenItCloses(isLong: Bool) throws {
        let place = try StorePlace()
        var options = StoreOptions()
        options.logBytesLeftMax = isLong ? 100 : 1 << 20
        let store = try place.open(options)
        try store.put(.frontier, [1], [UInt8](repeating: 2, count: 1_000))
        store.close()
        let left = try place.files(suffix: ".log").reduce(0) { try $0 + place.bytes($1).count }
        #expect(isLong ? left == 0 : left > 1_000)
        #expect(try place.open().value(.frontier, [1])?.count == 1_000)
    }

    @Test("a store that this process has open cannot be opened for writing again")
    func refusesASecondOpeningOfThisProcess() throws {
        let place = try StorePlace()
        var store: RocksDBStore? = try place.open()
        try store?.put(.meta, [1], [2])
        let refused = refusal(place.path)
        #expect(refused == .locked(path: place.path))
        #expect("\(try #require(refused))".contains("in use by another mocra"))
        // The failed open does not affect the open store.
        try store?.put(.meta, [2], [3])
        store = nil
        #expect(try place.open().rows(.meta).count == 3)
    }

    @Test("a live store can be opened read-only, and shows its rows at that moment")
    func readsBesideTheWriter() throws {
        let place = try StorePlace()
        let store = try place.open()
        try store.put(.dead, [1], [2])
        let reader = try RocksDBStore.openReadOnly(path: place.path)
        #expect(reader.isReadOnly)
        try store.put(.dead, [2], [3])
        #expect(try reader.rows(.dead) == [StoreRow(key: [1], value: [2])])
        #expect(try RocksDBStore.openReadOnly(path: place.path).rows(.dead).count == 2)
        #expect(throws: StoreError.readOnly(path: place.path, reason: "it was opened read-only")) {
            try reader.put(.dead, [3], [])
        }
        #expect(try store.rows(.dead).count == 2)
    }

    @Test("opening a missing or empty store read-only fails and creates nothing")
    func readingMakesNothing() throws {
        let place = try StorePlace()
        #expect(throws: StoreError.self) { try RocksDBStore.openReadOnly(path: place.path) }
        #expect(unsafe access(place.path, F_OK) != 0)
        try FileManager.default.createDirectory(atPath: place.path, withIntermediateDirectories: false)
        #expect(throws: StoreError.foreign(path: place.path, reason: "it is empty")) {
            try RocksDBStore.openReadOnly(path: place.path)
        }
        #expect(try place.files() == [])
    }

    @Test("opening a store read-only adds and removes no files")
    func readingChangesNothing() throws {
        let place = try StorePlace()
        try place.open().put(.dead, [1], [2])
        let before = try place.files()
        #expect(try RocksDBStore.openReadOnly(path: place.path).rows(.dead).count == 1)
        #expect(try place.files() == before)
    }

    @Test("a directory with unrelated files is refused as a store and left unchanged")
    func refusesADirectoryOfOthers() throws {
        let directory = try TemporaryDirectory()
        try directory.write("notes.txt", "hello")
        try directory.write("access.log", "hello")
        let refused = try #require(refusal(directory.path))
        #expect(
            refused
                == .foreign(path: directory.path, reason: "it contains other files: access.log, notes.txt"))
        #expect("\(refused)".contains("a new or empty directory"))
        let left = try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted()
        #expect(left == ["access.log", "notes.txt"])
    }

    @Test("a store path that is empty or contains NUL is refused", arguments: ["", "a\0b"])
    func refusesWhatIsNoPath(path: String) {
        #expect(refusal(path) == .io(path: path, reason: "invalid directory path"))
    }

    @Test func openingAStoreAtARegularFileFailsAndLeavesTheFileUnchanged() throws {
        let directory = try TemporaryDirectory()
        let file = try directory.write("file", "hello")
        for path in [file, file + "/store"] {
            guard case .io = refusal(path) else {
                Issue.record("\(path): \(String(describing: refusal(path)))")
                continue
            }
        }
        #expect(try readText(file) == "hello")
    }

    @Test(
        "a store with an unsupported format version is refused and left unchanged",
        arguments: [(1, "older"), (StoreFormat.current + 1, "newer"), (Int(UInt32.max), "newer")])
    func refusesOtherFormats(version: Int, word: String) throws {
        let place = try StorePlace()
        let store = try place.open()
        try store.put(.meta, StoreFormat.key, StoreFormat.value(of: version))
        try store.put(.dead, [1], [1])
        store.close()
        let before = try place.files().map { try place.bytes($0) }
        let refused = try #require(refusal(place.path))
        #expect(refused == .format(path: place.path, found: version, known: StoreFormat.current))
        #expect("\(refused)".contains(word))
        #expect(throws: refused) { try RocksDBStore.openReadOnly(path: place.path) }
        #expect(try place.files().map { try place.bytes($0) } == before, "a refused directory was changed")
    }

    @Test("a store whose format version record has the wrong size is reported as corrupt")
    func refusesAFormatThatIsNone() throws {
        let place = try StorePlace()
        let store = try place.open()
        try store.put(.meta, StoreFormat.key, [1, 0])
        store.close()
        #expect(
            refusal(place.path)
                == .corrupt(path: place.path, reason: "the format version row has an invalid size, 2 bytes"))
    }

    @Test("a store with data but no format version record is reported as corrupt")
    func refusesRowsWithoutAFormat() throws {
        let place = try StorePlace()
        let store = try place.open()
        var batch = StoreBatch()
        batch.delete(.meta, StoreFormat.key)
        batch.put(.dead, [1], [1])
        try store.write(batch, durably: true)
        store.close()
        let error = StoreError.corrupt(
            path: place.path, reason: "the meta table has no format version row")
        #expect(refusal(place.path) == error)
        #expect(throws: error) { try RocksDBStore.openReadOnly(path: place.path) }
    }

    /// A process that died before it wrote the format row had accepted no data.
    @Test("a store whose creation was interrupted opens as a new one")
    func takesUpACreationThatWasInterrupted() throws {
        let place = try StorePlace()
        let store = try place.open()
        var batch = StoreBatch()
        batch.delete(.meta, StoreFormat.key)
        try store.write(batch, durably: true)
        store.close()
        try place.open().put(.dead, [1], [1])
        let early = try StorePlace()
        try FileManager.default.createDirectory(atPath: early.path, withIntermediateDirectories: false)
        for name in ["LOCK", "LOG", "IDENTITY", "MANIFEST-000001", "000001.dbtmp"] {
            try early.overwrite(name, [])
        }
        try early.open().put(.dead, [1], [1])
        #expect(try early.open().rows(.dead).count == 1)
    }

    @Test("a store without RocksDB's CURRENT file is reported as corrupt")
    func refusesAStoreWithoutItsBeginning() throws {
        let place = try StorePlace()
        try place.open().put(.dead, [1], [1])
        try FileManager.default.removeItem(atPath: place.path + "/CURRENT")
        #expect(refusal(place.path) == .corrupt(path: place.path, reason: "the file CURRENT is missing"))
    }

    @Test func aStoreCheckpointNeverOverwritesAnExistingOne() throws {
        let place = try StorePlace()
        let store = try place.open()
        try store.checkpoint(to: place.path + "-copy")
        #expect(throws: StoreError.self) { try store.checkpoint(to: place.path + "-copy") }
        // The failed checkpoint leaves the store usable.
        try store.put(.dead, [1], [1])
    }
}
