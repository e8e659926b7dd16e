import MocraFastPath

/// Decides when an archive's new pages are encoded. A batch shares the lanes of its hash function and one
/// sync, so pages gather while they arrive quickly. A slow crawl's pages do not wait, nor do those whose
/// links a crawl needs at once.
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
    private static let waitNsMax: UInt64 = UInt64(waitMsMax) * 1_000_000

    private var pages: Int = 0
    private var bytes: Int = 0
    private var deadline: LoopInstant = LoopInstant(nanoseconds: 0)
    private var hasTimer: Bool = false
    private var lastArrival: LoopInstant = LoopInstant(nanoseconds: 0)
    /// A moving average of the time between pages.
    private var gapNs: UInt64 = waitNsMax

    /// - Parameter now: No earlier than in the previous event.
    mutating func added(bytes size: Int, mayWait: Bool, at now: LoopInstant) -> Action {
        gapNs = (7 * gapNs + min(now.nanoseconds - lastArrival.nanoseconds, Self.waitNsMax)) / 8
        lastArrival = now
        if pages == 0 { deadline = now.advanced(byMs: Self.waitMsMax) }
        pages += 1
        bytes += size
        let expectsHalfBatch = gapNs * UInt64(Self.pagesMax / 2) <= Self.waitNsMax
        guard mayWait, expectsHalfBatch, pages < Self.pagesMax, bytes < Self.bytesMax else { return flush() }
        return exchange(&hasTimer, with: true) ? .wait : .setTimer(deadline)
    }

    mutating func timerFired(at now: LoopInstant) -> Action {
        hasTimer = pages > 0 && now < deadline
        return hasTimer ? .setTimer(deadline) : flush()
    }

    /// Ends the batch early.
    mutating func flush() -> Action {
        bytes = 0
        return exchange(&pages, with: 0) > 0 ? .encode : .wait
    }
}
