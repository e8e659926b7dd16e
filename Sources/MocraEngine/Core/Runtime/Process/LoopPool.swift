import Glibc
package import MocraFastPath
import Synchronization

/// Lends sets of I/O loops to runs. Only runs with equal settings use the same set, so connections with
/// different TLS identities, proxies or address policies never mix.
///
/// Isolation: any thread.
package final class LoopPool: Sendable {
    package struct Settings: Sendable, Equatable {
        let fetch: FetchConfiguration
        package let loops: Int
        let parsers: Int
        /// Loops read certificates and resolver files once, so a changed file needs a new set.
        private let fileVersions: [Int]

        package init(_ fetch: FetchConfiguration, loops: Int, parsers: Int) {
            self.fetch = fetch
            self.loops = loops
            self.parsers = parsers
            fileVersions = Self.fileVersions(of: fetch)
        }

        package var hasCurrentFiles: Bool { fileVersions == Self.fileVersions(of: fetch) }

        private static func fileVersions(of fetch: FetchConfiguration) -> [Int] {
            let paths = [
                fetch.caFile, fetch.crlFile, fetch.clientCert, fetch.clientKey,
                fetch.hostsFile ?? "/etc/hosts",
                "/etc/resolv.conf",
            ]
            return paths.compactMap(\.self).flatMap { path -> [Int] in
                var status = stat()
                guard unsafe stat(path, &status) == 0 else { return [0] }
                return [
                    Int(truncatingIfNeeded: status.st_ino), Int(status.st_size), status.st_ctim.tv_sec,
                    status.st_ctim.tv_nsec,
                ]
            }
        }
    }

    private struct Entry {
        let id: Int
        let settings: Settings
        let set: LoopSet
        var isExclusive = false
        /// The sharded run whose parts may all use an exclusive set.
        var run: String?
        var runCount = 0
        /// No further run gets it.
        var isRetired = false
    }

    private struct State {
        /// The most recently released set is last.
        var entries: [Entry] = []
        var lastID = 0
    }

    /// The most idle sets to retain. Each keeps its threads and connections for the next run.
    private static let idleMax = 8

    private let state = Mutex(State())

    /// Returns a downloader for one run; its `shutdown` gives the loops back.
    ///
    /// - Parameters:
    ///   - isExclusive: No other run uses the loops meanwhile.
    ///   - part: If set, the downloader has only the loop of this shard.
    ///   - home: If set, it has only the loop of this host.
    package func downloader(
        for settings: Settings, isExclusive: Bool, part: RunPart? = nil, home: Substring? = nil
    )
        throws(FetchError) -> PooledDownloader
    {
        let entry = try state.withLock { state throws(FetchError) in
            let matches = state.entries.indices.filter { index in
                !state.entries[index].isRetired && state.entries[index].settings == settings
            }
            let busy = matches.last { index in
                let entry = state.entries[index]
                guard entry.runCount > 0, entry.isExclusive == isExclusive else { return false }
                return !isExclusive || part != nil && entry.run == part?.run
            }
            let found = busy ?? matches.last { state.entries[$0].runCount == 0 }
            if found == nil {
                state.lastID += 1
                state.entries.append(Entry(id: state.lastID, settings: settings, set: try LoopSet(settings)))
            }
            let index = found ?? state.entries.count - 1
            state.entries[index].runCount += 1
            state.entries[index].isExclusive = isExclusive
            state.entries[index].run = part?.run
            return state.entries[index]
        }
        let loop = part?.shards.own ?? home.map { KeyLayout.lane(ofHost: $0, count: settings.loops) }
        return PooledDownloader(entry.set, shard: loop) { await self.release(entry.id) }
    }

    /// Stops the idle loops now, and the others when their last run ends. Later runs get new loops.
    package func retireAll() async {
        await removeIdle { state in
            for index in state.entries.indices { state.entries[index].isRetired = true }
        }
    }

    /// The statistics of each loop, by the id of its set. A set that does not respond in time has nil.
    package func statistics() async -> [Int: [LoopStatistics]?] {
        var all: [Int: [LoopStatistics]?] = [:]
        for (id, set) in state.withLock({ $0.entries.map { ($0.id, $0.set) } }) {
            all[id] = .some(await TimeLimit.result(withinMs: 250) { await set.statistics() } ?? nil)
        }
        return all
    }

    private func release(_ id: Int) async {
        await removeIdle { state in
            guard let index = state.entries.firstIndex(where: { $0.id == id }) else { return }
            state.entries[index].runCount -= 1
            state.entries.append(state.entries.remove(at: index))
        }
    }

    /// Applies a change, then stops the idle sets that are retired or beyond the limit.
    private func removeIdle(after change: (inout State) -> Void) async {
        let removed = state.withLock { state in
            change(&state)
            var excess = state.entries.count { $0.runCount == 0 } - Self.idleMax
            var removed: [LoopSet] = []
            state.entries.removeAll { entry in
                guard entry.runCount == 0, entry.isRetired || excess > 0 else { return false }
                excess -= 1
                removed.append(entry.set)
                return true
            }
            return removed
        }
        for set in removed {
            // A response that a hung module still holds keeps its loop from ending.
            _ = await TimeLimit.result(withinMs: 1_000) { await set.stop() }
        }
    }
}

/// The loops and parser threads for one group of settings.
final class LoopSet: Sendable {
    let settings: LoopPool.Settings
    let downloader: RingDownloader
    let parsers: ParserPool
    /// One for each loop.
    let limiters: [FetchLimiter]
    /// The cached result of `notice`. Nil before its first call.
    private let driverNotice = Mutex<RunNotice??>(nil)

    init(_ settings: LoopPool.Settings) throws(FetchError) {
        self.settings = settings
        let machine = FetchShareMachine(capacity: settings.fetch.poolSize)
        var fetch = settings.fetch
        fetch.poolSize += machine.reserve
        downloader = try RingDownloader(fetch, loops: settings.loops)
        parsers = ParserPool(threads: settings.parsers)
        limiters = downloader.lanes.map { _ in FetchLimiter(machine) }
    }

    /// The downloader's notice about its I/O driver. It is cached, because a loop never changes its driver.
    func notice() async -> RunNotice? {
        if let known = driverNotice.withLock({ $0 }) { return known }
        let notice = await downloader.notice()
        driverNotice.withLock { $0 = .some(notice) }
        return notice
    }

    /// Nil once the loops have stopped.
    func statistics() async -> [LoopStatistics]? {
        var all: [LoopStatistics] = []
        for lane in downloader.lanes {
            guard let statistics = await lane.statistics() else { return nil }
            all.append(statistics)
        }
        return all
    }

    func stop() async {
        await downloader.shutdown()
        parsers.stop()
    }
}
