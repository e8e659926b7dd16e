import MocraFastPath

/// Decides whether a few downloads fill the link. The window does not notice that, since it has no reason to
/// shrink.
///
/// The link counts as busy if a body is arriving most of the time, the hosts' delays end before their fetches
/// do, and the run has never been much faster. A few servers that are slow to send look the same.
struct LinkUseMachine: Sendable {
    /// Sums over fetches that have ended.
    struct Transfers: Sendable {
        var bytes: Int = 0
        /// The bytes of fetches that took less time than their host's delay.
        var pacedBytes: Int = 0
        /// From the first byte of each response to its last.
        var bodyUs: Int = 0
        var longestUs: Int = 0

        mutating func add(_ timing: DownloadTiming, bytes count: Int, delayMs: Int) {
            // A cached response has no timing.
            guard timing.totalUs > 0 else { return }
            let waitUs = timing.dnsUs + timing.connectUs + timing.tlsUs + timing.firstByteUs
            bytes += count
            if timing.totalUs / 1_000 < delayMs { pacedBytes += count }
            bodyUs += max(0, timing.totalUs - waitUs)
            longestUs = max(longestUs, timing.totalUs)
        }
    }

    private static let spanMsMin: Int = 5_000
    /// The mean number of bodies in transit at which the link can count as busy. Above this range, the fetch
    /// window detects a full link.
    private static let busyBodies: ClosedRange<Double> = 0.7...8

    /// Oldest first.
    private var recent: [(at: LoopInstant, transfers: Transfers)] = []
    private var startedAt: LoopInstant?
    private var bestBytesPerMs: Double = 0

    /// Adds the fetches that have ended on one lane since its last sample. Returns whether the link is busy.
    mutating func sampled(_ transfers: Transfers, since: LoopInstant, at now: LoopInstant) -> Bool {
        let start = startedAt ?? since
        startedAt = start
        if transfers.bytes > 0 { recent.append((at: now, transfers: transfers)) }
        // A fetch counts only when it ends, so the span must cover several of the longest.
        let longestMs = (recent.map { $0.transfers.longestUs }.max() ?? 0) / 1_000
        let spanMs = max(Self.spanMsMin, 4 * longestMs)
        recent.removeAll { $0.at.milliseconds(to: now) >= spanMs }
        var sum = Transfers()
        for entry in recent {
            sum.bytes += entry.transfers.bytes
            sum.pacedBytes += entry.transfers.pacedBytes
            sum.bodyUs += entry.transfers.bodyUs
        }
        let elapsedMs = Double(max(1, min(spanMs, start.milliseconds(to: now))))
        let bytesPerMs = Double(sum.bytes) / elapsedMs
        let bodies = Double(sum.bodyUs) / 1_000 / elapsedMs
        bestBytesPerMs = max(bestBytesPerMs, bytesPerMs)
        let isNearBest = 2 * bytesPerMs >= bestBytesPerMs
        return Self.busyBodies.contains(bodies) && 2 * sum.pacedBytes < sum.bytes && isNearBest
    }
}
