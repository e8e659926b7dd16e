import MocraFastPath
import Synchronization

/// What a host is to the user.
enum HostRole: UInt8, Sendable {
    /// It has had no URL yet.
    case unknown
    /// Only pages have led to it, as to a CDN or a linked site.
    case other
    /// A seed or an input names it.
    case named
    /// A seed or an input redirects to it.
    case redirected

    var isOwn: Bool { self == .named || self == .redirected }
}

/// What a crawl would lose with a host: whether it has other sites, and what share of its URLs waits.
///
/// Isolation: any thread.
final class CrawlStakes: Sendable {
    /// A lane's URLs.
    struct Counts: Sendable {
        /// In memory, at failing hosts of the user's own that have sent a Retry-After.
        var asked: Int = 0
        /// In memory, at the other failing hosts.
        var otherFailing: Int = 0
        /// Done or dead-lettered by this process.
        var settled: Int = 0
    }

    /// Tells one site from several. A host and its twin with `www` are one.
    private struct Sites: ~Copyable {
        private let first: Atomic<UInt64> = Atomic(0)
        private let hasSecond: Atomic<Bool> = Atomic(false)

        var areSeveral: Bool { hasSecond.load(ordering: .relaxed) }

        func add(_ host: Substring) {
            guard !areSeveral else { return }
            let site = host.dropFirst(host.hasPrefix("www.") ? 4 : 0).stableHash | 1
            let known = first.compareExchange(expected: 0, desired: site, ordering: .relaxed).original
            if known != 0, known != site { hasSecond.store(true, ordering: .relaxed) }
        }
    }

    private let all: Sites = Sites()
    private let named: Sites = Sites()
    private let redirected: Sites = Sites()
    private let settledEarlier: Int
    private let lanes: Mutex<[Int: Counts]> = Mutex([:])

    /// - Parameter settledEarlier: The URLs that earlier processes have done or dead-lettered.
    init(settledEarlier: Int) { self.settledEarlier = settledEarlier }

    var hasSeveralSites: Bool { all.areSeveral }

    /// Whether the seeds lead to one site, whatever other hosts its pages use.
    var hasOneOwnSite: Bool { !named.areSeveral && !redirected.areSeveral }

    func add(_ host: Substring, as role: HostRole) {
        all.add(host)
        if role == .named { named.add(host) }
        if role == .redirected { redirected.add(host) }
    }

    /// Takes a lane's counts. Returns whether the hosts that have asked for a pause hold over half of the
    /// known URLs, provided that only failing hosts are left.
    ///
    /// - Parameter queued: The run's queued URLs, if a store has more than the lanes. The failing hosts are
    ///   taken to share them as they share those in memory.
    func isMostAsked(_ counts: Counts, of lane: Int, queued: Int?) -> Bool {
        let lanes = lanes.withLock { lanes in
            lanes[lane] = counts
            return lanes.values
        }
        let asked = lanes.reduce(0) { $0 + $1.asked }
        let failing = lanes.reduce(asked) { $0 + $1.otherFailing }
        guard asked > 0 else { return false }
        let queued = queued ?? failing
        return 2 * (queued * asked / failing) > lanes.reduce(queued + settledEarlier) { $0 + $1.settled }
    }
}
