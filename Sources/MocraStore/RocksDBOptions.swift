// RocksDB's options for our tables, and why they are as they are. The figures were measured with RocksDB 7.8.
// Must not know what the tables' rows mean.

import CMocraStoreCipher
import CRocksDB

/// The option objects of one opening. RocksDB copies what it needs, so they are freed once it is open.
@safe struct RocksDBOptions: ~Copyable {
    /// How a log is read that RocksDB finds at a start.
    enum Recovery: Int32 {
        /// A torn end is dropped, any other damage is an error.
        case tolerateTornTail = 0
        /// Whatever can be read is taken: for looking at a damaged directory, never for writing to it.
        case skipDamage = 3
    }

    let database: OpaquePointer
    private let tables: [OpaquePointer]
    private let defaults: OpaquePointer
    private let cache: OpaquePointer

    private static let noCompression: Int32 = 0
    private static let lz4: Int32 = 4
    private static let zstd: Int32 = 7
    private static let binaryAndHash: Int32 = 1

    init(_ options: StoreOptions, recovery: Recovery = .tolerateTornTail, compresses: Bool = true) {
        unsafe cache = rocksdb_cache_create_lru(options.blockCacheBytes)
        unsafe database = Self.databaseOptions(options, recovery)
        unsafe defaults = rocksdb_options_create()
        unsafe tables = StoreTable.allCases.map { [cache] table in
            unsafe Self.tableOptions(table, cache, compresses: compresses, options.tableBufferBytesMax)
        }
    }

    deinit {
        unsafe tables.forEach { unsafe rocksdb_options_destroy($0) }
        unsafe rocksdb_options_destroy(defaults)
        unsafe rocksdb_options_destroy(database)
        unsafe rocksdb_cache_destroy(cache)
    }

    /// The options of a column family.
    func family(_ name: String) -> OpaquePointer {
        unsafe StoreTable(rawValue: name).map { unsafe tables[$0.index] } ?? defaults
    }

    private static func databaseOptions(_ options: StoreOptions, _ recovery: Recovery) -> OpaquePointer {
        let base = unsafe rocksdb_options_create()
        defer { unsafe rocksdb_options_destroy(base) }
        let result = unsafe rocksdb_options_create()!
        // What the C API has no function for: the journal of files (MANIFEST) keeps the closed logs and their
        // sizes, so that one that is missing or was cut is an error and not a silent hole.
        var message: UnsafeMutablePointer<CChar>?
        let environment =
            unsafe options.key.map { StoreCipher($0).environment }
            ?? String(cString: mocra_store_plain_environment())
        unsafe rocksdb_get_options_from_string(
            base, "track_and_verify_wals_in_manifest=true;env=" + environment, result, &message)
        unsafe precondition(message == nil, "RocksDB does not know an option of its own")

        // Of the four ways to read a log only this one fits "nothing acknowledged is lost, and no damage goes
        // unseen": kPointInTimeRecovery, RocksDB's default, ends at the first damaged record wherever it is
        // and drops all commits behind it; kAbsoluteConsistency refuses a torn end, which every kill may
        // leave. Its two blind spots are `LogFileCheck`'s. Recycled logs (recycle_log_file_num) work with
        // kSkipAnyCorruptedRecords alone, RocksDB switches them off otherwise: we do without.
        unsafe rocksdb_options_set_wal_recovery_mode(result, recovery.rawValue)
        unsafe rocksdb_options_set_paranoid_checks(result, recovery == .skipDamage ? 0 : 1)

        // Store threads whose batches share a log append insert their rows in parallel.
        unsafe rocksdb_options_set_allow_concurrent_memtable_write(result, 1)
        unsafe rocksdb_options_set_enable_write_thread_adaptive_yield(result, 0)
        // One flush and one compaction beside it.
        unsafe rocksdb_options_set_max_background_jobs(result, 2)
        unsafe rocksdb_options_set_max_total_wal_size(result, UInt64(options.walBytesMax))
        unsafe rocksdb_options_set_db_write_buffer_size(result, options.writeBufferBytesMax)
        // Tables that are written out go to the disk bit by bit, so that a commit's fsync finds no backlog.
        unsafe rocksdb_options_set_bytes_per_sync(result, 1 << 20)
        // All files stay open: a missing one is found at the start, and a reader beside a live node keeps the
        // files that this removes.
        unsafe rocksdb_options_set_max_open_files(result, -1)
        // By default, opening a store starts 15 threads for each of its tables.
        unsafe rocksdb_options_set_max_file_opening_threads(result, 2)
        unsafe rocksdb_options_set_skip_stats_update_on_db_open(result, 1)
        unsafe rocksdb_options_set_stats_dump_period_sec(result, 0)
        unsafe rocksdb_options_set_stats_persist_period_sec(result, 0)
        // RocksDB's own diary stays empty (level 4, fatal errors alone; of a file that is not rolled by its
        // size the head has a level, too). It is written on the store's disk, and when that is full the line
        // after the one that failed aborts the process: an assertion, which Debian's build has.
        unsafe rocksdb_options_set_info_log_level(result, 4)
        unsafe rocksdb_options_set_keep_log_file_num(result, 1)
        unsafe rocksdb_options_set_create_if_missing(result, 1)
        unsafe rocksdb_options_set_create_missing_column_families(result, 1)
        return unsafe result
    }

    private static func tableOptions(
        _ table: StoreTable, _ cache: OpaquePointer, compresses: Bool, _ bufferBytesMax: Int?
    ) -> OpaquePointer {
        let result = unsafe rocksdb_options_create()!
        let blocks = unsafe rocksdb_block_based_options_create()!
        defer { unsafe rocksdb_block_based_options_destroy(blocks) }
        unsafe rocksdb_block_based_options_set_block_cache(blocks, cache)
        unsafe rocksdb_block_based_options_set_format_version(blocks, 5)
        // Filters and indexes stay outside the block cache. Inside a cache of 128 MiB they push one another
        // out from 6 million keys on: a miss then took 7.5 µs instead of 0.4, a known key 190.
        unsafe rocksdb_block_based_options_set_cache_index_and_filter_blocks(blocks, 0)
        // The block options take the policy over.
        unsafe rocksdb_block_based_options_set_filter_policy(
            blocks, rocksdb_filterpolicy_create_bloom_full(10))
        unsafe rocksdb_options_set_level_compaction_dynamic_level_bytes(result, 1)
        switch table {
        case .seen:
            // Small blocks and a hash in each, for reads of single keys all over the table. Keys are
            // fingerprints, on which compression is wasted.
            unsafe rocksdb_block_based_options_set_block_size(blocks, 4 << 10)
            unsafe rocksdb_block_based_options_set_data_block_index_type(blocks, binaryAndHash)
            unsafe rocksdb_block_based_options_set_data_block_hash_ratio(blocks, 0.75)
            unsafe rocksdb_options_set_compression(result, noCompression)
            unsafe rocksdb_options_set_write_buffer_size(result, 32 << 20)
            // A new key is looked for in the memtables first; the filter saves the walk through them.
            unsafe rocksdb_options_set_memtable_prefix_bloom_size_ratio(result, 0.02)
            unsafe rocksdb_options_set_memtable_whole_key_filtering(result, 1)
        case .frontier, .queue:
            // Rows come and go: in a large memtable most meet their delete before they reach a file.
            unsafe rocksdb_block_based_options_set_block_size(blocks, 16 << 10)
            unsafe rocksdb_options_set_compression(result, compresses ? lz4 : noCompression)
            unsafe rocksdb_options_set_write_buffer_size(result, 32 << 20)
        case .log, .outbox, .dead, .responses:
            unsafe rocksdb_block_based_options_set_block_size(blocks, 16 << 10)
            unsafe rocksdb_options_set_compression(result, compresses ? lz4 : noCompression)
            unsafe rocksdb_options_set_bottommost_compression(result, compresses ? zstd : noCompression)
            unsafe rocksdb_options_set_write_buffer_size(result, 16 << 20)
        case .meta, .tasks, .hosts, .cookies:
            unsafe rocksdb_block_based_options_set_block_size(blocks, 4 << 10)
            unsafe rocksdb_options_set_compression(result, compresses ? lz4 : noCompression)
            unsafe rocksdb_options_set_write_buffer_size(result, 16 << 20)
        }
        if let bufferBytesMax { unsafe rocksdb_options_set_write_buffer_size(result, bufferBytesMax) }
        unsafe rocksdb_options_set_block_based_table_factory(result, blocks)
        return unsafe result
    }
}
