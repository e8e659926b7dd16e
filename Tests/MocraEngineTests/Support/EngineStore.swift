// MOCRA_TEST_STORE selects a store, so that the engine's tests can also cover persistent runs.

import Foundation
import TestSupport

@testable import MocraCore
@testable import MocraEngine

/// The kind of store that the tests run on, or nil for no store.
let testStore = ProcessInfo.processInfo.environment["MOCRA_TEST_STORE"]

extension Engine {
    /// Like `run`, but uses a new store if MOCRA_TEST_STORE selects one.
    func crawl<D: Downloader>(
        _ options: RunOptions = RunOptions(), downloader: D
    ) async throws(EngineError) -> RunSummary {
        switch testStore {
        case "memory": return try await run(options, downloader: downloader, store: MemoryStore())
        case "rocksdb":
            let directory: TemporaryDirectory
            let store: RocksDBStore
            do {
                directory = try TemporaryDirectory()
                store = try RocksDBStore(path: directory.file("store"))
            } catch {
                preconditionFailure("no store for the test: \(error)")
            }
            defer { withExtendedLifetime(directory) {} }
            return try await run(options, downloader: downloader, store: store)
        default: return try await run(options, downloader: downloader, store: nil)
        }
    }
}
