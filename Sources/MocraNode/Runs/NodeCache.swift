// Answers of sites that a node keeps from one run to the next, for modules that want it.

import Foundation
import Logging
import MocraEngine
import MocraFastPath
import Synchronization

/// One cache for all runs; there is none before a module has asked for it.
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

    /// Whether the last run that wanted it had to do without.
    var hasFailed: Bool { state.withLock { $0.hasFailed } }

    /// Nil: it cannot be opened, and pages are fetched as if nobody had asked for it.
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
            // Modules that say nothing of it are none of its business.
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

    /// What is kept of a page; nil: nothing, or nobody has asked for a cache since the node began.
    func answer(of url: WebURL, account: String) async -> KeptAnswer? {
        let cache = state.withLock { $0.cache }
        return await cache?.scoped(to: account).answer(of: url)
    }

    func erase(account: String) async throws {
        guard FileManager.default.fileExists(atPath: path) else { return }
        guard let cache = open() else { throw StoreError.io(path: path, reason: "it cannot be opened") }
        try await cache.scoped(to: account).eraseScope()
    }

    /// Once no run goes on.
    func close() async {
        let cache = state.withLock { state in
            state.isClosed = true
            return state.cache.take()
        }
        await cache?.close()
    }
}
