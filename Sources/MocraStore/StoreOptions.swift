// How a store on disk is to be kept: what the configuration's section `store` says of it.
// Must not know the keys' names there, nor RocksDB's options.

/// When a commit counts as done.
package enum StoreSyncMode: String, Sendable, CaseIterable {
    /// Once the disk has it: it survives a power cut.
    case fsync
    /// Once the system has it: it survives `kill -9`, and what a power cut takes are the last commits.
    case async
}

/// Settings of a store on disk.
package struct StoreOptions: Sendable, Equatable {
    /// Blocks kept in memory once read, shared by all tables. Units: bytes.
    package var blockCacheBytes = 128 << 20
    /// The write-ahead log grows to this before the tables that hold it are written out. Units: bytes.
    package var walBytesMax = 512 << 20
    /// What a close may leave in the log: more is written out, so that the next start need not read it back.
    /// The default takes about a second. Units: bytes.
    package var logBytesLeftMax = 64 << 20
    /// What may wait in memory for being written out to tables, over all of them. Units: bytes.
    package var writeBufferBytesMax = 80 << 20
    /// The same of one table; nil: as suits its rows. Units: bytes.
    package var tableBufferBytesMax: Int?
    /// The key of an encrypted store. Opening a store sets it.
    var key: DataKey?

    package init() {}

    /// These options, with the key of the store in a directory.
    func unlocking(_ directory: StoreDirectory) throws(StoreError) -> StoreOptions {
        var options = self
        options.key = try StoreCipher.key(of: directory)
        return options
    }
}
