import MocraFastPath
import Synchronization

/// What a site crawl remembers across pages, in a store of its own: content hashes, and links with their
/// results. Memory does not grow with it.
///
/// A page writes its rows before it commits, and writes the same rows if it is fetched again. They survive
/// the process, but the last ones may not survive a power cut.
package final class SiteIndex: Sendable {
    /// An open store's part of the memory that the plan has for all indexes of the process.
    private final class Share: Sendable {
        private static let usedBytes: Mutex<Int> = Mutex(0)

        let bytes: Int = Share.usedBytes.withLock { used in
            let bytes = ResourcePlan.process.siteIndexBytes(besides: used)
            used += bytes
            return bytes
        }

        deinit { Self.usedBytes.withLock { $0 -= bytes } }
    }

    /// Whether the history has an item for a page. Nil without change tracking.
    let hasItem: CallbackSlot<@Sendable (WebURL) -> Bool> = CallbackSlot()
    private let path: String
    /// Opened on first use.
    private let store = Mutex<(store: RocksDBStore, share: Share)?>(nil)

    package init(path: String) { self.path = path }

    /// Runs `body` on a disk thread, alone.
    func use<Value: Sendable>(
        _ body: @escaping @Sendable (any Store) throws(StoreError) -> Value
    ) async throws(OutputFailure) -> Value {
        do throws(StoreError) {
            return try await BlockingPool.disk.run { [self] () throws(StoreError) in
                try store.withLock { store throws(StoreError) in
                    let opened = if let store { store } else { try open() }
                    store = opened
                    return try body(opened.store)
                }
            }
        } catch {
            throw .index(error)
        }
    }

    package func close() async {
        await BlockingPool.disk.run { [self] in store.withLock { $0.take()?.store.close() } }
    }

    private func open() throws(StoreError) -> (store: RocksDBStore, share: Share) {
        let share = Share()
        var options = StoreOptions()
        options.blockCacheBytes = share.bytes / 2
        options.writeBufferBytesMax = share.bytes / 2
        options.walBytesMax = 64 << 20
        return (try RocksDBStore(path: path, options: options), share)
    }
}
