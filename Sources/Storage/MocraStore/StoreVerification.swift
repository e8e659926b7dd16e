import CRocksDB
import MocraFastPath

/// Implements `mocra verify`: a read-only check of every file and row, which can run beside a live node.
///
/// It continues after errors where it can, so one run reports them all. It reads every byte once, in bounded
/// memory, without filling the block cache.
package struct StoreVerification: Sendable {
    /// Returns what is wrong with a row, or nil if it decodes.
    package typealias RowCheck = @Sendable (_ key: RawSpan, _ value: RawSpan) -> String?

    /// One instance of corruption.
    package struct Fault: Sendable, Equatable, CustomStringConvertible {
        /// The table; nil for what concerns a file or the whole directory.
        package var table: StoreTable?
        /// The row's key, or the last one that could be read before the fault.
        package var key: [UInt8]?
        /// What is wrong.
        package var reason: String

        package init(table: StoreTable?, key: [UInt8]?, reason: String) {
            self.table = table
            self.key = key
            self.reason = reason
        }

        package var description: String {
            guard let table else { return reason }
            guard let key else { return "table \(table.rawValue): \(reason)" }
            return "table \(table.rawValue), key \(Self.hexadecimal(key)): \(reason)"
        }

        /// Hexadecimal, truncated to 64 bytes.
        private static func hexadecimal(_ bytes: [UInt8]) -> String {
            Array(bytes.prefix(64)).hexadecimal + (bytes.count > 64 ? "…" : "")
        }
    }

    /// What was found in a table.
    package struct TableReport: Sendable, Equatable {
        /// Rows that could be read.
        package var rows = 0
        /// Bytes of their keys and values.
        package var bytes = 0
    }

    /// The result of verifying a store.
    package struct Report: Sendable {
        /// The directory.
        package internal(set) var path: String
        /// The format's version; nil when it could not be read.
        package internal(set) var format: Int?
        /// The rows and bytes that could be read in each table.
        package internal(set) var tables: [StoreTable: TableReport] = [:]
        /// All faults, up to `faultsMax`.
        package internal(set) var faults: [Fault] = []
        /// The total number of faults, including those that `faults` omits.
        package internal(set) var faultCount = 0

        /// Whether nothing was wrong.
        package var isWhole: Bool { faultCount == 0 }

        package mutating func add(_ table: StoreTable?, _ key: [UInt8]?, _ reason: String) {
            faultCount += 1
            guard faults.count < StoreVerification.faultsMax else { return }
            faults.append(Fault(table: table, key: key, reason: reason))
        }
    }

    /// The maximum number of faults to list.
    package static let faultsMax = 1_000

    private let checks: [StoreTable: RowCheck]

    /// - Parameter checks: A row validator for each table. The format row in `meta` is not passed to it.
    package init(checks: [StoreTable: RowCheck] = [:]) {
        self.checks = checks
    }

    /// Verifies the store in a directory.
    ///
    /// Errors: only if it cannot be examined, because it is missing, is not a store, or has an unsupported
    /// format. Corruption goes in the report.
    package func verify(_ path: String) throws(StoreError) -> Report {
        var (store, report) = try verifyFiles(path)
        guard let store = store.take() else { return report }
        defer { store.close() }
        for table in StoreTable.allCases { try verify(table, of: store, &report) }
        return report
    }

    /// Checks the logs and the format, and opens the store if anything of it can be read.
    func verifyFiles(_ path: String) throws(StoreError) -> (RocksDBStore?, Report) {
        let directory = try StoreDirectory(path)
        var report = Report(path: path)
        do throws(StoreError) {
            guard try directory.content() == .store else { throw .foreign(path: path, reason: "it is empty") }
        } catch {
            guard case .corrupt(_, let reason) = error else { throw error }
            report.add(nil, nil, reason)
            return (nil, report)
        }
        try verifyLogs(directory, &report)
        guard let store = try open(directory, &report) else { return (nil, report) }
        do throws(StoreError) {
            report.format = StoreFormat.version(in: try store.value(.meta, StoreFormat.key) ?? [])
        } catch {
            // The scan of that table will report the error.
            report.format = nil
        }
        return (store, report)
    }

    /// Checks every record of every log, including its checksum.
    private func verifyLogs(_ directory: StoreDirectory, _ report: inout Report) throws(StoreError) {
        let check = LogFileCheck(verifiesChecksums: true, key: try StoreCipher.key(of: directory))
        for name in try directory.logs() {
            let path = directory.path + "/" + name
            guard let fault = try check.fault(in: path) else { continue }
            report.add(nil, nil, "\(name): \(fault)")
        }
    }

    /// Opens the store read-only, falling back to skipping corrupt records.
    private func open(
        _ directory: StoreDirectory, _ report: inout Report
    ) throws(StoreError) -> RocksDBStore? {
        let opening = RocksDBOpening(directory: directory, options: try StoreOptions().unlocking(directory))
        do throws(StoreError) {
            return try opening.openReadOnly()
        } catch {
            guard case .corrupt(_, let reason) = error else { throw error }
            // A corrupt log has already been reported, with its offset.
            if report.isWhole { report.add(nil, nil, reason) }
        }
        do throws(StoreError) {
            return try opening.openDamaged()
        } catch {
            report.add(nil, nil, "no table can be read: \(error)")
            return nil
        }
    }

    /// Checks the rows of a table: all of them, or those of one run in a shared store.
    func verify(
        _ table: StoreTable, of store: RocksDBStore, under prefix: KeyPrefix? = nil, _ report: inout Report
    ) throws(StoreError) {
        var found = TableReport()
        let (start, end) = (prefix?.bytes ?? [], prefix?.upperBound)
        var next: [UInt8]? = start
        var last: [UInt8]?
        var reported: String?
        while let lower = next {
            next = nil
            do throws(StoreError) {
                try store.scanUncached(table, from: lower, below: end, isDamaged: !report.isWhole) {
                    prefixed, value in
                    let key = prefixed.extracting(droppingFirst: start.count)
                    found.rows += 1
                    found.bytes += key.byteCount + value.byteCount
                    // Remember the key, to report errors and to resume after a corrupt block.
                    unsafe key.withUnsafeBytes { unsafe last = Array($0) }
                    let isFormat = table == .meta && last == StoreFormat.key
                    if !isFormat, let reason = checks[table]?(key, value) {
                        report.add(table, last, reason)
                    }
                    return true
                }
            } catch {
                guard case .corrupt(_, let reason) = error else { throw error }
                let fault = last == nil ? "from the first key: \(reason)" : "after this key: \(reason)"
                if fault != reported { report.add(table, last, fault) }
                reported = fault
                // Skip the rest of the corrupt file, and resume at the first key of the next one.
                next = store.firstKeys(of: table).first { key in
                    (start + (last ?? [])).lexicographicallyPrecedes(key)
                        && lower.lexicographicallyPrecedes(key)
                        && end.map(key.lexicographicallyPrecedes) ?? true
                }
            }
        }
        report.tables[table] = found
    }
}

extension RocksDBStore {
    /// Scans a range with checksum verification, without filling the block cache.
    func scanUncached(
        _ table: StoreTable, from lower: [UInt8], below upper: [UInt8]?, isDamaged: Bool,
        _ visit: (RawSpan, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        guard let family = unsafe families[table.index] else { return }
        let options = unsafe rocksdb_readoptions_create()!
        defer { unsafe rocksdb_readoptions_destroy(options) }
        unsafe rocksdb_readoptions_set_verify_checksums(options, 1)
        unsafe rocksdb_readoptions_set_fill_cache(options, 0)
        unsafe rocksdb_readoptions_set_readahead_size(options, 2 << 20)
        // RocksDB 7.8 fails an assertion when it merges range deletions while a file cannot be opened. In a
        // damaged store, range-deleted rows are therefore read too.
        unsafe rocksdb_readoptions_set_ignore_range_deletions(options, isDamaged ? 1 : 0)
        try unsafe scan(family, options, from: lower, below: upper, reversed: false, visit)
    }

    /// The first keys of a table's files, in order.
    func firstKeys(of table: StoreTable) -> [[UInt8]] {
        guard let files = unsafe rocksdb_livefiles(database) else { return [] }
        defer { unsafe rocksdb_livefiles_destroy(files) }
        var keys: [[UInt8]] = []
        for index in 0..<(unsafe rocksdb_livefiles_count(files)) {
            let name = unsafe String(cString: rocksdb_livefiles_column_family_name(files, index))
            guard name == table.rawValue else { continue }
            var count = 0
            let key = unsafe rocksdb_livefiles_smallestkey(files, index, &count)
            unsafe keys.append(Array(UnsafeRawBufferPointer(start: key, count: count)))
        }
        return keys.sorted { $0.lexicographicallyPrecedes($1) }
    }
}
