import MocraFastPath

/// The circuit breaker of one IP address and port, which many parked or expired domains may share.
///
/// It opens once connections of several hosts have failed there for half a minute without any response in
/// between. Fetches then fail without a connection, except for one trial every ten seconds.
struct AddressBreakerMachine: Sendable, Equatable {
    static let openAfterMs: Int = 30_000
    private static let hostsMin: Int = 3
    private static let trialMs: Int = 10_000
    /// After this long without a failure, the earlier ones no longer count.
    private static let forgottenAfterMs: Int = 60_000

    /// Hashes of the first few hosts that failed.
    private var hosts: [Int] = []
    private var since: LoopInstant = LoopInstant(nanoseconds: 0)
    private var failedAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var trialAt: LoopInstant?

    /// A connection of `host` that began at `startedAt` has failed.
    mutating func failed(host: Int, startedAt: LoopInstant, at now: LoopInstant) {
        if hosts.isEmpty || isStale(at: now) { (hosts, since, trialAt) = ([], startedAt, nil) }
        failedAt = now
        if hosts.count < Self.hostsMin, !hosts.contains(host) { hosts.append(host) }
        guard trialAt == nil, hosts.count == Self.hostsMin, since.milliseconds(to: now) >= Self.openAfterMs
        else { return }
        trialAt = now.advanced(byMs: Self.trialMs)
    }

    /// Whether a fetch that wants to begin must fail instead.
    mutating func refuses(at now: LoopInstant) -> Bool {
        guard let due = trialAt, !isStale(at: now) else { return false }
        if now >= due { trialAt = now.advanced(byMs: Self.trialMs) }
        return now < due
    }

    private func isStale(at now: LoopInstant) -> Bool {
        failedAt.milliseconds(to: now) >= Self.forgottenAfterMs
    }
}
