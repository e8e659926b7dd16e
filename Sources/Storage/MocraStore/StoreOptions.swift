/// When a commit is acknowledged.
package enum StoreSyncMode: String, Sendable, CaseIterable {
    /// After fsync, so it survives a power cut.
    case fsync
    /// After the write to the kernel. It survives `kill -9`, but a power cut can lose the latest commits.
    case async
}

/// Settings of a store on disk.
package struct StoreOptions: Sendable, Equatable {
    /// The size of the block cache, which all tables share. Units: bytes.
    package var blockCacheBytes: Int = ResourcePlan.process.blockCacheBytes
    /// The write-ahead log size that triggers a flush. Units: bytes.
    package var walBytesMax = 512 << 20
    /// The largest log to leave on close. A larger one is flushed, so that the next start need not replay it.
    /// Replaying the default takes about a second. Units: bytes.
    package var logBytesLeftMax = 64 << 20
    /// The total size of all memtables. Units: bytes.
    package var writeBufferBytesMax: Int = ResourcePlan.process.memtableBytes
    /// The size of one table's memtable; nil uses the table's default. Units: bytes.
    package var tableBufferBytesMax: Int?
    /// The key of an encrypted store. Opening a store sets it.
    var key: DataKey?

    package init() {}

    /// For a store that is read only when it is opened, and so has little use for a block cache.
    package init(writtenWithin bytes: Int) {
        blockCacheBytes = 1 << 20
        writeBufferBytesMax = bytes - blockCacheBytes
    }

    /// These options, with the key of the store in a directory.
    func unlocking(_ directory: StoreDirectory) throws(StoreError) -> StoreOptions {
        var options = self
        options.key = try StoreCipher.key(of: directory)
        return options
    }
}
