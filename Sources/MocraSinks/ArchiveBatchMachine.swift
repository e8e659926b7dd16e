import MocraFastPath

/// Decides when an archive's new pages are encoded. A batch shares the lanes of its hash function and one
/// sync, so pages gather while they arrive quickly. A slow crawl's pages do not wait.
struct ArchiveBatchMachine: Sendable {
    enum Action: Equatable, Sendable {
        /// Encode all pages that have gathered.
        case encode
        /// Call `timerFired` at this time. At most one timer is set.
        case setTimer(LoopInstant)
        case wait
    }

    static let pagesMax: Int = 16
    static let bytesMax: Int = 8 << 20
    static let waitMsMax: Int = 100
    /// How long nothing gathers after a crawl had to wait for its batch. That costs it at most 5% of its time.
    static let pauseMs: Int = 20 * waitMsMax
    private static let waitNsMax: UInt64 = UInt64(waitMsMax) * 1_000_000

    private var pages: Int = 0
    private var bytes: Int = 0
    private var deadline: LoopInstant = LoopInstant(nanoseconds: 0)
    private var hasTimer: Bool = false
    /// The pages that came in the second half of the wait.
    private var latePages: Int = 0
    private var pausedUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    private var lastArrival: LoopInstant = LoopInstant(nanoseconds: 0)
    /// A moving average of the time between pages.
    private var gapNs: UInt64 = waitNsMax

    /// - Parameter now: No earlier than in the previous event.
    mutating func added(bytes size: Int, at now: LoopInstant) -> Action {
        gapNs = (7 * gapNs + min(now.nanoseconds - lastArrival.nanoseconds, Self.waitNsMax)) / 8
        lastArrival = now
        if pages == 0 { deadline = now.advanced(byMs: Self.waitMsMax) }
        pages += 1
        bytes += size
        if now.milliseconds(to: deadline) <= Self.waitMsMax / 2 { latePages += 1 }
        let expectsHalfBatch = gapNs * UInt64(Self.pagesMax / 2) <= Self.waitNsMax
        guard expectsHalfBatch, now >= pausedUntil, pages < Self.pagesMax, bytes < Self.bytesMax else {
            return flush()
        }
        return exchange(&hasTimer, with: true) ? .wait : .setTimer(deadline)
    }

    mutating func timerFired(at now: LoopInstant) -> Action {
        hasTimer = pages > 0 && now < deadline
        if hasTimer { return .setTimer(deadline) }
        // The crawl may have no URLs left but the links of these pages, as in a chain of "next" pages.
        if pages > 0, latePages < 2 { pausedUntil = now.advanced(byMs: Self.pauseMs) }
        return flush()
    }

    /// Ends the batch early.
    mutating func flush() -> Action {
        bytes = 0
        latePages = 0
        return exchange(&pages, with: 0) > 0 ? .encode : .wait
    }
}
