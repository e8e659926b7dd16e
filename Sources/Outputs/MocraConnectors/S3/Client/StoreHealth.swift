internal import MocraFastPath

/// What a client's concurrent requests show of their store, and whether waiting for it is still worthwhile.
struct StoreHealth: Sendable {
    /// How long an interrupted run waits. It leaves time to end within ten seconds.
    static let graceMs: Int = 8_000
    /// The same for a shard, which still has to close its engine, its sinks and its journal.
    static let shardGraceMs: Int = 6_000
    /// How long a wait lasts without progress if no persistent run depends on it.
    static let idleMsMax: Int = 60_000
    /// A store may read each body and then refuse it, so later retries count only until they fail.
    private static let trustedFailures: Int = 2

    /// Whether the store has sent any response.
    var isReached: Bool = false
    private(set) var hasSucceeded: Bool = false
    /// Why the latest attempt failed. Nil once no request is failing.
    private(set) var lastError: AWSError?
    /// The requests that have failed twice, and are still being retried.
    private(set) var failingCount: Int = 0
    private var failingSince: LoopInstant?
    private var progressAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var retryProgressAt: LoopInstant?

    /// - Parameter failures: Those of the request that has sent bytes.
    mutating func progressed(after failures: Int, at now: LoopInstant) {
        if failures <= Self.trustedFailures { progressAt = now } else { retryProgressAt = now }
    }

    /// - Parameter failures: Those of the request, including this one.
    mutating func failed(_ error: AWSError, failures: Int, at now: LoopInstant) {
        lastError = error
        retryProgressAt = nil
        guard failures == 2 else { return }
        failingCount += 1
        failingSince = failingSince ?? now
    }

    mutating func ended(after failures: Int, isSuccess: Bool, at now: LoopInstant) {
        if failures >= 2 { failingCount -= 1 }
        if failingCount == 0 { failingSince = nil }
        guard isSuccess else { return }
        hasSucceeded = true
        progressAt = now
        if failingCount == 0 { lastError = nil } else { failingSince = now }
    }

    /// Whether nothing has moved for `idleMsMax` of a wait that began at `start`.
    func isIdle(since start: LoopInstant, at now: LoopInstant) -> Bool {
        max(start, progressAt, retryProgressAt ?? start).advanced(byMs: Self.idleMsMax) <= now
    }

    /// Whether uploads have been idle or failing for `ms` after `start`. Healthy ones may finish.
    func isGraceOver(ms: Int = Self.graceMs, since start: LoopInstant, at now: LoopInstant) -> Bool {
        max(start, min(progressAt, failingSince ?? now)).advanced(byMs: ms) <= now
    }

    var reason: String { lastError?.message ?? "the upload timed out" }
}
