/// One run's use of a `LoopSet`.
final class PooledDownloader: Downloader {
    /// The run's share of each loop's connections, which its lane takes before a fetch.
    let slots: [FetchSlots]
    private let set: LoopSet
    private let release: @Sendable () async -> Void

    var lanes: [RingLane] { self.set.downloader.lanes }
    var parsers: ParserPool { self.set.parsers }

    init(_ set: LoopSet, release: @escaping @Sendable () async -> Void) {
        slots = set.limiters.map(FetchSlots.init)
        self.set = set
        self.release = release
    }

    func notice() async -> RunNotice? { await set.downloader.notice() }

    /// The run's lanes have ended their own fetches by now, and those of other runs continue.
    func shutdown() async { await release() }
}
