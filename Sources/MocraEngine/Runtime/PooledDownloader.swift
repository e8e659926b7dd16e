import MocraFastPath

/// One run's use of a `LoopSet`.
final class PooledDownloader: Downloader {
    let lanes: [PooledLane]
    private let set: LoopSet
    private let release: @Sendable () async -> Void

    var parsers: ParserPool { self.set.parsers }

    init(_ set: LoopSet, release: @escaping @Sendable () async -> Void) {
        lanes = zip(set.downloader.lanes, set.limiters).map(PooledLane.init)
        self.set = set
        self.release = release
    }

    func notice() async -> RunNotice? { await set.downloader.notice() }

    /// The run's lanes have ended their own fetches by now, and those of other runs continue.
    func shutdown() async { await release() }
}

/// A shared loop as one run's lane. Its fetches wait for the run's share of the connections, before their
/// timeouts start.
final class PooledLane: DownloadLane {
    private let base: RingLane
    private let limiter: FetchLimiter
    private let run: Int

    fileprivate init(_ base: RingLane, _ limiter: FetchLimiter) {
        self.base = base
        self.limiter = limiter
        run = limiter.newRun()
    }

    var executor: UnownedSerialExecutor { unsafe base.executor }
    var taskExecutor: (any TaskExecutor)? { base.taskExecutor }
    func post(_ job: @escaping @Sendable () -> Void) { base.post(job) }
    func setAlarm(at instant: LoopInstant, _ job: @escaping @Sendable () -> Void) -> LoopTimer {
        base.setAlarm(at: instant, job)
    }
    func cancelAlarm(_ alarm: LoopTimer) { base.cancelAlarm(alarm) }
    func statistics() async -> LoopStatistics? { await base.statistics() }
    func address(of url: WebURL) async -> InternetAddress? { await base.address(of: url) }

    func fetch(
        _ request: FetchRequest, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        // Without a slot the task is cancelled, and the loop fails the fetch before it connects.
        let hasSlot = await limiter.acquire(for: run)
        defer { if hasSlot { limiter.release(for: run) } }
        return try await base.fetch(request, requested: requested)
    }
}
