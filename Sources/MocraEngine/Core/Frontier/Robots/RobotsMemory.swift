import MocraFastPath

/// The cached robots.txt rules of one origin (RFC 9309 §2.3.1.4 and §2.4).
///
/// Rules apply until they expire. If a refetch fails, the previous rules stay in use; without any, nothing
/// may be fetched. After 30 days of failures the file counts as unavailable, which allows everything.
struct RobotsMemory: Sendable {
    /// The outcome to apply, and when it expires.
    struct Ruling: Sendable {
        var outcome: RobotsOutcome
        var until: LoopInstant
    }

    /// §2.4: "Crawlers SHOULD NOT use the cached version for more than 24 hours".
    static let freshMsMax = 86_400_000
    /// The shortest lifetime that headers can set. Many servers forbid all caching by default, and would
    /// otherwise get a robots.txt request before each page.
    static let freshMsMin = 600_000
    /// §2.3.1.4: "a reasonably long period of time (for example, 30 days)".
    static let failingMsMax = 30 * 86_400_000

    /// The last successful outcome: `.rules` or `.allowAll`.
    private(set) var known: RobotsOutcome?
    /// When the current series of failures began.
    private(set) var failingSince: LoopInstant?
    private(set) var failures = 0

    /// How long a successful response is used, from the time it was received.
    static func lifetimeMs(freshMs: Int?, ttlMs: Int) -> Int {
        min(ttlMs, freshMsMax, max(freshMs ?? .max, freshMsMin))
    }

    /// Takes rules from the store. They apply only if the next fetch fails.
    mutating func restore(_ rules: RobotsRules) { known = known ?? .rules(rules) }

    /// Records the outcome of a fetch at `now`.
    ///
    /// - Parameters:
    ///   - freshMs: The lifetime from the response's headers, if they give one.
    ///   - ageMs: How long ago another run received it.
    ///   - ttlMs: The configured lifetime.
    ///   - failureTtlMs: The wait after a first failure. It doubles with each consecutive one.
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
            // Capping the shift avoids overflow. The wait has reached `longest` by then.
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
