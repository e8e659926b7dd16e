import MocraFastPath

/// Enforces a minimum delay between the starts of fetches at one IP address.
///
/// Each caller reserves its own start time, a *turn*, so that waiters do not all return at once. A fetch that
/// is late for its turn still waits the full delay after the previous start.
struct AddressTurnMachine: Sendable {
    let delayMs: Int
    private var nextTurn = LoopInstant(nanoseconds: 0)
    private(set) var mayBeginAt = LoopInstant(nanoseconds: 0)
    private var mightHaveBegunAt = LoopInstant(nanoseconds: 0)

    /// - Parameter restartedAt: When this process started, if an earlier one may have used the address.
    init(delayMs: Int, restartedAt: LoopInstant? = nil) {
        self.delayMs = delayMs
        if let restartedAt { mayBeginAt = restartedAt.advanced(byMs: delayMs) }
    }

    /// Returns nil if the fetch may begin at `now`. Otherwise returns its turn, which the caller passes back
    /// when it tries again.
    mutating func take(_ turn: LoopInstant?, at now: LoopInstant) -> LoopInstant? {
        var turnAt = turn ?? max(now, nextTurn)
        if turn == nil { nextTurn = turnAt.advanced(byMs: delayMs) }
        turnAt = max(turnAt, mayBeginAt)
        guard turnAt <= now else { return turnAt }
        mightHaveBegunAt = mayBeginAt
        mayBeginAt = now.advanced(byMs: delayMs)
        return nil
    }

    /// Undoes the start at `instant` of a fetch that did not happen.
    mutating func giveBack(_ instant: LoopInstant) {
        let end = instant.advanced(byMs: delayMs)
        if mayBeginAt == end { mayBeginAt = mightHaveBegunAt }
        // No later turn is reserved, so the next fetch can have this one.
        if nextTurn <= end { nextTurn = instant }
    }
}
