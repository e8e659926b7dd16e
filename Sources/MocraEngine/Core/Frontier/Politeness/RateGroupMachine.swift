import MocraFastPath

/// Paces hosts that turn out to share one rate limit, because several refuse requests at the same time.
struct RateGroupMachine: Sendable {
    private static let hostsMin: Int = 3
    /// Refusals that are further apart are unrelated.
    private static let windowMs: Int = 10_000

    private var search: RateSearchMachine = RateSearchMachine()
    /// The first hosts of the current refusals.
    private var suspects: [UInt64] = []
    private var refusedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var mayStartAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var reservedUntil: LoopInstant = LoopInstant(nanoseconds: 0)

    /// The time between two requests of the group; nil while the hosts are on their own.
    var intervalMs: Double? {
        suspects.count >= Self.hostsMin && search.intervalMs > 0 ? search.intervalMs : nil
    }

    /// A request that began at `startedAt` was refused.
    mutating func refused(host: UInt64, startedAt: LoopInstant, at now: LoopInstant) {
        let wasPaced = intervalMs != nil
        if !wasPaced, refusedAt.milliseconds(to: now) > Self.windowMs { suspects = [] }
        refusedAt = now
        if suspects.count < Self.hostsMin, !suspects.contains(host) { suspects.append(host) }
        search.refused(startedAt: startedAt, at: now)
        // The burst has used up the limit's second.
        if !wasPaced, intervalMs != nil { mayStartAt = now.advanced(byMs: 1_000) }
    }

    mutating func served(startedAt: LoopInstant, at now: LoopInstant) {
        search.served(startedAt: startedAt, at: now)
    }

    /// Takes the next turn. If it is not due, returns when to ask again.
    mutating func takeTurn(at now: LoopInstant) -> LoopInstant? {
        guard let intervalMs else { return nil }
        let stepMs = Int(intervalMs.rounded(.up))
        guard now < mayStartAt else {
            // A turn that is taken a little late does not delay the following ones.
            mayStartAt = max(mayStartAt.advanced(byMs: stepMs), now.advanced(byMs: stepMs / 2))
            return nil
        }
        // The waiting hosts ask at different times. None waits long, so that a faster rate takes effect.
        reservedUntil = max(reservedUntil.advanced(byMs: stepMs / 4 + 1), mayStartAt)
        if now.milliseconds(to: reservedUntil) > Self.windowMs + stepMs { reservedUntil = mayStartAt }
        return reservedUntil
    }
}
