import MocraFastPath

/// Decides whether a URL's timeouts, resets and resolver errors are evidence about its site.
///
/// A fault of our own can take any form, so this looks at two patterns and at no cause. In a *cluster*, far
/// more sites than usual fail at the same time. On a *flaky* path, many requests that fail succeed later.
/// While either lasts, a URL that has used up its attempts gets more.
struct ConfirmationMachine: Sendable {
    enum Verdict: Sendable, Equatable {
        case confirmed
        /// The failure is final, but may be ours.
        case unconfirmed
        case retry(afterMs: Int)
    }

    private struct Outcomes: Sendable {
        var responses: Int = 0
        var failures: Int = 0

        var count: Int { responses + failures }
        var failureShare: Double { count > 0 ? Double(failures) / Double(count) : 0 }

        mutating func add(_ other: Outcomes) {
            responses += other.responses
            failures += other.failures
        }
    }

    private struct Cluster: Sendable {
        let since: LoopInstant
        /// The share of failures before it. Nil if the run began with it.
        let usualShare: Double?
    }

    /// Attempts that do not count against a URL's retries, outside an outage.
    static let freeAttemptsMax: Int = 3
    /// How long failures wait for the end of a cluster. After that, the sites are probably dead.
    static let clusterMsMax: Int = 90_000
    private static let clusterShareMin: Double = 0.15
    private static let clusterSitesMin: Int = 8
    /// The recent outcomes cover at least this time and this number.
    private static let recent: (seconds: Int, count: Int) = (5, 64)
    /// The accepted chance that all attempts at a live site fail.
    private static let wrongShareMax: Double = 0.0003
    private static let retryMs: Int = 5_000
    private static let halfLifeMs: Int = 30_000
    private static let secondsMax: Int = 128
    private static let sitesMax: Int = 16_384

    /// By the second in which the attempts began, since a timeout ends later than a response. Oldest first.
    private var seconds: [(second: Int, outcomes: Outcomes)] = []
    private var earlier: Outcomes = Outcomes()
    /// A site's failures and recoveries count once, so that one bad site makes no pattern.
    private var failedSites: Set<Int> = []
    private var recoveredSites: Set<Int> = []
    private var cluster: Cluster?
    /// When a cluster within its waiting time was last seen.
    private var clusteredAt: LoopInstant?
    private var respondedAt: LoopInstant?
    /// These three are halved at `fadesAt`.
    private var responses: Int = 0
    private var recoveries: Int = 0
    private var recoveredFailures: Int = 0
    private var fadesAt: LoopInstant = LoopInstant(nanoseconds: 0)

    // MARK: Events

    /// An attempt has got a response over a new connection.
    mutating func responded(startedAt: LoopInstant, at now: LoopInstant) {
        fade(at: now)
        responses += 1
        respondedAt = now
        add(Outcomes(responses: 1), startedAt: startedAt)
    }

    /// An attempt has got no response. Returns whether that was in a cluster.
    ///
    /// - Parameter site: A hash of its address, or else of its domain.
    mutating func failed(site: Int, startedAt: LoopInstant, at now: LoopInstant) -> Bool {
        if failedSites.count >= Self.sitesMax { failedSites = [] }
        if failedSites.insert(site).inserted { add(Outcomes(failures: 1), startedAt: startedAt) }
        updateCluster(at: now)
        return clusteredAt.map { startedAt <= $0 } ?? false
    }

    /// A request has got a response after some failed attempts. Returns whether that counted.
    mutating func recovered(site: Int, failures: Int) -> Bool {
        failedSites.remove(site)
        if recoveredSites.count >= Self.sitesMax { recoveredSites = [] }
        guard recoveredSites.insert(site).inserted else { return false }
        recoveries += 1
        recoveredFailures += failures
        return true
    }

    /// Judges a URL whose last attempt, which began at `startedAt`, has just been passed to `failed`.
    ///
    /// - Parameter isPathTested: Whether it got no connection, while a test connection to a live host did.
    mutating func verdict(
        attempts: Int, freeAttemptsLeft: Int, startedAt: LoopInstant, at now: LoopInstant,
        isPathTested: Bool = false
    )
        -> Verdict
    {
        fade(at: now)
        // A list that has had a few dead hosts from its start needs no more proof than an idle path that
        // works. Many may be behind one fault of ours, such as a firewall's rule.
        let isIdle = respondedAt.map { startedAt >= $0.advanced(byMs: Self.retryMs) } ?? false
        let isProven =
            isPathTested && isIdle && recoveries == 0 && cluster != nil && cluster?.usualShare == nil
            && failedSites.count < Self.recent.count
        if let clusteredAt, startedAt <= clusteredAt, !isProven {
            guard freeAttemptsLeft > 0 else { return cluster?.usualShare == nil ? .confirmed : .unconfirmed }
            // The waits grow, and the last one ends with the cluster's time.
            let leftMs = cluster.map { now.milliseconds(to: $0.since.advanced(byMs: Self.clusterMsMax)) } ?? 0
            return .retry(afterMs: max(Self.retryMs, leftMs / (freeAttemptsLeft * freeAttemptsLeft)))
        }
        let flakiness = recoveries < 3 ? 0 : Double(recoveredFailures) / Double(recoveredFailures + responses)
        let chance = (0..<attempts).reduce(1.0) { chance, _ in chance * flakiness }
        if chance > Self.wrongShareMax {
            return freeAttemptsLeft > 0 ? .retry(afterMs: Self.retryMs) : .unconfirmed
        }
        return cluster?.usualShare == nil ? .confirmed : .unconfirmed
    }

    // MARK: Helpers

    private mutating func add(_ outcomes: Outcomes, startedAt: LoopInstant) {
        let second = Int(startedAt.nanoseconds / 1_000_000_000)
        let before = seconds.lastIndex { $0.second <= second }
        if let before, seconds[before].second == second { return seconds[before].outcomes.add(outcomes) }
        seconds.insert((second, outcomes), at: before.map { $0 + 1 } ?? 0)
        if seconds.count > Self.secondsMax { earlier.add(seconds.removeFirst().outcomes) }
    }

    private mutating func updateCluster(at now: LoopInstant) {
        guard let newest = seconds.last?.second else { return }
        // The newest attempts have not had the time to time out, so a longer span is tested too.
        var (short, long, usual) = (Outcomes(), Outcomes(), earlier)
        for (second, outcomes) in seconds.reversed() {
            let age = newest - second
            if age < Self.recent.seconds || short.count < Self.recent.count { short.add(outcomes) }
            if age < 4 * Self.recent.seconds || long.count < Self.recent.count {
                long.add(outcomes)
            } else {
                usual.add(outcomes)
            }
        }
        // In a young run, only the outcomes before the short span show what is usual.
        if usual.count < Self.recent.count {
            usual.add(
                Outcomes(
                    responses: long.responses - short.responses, failures: long.failures - short.failures))
        }
        let usualShare =
            cluster.map(\.usualShare) ?? (usual.count >= Self.recent.count ? usual.failureShare : nil)
        let limit = max(Self.clusterShareMin, min(0.9, 2.5 * (usualShare ?? 0)))
        guard
            [short, long].contains(where: { $0.failures >= Self.clusterSitesMin && $0.failureShare > limit })
        else {
            cluster = nil
            return
        }
        let current = cluster ?? Cluster(since: now, usualShare: usualShare)
        cluster = current
        if current.since.milliseconds(to: now) < Self.clusterMsMax { clusteredAt = now }
    }

    private mutating func fade(at now: LoopInstant) {
        guard now >= fadesAt else { return }
        let halvings = min(32, 1 + fadesAt.milliseconds(to: now) / Self.halfLifeMs)
        responses >>= halvings
        recoveries >>= halvings
        recoveredFailures >>= halvings
        recoveredSites = []
        fadesAt = now.advanced(byMs: Self.halfLifeMs)
    }
}
