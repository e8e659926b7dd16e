import Foundation
import Logging
import MocraEngine
import MocraFastPath
import Synchronization

/// The response cache that a node's runs share. It is opened when a module first asks for it.
final class NodeCache: Sendable {
    private struct State {
        var cache: ResponseCache?
        var sweptAt = LoopInstant.now()
        var isClosed = false
        var hasFailed = false
    }

    private static let sweepMs = 86_400_000

    private let path: String
    private let log: Logger
    private let state = Mutex(State())

    init(_ files: NodeFiles, _ log: Logger) {
        path = files.responseCache
        self.log = log
    }

    /// Whether the last attempt to open it failed.
    var hasFailed: Bool { state.withLock { $0.hasFailed } }

    /// Nil if it cannot be opened. Pages are then fetched without a cache.
    func open() -> ResponseCache? {
        state.withLock { state in
            if let cache = state.cache {
                if state.sweptAt.milliseconds(to: .now()) > Self.sweepMs {
                    cache.sweep()
                    state.sweptAt = .now()
                }
                return cache
            }
            guard !state.isClosed else { return nil }
            var options = ResponseCache.Options()
            // Only modules that ask for the cache use it.
            options.use = .never
            do throws(EngineError) {
                state.cache = try ResponseCache(path: path, options: options)
            } catch {
                log.warning("the response cache is unavailable: \(error)")
            }
            state.hasFailed = state.cache == nil
            return state.cache
        }
    }

    /// A page's cached response; nil if there is none, or the cache has not been opened.
    func answer(of url: WebURL, account: String) async -> CachedResponse? {
        let cache = state.withLock { $0.cache }
        return await cache?.scoped(to: account).answer(of: url)
    }

    func erase(account: String) async throws {
        guard FileManager.default.fileExists(atPath: path) else { return }
        guard let cache = open() else { throw StoreError.io(path: path, reason: "it cannot be opened") }
        try await cache.scoped(to: account).eraseScope()
    }

    /// Call it after the last run has ended.
    func close() async {
        let cache = state.withLock { state in
            state.isClosed = true
            return state.cache.take()
        }
        await cache?.close()
    }
}
