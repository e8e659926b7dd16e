import MocraFastPath

/// Lengthens a host's politeness delay while the host is overloaded or slow.
///
/// An overload response or a timeout doubles the delay, and each normal response takes a quarter off. The
/// delay thus grows to its maximum if more than about three requests in ten fail. If the time to first byte
/// exceeds twice its usual value, the delay also grows in proportion.
///
/// Latency never slows a host whose base delay is 0: the crawler's own load then causes the latency, and the
/// site would be throttled for no reason.
struct AdaptiveDelayMachine: Sendable, Equatable {
    /// The smallest base that a failure doubles. Units: milliseconds.
    static let penaltyMsMin = 50
    /// Latency this far above twice the usual value still counts as noise. Units: milliseconds.
    private static let toleranceMs = 50.0

    /// The upper bound of an adapted delay. Units: milliseconds.
    let delayMsMax: Int
    /// The temporary minimum delay after failures. Units: milliseconds.
    private(set) var penaltyMs = 0
    /// When the penalty was last raised. Failures of requests that started earlier are ignored.
    private var raisedAt = LoopInstant(nanoseconds: 0)
    /// Moving averages of latency over a few responses and over about a hundred. 0 before the first response.
    /// Units: milliseconds.
    private var recentMs = 0.0
    private var usualMs = 0.0

    init(delayMsMax: Int) {
        self.delayMsMax = delayMsMax
    }

    /// The effective delay for a base delay of `askedMs`, and never less than that. Units: milliseconds.
    func delayMs(asked askedMs: Int) -> Int {
        guard penaltyMs > 0 || isSlow else { return askedMs }
        let stretchedMs = isSlow ? Double(askedMs) * recentMs / toleratedMs : 0
        return max(askedMs, min(max(penaltyMs, Int(min(stretchedMs, Double(delayMsMax)))), delayMsMax))
    }

    /// Restores the penalty from an earlier process. Normal responses reduce it as usual.
    mutating func restore(penaltyMs: Int) {
        self.penaltyMs = max(self.penaltyMs, min(penaltyMs, delayMsMax))
    }

    /// Records a normal response. `latencyMs` is nil if it was not measured.
    mutating func answered(afterMs latencyMs: Double?, asked askedMs: Int) {
        if penaltyMs > 0 {
            penaltyMs = penaltyMs * 3 / 4
            if penaltyMs <= max(askedMs, Self.penaltyMsMin / 4) { penaltyMs = 0 }
        }
        guard let latencyMs else { return }
        guard usualMs > 0 else {
            usualMs = max(latencyMs, 0.001)
            recentMs = usualMs
            return
        }
        // Each sample is capped at three times the average, so that one slow page has little effect.
        recentMs += (min(latencyMs, max(3 * recentMs, 2 * Self.toleranceMs)) - recentMs) / 4
        // The baseline rises slowly and falls quickly.
        usualMs += (recentMs - usualMs) / (recentMs > usualMs ? 128 : 8)
    }

    /// Records an overload response or a timeout of a request that began at `startedAt`.
    mutating func strained(startedAt: LoopInstant, at now: LoopInstant, asked askedMs: Int) {
        // Concurrent requests fail together, so they raise the penalty only once.
        guard startedAt >= raisedAt else { return }
        raisedAt = now
        penaltyMs = min(max(penaltyMs, askedMs, Self.penaltyMsMin) * 2, delayMsMax)
    }

    private var toleratedMs: Double { 2 * usualMs + Self.toleranceMs }
    private var isSlow: Bool { recentMs > toleratedMs }
}
