import HeapModule
import MocraFastPath
import Synchronization

/// A host's failures in a row, of its pages or its robots.txt.
struct HostTrouble: Sendable {
    let since: LoopInstant
    var last: FetchFailure
    /// How many different pages have failed.
    var pages: Int = 0
}

/// Bounds the time for which a crawl waits for a failing host.
///
/// The host keeps its queue while any other has work, and for a minute more. It gets an hour if it has served
/// several pages, or if the user's own hosts have asked most of the crawl to wait. The only site of the seeds
/// has no such bound. A configured patience replaces all of that. Each lane has a copy.
struct FailureBudget: Sendable {
    /// The pages or redirects that earn a host the hour.
    static let provenPages: UInt8 = 5
    private static let waitMs: Int = 60_000
    /// How long a crawl counts as busy after its last sign of work, and how late a host's last try may start.
    private static let graceMs: Int = 3_000
    /// How much longer a host that has responded before may take for that try.
    private static let lastTryMs: Int = 20_000
    /// The wait that `fit` leaves if the host's time is nearly over.
    private static let fittedMsMin: Int = graceMs + 2_000
    /// How near to the end of a configured patience a try counts as the last one.
    private static let exactMs: Int = 1_000

    private final class Shared: Sendable {
        let busyUntil: Atomic<UInt64> = Atomic(0)
        let otherShardsBusyUntil: Atomic<UInt64> = Atomic(0)
    }

    /// False for a shard without a configured patience. It only waits for robots.txt.
    let abandonsHosts: Bool
    /// `crawler.patience`.
    let patienceMs: Int?
    /// The role that a URL gives its host. `isStart` is true for a seed, an input and their redirects.
    var role: @Sendable (WebURL, _ isStart: Bool) -> HostRole = { $1 ? .named : .other }
    /// The indices of the hosts that may have a `HostTrouble`.
    private var failing: Set<Int> = []
    private let shared: Shared = Shared()
    private let stakes: CrawlStakes
    private var ownBusyUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    /// As `CrawlStakes.isMostAsked` said last.
    private var isMostAsked: Bool = false

    init(abandonsHosts: Bool = true, patienceMs: Int? = nil, settledEarlier: Int = 0) {
        self.abandonsHosts = abandonsHosts || patienceMs != nil
        self.patienceMs = patienceMs
        stakes = CrawlStakes(settledEarlier: settledEarlier)
    }

    /// False for a shard and for a crawl of one host, which by default get the retry policy's patience.
    var applies: Bool { abandonsHosts && (patienceMs != nil || stakes.hasSeveralSites) }

    /// Whether the configured patience is longer than the default one.
    private var isExtended: Bool { patienceMs ?? 0 > Self.waitMs }

    /// Whether a host's time depends on the work of other shards.
    var awaitsOtherShards: Bool { patienceMs != nil && !failing.isEmpty }

    /// Until when this process counts as making progress.
    var progressUntil: LoopInstant { Self.withGrace(localBusyUntil) }

    private var localBusyUntil: LoopInstant {
        max(ownBusyUntil, LoopInstant(nanoseconds: shared.busyUntil.load(ordering: .relaxed)))
    }

    private var busyUntil: LoopInstant {
        max(localBusyUntil, LoopInstant(nanoseconds: shared.otherShardsBusyUntil.load(ordering: .relaxed)))
    }

    // MARK: Events

    /// Counts the host of a queued URL, and returns its role.
    func add(_ url: WebURL, isStart: Bool) -> HostRole {
        let role = role(url, isStart)
        stakes.add(url.host, as: role)
        return role
    }

    mutating func failed(_ host: Int) { if abandonsHosts { failing.insert(host) } }

    /// The crawl has other work, or cannot work at all, so this time counts against nobody.
    mutating func busy(until instant: LoopInstant) { ownBusyUntil = max(ownBusyUntil, instant) }

    /// Records that other shards have work until `instant`, from any thread. This shard does not report that
    /// as its own work, or two idle shards would keep each other waiting.
    func otherShardsBusy(until instant: LoopInstant) {
        _ = shared.otherShardsBusyUntil.max(instant.nanoseconds, ordering: .relaxed)
    }

    /// Tells the other lanes of this one's progress. Once only failing hosts are left, returns those whose
    /// time is over, or ends before they may be asked again.
    ///
    /// - Parameters:
    ///   - settled: The URLs that the lane has done or dead-lettered.
    ///   - queued: As for `CrawlStakes.isMostAsked`.
    mutating func expired(_ hosts: HostTable, lane: Int, settled: Int, queued: Int?, at now: LoopInstant)
        -> [Int]
    {
        _ = shared.busyUntil.max(ownBusyUntil.nanoseconds, ordering: .relaxed)
        failing = failing.filter { hosts[$0].trouble != nil && !hosts[$0].politeness.isLost }
        var counts = CrawlStakes.Counts(settled: settled)
        for index in failing {
            let urls = hosts[index].waitingCount + hosts[index].politeness.active
            if Self.hasAsked(hosts[index]) { counts.asked += urls } else { counts.otherFailing += urls }
        }
        isMostAsked = stakes.isMostAsked(counts, of: lane, queued: queued)
        guard applies, !isBusy(at: now) else { return [] }
        return failing.filter { isOver(hosts[$0], at: now) }.sorted()
    }

    // MARK: Queries

    func hasOtherWork(at now: LoopInstant) -> Bool { stakes.hasSeveralSites && now < progressUntil }

    /// Shortens a wait of our own choosing, so that the host is tried as its time ends. By default, only a
    /// host that has responded is.
    func fit(_ waitMs: Int, _ host: HostMachine, at now: LoopInstant) -> Int {
        guard applies, host.hasResponded || patienceMs != nil, host.trouble != nil else { return waitMs }
        return min(waitMs, timeLeftMs(of: host, at: now) ?? Self.fittedMsMin)
    }

    /// The longest pause of a failing host. While others work, a short patience must not speed up the circuit
    /// breaker of a dead one.
    func pauseMsMax(of host: HostMachine, at now: LoopInstant) -> Int {
        host.hasResponded || isExtended || !isBusy(at: now) ? fit(.max, host, at: now) : .max
    }

    /// Lengthens the wait before a page's last retry, so that a failing host has had its minute by then.
    func spread(_ waitMs: Int, _ host: HostMachine, at now: LoopInstant) -> Int {
        guard applies, host.hasResponded || patienceMs != nil, let trouble = host.trouble,
            Self.isAtFault(host)
        else { return waitMs }
        let start = host.isProven && patienceMs == nil ? trouble.since : max(trouble.since, busyUntil)
        let end = start.advanced(byMs: patienceMs ?? Self.waitMs)
        let spreadMs = max(waitMs, min(now.milliseconds(to: end), Self.waitMs))
        return patienceMs == nil ? spreadMs : fit(spreadMs, host, at: now)
    }

    /// Whether a configured patience keeps the host for another try, whatever its circuit breaker says. A
    /// short one does that for a minute, or a long crawl would try its dead hosts every few seconds.
    func keeps(_ host: HostMachine, at now: LoopInstant) -> Bool {
        guard patienceMs != nil, let since = host.trouble?.since, timeLeftMs(of: host, at: now) != nil else {
            return false
        }
        return isExtended || !isBusy(at: now) || now < since.advanced(byMs: Self.waitMs)
    }

    /// Whether a page's last retry is saved for later, because its host has time left after the next try.
    /// While others work, that time keeps growing.
    func savesLastRetry(at host: HostMachine, afterMs waitMs: Int, now: LoopInstant) -> Bool {
        (Self.isAtFault(host) || host.hasSentRetryAfter)
            && keeps(host, at: isBusy(at: now) ? now : now.advanced(byMs: waitMs))
    }

    /// When to ask again for a robots.txt that has used up its retries on server errors. By default it is nil
    /// after about an hour, or half of that in a shard.
    func robotsRetryMs(afterRetries retries: Int, _ host: HostMachine, at now: LoopInstant) -> Int? {
        guard 1..<(isExtended ? .max : abandonsHosts ? 66 : 36) ~= retries else { return nil }
        return fit(retries < 8 ? Self.waitMs / 2 : Self.waitMs, host, at: now)
    }

    // MARK: Helpers

    private static func withGrace(_ instant: LoopInstant) -> LoopInstant {
        instant.nanoseconds > 0 ? instant.advanced(byMs: graceMs) : instant
    }

    private func isBusy(at now: LoopInstant) -> Bool { now < Self.withGrace(busyUntil) }

    /// Nil if it is too short for another wait.
    private func timeLeftMs(of host: HostMachine, at now: LoopInstant) -> Int? {
        guard let leftMs = deadline(of: host).map({ now.milliseconds(to: $0) }) else { return nil }
        return leftMs > (patienceMs == nil || isBusy(at: now) ? Self.fittedMsMin : Self.exactMs)
            ? leftMs : nil
    }

    /// When the host's next retry is due. Nil if it has a request in flight, or one that needs no wait.
    private static func nextRetry(at host: HostMachine, now: LoopInstant) -> LoopInstant? {
        guard !host.isFetching else { return nil }
        return host.tickets.map(\.notBefore).min()
            ?? (host.hasDueRequest(at: now) ? nil : host.delayed.min?.notBefore)
    }

    /// One or two pages that fail on a working site say nothing about their host.
    private static func isAtFault(_ host: HostMachine) -> Bool {
        host.served == 0 || host.trouble?.pages ?? 0 >= 3
    }

    private static func hasAsked(_ host: HostMachine) -> Bool { host.role.isOwn && host.hasSentRetryAfter }

    /// Only the budget ends the further retries of a robots.txt, so that alone does not qualify.
    private func isOnlySite(_ host: HostMachine) -> Bool {
        patienceMs == nil && host.role.isOwn && stakes.hasOneOwnSite
            && (host.served > 0 || host.trouble?.pages ?? 0 > 0 || host.hasSentRetryAfter)
    }

    private func getsHour(_ host: HostMachine) -> Bool {
        patienceMs == nil && (host.isProven || isOnlySite(host) || isMostAsked && Self.hasAsked(host))
    }

    private func isOver(_ host: HostMachine, at now: LoopInstant) -> Bool {
        guard let since = host.trouble?.since, now >= since.advanced(byMs: Self.graceMs),
            !host.politeness.isHeld(at: now), !isOnlySite(host), let deadline = deadline(of: host)
        else { return false }
        let end = deadline.advanced(
            byMs: host.hasResponded && host.isFetching ? Self.lastTryMs : Self.graceMs)
        let exactEnd = deadline.advanced(byMs: Self.exactMs)
        if patienceMs != nil, now >= deadline, let retry = Self.nextRetry(at: host, now: now),
            retry > max(now, exactEnd)
        {
            return true
        }
        let isExact = patienceMs != nil && host.politeness.blockReason == .retryAfter
        // The circuit breaker ends the hour of a host that can still be asked.
        return host.politeness.blockEnd > max(now, isExact ? exactEnd : end)
            || !getsHour(host) && now >= end
    }

    private func deadline(of host: HostMachine) -> LoopInstant? {
        guard let since = host.trouble?.since else { return nil }
        if getsHour(host) { return since.advanced(byMs: HostBreakerMachine.refusalMs) }
        // A host with a long delay still gets a few tries.
        return max(
            since.advanced(byMs: 4 * host.politeness.askedMs),
            max(since, busyUntil).advanced(byMs: patienceMs ?? Self.waitMs))
    }
}

extension CrawlWarning {
    /// - Parameter retryAt: The end of the host's Retry-After, if that is why it was abandoned.
    static func hostAbandoned(_ host: String, retryAt: WallClockInstant?) -> CrawlWarning {
        guard let retryAt else {
            return CrawlWarning("hosts_abandoned", example: host)
        }
        return CrawlWarning(
            "hosts_abandoned", subject: host,
            cause: "its Retry-After forbids requests until \(retryAt), which is longer than the crawl waits",
            remedy: "resume the crawl with --retry-failed after that time, or now with a longer --patience")
    }
}
