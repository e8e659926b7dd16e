import Foundation
import Glibc
// Truncates, corrupts and deletes a store's files. The store must return the right rows or an error.
import LayerTestSupport
import MocraStore
import TestSupport
import Testing

@Suite struct StoreDamageTests {
    /// Returns the numbers of the stored batches, and fails the test if one is incomplete.
    private func numbers(_ store: any Store) throws -> [Int] {
        let numbers = try store.rows(.frontier).map(\.key.number)
        #expect(try store.rows(.seen).map(\.key.number) == numbers, "a batch is half there")
        #expect(try store.rows(.log).map(\.key.number) == numbers, "a batch is half there")
        return numbers
    }

    /// The sizes give log records that share a block, and ones that span several.
    @Test(
        "a store whose write-ahead log is truncated keeps every batch before the cut",
        arguments: [10, 900, 40_000])
    func aLogThatWasCutKeepsWhatLiesBefore(valueBytes: Int) async throws {
        try await onThread {
            let place = try StorePlace()
            let store = try place.open()
            let log = try #require(try place.files(suffix: ".log").last)
            var ends: [Int] = []
            let formatEnd = try place.bytes(log).count
            for number in 0..<24 {
                try store.write(numberedBatch(number, valueBytes: valueBytes), durably: true)
                ends.append(try place.bytes(log).count)
            }
            store.close()
            let whole = try place.bytes(log)
            #expect(whole.count == ends.last)
            var random = SeededRandom(seed: UInt64(valueBytes))
            let cuts =
                ends.suffix(3).flatMap { [$0 - 1, $0, $0 + 1, $0 + 7] }
                + (0..<12).map { _ in Int.random(in: 0...whole.count, using: &random) }
            for cut in cuts where cut <= whole.count {
                let copy = try place.copy()
                try copy.overwrite(log, Array(whole[..<cut]))
                let expected = Array(ends.prefix { $0 <= cut }.indices)
                if cut < formatEnd {
                    // The store accepts no write before its format row is on disk.
                    #expect(throws: StoreError.foreign(path: copy.path, reason: "it is empty")) {
                        try RocksDBStore.openReadOnly(path: copy.path)
                    }
                } else {
                    let reader = try RocksDBStore.openReadOnly(path: copy.path)
                    #expect(try numbers(reader) == expected, "cut at \(cut)")
                }
                let store = try copy.open()
                #expect(try numbers(store) == expected, "cut at \(cut)")
                try store.write(numberedBatch(99, valueBytes: 9), durably: true)
                store.close()
                #expect(try numbers(try copy.open()) == expected + [99], "cut at \(cut)")
            }
        }
    }

    /// Opens the store and reads every row. Returns nil if it reports an error.
    private func readAll(_ path: String, readOnly: Bool) -> [StoreTable: [StoreRow]]? {
        do {
            let store = try readOnly ? RocksDBStore.openReadOnly(path: path) : RocksDBStore(path: path)
            var rows: [StoreTable: [StoreRow]] = [:]
            for table in StoreTable.allCases {
                let found = try store.rows(table)
                rows[table] = found
                for row in found { #expect(try store.value(table, row.key) == row.value) }
            }
            return rows
        } catch let error as StoreError {
            if case .format = error { Issue.record("damage passed for another version: \(error)") }
            return nil
        } catch {
            Issue.record("\(error)")
            return nil
        }
    }

    private static let kinds = ["CURRENT", "IDENTITY", "LOG", "MANIFEST-", ".log", ".sst"]

    @Test(arguments: kinds, [false, true])
    func aFlippedBitInAStoreFileGivesAnErrorOrIntactRows(kind: String, readOnly: Bool) async throws {
        try await onThread {
            let (place, rows) = try StorePlace.filled()
            let seed: UInt64 = readOnly ? 1 : 2
            var random = SeededRandom(seed: seed)
            var errors = 0
            for name in try place.files() where name.hasPrefix(kind) || name.hasSuffix(kind) {
                let whole = try place.bytes(name)
                guard !whole.isEmpty else { continue }
                let count = kind == ".log" || kind == "MANIFEST-" ? 60 : kind == ".sst" ? 12 : 6
                for _ in 0..<count {
                    let offset = Int.random(in: 0..<whole.count, using: &random)
                    let bit = Int.random(in: 0..<8, using: &random)
                    let copy = try place.copy()
                    var bytes = whole
                    bytes[offset] ^= 1 << bit
                    try copy.overwrite(name, bytes)
                    guard let found = readAll(copy.path, readOnly: readOnly) else {
                        errors += 1
                        continue
                    }
                    #expect(found == rows, "\(name): byte \(offset), bit \(bit), seed \(seed)")
                }
            }
            if [".log", ".sst", "CURRENT", "MANIFEST-"].contains(kind) { #expect(errors > 0) }
        }
    }

    @Test("the error for a corrupt write-ahead log names the file")
    func aDamagedLogIsNamed() async throws {
        try await onThread {
            let (place, _) = try StorePlace.filled()
            let log = try #require(try place.files(suffix: ".log").last)
            var bytes = try place.bytes(log)
            bytes[bytes.count / 2] ^= 0xff
            try place.overwrite(log, bytes)
            for open in [{ try RocksDBStore(path: $0) }, { try RocksDBStore.openReadOnly(path: $0) }] {
                let error = #expect(throws: StoreError.self) { try open(place.path) }
                #expect(error?.description.contains(log) == true, "\(String(describing: error))")
            }
        }
    }

    /// RocksDB itself can mistake a damaged length or type for the end of the log.
    @Test(
        "a flipped bit in a write-ahead log record's header is an error, not taken for the log's end",
        arguments: [4, 5, 6])
    func aFlippedHeaderIsNoEnd(byte: Int) async throws {
        try await onThread {
            let (place, _) = try StorePlace.filled()
            let log = try #require(try place.files(suffix: ".log").last)
            let whole = try place.bytes(log)
            var offset = 0
            while offset + 7 < whole.count {
                for bit in 0..<8 {
                    let copy = try place.copy()
                    var bytes = whole
                    bytes[offset + byte] ^= 1 << bit
                    try copy.overwrite(log, bytes)
                    #expect(readAll(copy.path, readOnly: true) == nil, "record at \(offset), bit \(bit)")
                }
                offset += 7 + Int(whole[offset + 4]) + Int(whole[offset + 5]) << 8
            }
        }
    }

    @Test(arguments: [".sst", "MANIFEST-", "CURRENT"])
    func readingAStoreWithAMissingFileIsAnError(kind: String) throws {
        let (place, _) = try StorePlace.filled()
        for name in try place.files() where name.hasPrefix(kind) || name.hasSuffix(kind) {
            for readOnly in [true, false] {
                let copy = try place.copy()
                try FileManager.default.removeItem(atPath: copy.path + "/" + name)
                #expect(readAll(copy.path, readOnly: readOnly) == nil, "\(name)")
            }
        }
    }

    /// An older log is still needed while it holds rows that have not been flushed.
    @Test("a store fails to open if one of its older write-ahead logs is missing or truncated")
    func aMissingOrShortenedLogInTheMiddleIsAnError() async throws {
        try await onThread {
            let place = try StorePlace()
            var options = StoreOptions()
            // The limit is per table. A shared limit would flush the oldest table, which is `dead`.
            options.tableBufferBytesMax = 1 << 20
            // Prevents the flush on close, so that the logs remain.
            options.logBytesLeftMax = .max
            let store = try place.open(options)
            // The row in `dead` keeps the first log alive while `frontier` is flushed repeatedly.
            try store.put(.dead, [1], [1])
            var number = 0
            while try place.files(suffix: ".log").count < 3 {
                try store.put(.frontier, [UInt8](number: number), [UInt8](repeating: 1, count: 60_000))
                number += 1
                try #require(number < 10_000)
            }
            store.close()
            let rows = try #require(readAll(place.path, readOnly: true))
            #expect(rows[.dead]?.count == 1)
            for log in try place.files(suffix: ".log").dropLast() {
                let missing = try place.copy()
                try FileManager.default.removeItem(atPath: missing.path + "/" + log)
                #expect(readAll(missing.path, readOnly: false) == nil, "\(log)")
                let short = try place.copy()
                try short.overwrite(log, Array(try place.bytes(log).dropLast(1)))
                #expect(readAll(short.path, readOnly: false) == nil, "\(log)")
            }
        }
    }
}
