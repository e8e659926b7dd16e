import MocraFastPath

/// Paces hosts that turn out to share one rate limit, because several of them return 429 at the same time.
struct RateGroupMachine: Sendable {
    private static let hostsMin: Int = 3
    /// Refusals that are further apart are unrelated.
    private static let windowMs: Int = 10_000
    private static let intervalMs: (first: Double, least: Double, most: Double) = (250, 5, 10_000)
    /// If this many slowdowns in a row bring no response, the hosts refuse the crawler at any rate.
    private static let slowdownsMax: Int = 4
    private static let disbandedMs: Int = 600_000

    /// The time between two requests of the group; nil while the hosts are on their own.
    private(set) var intervalMs: Double?
    private var suspects: [UInt64] = []
    private var refusedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var slowedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var slowdowns: Int = 0
    private var disbandedUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    private var mayStartAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var reservedUntil: LoopInstant = LoopInstant(nanoseconds: 0)

    /// A request that began at `startedAt` got a 429. Returns whether the group takes the blame.
    mutating func refused(host: UInt64, startedAt: LoopInstant, at now: LoopInstant) -> Bool {
        guard now >= disbandedUntil else { return false }
        defer { refusedAt = now }
        guard let current = intervalMs else {
            if refusedAt.milliseconds(to: now) > Self.windowMs { suspects = [] }
            if !suspects.contains(host) { suspects.append(host) }
            guard suspects.count >= Self.hostsMin else { return false }
            (intervalMs, suspects, slowedAt, slowdowns) = (Self.intervalMs.first, [], now, 0)
            mayStartAt = now.advanced(byMs: 1_000)
            return true
        }
        // Requests from before the last slowdown say nothing about the new rate.
        guard startedAt > slowedAt else { return true }
        slowdowns += 1
        guard slowdowns <= Self.slowdownsMax else {
            (intervalMs, disbandedUntil) = (nil, now.advanced(byMs: Self.disbandedMs))
            return false
        }
        (intervalMs, slowedAt) = (min(Self.intervalMs.most, 1.5 * current), now)
        mayStartAt = max(mayStartAt, now.advanced(byMs: 1_000))
        return true
    }

    mutating func served() {
        slowdowns = 0
        intervalMs = intervalMs.flatMap { $0 > Self.intervalMs.least ? 0.98 * $0 : nil }
    }

    /// Takes the next turn. If it is not due, returns when to ask again.
    mutating func takeTurn(at now: LoopInstant) -> LoopInstant? {
        guard let intervalMs else { return nil }
        let stepMs = Int(intervalMs.rounded(.up))
        guard now < mayStartAt else {
            mayStartAt = now.advanced(byMs: stepMs)
            return nil
        }
        // The waiting hosts ask at different times. None waits long, so that a faster rate takes effect.
        reservedUntil = max(reservedUntil.advanced(byMs: stepMs / 4 + 1), mayStartAt)
        if now.milliseconds(to: reservedUntil) > Self.windowMs + stepMs { reservedUntil = mayStartAt }
        return reservedUntil
    }
}
