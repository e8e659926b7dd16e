import Synchronization

/// The `SharedCache` behind `context.cache`: the node's, or a local one that opens at first use.
///
/// Isolation: any thread.
package final class ModuleCache: Sendable {
    private let given: SharedCache?
    private let configuration: CacheConfiguration
    private let directory: String?
    private let local = Mutex<SharedCache?>(nil)

    /// - Parameter directory: Where a local cache persists. Nil keeps it in memory.
    package init(
        _ given: SharedCache? = nil, _ configuration: CacheConfiguration = CacheConfiguration(),
        directory: String? = nil
    ) {
        self.given = given
        self.configuration = configuration
        self.directory = directory
    }

    package var shared: SharedCache {
        given
            ?? local.withLock { local in
                let cache = local ?? open()
                local = cache
                return cache
            }
    }

    /// Closes the local cache, if it was opened.
    func close() async { await local.withLock { $0 }?.close() }

    private func open() -> SharedCache {
        do {
            return try SharedCache.local(configuration, directory: directory)
        } catch {
            return SharedCache(UnavailableCache(reason: "\(error)"), configuration)
        }
    }
}

/// Reports to every caller why the local cache did not open.
private struct UnavailableCache: CacheBackend {
    let reason: String

    func perform(_ operation: CacheOperation) async throws(SharedCacheError) -> CacheResult {
        throw .unavailable(reason)
    }
}
