import MocraFastPath
import Synchronization

/// A host's failures in a row, of its pages or its robots.txt.
struct HostTrouble: Sendable {
    let since: LoopInstant
    var last: FetchFailure
    /// How many different pages have failed.
    var pages: Int = 0
}

/// Bounds the time for which a crawl of several sites waits for a failing host.
///
/// The host keeps its queue while any other has work, and for a minute more. One that has served several
/// pages gets an hour. Each lane has a copy.
struct FailureBudget: Sendable {
    /// The pages or redirects that earn a host the hour.
    static let provenPages: UInt8 = 5
    private static let waitMs: Int = 60_000
    /// How long a crawl counts as busy after its last sign of work, and how late a host's last try may start.
    private static let graceMs: Int = 3_000
    /// How much longer a host that has responded before may take for that try.
    private static let lastTryMs: Int = 20_000

    private final class Shared: Sendable {
        let busyUntil: Atomic<UInt64> = Atomic(0)
        let firstSite: Atomic<UInt64> = Atomic(0)
        let hasSeveralSites: Atomic<Bool> = Atomic(false)
    }

    /// False for a shard, whose hosts may wait while other shards work. It only waits for robots.txt.
    let abandonsHosts: Bool
    /// The indices of the hosts that may have a `HostTrouble`.
    private var failing: Set<Int> = []
    private let shared: Shared = Shared()
    private var ownBusyUntil: LoopInstant = LoopInstant(nanoseconds: 0)

    init(abandonsHosts: Bool = true) { self.abandonsHosts = abandonsHosts }

    /// False for a shard, and for a crawl's only site, which both get the retry policy's patience.
    var applies: Bool { abandonsHosts && shared.hasSeveralSites.load(ordering: .relaxed) }

    /// Until when the crawl counts as making progress.
    var progressUntil: LoopInstant {
        busyUntil.nanoseconds > 0 ? busyUntil.advanced(byMs: Self.graceMs) : busyUntil
    }

    private var busyUntil: LoopInstant {
        max(ownBusyUntil, LoopInstant(nanoseconds: shared.busyUntil.load(ordering: .relaxed)))
    }

    func add(host: Substring) {
        guard !shared.hasSeveralSites.load(ordering: .relaxed) else { return }
        let site = host.dropFirst(host.hasPrefix("www.") ? 4 : 0).stableHash | 1
        let first = shared.firstSite.compareExchange(expected: 0, desired: site, ordering: .relaxed).original
        if first != 0, first != site { shared.hasSeveralSites.store(true, ordering: .relaxed) }
    }

    mutating func failed(_ host: Int) { if abandonsHosts { failing.insert(host) } }

    /// The crawl has other work, or cannot work at all, so this time counts against nobody.
    mutating func busy(until instant: LoopInstant) { ownBusyUntil = max(ownBusyUntil, instant) }

    func hasOtherWork(at now: LoopInstant) -> Bool {
        shared.hasSeveralSites.load(ordering: .relaxed) && now < progressUntil
    }

    /// Shortens a wait of our own choosing, so that a host which has responded is tried as its time ends.
    func fit(_ waitMs: Int, _ host: HostMachine, at now: LoopInstant) -> Int {
        guard applies, host.hasResponded, let end = deadline(of: host) else { return waitMs }
        return min(waitMs, max(now.milliseconds(to: end), Self.graceMs + 2_000))
    }

    /// Lengthens the wait before a page's last retry, so that a failing host has had its minute by then.
    func spread(_ waitMs: Int, _ host: HostMachine, at now: LoopInstant) -> Int {
        // One or two pages that fail on a working site say nothing about their host.
        guard applies, host.hasResponded, let trouble = host.trouble, host.served == 0 || trouble.pages >= 3
        else { return waitMs }
        let end = (host.isProven ? trouble.since : max(trouble.since, busyUntil)).advanced(byMs: Self.waitMs)
        return max(waitMs, min(now.milliseconds(to: end), Self.waitMs))
    }

    /// When to ask again for a robots.txt that has used up its retries on server errors. Nil after about an
    /// hour, or half of that in a shard.
    func robotsRetryMs(afterRetries retries: Int, _ host: HostMachine, at now: LoopInstant) -> Int? {
        guard 1..<(abandonsHosts ? 66 : 36) ~= retries else { return nil }
        return fit(retries < 8 ? Self.waitMs / 2 : Self.waitMs, host, at: now)
    }

    /// Tells the other lanes of this one's progress. Once only failing hosts are left, returns those whose
    /// time is over, or ends before they may be asked again.
    mutating func expired(_ hosts: HostTable, at now: LoopInstant) -> [Int] {
        _ = shared.busyUntil.max(ownBusyUntil.nanoseconds, ordering: .relaxed)
        guard applies, !failing.isEmpty else { return [] }
        failing = failing.filter { hosts[$0].trouble != nil && !hosts[$0].politeness.isLost }
        return now < progressUntil ? [] : failing.filter { isOver(hosts[$0], at: now) }.sorted()
    }

    private func isOver(_ host: HostMachine, at now: LoopInstant) -> Bool {
        guard let since = host.trouble?.since, now >= since.advanced(byMs: Self.graceMs),
            !host.politeness.isHeld(at: now),
            let end = deadline(of: host)?.advanced(
                byMs: host.hasResponded && host.isFetching ? Self.lastTryMs : Self.graceMs)
        else { return false }
        // The circuit breaker ends the hour of a host that can still be asked.
        return host.politeness.blockEnd > max(now, end) || !host.isProven && now >= end
    }

    private func deadline(of host: HostMachine) -> LoopInstant? {
        guard let since = host.trouble?.since else { return nil }
        if host.isProven { return since.advanced(byMs: HostBreakerMachine.refusalMs) }
        // A host with a long delay still gets a few tries.
        return max(
            since.advanced(byMs: 4 * host.politeness.askedMs),
            max(since, busyUntil).advanced(byMs: Self.waitMs))
    }
}

extension CrawlWarning {
    /// - Parameter retryAt: The end of the host's Retry-After, if that is why it was abandoned.
    static func hostAbandoned(_ host: String, retryAt: WallClockInstant?) -> CrawlWarning {
        guard let retryAt else {
            return CrawlWarning(
                code: "hosts_abandoned", example: host,
                cause: "hosts were still failing after all others had finished",
                remedy: "resume the crawl with --retry-failed")
        }
        return CrawlWarning(
            code: "hosts_abandoned", subject: host,
            cause: "its Retry-After forbids requests until \(retryAt), and all other hosts had finished",
            remedy: "resume the crawl with --retry-failed after that time")
    }
}
