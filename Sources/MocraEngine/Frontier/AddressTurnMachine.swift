// When fetches at one address may begin, so that a delay lies between them.
// Pure: must not know a clock, nor whose fetches they are.

import MocraFastPath

/// The turns of one address.
///
/// Whoever asks gets a turn of its own, so that not all who wait come back at once. A fetch that comes late
/// for its turn still keeps the delay to the last one that began.
struct AddressTurnMachine: Sendable {
    let delayMs: Int
    private var nextTurn = LoopInstant(nanoseconds: 0)
    private(set) var mayBeginAt = LoopInstant(nanoseconds: 0)
    private var mightHaveBegunAt = LoopInstant(nanoseconds: 0)

    /// - Parameter restartedAt: When the process began, if another one may have asked the address before.
    init(delayMs: Int, restartedAt: LoopInstant? = nil) {
        self.delayMs = delayMs
        if let restartedAt { mayBeginAt = restartedAt.advanced(byMs: delayMs) }
    }

    /// A fetch with this turn, or without one yet, wants to begin at `now`. Returns nil when it begins, else
    /// its turn.
    mutating func take(_ turn: LoopInstant?, at now: LoopInstant) -> LoopInstant? {
        var turnAt = turn ?? max(now, nextTurn)
        if turn == nil { nextTurn = turnAt.advanced(byMs: delayMs) }
        turnAt = max(turnAt, mayBeginAt)
        guard turnAt <= now else { return turnAt }
        mightHaveBegunAt = mayBeginAt
        mayBeginAt = now.advanced(byMs: delayMs)
        return nil
    }

    /// The fetch that began at `instant` did not after all.
    mutating func giveBack(_ instant: LoopInstant) {
        let end = instant.advanced(byMs: delayMs)
        if mayBeginAt == end { mayBeginAt = mightHaveBegunAt }
        // Nobody has asked since: the next one need not wait for it.
        if nextTurn <= end { nextTurn = instant }
    }
}
