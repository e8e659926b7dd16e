/// One run's use of a `LoopSet`.
package final class PooledDownloader: Downloader {
    /// The run's share of each loop's connections, which its lane takes before a fetch.
    let slots: [FetchSlots]
    package let lanes: [RingLane]
    /// The position of the first lane among the loops of the set.
    let firstLoop: Int
    private let set: LoopSet
    private let release: @Sendable () async -> Void

    var settings: LoopPool.Settings { self.set.settings }
    var parsers: ParserPool { self.set.parsers }

    init(_ set: LoopSet, shard: Int?, release: @escaping @Sendable () async -> Void) {
        let loops = shard.map { [$0 % set.limiters.count] } ?? Array(set.limiters.indices)
        firstLoop = loops[0]
        slots = loops.map { FetchSlots(set.limiters[$0]) }
        lanes = loops.map { set.downloader.lanes[$0] }
        self.set = set
        self.release = release
    }

    package func notice() async -> RunNotice? { await set.notice() }

    /// Returns the loops to the pool. The run's own fetches have ended by now, and those of other runs
    /// continue.
    package func shutdown() async { await release() }
}
