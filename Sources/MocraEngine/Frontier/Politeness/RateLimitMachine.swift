import MocraFastPath

/// Finds the delay that keeps a host just under the rate at which it responds with 429.
///
/// A *run* is the pages between two such responses. When a run ends early, the delay becomes half as long
/// again as that run's mean interval. When a run lasts, the delay shrinks, slowly at first, until the host
/// objects again or the delay is gone. One isolated 429 therefore sets no delay.
struct RateLimitMachine: Sendable, Equatable {
    /// A run that lasts this long is under the limit. Units: milliseconds.
    private static let provenMsMin: Double = 3_000
    /// The fraction by which the delay first shrinks per second, and the seconds until that rate has doubled.
    private static let decay: (perSecond: Double, doublesAfter: Double) = (0.02, 10)

    private var exactMs: Double = 0
    /// The 429 responses since the last page. 0 during a run.
    private var refusals: Int32 = 0
    /// The pages of the run. 0 before the first 429.
    private var pages: Int32 = 0
    /// When the current run began, or else the last one.
    private var runStartedAt: LoopInstant?
    private var shrinksFrom: LoopInstant = LoopInstant(nanoseconds: 0)
    private var answeredAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var refusedAt: LoopInstant = LoopInstant(nanoseconds: 0)

    var delayMs: Int { Int(exactMs) }
    /// Whether the host has served no page between its last two 429 responses.
    var keepsRefusing: Bool { refusals > 1 }

    /// A request that began at `startedAt` got status 429.
    ///
    /// - Parameter askedMs: The delay that the host has without any trouble.
    mutating func refused(startedAt: LoopInstant, at now: LoopInstant, askedMs: Int) {
        // Requests that ran side by side fail together.
        guard startedAt >= refusedAt else { return }
        defer { (pages, refusals, refusedAt) = (0, refusals + 1, now) }
        guard pages > 0, let runStartedAt else { return }
        guard now < shrinksFrom else {
            exactMs *= 1.15
            return
        }
        // A host that was idle for part of the run would seem slower than it is.
        let intervalMs = Double(runStartedAt.milliseconds(to: now)) / Double(pages)
        exactMs = 1.5 * max(exactMs, min(intervalMs, 4 * max(exactMs, Double(askedMs), 25)))
    }

    /// A request that began at `startedAt` got another status.
    mutating func answered(startedAt: LoopInstant, at now: LoopInstant) {
        guard pages > 0 || refusals > 0, startedAt >= refusedAt else { return }
        if pages == 0 {
            // A host that refuses several times in a row counts over a long window, which a run must outlast.
            let windowMs = refusals > 1 ? (runStartedAt ?? refusedAt).milliseconds(to: now) : 0
            let provenMs = max(Self.provenMsMin, 5 * exactMs, Double(min(windowMs, 120_000)))
            (runStartedAt, shrinksFrom, refusals) = (now, now.advanced(byMs: Int(provenMs)), 0)
        }
        pages = min(pages, .max - 1) + 1
        defer { answeredAt = now }
        guard now > shrinksFrom else { return }
        let age = Double(shrinksFrom.milliseconds(to: now)) / 1_000 / Self.decay.doublesAfter
        let seconds = Double(now.nanoseconds - min(now, max(answeredAt, shrinksFrom)).nanoseconds) / 1e9
        exactMs /= 1 + Self.decay.perSecond * (1 + age * age) * seconds
        if exactMs < 1 { self = RateLimitMachine() }
    }
}
