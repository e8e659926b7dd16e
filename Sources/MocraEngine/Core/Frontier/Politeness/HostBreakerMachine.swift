import MocraFastPath

/// The circuit breaker of one host.
///
/// After five URLs in a row get no response, the host backs off (a *rest*). One fetch at a time then probes
/// it. A response closes the breaker, and a failure doubles the backoff. A failure after the fifth backoff,
/// 310 seconds in all, abandons the host: its queued URLs fail with that error. A URL that is due an hour
/// later probes it again.
///
/// A host that returns only 429 or 503 for an hour is also abandoned.
///
/// MocraFastPath's `CircuitBreakerMachine` does not fit here. It needs a ticket per call and never gives up,
/// while a frontier has a million hosts, knows each fetch's start time and must terminate.
struct HostBreakerMachine: Sendable, Equatable {
    /// Consecutive failed URLs before the first backoff.
    static let failuresMax = 5
    /// The first backoff. Units: milliseconds.
    static let restMs = 10_000
    static let restsMax = 5
    /// How long a host stays abandoned. Units: milliseconds.
    static let absenceMs = 3_600_000
    /// How long a host stays abandoned in a task stream, if new tasks arrive for it.
    static let reopenMs: Int = 5_000
    /// A host is abandoned once its consecutive overload responses reach both this count and this duration.
    static let refusalsMax = 20
    static let refusalMs = 3_600_000

    /// URLs that have failed since the last response, before the first backoff.
    private var failures: UInt8 = 0
    private var rests: UInt8 = 0
    /// Consecutive overload responses, and the time of the first.
    private var refusals: UInt8 = 0
    private var refusedSince = LoopInstant(nanoseconds: 0)
    /// When the last backoff or the abandonment began. Fetches that started earlier are ignored.
    private var restedAt = LoopInstant(nanoseconds: 0)
    private var loss: FetchFailure?

    /// Whether the host is being probed, one fetch at a time.
    var isTrying: Bool { rests > 0 }
    /// Backoffs since the last response.
    var restCount: Int { Int(rests) }
    /// Whether the host was abandoned. Only `loss(at:)` notices that this has expired.
    var isLost: Bool { loss != nil }

    /// When the abandonment expires.
    var lostUntil: LoopInstant { restedAt.advanced(byMs: Self.absenceMs) }

    /// The failure for the queued URLs of an abandoned host. Nil if it is not abandoned at `now`.
    mutating func loss(at now: LoopInstant) -> FetchFailure? {
        if loss != nil, now >= lostUntil { loss = nil }
        return loss
    }

    /// Records a response, other than an overload, to a fetch that began at `startedAt`.
    mutating func answered(startedAt: LoopInstant) {
        guard failures > 0 || rests > 0 || refusals > 0, startedAt >= restedAt else { return }
        self = HostBreakerMachine()
    }

    /// Records an overload: 429, 503, or a transfer that was aborted as too slow.
    mutating func refused(
        _ failure: FetchFailure, startedAt: LoopInstant, at now: LoopInstant, mayAbandon: Bool = true
    ) {
        guard startedAt >= restedAt, loss == nil else { return }
        let (count, since) = refusals > 0 ? (refusals, refusedSince) : (0, now)
        self = HostBreakerMachine()
        refusals = min(count + 1, UInt8(Self.refusalsMax))
        refusedSince = since
        guard mayAbandon, refusals >= Self.refusalsMax, now >= since.advanced(byMs: Self.refusalMs) else {
            return
        }
        restedAt = now
        loss = failure
        loss?.message = "the host was abandoned after an hour of only 429 or 503: \(failure.message)"
    }

    /// Fails everything that waits for the host.
    mutating func abandon(_ failure: FetchFailure, at now: LoopInstant) {
        restedAt = now
        loss = failure
    }

    /// Gives a host that has been abandoned for a while one more probe. Returns whether it did.
    mutating func reopen(at now: LoopInstant) -> Bool {
        guard loss != nil, now >= restedAt.advanced(byMs: Self.reopenMs) else { return false }
        loss = nil
        rests = UInt8(Self.restsMax)
        refusals = 0
        return true
    }

    /// Records a fetch without a response. Returns the end of the backoff, if one begins.
    ///
    /// - Parameter isFirst: Whether this was the URL's first attempt. Retries of a few bad pages must not
    ///   open the breaker.
    mutating func failed(
        _ failure: FetchFailure, startedAt: LoopInstant, isFirst: Bool, at now: LoopInstant,
        mayAbandon: Bool = true
    ) -> LoopInstant? {
        guard startedAt >= restedAt, loss == nil else { return nil }
        if rests == 0 {
            guard isFirst else { return nil }
            failures += 1
            guard failures >= Self.failuresMax else { return nil }
        }
        restedAt = now
        guard rests < Self.restsMax || !mayAbandon else {
            loss = failure
            loss?.message =
                "the host was abandoned after \(Self.restsMax) backoff periods: \(failure.message)"
            return nil
        }
        rests = min(rests + 1, UInt8(Self.restsMax))
        return now.advanced(byMs: Self.restMs << Int(rests - 1))
    }
}
