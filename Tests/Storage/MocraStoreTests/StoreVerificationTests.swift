import Foundation
// Tests the verification reports for intact and damaged stores.
import LayerTestSupport
import MocraStore
import TestSupport
import Testing

@Suite struct StoreVerificationTests {
    private func counts(_ report: StoreVerification.Report) -> [StoreTable: Int] {
        report.tables.mapValues(\.rows)
    }

    private static let whole: [StoreTable: Int] = [
        .meta: 1, .seen: 60, .frontier: 60, .tasks: 0, .hosts: 0, .log: 60, .outbox: 0, .dead: 0,
        .queue: 0, .cookies: 0, .responses: 0,
    ]

    @Test("verifying an intact store counts its rows and changes no file")
    func countsAWholeStoreAndChangesNothing() throws {
        let (place, _) = try StorePlace.filled()
        let before = try place.files().map { try place.bytes($0) }
        let report = try StoreVerification().verify(place.path)
        #expect(report.isWhole && report.faults == [] && report.format == StoreFormat.current)
        #expect(counts(report) == Self.whole)
        #expect(report.tables[.frontier]?.bytes == 60 * 308)
        #expect(try place.files().map { try place.bytes($0) } == before)
    }

    @Test("a store can be verified while it is open for writing")
    func worksBesideALiveNode() throws {
        let place = try StorePlace()
        let store = try place.open()
        try store.put(.dead, [1], [2])
        let report = try StoreVerification().verify(place.path)
        #expect(report.isWhole && report.tables[.dead]?.rows == 1)
        try store.put(.dead, [2], [2])
    }

    @Test("store verification reports the table and key of an invalid row")
    func namesRowsThatDoNotDecode() throws {
        let place = try StorePlace()
        let store = try place.open()
        for number in 0..<5 { try store.put(.dead, [UInt8(number)], [UInt8](repeating: 0, count: number)) }
        try store.put(.meta, [9], [])
        store.close()
        let check: StoreVerification.RowCheck = { key, value in
            value.byteCount == 3 || key.byteCount != 1 ? "three bytes" : nil
        }
        let report = try StoreVerification(checks: [.dead: check, .meta: check]).verify(place.path)
        #expect(report.faultCount == 1 && !report.isWhole)
        #expect(report.faults == [StoreVerification.Fault(table: .dead, key: [3], reason: "three bytes")])
        #expect(report.faults.first?.description == "table dead, key 03: three bytes")
        #expect(report.tables[.dead]?.rows == 5)
    }

    @Test("store verification counts all errors but lists only a limited number")
    func listsABoundedNumberOfFaults() throws {
        let place = try StorePlace()
        let store = try place.open()
        var batch = StoreBatch()
        for number in 0..<3_000 { batch.put(.log, [UInt8](number: number), []) }
        try store.write(batch, durably: true)
        store.close()
        let report = try StoreVerification(checks: [.log: { _, _ in "no" }]).verify(place.path)
        #expect(report.faultCount == 3_000 && report.faults.count == StoreVerification.faultsMax)
    }

    /// The table files hold both rows and range deletions, as the outbox's do.
    @Test("store verification finds damage in an SST file that holds range deletions")
    func verificationFindsADamagedTableFileThatHasRangeDeletions() async throws {
        try await onThread {
            let place = try StorePlace()
            let store = try place.open()
            for round in 1...3 {
                var batch = StoreBatch()
                for row in 0..<3 { batch.put(.outbox, [UInt8](number: round * 3 + row), [1]) }
                batch.deleteRange(.outbox, from: [UInt8](number: 0), below: [UInt8](number: round * 3 + 2))
                try store.write(batch, durably: true)
                try store.checkpoint(to: place.directory.file("checkpoint-\(round)"))
            }
            store.close()
            for name in try place.files(suffix: ".sst") {
                let copy = try place.copy()
                var bytes = try place.bytes(name)
                bytes[bytes.count / 2] ^= 1
                try copy.overwrite(name, bytes)
                let faults = try StoreVerification().verify(copy.path).faults
                #expect(faults.contains { $0.table != nil }, "\(name): \(faults)")
            }
        }
    }

    @Test("store verification finds a flipped bit in an SST file, unless no row is affected")
    func findsAFlippedBitInATableFile() async throws {
        try await onThread {
            let (place, rows) = try StorePlace.filled()
            var random = SeededRandom(seed: 5)
            var found = 0
            for name in try place.files(suffix: ".sst") {
                let whole = try place.bytes(name)
                for offset in [0, 10] + (0..<15).map({ _ in Int.random(in: 0..<whole.count, using: &random) })
                {
                    let copy = try place.copy()
                    var bytes = whole
                    bytes[offset] ^= 1 << Int.random(in: 0..<8, using: &random)
                    try copy.overwrite(name, bytes)
                    let report = try StoreVerification().verify(copy.path)
                    if !report.isWhole {
                        found += 1
                        // Every error has a reason.
                        #expect(report.faults.allSatisfy { !$0.reason.isEmpty })
                    } else {
                        #expect(counts(report) == Self.whole, "\(name), byte \(offset)")
                        let store = try RocksDBStore.openReadOnly(path: copy.path)
                        for table in StoreTable.allCases { #expect(try store.rows(table) == rows[table]) }
                    }
                    // A table file starts with row data, so damage there must be found.
                    if offset <= 10 { #expect(!report.isWhole, "\(name), byte \(offset)") }
                }
            }
            #expect(found > 20)
        }
    }

    @Test("store verification finds any flipped bit in the write-ahead log")
    func findsEveryFlippedBitInTheLog() async throws {
        try await onThread {
            let (place, _) = try StorePlace.filled()
            let log = try #require(try place.files(suffix: ".log").last)
            let whole = try place.bytes(log)
            var random = SeededRandom(seed: 6)
            for _ in 0..<100 {
                let copy = try place.copy()
                var bytes = whole
                let offset = Int.random(in: 0..<whole.count, using: &random)
                bytes[offset] ^= 1 << Int.random(in: 0..<8, using: &random)
                try copy.overwrite(log, bytes)
                let report = try StoreVerification().verify(copy.path)
                #expect(report.faults.first?.reason.hasPrefix(log) == true, "byte \(offset)")
                // The rows in the table files are still readable.
                #expect(report.tables[.frontier]?.rows ?? 0 >= 40, "byte \(offset): \(report.faults)")
            }
        }
    }

    @Test("store verification reports a missing SST file")
    func findsAMissingTableFile() throws {
        let (place, _) = try StorePlace.filled()
        let files = try place.files(suffix: ".sst")
        #expect(!files.isEmpty)
        for name in files {
            let copy = try place.copy()
            try FileManager.default.removeItem(atPath: copy.path + "/" + name)
            let report = try StoreVerification().verify(copy.path)
            #expect(
                !report.isWhole && report.faults.contains { $0.reason.contains(name) }, "\(report.faults)")
            let read = counts(report).values.reduce(0, +)
            #expect(read < Self.whole.values.reduce(0, +) && read >= 121)
        }
    }

    @Test(
        "store verification reports a missing CURRENT or MANIFEST file", arguments: ["CURRENT", "MANIFEST-"])
    func findsAMissingBeginning(kind: String) throws {
        let (place, _) = try StorePlace.filled()
        for name in try place.files() where name.hasPrefix(kind) {
            try FileManager.default.removeItem(atPath: place.path + "/" + name)
        }
        let report = try StoreVerification().verify(place.path)
        #expect(!report.isWhole && report.tables.isEmpty)
    }

    @Test("store verification throws for a missing store or an unknown format")
    func refusesWhatIsNoStore() throws {
        let place = try StorePlace()
        #expect(throws: StoreError.self) { try StoreVerification().verify(place.path) }
        let store = try place.open()
        try store.put(.meta, StoreFormat.key, StoreFormat.value(of: 7))
        store.close()
        #expect(throws: StoreError.format(path: place.path, found: 7, known: StoreFormat.current)) {
            try StoreVerification().verify(place.path)
        }
    }
}
