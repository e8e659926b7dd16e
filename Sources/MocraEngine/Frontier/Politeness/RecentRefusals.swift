import MocraFastPath

/// Which of a host's last responses had status 429 or 503.
struct RecentRefusals: Sendable, Equatable {
    /// A bit for each response, the latest lowest, which is 1 for a refusal.
    private var bits: UInt16 = 0
    private var count: UInt8 = 0
    /// How often the host has backed off since it last served a page.
    private var backoffs: UInt8 = 0
    private var backedOffAt: LoopInstant = LoopInstant(nanoseconds: 0)

    /// The refusals in a row, up to 16.
    var streak: Int { (~bits).trailingZeroBitCount }
    /// Whether a refusal concerns only its own URL, and is no reason to pause the host.
    var mostlyServes: Bool { streak < 3 && Int(count) - bits.nonzeroBitCount > max(3, bits.nonzeroBitCount) }
    var keepsRefusing: Bool { backoffs > 1 }

    mutating func served(startedAt: LoopInstant) {
        add(0)
        if startedAt >= backedOffAt { backoffs = 0 }
    }

    /// - Parameter isFirst: Whether it was the URL's first attempt.
    mutating func refused(startedAt: LoopInstant, at now: LoopInstant, isFirst: Bool) {
        add(1)
        // Requests that ran side by side fail together.
        guard isFirst, !mostlyServes, startedAt >= backedOffAt else { return }
        backoffs = min(backoffs + 1, 2)
        backedOffAt = now
    }

    private mutating func add(_ bit: UInt16) {
        bits = bits << 1 | bit
        count = min(count + 1, 16)
    }
}
