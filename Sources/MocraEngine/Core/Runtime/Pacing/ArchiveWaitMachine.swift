import MocraFastPath

/// Measures for how long a lane's pages have waited for their archives, while none was written.
struct ArchiveWaitMachine {
    private var waiting: Int = 0
    private var advancedAt: LoopInstant = LoopInstant(nanoseconds: 0)

    mutating func began(at now: LoopInstant) {
        if waiting == 0 { advancedAt = now }
        waiting += 1
    }

    mutating func ended(at now: LoopInstant) {
        waiting -= 1
        advancedAt = now
    }

    func idleMs(at now: LoopInstant) -> Int { waiting == 0 ? 0 : advancedAt.milliseconds(to: now) }
}
