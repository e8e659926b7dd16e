import MocraFastPath

/// Limits the pages that an open crawl has in flight while all responses wait in one queue.
///
/// Such a queue, as in a busy proxy, does not lower the crawl's rate. But it slows every host alike, so that
/// important hosts cannot get their share. It shows in that even the fastest response of an interval is slow.
struct SharedQueueMachine: Sendable {
    private static let intervalMs: Int = 500
    private static let samplesMin: Int = 32
    private static let limitMin: Int = 64
    /// The limit lapses this long after the last interval ended, so that unresponsive hosts cannot fill it
    /// forever.
    private static let limitMs: Int = 2_000

    private var limit: Int?
    private var endedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var samples: Int = 0
    private var fastestMs: Int = .max
    /// The fastest response without a queue.
    private var baseMs: Int?
    /// The load and the fastest response when the current queue was at its longest.
    private var peak: (inFlight: Int, fastestMs: Int)?

    /// When to try again if `inFlight` is at the limit; nil if another fetch may start.
    func closedUntil(inFlight: Int, at now: @autoclosure () -> LoopInstant) -> LoopInstant? {
        guard let limit, inFlight >= limit else { return nil }
        let expiry = endedAt.advanced(byMs: Self.limitMs)
        return now() < expiry ? expiry : nil
    }

    mutating func responded(firstByteMs: Int, inFlight: Int, at now: LoopInstant) {
        samples += 1
        fastestMs = min(fastestMs, firstByteMs)
        guard samples >= Self.samplesMin, endedAt.milliseconds(to: now) >= Self.intervalMs else { return }
        endInterval(inFlight: inFlight)
        (endedAt, samples, fastestMs) = (now, 0, .max)
    }

    private mutating func endInterval(inFlight: Int) {
        let base = min(baseMs ?? .max, fastestMs)
        baseMs = base
        guard fastestMs > 2 * base + 100 else {
            peak = nil
            limit = limit.flatMap { $0 > 2 * inFlight ? nil : $0 + $0 / 8 }
            return
        }
        if fastestMs > peak?.fastestMs ?? 0, inFlight >= peak?.inFlight ?? 0 { peak = (inFlight, fastestMs) }
        let isUnrelieved = peak.map { 3 * inFlight <= $0.inFlight && 5 * fastestMs >= 4 * $0.fastestMs }
        if isUnrelieved == true || limit == Self.limitMin && inFlight <= Self.limitMin {
            // Less load did not help, so the hosts themselves are slow.
            (baseMs, peak, limit) = (fastestMs, nil, nil)
        } else {
            limit = max(Self.limitMin, min(limit ?? .max, inFlight) * 3 / 4)
        }
    }
}
