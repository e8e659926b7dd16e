import MocraFastPath
import Synchronization

/// What a site crawl remembers across pages, in a store of its own: content hashes, and links with their
/// results. Memory does not grow with it.
///
/// A page writes its rows before it commits, and writes the same rows if it is fetched again. They survive
/// the process, but the last ones may not survive a power cut.
package final class SiteIndex: Sendable {
    /// Whether the history has an item for a page. Nil without change tracking.
    let hasItem: CallbackSlot<@Sendable (WebURL) -> Bool> = CallbackSlot()
    private let path: String
    /// Opened on first use.
    private let store = Mutex<RocksDBStore?>(nil)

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
                    return try body(opened)
                }
            }
        } catch {
            throw .index(error)
        }
    }

    package func close() async {
        await BlockingPool.disk.run { [self] in store.withLock { $0.take()?.close() } }
    }

    private func open() throws(StoreError) -> RocksDBStore {
        var options = StoreOptions()
        (options.blockCacheBytes, options.writeBufferBytesMax) = (32 << 20, 32 << 20)
        options.walBytesMax = 64 << 20
        return try RocksDBStore(path: path, options: options)
    }
}
