import MocraFastPath

/// Decides how long a host is paused after a *refusal*: a 429, a 503 or a timeout.
///
/// While the host mostly serves pages, a refusal concerns only its URL. Otherwise each refusal doubles the
/// pause, until a request that was sent after it succeeds. A pause never becomes the host's pace.
struct BackoffMachine: Sendable, Equatable {
    /// Many rate limits count the requests of one second.
    private static let pauseMsMin: Int = 1_000
    /// A host that is still refusing after a pause this long is down, and not merely short of capacity.
    private static let outageMs: Int = 4_000

    /// The length of the last pause; 0 once the host has served a page.
    private(set) var pauseMs: Int = 0
    private var pausedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// A bit for each of the last outcomes, the latest lowest, which is 1 for a refusal.
    private var bits: UInt16 = 0
    private var count: UInt8 = 0

    /// The refusals in a row, up to 16.
    var streak: Int { (~bits).trailingZeroBitCount }
    var mostlyServes: Bool { streak < 3 && Int(count) - bits.nonzeroBitCount > max(3, bits.nonzeroBitCount) }
    var isDown: Bool { streak >= 3 && pauseMs >= Self.outageMs }

    /// Lets the next pause continue from that of an earlier process.
    mutating func restore(pauseMs: Int) { self.pauseMs = max(self.pauseMs, pauseMs) }

    mutating func served(startedAt: LoopInstant) {
        add(0)
        if startedAt >= pausedAt { pauseMs = 0 }
    }

    /// Returns the length of the pause that begins now, if one does.
    ///
    /// - Parameter askedMs: The host's delay, which the first pause doubles.
    mutating func refused(startedAt: LoopInstant, at now: LoopInstant, askedMs: Int, pauseMsMax: Int) -> Int?
    {
        add(1)
        // Requests that ran side by side fail together.
        guard !mostlyServes, startedAt >= pausedAt, pauseMsMax > 0 else { return nil }
        pausedAt = now
        pauseMs = min(max(2 * min(max(pauseMs, askedMs), pauseMsMax), Self.pauseMsMin), pauseMsMax)
        return pauseMs
    }

    private mutating func add(_ bit: UInt16) {
        bits = bits << 1 | bit
        count = min(count + 1, 16)
    }
}
