import CRocksDB
import Glibc

/// Checks a store's directory and opens it for writing or reading.
struct RocksDBOpening {
    /// RocksDB's handles, which the caller owns.
    @safe struct Opened {
        let database: OpaquePointer
        let families: [OpaquePointer?]
        let otherFamilies: [OpaquePointer]
    }

    let directory: StoreDirectory
    let options: StoreOptions
    /// RocksDB's mandatory column family, which mocra does not use.
    private static let defaultFamily = "default"
    /// A reader's attempts to open the store, while a writer may be deleting the files that it listed.
    private static let attemptsMax = 8

    private var path: String { directory.path }

    /// Throws if the store is unsafe to open for writing. It does not modify the directory.
    func check() throws(StoreError) {
        try checkLogs()
        let names = try familyNames()
        let others = names.filter { $0 != Self.defaultFamily && StoreTable(rawValue: $0) == nil }
        if names.contains(StoreTable.meta.rawValue) {
            let wanted = [Self.defaultFamily, StoreTable.meta.rawValue]
            let opened = try open(wanted, readOnly: true, RocksDBOptions(options))
            let reader = RocksDBStore(directory, opened, lock: -1)
            defer { reader.close() }
            if let row = try reader.value(.meta, StoreFormat.key) { try Self.checkFormat(row, path) }
        }
        guard others.isEmpty else {
            throw .foreign(
                path: path, reason: "it is another program's database, with a table \(others[0])")
        }
    }

    /// Opens for writing, creating missing tables.
    func open() throws(StoreError) -> Opened {
        let names = [Self.defaultFamily] + StoreTable.allCases.map(\.rawValue)
        do {
            return try open(names, readOnly: false, RocksDBOptions(options))
        } catch .io(_, let reason) where reason.contains("not linked") {
            // If RocksDB was built without these codecs, store the data uncompressed.
            return try open(names, readOnly: false, RocksDBOptions(options, compresses: false))
        }
    }

    /// Opens for reading, even while another process writes.
    func openReadOnly() throws(StoreError) -> RocksDBStore {
        var attempt = 1
        while true {
            do throws(StoreError) {
                try checkLogs()
                return try openReadOnlyOnce(RocksDBOptions(options))
            } catch {
                // The writer deletes obsolete files, so a listed file may be gone before it is opened.
                guard case .corrupt = error, attempt < Self.attemptsMax, try directory.isLocked() else {
                    throw error
                }
                attempt += 1
            }
        }
    }

    /// Opens whatever can be read of a damaged directory.
    func openDamaged() throws(StoreError) -> RocksDBStore {
        try openTables(RocksDBOptions(options, recovery: .skipDamage))
    }

    private func openReadOnlyOnce(
        _ rocksDB: consuming RocksDBOptions
    ) throws(StoreError) -> RocksDBStore {
        let reader = try openTables(rocksDB)
        if let row = try reader.value(.meta, StoreFormat.key) {
            try Self.checkFormat(row, path)
            return reader
        }
        try reader.checkEmpty()
        throw .foreign(path: path, reason: "it is empty")
    }

    private func openTables(_ rocksDB: consuming RocksDBOptions) throws(StoreError) -> RocksDBStore {
        let there = try familyNames()
        let tables = StoreTable.allCases.map(\.rawValue).filter(there.contains)
        guard tables.contains(StoreTable.meta.rawValue) else {
            // RocksDB creates the tables after the database, so a process can die between the two.
            let (hasTables, logBytes) = (try directory.hasTableFiles(), try directory.logBytes())
            let hasRows = hasTables || logBytes > 0
            throw .foreign(path: path, reason: hasRows ? "it is another program's database" : "it is empty")
        }
        let opened = try open([Self.defaultFamily] + tables, readOnly: true, rocksDB)
        return RocksDBStore(directory, opened, lock: -1)
    }

    /// Rejects log corruption that RocksDB would mistake for the end of the log.
    private func checkLogs() throws(StoreError) {
        for name in try directory.logs() {
            guard let fault = try LogFileCheck(key: options.key).fault(in: path + "/" + name) else {
                continue
            }
            throw .corrupt(path: path, reason: "\(name): \(fault)")
        }
    }

    /// Finds the log with a bad checksum, which RocksDB's error does not name. It is slow, so it runs only
    /// after such an error. Returns nil if all logs are intact.
    private func damagedLog() throws(StoreError) -> String? {
        var check = LogFileCheck(key: options.key)
        check.verifiesChecksums = true
        for name in try directory.logs() {
            if let fault = try check.fault(in: path + "/" + name) { return "\(name): \(fault)" }
        }
        return nil
    }

    static func checkFormat(_ row: [UInt8], _ path: String) throws(StoreError) {
        guard let version = StoreFormat.version(in: row) else {
            throw .corrupt(
                path: path, reason: "the format version row has an invalid size, \(row.count) bytes")
        }
        guard (StoreFormat.oldest...StoreFormat.current).contains(version) else {
            throw .format(path: path, found: version, known: StoreFormat.current)
        }
    }

    private func familyNames() throws(StoreError) -> [String] {
        let options = RocksDBOptions(options)
        var count = 0
        let names = try unsafe callingRocksDB(path) {
            unsafe rocksdb_list_column_families(options.database, path, &count, $0)
        }
        guard let names = unsafe names else { return [] }
        defer { unsafe rocksdb_list_column_families_destroy(names, count) }
        return (0..<count).map { unsafe String(cString: names[$0]!) }
    }

    func open(
        _ names: [String], readOnly: Bool, _ options: borrowing RocksDBOptions
    ) throws(StoreError) -> Opened {
        withoutCounters()
        let texts: [UnsafeMutablePointer<CChar>?] = unsafe names.map { unsafe strdup($0) }
        defer { unsafe texts.forEach { unsafe free($0) } }
        let pointers = unsafe texts.map { unsafe UnsafePointer($0) }
        var families: [OpaquePointer?] = unsafe []
        for name in names { unsafe families.append(options.family(name)) }
        var handles = unsafe [OpaquePointer?](repeating: nil, count: names.count)
        let count = Int32(names.count)
        let database: OpaquePointer?
        do throws(StoreError) {
            unsafe database = try unsafe callingRocksDB(path) { message in
                unsafe readOnly
                    ? rocksdb_open_for_read_only_column_families(
                        options.database, path, count, pointers, families, &handles, 0, message)
                    : rocksdb_open_column_families(
                        options.database, path, count, pointers, families, &handles, message)
            }
        } catch .corrupt(let path, let reason) {
            throw .corrupt(path: path, reason: try damagedLog() ?? reason)
        }
        var tables = unsafe [OpaquePointer?](repeating: nil, count: StoreTable.allCases.count)
        var others: [OpaquePointer] = unsafe []
        for (index, name) in names.enumerated() {
            if let table = StoreTable(rawValue: name) {
                unsafe tables[table.index] = handles[index]
            } else {
                unsafe others.append(handles[index]!)
            }
        }
        return unsafe Opened(database: database!, families: tables, otherFamilies: others)
    }
}
