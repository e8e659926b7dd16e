import MocraFastPath

/// Limits the pending offsets that a commit lists to what the broker's `offset.metadata.max.bytes` allows.
///
/// After a refusal, the limit is half of the refused list. It then grows back, because the next coordinator
/// may allow more, and a shortened list overstates the lag and makes the next owner repeat finished messages.
struct CommitLimitMachine {
    /// A broker with a low limit refuses about one commit per doubling.
    private static let doublingMs: Int = 5_000
    /// This many doublings take 0 to the highest limit.
    private static let doublingsMax: Int = Int.bitWidth - OffsetCheckpoint.pendingMax.leadingZeroBitCount

    /// The limit for a commit that may be the last one. It grows only with what the broker has accepted.
    private(set) var safeMax: Int = OffsetCheckpoint.pendingMax
    private var lowered: (limit: Int, at: LoopInstant)?

    /// The limit for a commit that can be repeated.
    func pendingMax(at now: LoopInstant) -> Int {
        guard let lowered else { return OffsetCheckpoint.pendingMax }
        let doublings = min(lowered.at.milliseconds(to: now) / Self.doublingMs, Self.doublingsMax)
        return min(((lowered.limit + 1) << doublings) - 1, OffsetCheckpoint.pendingMax)
    }

    mutating func accept(count: Int) { safeMax = max(safeMax, count) }

    /// Records the refusal of a commit that listed `count` pending offsets. False if the limit was already 0.
    mutating func refuse(count: Int, at now: LoopInstant) -> Bool {
        let limit = pendingMax(at: now)
        safeMax = min(limit, count / 2)
        lowered = (safeMax, now)
        return limit > 0
    }
}
