// RocksDB's options for each table. The figures were measured with RocksDB 7.8.

import CMocraStoreCipher
import CRocksDB

/// The option objects for one open call. RocksDB copies what it needs, so they can be freed afterwards.
@safe struct RocksDBOptions: ~Copyable {
    /// How the write-ahead log is recovered on open.
    enum Recovery: Int32 {
        /// A torn end is dropped, any other damage is an error.
        case tolerateTornTail = 0
        /// Skips corrupt records. Only for inspecting a damaged store, never for writing.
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
    private static let twoLevelIndex: Int32 = 2

    init(_ options: StoreOptions, recovery: Recovery = .tolerateTornTail, compresses: Bool = true) {
        unsafe cache = rocksdb_cache_create_lru(options.blockCacheBytes)
        unsafe database = Self.databaseOptions(options, recovery)
        unsafe defaults = rocksdb_options_create()
        unsafe tables = StoreTable.allCases.map { [cache] table in
            unsafe Self.tableOptions(table, cache, compresses: compresses, options)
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
        // The C API has no setter for this. The MANIFEST records closed logs and their sizes, so a missing or
        // truncated log is an error instead of silent data loss.
        var message: UnsafeMutablePointer<CChar>?
        let environment =
            unsafe options.key.map { StoreCipher($0).environment }
            ?? String(cString: mocra_store_plain_environment())
        unsafe rocksdb_get_options_from_string(
            base, "track_and_verify_wals_in_manifest=true;env=" + environment, result, &message)
        unsafe precondition(message == nil, "RocksDB does not know an option of its own")

        // Only this recovery mode neither loses acknowledged commits nor hides corruption.
        // kPointInTimeRecovery, the default, silently drops all commits after the first corrupt record.
        // kAbsoluteConsistency rejects a torn tail, which any kill can leave. `LogFileCheck` covers this
        // mode's two blind spots. Log recycling (recycle_log_file_num) would need kSkipAnyCorruptedRecords,
        // so it is not used.
        unsafe rocksdb_options_set_wal_recovery_mode(result, recovery.rawValue)
        unsafe rocksdb_options_set_paranoid_checks(result, recovery == .skipDamage ? 0 : 1)

        // Store threads whose batches share a log append insert their rows in parallel.
        unsafe rocksdb_options_set_allow_concurrent_memtable_write(result, 1)
        unsafe rocksdb_options_set_enable_write_thread_adaptive_yield(result, 0)
        // A quarter of the jobs are flushes, and the others compactions.
        unsafe rocksdb_options_set_max_background_jobs(result, Int32(ResourcePlan.process.storeJobs))
        unsafe rocksdb_options_set_max_total_wal_size(result, UInt64(options.walBytesMax))
        unsafe rocksdb_options_set_db_write_buffer_size(result, options.writeBufferBytesMax)
        // Sync table files incrementally, so that a commit's fsync does not wait for their backlog.
        unsafe rocksdb_options_set_bytes_per_sync(result, 1 << 20)
        // Keep all files open, so that a missing one is detected on open, and a reader can still use files
        // that a live node deletes.
        unsafe rocksdb_options_set_max_open_files(result, -1)
        // By default, opening a store starts 15 threads for each of its tables.
        unsafe rocksdb_options_set_max_file_opening_threads(result, 2)
        unsafe rocksdb_options_set_skip_stats_update_on_db_open(result, 1)
        unsafe rocksdb_options_set_stats_dump_period_sec(result, 0)
        unsafe rocksdb_options_set_stats_persist_period_sec(result, 0)
        // Keep RocksDB's info log empty: level 4 is fatal only, and without size-based rolling it also
        // filters the header. The log is on the store's disk. If that is full, the line after a failed one
        // trips an assertion, which Debian's build enables.
        unsafe rocksdb_options_set_info_log_level(result, 4)
        unsafe rocksdb_options_set_keep_log_file_num(result, 1)
        unsafe rocksdb_options_set_create_if_missing(result, 1)
        unsafe rocksdb_options_set_create_missing_column_families(result, 1)
        return unsafe result
    }

    private static func tableOptions(
        _ table: StoreTable, _ cache: OpaquePointer, compresses: Bool, _ options: StoreOptions
    ) -> OpaquePointer {
        let result = unsafe rocksdb_options_create()!
        let blocks = unsafe rocksdb_block_based_options_create()!
        defer { unsafe rocksdb_block_based_options_destroy(blocks) }
        unsafe rocksdb_block_based_options_set_block_cache(blocks, cache)
        unsafe rocksdb_block_based_options_set_format_version(blocks, 5)
        unsafe boundFilters(blocks)
        // The block options take ownership of the policy.
        unsafe rocksdb_block_based_options_set_filter_policy(
            blocks, rocksdb_filterpolicy_create_bloom_full(10))
        unsafe rocksdb_options_set_level_compaction_dynamic_level_bytes(result, 1)
        // All files stay open, so deeper levels get larger ones: a terabyte then has about 2,000.
        unsafe rocksdb_options_set_target_file_size_multiplier(result, 2)
        switch table {
        case .seen:
            // Small blocks with a hash index, for random point reads. The keys are fingerprints, which do not
            // compress.
            unsafe rocksdb_block_based_options_set_block_size(blocks, 4 << 10)
            unsafe rocksdb_block_based_options_set_data_block_index_type(blocks, binaryAndHash)
            unsafe rocksdb_block_based_options_set_data_block_hash_ratio(blocks, 0.75)
            unsafe rocksdb_options_set_compression(result, noCompression)
            unsafe rocksdb_options_set_write_buffer_size(result, 32 << 20)
            // Lookups search the memtables first, and the filter skips that for new keys.
            unsafe rocksdb_options_set_memtable_prefix_bloom_size_ratio(result, 0.02)
            unsafe rocksdb_options_set_memtable_whole_key_filtering(result, 1)
        case .frontier, .queue:
            // Rows are short-lived. In a large memtable, most are deleted before they are flushed.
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
        // The sizes above suit a total of 80 MiB.
        let scale: Int = max(1, options.writeBufferBytesMax / (80 << 20))
        let bufferBytes: Int = unsafe rocksdb_options_get_write_buffer_size(result) * scale
        unsafe rocksdb_options_set_write_buffer_size(result, options.tableBufferBytesMax ?? bufferBytes)
        unsafe rocksdb_options_set_block_based_table_factory(result, blocks)
        return unsafe result
    }

    /// Keeps filters and indexes in the block cache, since they grow with the keys. They are partitioned, so
    /// that a miss reads 4 KiB. Whole ones evict each other above 6 million keys, and a hit takes 190 µs.
    private static func boundFilters(_ blocks: OpaquePointer) {
        unsafe rocksdb_block_based_options_set_index_type(blocks, twoLevelIndex)
        unsafe rocksdb_block_based_options_set_partition_filters(blocks, 1)
        unsafe rocksdb_block_based_options_set_cache_index_and_filter_blocks(blocks, 1)
        unsafe rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(blocks, 1)
        unsafe rocksdb_block_based_options_set_pin_top_level_index_and_filter(blocks, 1)
        unsafe rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(blocks, 1)
    }
}
