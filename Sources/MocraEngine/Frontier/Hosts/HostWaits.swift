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
    /// By host index. The time before `since` has been counted.
    private var waits: [(wait: HostWait, since: LoopInstant)?] = []
    private var totalsNs: [UInt64] = Array(repeating: 0, count: Bottleneck.allCases.count)

    /// - Parameter wait: Nil if the host has no work. Complexity: O(1).
    mutating func set(_ host: Int, _ wait: HostWait?, at now: LoopInstant) {
        while waits.count <= host { waits.append(nil) }
        count(host, until: now)
        waits[host] = wait.map { ($0, waits[host]?.since ?? now) }
    }

    /// Returns the reason with the most time since the last call. Failing hosts count only if no other has
    /// had work, because they hold nobody else up. Complexity: O(hosts).
    mutating func take(at now: LoopInstant) -> (main: Bottleneck?, hasWorkingHost: Bool) {
        var hasWorkingHost = false
        for host in waits.indices {
            guard let wait = waits[host]?.wait else { continue }
            count(host, until: now)
            if !wait.then.isFailure, now >= wait.until || !wait.reason.isFailure { hasWorkingHost = true }
        }
        let totals = exchange(&totalsNs, with: Array(repeating: 0, count: Bottleneck.allCases.count))
        let reasons = Bottleneck.allCases.filter { totals[Int($0.rawValue)] > 0 }
        let candidates = hasWorkingHost ? reasons.filter { !$0.isFailure } : reasons
        return (candidates.max { totals[Int($0.rawValue)] < totals[Int($1.rawValue)] }, hasWorkingHost)
    }

    private mutating func count(_ host: Int, until now: LoopInstant) {
        guard let (wait, since) = waits[host], now > since else { return }
        let due = min(max(since, wait.until), now).nanoseconds
        totalsNs[Int(wait.reason.rawValue)] &+= due - since.nanoseconds
        totalsNs[Int(wait.then.rawValue)] &+= now.nanoseconds - due
        waits[host]?.since = now
    }
}
