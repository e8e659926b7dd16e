// When a host that does not answer is left alone, how it is tried again, and when it is given up.
// Pure: must not know a clock, nor what waits for the host.
//
// Not MocraFastPath's CircuitBreakerMachine: that one has a ticket for each call and opens for ever, while a
// frontier has a million hosts, knows when each fetch began, and has to come to an end.

import MocraFastPath

/// The breaker of one host.
///
/// Five URLs in a row that could not be fetched for want of an answer give the host a rest. Then one fetch at
/// a time tries it: an answer ends the matter, a failure brings a rest twice as long. The failure after the
/// fifth rest, 310 seconds of rest in all, gives the host up: what waits for it ends with that failure. A URL
/// that is found an hour later tries once more.
///
/// A host that has said nothing but that it is asked too much, for an hour, is given up as well.
struct HostBreakerMachine: Sendable, Equatable {
    /// URLs that fail in a row before the host rests.
    static let failuresMax = 5
    /// The first rest. Units: milliseconds.
    static let restMs = 10_000
    static let restsMax = 5
    /// How long a host stays given up. Units: milliseconds.
    static let absenceMs = 3_600_000
    /// Requests for less in a row that a host may answer with, and for how long. Both have to be over.
    static let refusalsMax = 20
    static let refusalMs = 3_600_000

    /// URLs that failed since the last answer, while it had no rest.
    private var failures: UInt8 = 0
    private var rests: UInt8 = 0
    /// Requests for less since the last other answer, and when the first of them came.
    private var refusals: UInt8 = 0
    private var refusedSince = LoopInstant(nanoseconds: 0)
    /// The begin of the last rest: a fetch that began before it says nothing about the time after.
    private var restedAt = LoopInstant(nanoseconds: 0)
    private var loss: FetchFailure?

    /// Whether the host is tried by one fetch at a time.
    var isTrying: Bool { rests > 0 }
    /// Rests since the last answer.
    var restCount: Int { Int(rests) }
    /// Whether the host was given up, and nothing was found out since.
    var isLost: Bool { loss != nil }

    /// Until when a host that was given up stays so.
    var lostUntil: LoopInstant { restedAt.advanced(byMs: Self.absenceMs) }

    /// With what everything that waits for the host ends at `now`; nil while there is hope, or hope again.
    mutating func loss(at now: LoopInstant) -> FetchFailure? {
        if loss != nil, now >= lostUntil { loss = nil }
        return loss
    }

    /// A fetch that began at `startedAt` got an answer, whichever.
    mutating func answered(startedAt: LoopInstant) {
        guard failures > 0 || rests > 0 || refusals > 0, startedAt >= restedAt else { return }
        self = HostBreakerMachine()
    }

    /// A fetch that began at `startedAt` was answered with a request for less, or so slowly that it comes to
    /// one.
    mutating func refused(_ failure: FetchFailure, startedAt: LoopInstant, at now: LoopInstant) {
        guard startedAt >= restedAt, loss == nil else { return }
        let (count, since) = refusals > 0 ? (refusals, refusedSince) : (0, now)
        self = HostBreakerMachine()
        refusals = min(count + 1, UInt8(Self.refusalsMax))
        refusedSince = since
        guard refusals >= Self.refusalsMax, now >= since.advanced(byMs: Self.refusalMs) else { return }
        restedAt = now
        loss = failure
        loss?.message = "the host was abandoned after an hour of only 429 or 503: \(failure.message)"
    }

    /// Fails everything that waits for the host.
    mutating func abandon(_ failure: FetchFailure, at now: LoopInstant) {
        restedAt = now
        loss = failure
    }

    /// A fetch that began at `startedAt` got none. Returns until when the host is to rest now, if it is.
    ///
    /// - Parameter isFirst: The URL was not tried before. A few bad pages that are tried again and again are
    ///   no dead host.
    mutating func failed(
        _ failure: FetchFailure, startedAt: LoopInstant, isFirst: Bool, at now: LoopInstant
    ) -> LoopInstant? {
        guard startedAt >= restedAt, loss == nil else { return nil }
        if rests == 0 {
            guard isFirst else { return nil }
            failures += 1
            guard failures >= Self.failuresMax else { return nil }
        }
        restedAt = now
        guard rests < Self.restsMax else {
            loss = failure
            loss?.message =
                "the host was abandoned after \(Self.restsMax) backoff periods: \(failure.message)"
            return nil
        }
        rests += 1
        return now.advanced(byMs: Self.restMs << Int(rests - 1))
    }
}
