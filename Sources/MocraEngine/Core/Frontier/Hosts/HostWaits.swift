import MocraFastPath

/// Why a host cannot start its next request.
struct HostWait: Sendable {
    /// When the host is due, and what has set that time.
    private(set) var until: LoopInstant = LoopInstant(nanoseconds: 0)
    private(set) var reason: Bottleneck = .sites
    /// What it waits for once it is due.
    let then: Bottleneck

    init(then: Bottleneck) { self.then = then }

    /// The latest time decides.
    mutating func add(_ instant: LoopInstant, _ cause: Bottleneck) {
        guard instant > until else { return }
        until = instant
        reason = cause
    }
}

/// Adds up the time for which a lane's hosts wait, by reason.
struct HostWaits: Sendable {
    private struct Entry: Sendable {
        var wait: HostWait
        /// The time before this has been counted.
        var since: LoopInstant
        var isAddressSaturated: Bool

        /// At a saturated address, a shorter delay or more concurrency would only make a host wait there.
        func cause(_ reason: Bottleneck) -> Int {
            let isHidden = isAddressSaturated && (reason == .sites || reason == .politeness)
            return Int((isHidden ? .addressConcurrency : reason).rawValue)
        }
    }

    /// By host index.
    private var waits: [Entry?] = []
    private var totalsNs: [UInt64] = Array(repeating: 0, count: Bottleneck.allCases.count)

    /// - Parameter wait: Nil if the host has no work. Complexity: O(1).
    mutating func set(_ host: Int, _ wait: HostWait?, at now: LoopInstant) {
        while waits.count <= host { waits.append(nil) }
        count(host, until: now)
        let last = waits[host]
        waits[host] = wait.map {
            Entry(wait: $0, since: last?.since ?? now, isAddressSaturated: last?.isAddressSaturated ?? false)
        }
    }

    /// Returns the reason with the most time since the last call. Failing hosts count only if no other has
    /// had work, because they hold nobody else up. Complexity: O(hosts).
    mutating func take(at now: LoopInstant, isAddressSaturated: (_ host: Int) -> Bool = { _ in false })
        -> (main: Bottleneck?, hasWorkingHost: Bool)
    {
        var hasWorkingHost = false
        for host in waits.indices {
            guard let wait = waits[host]?.wait else { continue }
            waits[host]?.isAddressSaturated = isAddressSaturated(host)
            count(host, until: now)
            if !wait.then.isFailure, now >= wait.until || !wait.reason.isFailure { hasWorkingHost = true }
        }
        let totals = exchange(&totalsNs, with: Array(repeating: 0, count: Bottleneck.allCases.count))
        let reasons = Bottleneck.allCases.filter { totals[Int($0.rawValue)] > 0 }
        let candidates = hasWorkingHost ? reasons.filter { !$0.isFailure } : reasons
        return (candidates.max { totals[Int($0.rawValue)] < totals[Int($1.rawValue)] }, hasWorkingHost)
    }

    private mutating func count(_ host: Int, until now: LoopInstant) {
        guard let entry = waits[host], now > entry.since else { return }
        let due = min(max(entry.since, entry.wait.until), now).nanoseconds
        totalsNs[entry.cause(entry.wait.reason)] &+= due - entry.since.nanoseconds
        totalsNs[entry.cause(entry.wait.then)] &+= now.nanoseconds - due
        waits[host]?.since = now
    }
}
