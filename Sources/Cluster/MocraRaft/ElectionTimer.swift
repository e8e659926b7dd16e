/// Decides when a member without a leader starts its next election.
struct ElectionTimer {
    private(set) var deadlineMs: Int64
    private let timeoutMs: Int64
    private var attempts = 0
    private var random: SplitMix64

    init(timeoutMs: Int, random: SplitMix64, nowMs: Int64) {
        self.timeoutMs = Int64(timeoutMs)
        self.random = random
        deadlineMs = nowMs
    }

    /// Waits 1 to 1.4 timeouts. Raft's usual 1 to 2 would leave no time to resolve a split vote within two
    /// timeouts.
    mutating func reset(nowMs: Int64) {
        attempts = 0
        deadlineMs = nowMs + timeoutMs + jitter(below: timeoutMs * 2 / 5)
    }

    /// Gives an election 1/8 to 1/4 of a timeout. That doubles with each attempt, up to 1 to 2 timeouts, so
    /// that slow disks and networks can still finish one.
    mutating func startAttempt(nowMs: Int64) {
        attempts = min(attempts + 1, 4)
        extendAttempt(nowMs: nowMs)
    }

    /// Gives the vote as much time as the pre-vote had.
    mutating func extendAttempt(nowMs: Int64) {
        let waitMs = max(timeoutMs >> (4 - max(attempts, 1)), 1)
        deadlineMs = nowMs + waitMs + jitter(below: waitMs)
    }

    private mutating func jitter(below limitMs: Int64) -> Int64 {
        Int64(random.next() % UInt64(max(limitMs, 1)))
    }
}
