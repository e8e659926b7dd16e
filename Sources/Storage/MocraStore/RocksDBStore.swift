// The on-disk store, with one RocksDB column family per table. Only this target uses RocksDB's C API.

import CRocksDB
import Glibc
import Synchronization

/// Tables on disk that survive `kill -9` and, written durably, a power cut.
///
/// Isolation: as `Store` says. RocksDB combines concurrent writes into one log append and one sync, and each
/// writer then inserts its own rows.
/// Unchecked: the pointers are set once, by `init`, and freed once, by `close`; RocksDB's own objects may be
/// used from any thread.
@safe package final class RocksDBStore: Store, @unchecked Sendable {
    package let path: String
    /// Whether nothing can be written.
    package let isReadOnly: Bool

    let database: OpaquePointer
    let readOptions: OpaquePointer
    /// For table `frontier`, whose rows are read about once and would only fill the block cache.
    let uncachedReadOptions: OpaquePointer
    /// Column family handles by table index. Nil if a read-only store lacks the table.
    let families: [OpaquePointer?]
    /// Unused handles, open because RocksDB requires every column family.
    private let otherFamilies: [OpaquePointer]
    private let syncedWrite: OpaquePointer
    private let plainWrite: OpaquePointer
    private let directory: StoreDirectory
    /// The descriptor that holds the directory lock; -1 for a reader.
    private let lock: Int32
    private let failure = Mutex<StoreError?>(nil)
    /// The buffers that no write is using.
    private let idleBuffers = Mutex<[WriteBuffer]>([])
    private let isClosed = Atomic<Bool>(false)
    /// Keeps the store open while `isStalled` reads it.
    private let closing: Mutex<Void> = Mutex(())
    private let logBytesLeftMax: Int

    /// Opens the store, creating it if the directory is missing or empty.
    ///
    /// Errors: `.locked` if it is already open, `.format` for an unsupported version, `.foreign` if the
    /// directory holds other files, `.corrupt`, `.readOnly`, `.full` and `.io`.
    package convenience init(path: String, options: StoreOptions = StoreOptions()) throws(StoreError) {
        let directory = try StoreDirectory(path)
        try directory.make(isPrivate: true)
        let lock = try directory.lock()
        do {
            try directory.checkWritable()
            let opening = RocksDBOpening(directory: directory, options: try options.unlocking(directory))
            let content = try directory.content()
            if content == .store { try opening.check() }
            let opened = try opening.open()
            self.init(directory, opened, lock: lock, logBytesLeftMax: options.logBytesLeftMax)
        } catch {
            StoreDirectory.unlock(lock)
            throw error
        }
        do {
            try adoptFormat()
        } catch {
            close()
            throw error
        }
    }

    /// Opens a read-only snapshot of the store, even while another process writes to it.
    package static func openReadOnly(
        path: String, options: StoreOptions = StoreOptions()
    ) throws(StoreError) -> RocksDBStore {
        let directory = try StoreDirectory(path)
        guard try directory.content() == .store else {
            throw .foreign(path: path, reason: "it is empty")
        }
        let opening = RocksDBOpening(directory: directory, options: try options.unlocking(directory))
        return try opening.openReadOnly()
    }

    init(
        _ directory: StoreDirectory, _ opened: RocksDBOpening.Opened, lock: Int32, logBytesLeftMax: Int = .max
    ) {
        self.logBytesLeftMax = logBytesLeftMax
        self.directory = directory
        path = directory.path
        isReadOnly = lock < 0
        self.lock = lock
        unsafe database = opened.database
        unsafe families = opened.families
        unsafe otherFamilies = opened.otherFamilies
        unsafe readOptions = rocksdb_readoptions_create()
        unsafe uncachedReadOptions = rocksdb_readoptions_create()
        unsafe rocksdb_readoptions_set_fill_cache(uncachedReadOptions, 0)
        unsafe plainWrite = rocksdb_writeoptions_create()
        unsafe syncedWrite = rocksdb_writeoptions_create()
        unsafe rocksdb_writeoptions_set_sync(syncedWrite, 1)
        // Do not set memtable_insert_hint_per_batch. With it, RocksDB 7.8 failed a skip list assertion when
        // concurrent batches had both puts and range deletes.
    }

    deinit { close() }

    package func write(_ changes: StoreBatch, durably: Bool) throws(StoreError) {
        if let error = failure.withLock({ $0 }) { throw error }
        do throws(StoreError) {
            try apply(changes, durably: durably)
        } catch {
            throw failure.withLock { failure in
                failure = failure ?? error
                return failure ?? error
            }
        }
    }

    private func apply(_ changes: StoreBatch, durably: Bool) throws(StoreError) {
        try checkOpen()
        if isReadOnly { throw .readOnly(path: path, reason: "it was opened read-only") }
        if changes.isEmpty {
            // An empty durable write still syncs earlier writes.
            if durably { try unsafe callingRocksDB(path) { unsafe rocksdb_flush_wal(database, 1, $0) } }
            return
        }
        withoutCounters()
        let buffer = idleBuffers.withLock { $0.popLast() } ?? WriteBuffer()
        defer { idleBuffers.withLock { $0.append(buffer) } }
        let batch = unsafe buffer.batch
        unsafe rocksdb_writebatch_clear(batch)
        changes.forEachByKey(&buffer.places) { kind, table, key, value in
            unsafe key.withUnsafeBytes { key in
                unsafe value.withUnsafeBytes { value in
                    unsafe add(kind, families[table.index]!, Text(key), Text(value), to: batch)
                }
            }
        }
        try unsafe callingRocksDB(path) {
            unsafe rocksdb_write(database, durably ? syncedWrite : plainWrite, batch, $0)
        }
    }

    private func add(
        _ kind: StoreBatch.Kind, _ family: OpaquePointer, _ key: Text, _ value: Text, to batch: OpaquePointer
    ) {
        switch kind {
        case .put:
            unsafe rocksdb_writebatch_put_cf(
                batch, family, key.start, key.count, value.start, value.count)
        case .delete:
            unsafe rocksdb_writebatch_delete_cf(batch, family, key.start, key.count)
        case .deleteRange:
            // RocksDB does not handle an inverted range safely.
            guard unsafe key.precedes(value) else { return }
            unsafe rocksdb_writebatch_delete_range_cf(
                batch, family, key.start, key.count, value.start, value.count)
        }
    }

    package var bytesOnDisk: Int {
        // An unreadable directory counts as 0.
        (try? directory.bytesOnDisk()) ?? 0
    }

    package var isStalled: Bool {
        closing.withLock { _ in
            guard !isClosed.load(ordering: .relaxed) else { return false }
            return ["rocksdb.is-write-stopped", "rocksdb.actual-delayed-write-rate"].contains { name in
                var value: UInt64 = 0
                return unsafe rocksdb_property_int(database, name, &value) == 0 && value > 0
            }
        }
    }

    /// Creates a checkpoint in a new directory on the same file system. Files are hard-linked, so it is
    /// cheap. Reads and writes may continue.
    package func checkpoint(to target: String) throws(StoreError) {
        try checkOpen()
        let checkpoint = try unsafe callingRocksDB(path) {
            unsafe rocksdb_checkpoint_object_create(database, $0)
        }
        defer { unsafe rocksdb_checkpoint_object_destroy(checkpoint) }
        // A log size of 0 flushes the memtables first, so the checkpoint needs no log.
        try unsafe callingRocksDB(target) { unsafe rocksdb_checkpoint_create(checkpoint, target, 0, $0) }
    }

    package func close() {
        let wasClosed = closing.withLock { _ in isClosed.exchange(true, ordering: .acquiringAndReleasing) }
        guard !wasClosed else { return }
        // RocksDB 7.8 fails an assertion, enabled in Debian's build, when it closes a log whose last write
        // failed. Leak the handles instead. The next process recovers from the disk.
        guard failure.withLock({ $0 == nil }), writeOutLog() else {
            if lock >= 0 { StoreDirectory.unlock(lock) }
            return
        }
        unsafe rocksdb_writeoptions_destroy(syncedWrite)
        unsafe rocksdb_writeoptions_destroy(plainWrite)
        unsafe rocksdb_readoptions_destroy(readOptions)
        unsafe rocksdb_readoptions_destroy(uncachedReadOptions)
        // RocksDB aborts when it is closed before its handles are.
        unsafe families.forEach { family in
            if let family = unsafe family { unsafe rocksdb_column_family_handle_destroy(family) }
        }
        unsafe otherFamilies.forEach { unsafe rocksdb_column_family_handle_destroy($0) }
        unsafe rocksdb_close(database)
        if lock >= 0 { StoreDirectory.unlock(lock) }
    }

    /// Flushes the memtables if replaying the log would delay the next start. Returns false if the flush
    /// fails: the log is still valid, but closing RocksDB would abort.
    private func writeOutLog() -> Bool {
        // If the log's size is unknown, leave it for the next start to replay.
        guard !isReadOnly, let bytes = try? directory.logBytes(), bytes > logBytesLeftMax else {
            return true
        }
        let options = unsafe rocksdb_flushoptions_create()
        defer { unsafe rocksdb_flushoptions_destroy(options) }
        do {
            for table in StoreTable.allCases {
                try unsafe callingRocksDB(path) {
                    unsafe rocksdb_flush_cf(database, options, families[table.index], $0)
                }
            }
            return true
        } catch {
            return false
        }
    }

    @inline(__always)
    func checkOpen() throws(StoreError) {
        if isClosed.load(ordering: .relaxed) { throw .closed(path: path) }
    }

    /// Writes the current format version if the store is new or has an older one.
    private func adoptFormat() throws(StoreError) {
        let row = try value(.meta, StoreFormat.key)
        if row == nil { try checkEmpty() }
        guard row.flatMap(StoreFormat.version(in:)) != StoreFormat.current else { return }
        var batch = StoreBatch()
        batch.put(.meta, StoreFormat.key, StoreFormat.value(of: StoreFormat.current))
        try write(batch, durably: true)
    }

    /// Rejects a store that has rows but no format version.
    func checkEmpty() throws(StoreError) {
        for table in StoreTable.allCases {
            try scan(table, from: [], below: nil, reversed: false) { _, _ throws(StoreError) in
                throw .corrupt(path: path, reason: "the meta table has no format version row")
            }
        }
    }
}

/// The memory of one write, which later writes reuse.
///
/// Guard of `@unchecked Sendable`: one write at a time takes it out of `idleBuffers`.
@safe private final class WriteBuffer: @unchecked Sendable {
    let batch: OpaquePointer = unsafe rocksdb_writebatch_create()
    var places: [UInt128] = []

    deinit { unsafe rocksdb_writebatch_destroy(batch) }
}

/// Bytes as RocksDB's C API takes them: never a null pointer.
@unsafe struct Text {
    let start: UnsafePointer<CChar>
    let count: Int

    @inline(__always)
    init(_ bytes: UnsafeRawBufferPointer) {
        unsafe start = bytes.baseAddress.map { unsafe $0.assumingMemoryBound(to: CChar.self) } ?? Self.nothing
        unsafe count = bytes.count
    }

    func precedes(_ other: Text) -> Bool {
        let order = unsafe memcmp(start, other.start, min(count, other.count))
        return unsafe order < 0 || order == 0 && count < other.count
    }

    nonisolated(unsafe) private static let nothing = unsafe UnsafePointer(
        UnsafeMutablePointer<CChar>.allocate(capacity: 1))
}
