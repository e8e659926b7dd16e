/// The local cache's rows on disk, in the table `meta` of a store of its own.
///
///     cache/KEY     | CacheMachine.Entry, with the expiry in Unix milliseconds
///     cache-grants  | the counter of the last fencing token
final class CacheStore: Sendable {
    /// The new state of an entry; nil if it was removed.
    typealias Change = (key: CacheMachine.Key, entry: CacheMachine.Entry?)

    private static let prefix = Array("cache/".utf8)
    private static let grantsKey = Array("cache-grants".utf8)

    private let store: any Store
    private let writer: StoreWriter

    private init(_ store: any Store) {
        self.store = store
        writer = StoreWriter(store, syncMode: .fsync)
    }

    /// Backup and restore recognise a RocksDB directory by the name `store`.
    static func path(in directory: String) -> String { directory + "/store" }

    /// Opens or creates the store and reads all of it. Blocks the thread.
    static func open(_ directory: String) throws(StoreError) -> (CacheStore, CacheMachine) {
        var options = StoreOptions(writtenWithin: ResourcePlan.process.cacheStoreBytes)
        options.walBytesMax = 32 << 20
        let store = try RocksDBStore(path: path(in: directory), options: options)
        do throws(StoreError) {
            var entries: [CacheMachine.Key: CacheMachine.Entry] = [:]
            try store.scanMeta("cache") { key, value throws(RowError) in
                entries[Array(key.dropFirst(prefix.count))] = try entry(in: value)
                return true
            }
            let row = try store.value(.meta, grantsKey) ?? [0]
            guard let grants = unsafe grants(in: row.span.bytes) else {
                throw .corrupt(path: store.path, reason: "the fencing token counter is invalid")
            }
            return (CacheStore(store), CacheMachine(entries: entries, grants: grants))
        } catch {
            store.close()
            throw error
        }
    }

    /// Checks every file and row, and returns one line per error.
    static func verify(_ directory: String) -> [String] {
        let check: StoreVerification.RowCheck = { key, value in
            let isCounter = unsafe key.withUnsafeBytes { unsafe Array($0) } == grantsKey
            let isValid = isCounter ? grants(in: value) != nil : (try? entry(in: value))?.value.content != nil
            return isValid ? nil : "invalid cache row"
        }
        // A process that died while it created the store has acknowledged nothing.
        if (try? StoreDirectory(path(in: directory)).content()) == .fresh { return [] }
        do throws(StoreError) {
            let report = try StoreVerification(checks: [.meta: check]).verify(path(in: directory))
            return report.faults.map { "\(report.path): \($0)" }
        } catch {
            return [error.description]
        }
    }

    /// Calls `then` once these changes and all earlier ones are on disk.
    func commit(_ changes: [Change], grants: UInt64?, then: @escaping StoreWriter.Then) {
        writer.submit(
            { batch throws(StoreError) in
                for change in changes {
                    guard let entry = change.entry else {
                        batch.delete(.meta, Self.prefix + change.key)
                        continue
                    }
                    var row = RowWriter()
                    entry.encode(to: &row)
                    batch.put(.meta, Self.prefix + change.key, row.bytes)
                }
                guard let grants else { return }
                var row = RowWriter()
                row.number(grants)
                batch.put(.meta, Self.grantsKey, row.bytes)
            }, then: then)
    }

    func close() async {
        await writer.stop()
        store.close()
    }

    private static func entry(in bytes: RawSpan) throws(RowError) -> CacheMachine.Entry {
        var row = RowReader(bytes)
        let entry = try CacheMachine.Entry(&row)
        try row.finish()
        return entry
    }

    private static func grants(in bytes: RawSpan) -> UInt64? {
        var row = RowReader(bytes)
        let grants = try? row.number()
        return row.isAtEnd ? grants : nil
    }
}
