import MocraFastPath
import Synchronization

/// Bounds the time for which a crawl of several sites waits for hosts that have never served a page.
///
/// Such a host keeps its queue while any other makes progress, and for a minute more. Each lane has a copy.
struct FailureBudget: Sendable {
    static let waitMs: Int = 60_000

    private final class Shared: Sendable {
        let busyUntil: Atomic<UInt64> = Atomic(0)
        let firstSite: Atomic<UInt64> = Atomic(0)
        let hasSeveralSites: Atomic<Bool> = Atomic(false)
    }

    /// False for a shard, whose hosts may wait while other shards work. It only waits for robots.txt.
    let abandonsHosts: Bool
    private let shared: Shared = Shared()
    /// By host index, when the first of its failures in a row began, and the last of them.
    private var failing: [Int: (since: LoopInstant, failure: FetchFailure)] = [:]
    private var busyUntil: LoopInstant = LoopInstant(nanoseconds: 0)

    init(abandonsHosts: Bool = true) { self.abandonsHosts = abandonsHosts }

    func add(host: Substring) {
        guard !shared.hasSeveralSites.load(ordering: .relaxed) else { return }
        let site = host.dropFirst(host.hasPrefix("www.") ? 4 : 0).stableHash | 1
        let first = shared.firstSite.compareExchange(expected: 0, desired: site, ordering: .relaxed).original
        if first != 0, first != site { shared.hasSeveralSites.store(true, ordering: .relaxed) }
    }

    mutating func failed(_ host: Int, _ failure: FetchFailure, startedAt: LoopInstant) {
        guard abandonsHosts else { return }
        failing[host] = (failing[host]?.since ?? startedAt, failure)
    }

    mutating func forget(_ host: Int) { if !failing.isEmpty { failing[host] = nil } }

    /// The crawl has other work, or cannot work at all, so this time counts against nobody.
    mutating func busy(until instant: LoopInstant) { busyUntil = max(busyUntil, instant) }

    /// Until when the crawl counts as making progress.
    var progressUntil: LoopInstant {
        let latest = max(busyUntil, LoopInstant(nanoseconds: shared.busyUntil.load(ordering: .relaxed)))
        return latest.nanoseconds > 0 ? latest.advanced(byMs: 3_000) : latest
    }

    func hasOtherWork(at now: LoopInstant) -> Bool {
        shared.hasSeveralSites.load(ordering: .relaxed) && now < progressUntil
    }

    /// When to ask again for a robots.txt that has used up its retries on server errors, while the crawl has
    /// other work. Nil after about half an hour.
    static func robotsRetryMs(afterRetries retries: Int) -> Int? {
        guard 1..<36 ~= retries else { return nil }
        return retries < 8 ? waitMs / 2 : waitMs
    }

    /// Tells the other lanes of this one's progress, and returns the hosts whose time is over.
    mutating func takeExpired(at now: LoopInstant) -> [(host: Int, failure: FetchFailure)] {
        let latest = shared.busyUntil.max(busyUntil.nanoseconds, ordering: .relaxed).newValue
        guard shared.hasSeveralSites.load(ordering: .relaxed),
            now >= LoopInstant(nanoseconds: latest).advanced(byMs: Self.waitMs)
        else { return [] }
        return failing.filter { now >= $0.value.since.advanced(byMs: Self.waitMs) }.keys.sorted().compactMap {
            host in
            failing.removeValue(forKey: host).map { (host, $0.failure) }
        }
    }
}

extension CrawlWarning {
    static func hostAbandoned(_ host: String) -> CrawlWarning {
        CrawlWarning(
            code: "hosts_abandoned", example: host,
            cause: "hosts that had served no page were still failing a minute after all others had finished",
            remedy: "resume the crawl with --retry-failed")
    }
}
