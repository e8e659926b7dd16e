import MocraFastPath

/// Lengthens a host's politeness delay in proportion while its time to first byte exceeds twice the usual.
///
/// Latency never slows a host whose base delay is 0: the crawler's own load then causes the latency, and the
/// site would be throttled for no reason.
struct AdaptiveDelayMachine: Sendable, Equatable {
    /// Latency this far above twice the usual value still counts as noise. Units: milliseconds.
    private static let toleranceMs = 50.0

    /// The upper bound of an adapted delay. Units: milliseconds.
    let delayMsMax: Int
    /// Moving averages of latency over a few responses and over about a hundred. 0 before the first response.
    /// Units: milliseconds.
    private var recentMs = 0.0
    private var usualMs = 0.0

    init(delayMsMax: Int) {
        self.delayMsMax = delayMsMax
    }

    /// The effective delay for a base delay of `askedMs`, and never less than that. Units: milliseconds.
    func delayMs(asked askedMs: Int) -> Int {
        guard isSlow else { return askedMs }
        return max(askedMs, Int(min(Double(askedMs) * recentMs / toleratedMs, Double(delayMsMax))))
    }

    /// Records a normal response. `latencyMs` is nil if it was not measured.
    mutating func answered(afterMs latencyMs: Double?) {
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

    private var toleratedMs: Double { 2 * usualMs + Self.toleranceMs }
    private var isSlow: Bool { recentMs > toleratedMs }
}
