// What an origin's robots.txt said last, and what holds while it cannot be had: RFC 9309 §2.3.1.4 and §2.4.
// Pure: must not know a clock, a socket or robots.txt's grammar.

import MocraFastPath

/// The rules of one origin through successes and failures.
///
/// A success holds until it is stale. While the server fails, what it said before goes on to hold; without
/// that, nothing may be fetched. After 30 days of failure the file counts as unavailable, which lets
/// everything through.
struct RobotsMemory: Sendable {
    /// What holds from now on, and until when.
    struct Ruling: Sendable {
        var outcome: RobotsOutcome
        var until: LoopInstant
    }

    /// §2.4: "Crawlers SHOULD NOT use the cached version for more than 24 hours".
    static let freshMsMax = 86_400_000
    /// What an answer's own fields cannot undercut: many servers forbid all caching without a thought, and
    /// would else be asked for it before each page.
    static let freshMsMin = 600_000
    /// §2.3.1.4: "a reasonably long period of time (for example, 30 days)".
    static let failingMsMax = 30 * 86_400_000

    /// The last success: rules, or that there are none.
    private(set) var known: RobotsOutcome?
    /// When the first of the failures since the last success was.
    private(set) var failingSince: LoopInstant?
    private(set) var failures = 0

    /// How long a successful response is used, from the time it was received.
    static func lifetimeMs(freshMs: Int?, ttlMs: Int) -> Int {
        min(ttlMs, freshMsMax, max(freshMs ?? .max, freshMsMin))
    }

    /// Takes what came of a fetch at `now`.
    ///
    /// - Parameters:
    ///   - freshMs: How long the answer may be kept by its own fields; nil when it does not say.
    ///   - ageMs: How long ago another run received it.
    ///   - ttlMs: How long the configuration believes an answer.
    ///   - failureTtlMs: The wait after the first failure in a row; it doubles with each that follows.
    mutating func settle(
        _ outcome: RobotsOutcome, freshMs: Int?, ageMs: Int = 0, ttlMs: Int, failureTtlMs: Int,
        at now: LoopInstant
    ) -> Ruling {
        let longest = min(ttlMs, Self.freshMsMax)
        switch outcome {
        case .rules, .allowAll:
            known = outcome
            failingSince = nil
            failures = 0
            let fresh = max(0, Self.lifetimeMs(freshMs: freshMs, ttlMs: ttlMs) - ageMs)
            return Ruling(outcome: outcome, until: now.advanced(byMs: fresh))
        case .disallowAll, .failed:
            let since = failingSince ?? now
            failingSince = since
            // 2²⁰ times any wait is past a day.
            let wait = min(longest, failureTtlMs << min(failures, 20))
            failures += 1
            let until = now.advanced(byMs: wait)
            if now >= since.advanced(byMs: Self.failingMsMax) {
                return Ruling(outcome: .allowAll, until: until)
            }
            return Ruling(outcome: known ?? outcome, until: until)
        }
    }
}
