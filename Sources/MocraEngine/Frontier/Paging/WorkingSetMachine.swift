import MocraFastPath

/// Limits a lane to as few hosts as keep it busy, so that each host's connection is reused for many pages.
///
/// A member of the working set is on a *visit*. The other hosts wait in arrival order. The frontier admits
/// one only when a worker is free and no member is ready, so a slow or paused member keeps nobody out. A
/// visit ends only if another host waits. The set can only delay a request; `HostPoliteness` decides the
/// earliest time.
struct WorkingSetMachine: Sendable {
    private enum State: Sendable {
        /// It has no requests in memory.
        case idle
        case waiting
        case visiting
        /// It ran out of requests during its visit, which resumes if more arrive soon.
        case drained
        /// Its visit is over, but some of its requests are still leased.
        case finishing
        /// It is listed in `finished`.
        case finished
    }

    private struct Host: Sendable {
        var state = State.idle
        var needsRobots = false
        /// Queued and leased requests.
        var requests: Int32 = 0
        var leased: Int32 = 0
        /// Fetches of this visit.
        var pages: Int32 = 0
        /// Its place in the order of arrival, while it waits.
        var ticket = 0
        /// When the visit's clock started.
        var startedAt: LoopInstant?
        var drainedAt = LoopInstant(nanoseconds: 0)
    }

    /// Hosts in arrival order. An entry is stale if its host has another ticket.
    private struct Queue: Sendable {
        var entries = FirstInFirstOut<(host: Int, ticket: Int)>()
        /// Entries that are not stale.
        var count = 0
    }

    /// Page fetches per visit. A host with enough URLs costs one connection per visit.
    static let visitPages = 128
    /// Ends the visit of a host with a long delay.
    static let visitMs = 300_000
    /// How long a drained visit can resume. Servers close idle connections after about this time.
    static let drainedMs = 10_000
    /// Up to this many hosts join without waiting, and are scheduled round robin.
    private static let roundRobinHostsMax = 1_024
    /// A smaller pool holds too few hosts to be worth a working set.
    private static let poolSizeMin = 256
    private static let growthStepMs = 100
    private static let sweepMs = 5_000

    /// Whether other hosts wait in the store. A host whose visit ends must then queue behind them.
    var hasHostsOnDisk = false
    /// Hosts whose requests are to be unloaded. Each stays listed until `unloaded`.
    private(set) var finished: [Int] = []
    private(set) var memberCount = 0

    private let poolSize: Int
    private let roundRobinHosts: Int
    private var hosts: [Host] = []
    /// Hosts that start with robots.txt queue separately, so that slow robots.txt fetches hold up no others.
    private var waitingForRobots = Queue()
    private var waitingForPage = Queue()
    private var tickets = 0
    /// A new member adds no load until its first delay has passed. Without a limit on growth, an idle lane
    /// would admit far more hosts than it can serve.
    private var capacity = 0
    private var growsAt = LoopInstant(nanoseconds: 0)
    private var sweepAt = LoopInstant(nanoseconds: 0)

    /// - Parameters:
    ///   - poolSize: The loop's connections; nil for round robin with any number of hosts.
    ///   - share: The part of them that is the lane's.
    init(poolSize: Int?, share: LoopShare = .whole) {
        let total = poolSize ?? 0
        self.poolSize = share.of(total)
        roundRobinHosts = total < Self.poolSizeMin ? .max : share.of(min(total / 2, Self.roundRobinHostsMax))
    }

    // MARK: Requests

    /// Registers a host under the next index, or under that of an idle host that was evicted.
    mutating func register(_ host: Int) {
        if host == hosts.count { hosts.append(Host()) } else { hosts[host] = Host() }
    }

    /// A request was queued. Returns true if the host was idle.
    mutating func added(to host: Int, needsRobots: @autoclosure () -> Bool, at now: LoopInstant) -> Bool {
        hosts[host].requests += 1
        switch hosts[host].state {
        case .drained where now <= hosts[host].drainedAt.advanced(byMs: Self.drainedMs):
            hosts[host].state = .visiting
            memberCount += 1
        case .idle, .drained:
            if waitingCount == 0, memberCount < roundRobinHosts {
                beginVisit(host)
            } else {
                enqueue(host, needsRobots: needsRobots())
            }
        case .waiting, .visiting, .finishing, .finished: return false
        }
        return true
    }

    /// A queued request was leased.
    mutating func leased(_ host: Int) { hosts[host].leased += 1 }

    /// A member started to fetch a leased page, which may be the last of its visit.
    mutating func fetched(_ host: Int, at now: LoopInstant) {
        let startedAt = hosts[host].startedAt ?? now
        hosts[host].startedAt = startedAt
        hosts[host].pages += 1
        guard hosts[host].pages >= Self.visitPages || now >= startedAt.advanced(byMs: Self.visitMs) else {
            return
        }
        if waitingCount > 0 || hasHostsOnDisk {
            hosts[host].state = .finishing
            memberCount -= 1
        } else {
            (hosts[host].pages, hosts[host].startedAt) = (0, now)
        }
    }

    /// A leased request is queued again.
    mutating func released(_ host: Int) {
        hosts[host].leased -= 1
        if hosts[host].state == .finishing, hosts[host].leased == 0 { endVisit(host) }
    }

    /// A request left the frontier.
    mutating func removed(from host: Int, wasLeased: Bool, at now: LoopInstant) {
        hosts[host].requests -= 1
        if wasLeased { released(host) }
        guard hosts[host].requests == 0 else { return }
        switch hosts[host].state {
        case .visiting:
            (hosts[host].state, hosts[host].drainedAt) = (.drained, now)
            memberCount -= 1
        case .waiting: dequeue(host)
        case .idle, .drained, .finishing, .finished: break
        }
    }

    // MARK: Visits

    /// Starts the visit of the host that has waited longest, if one may start at `now`.
    mutating func admit(at now: LoopInstant, canFetchRobots: Bool) -> Int? {
        guard hasCandidate(canFetchRobots) else { return nil }
        if now >= growsAt {
            // Once the set has outgrown the pool, there is no reuse left to protect.
            let perSecond = max(poolSize / 4, memberCount < poolSize ? 512 : 2_048)
            capacity = memberCount + perSecond * Self.growthStepMs / 1_000
            growsAt = now.advanced(byMs: Self.growthStepMs)
        }
        guard memberCount < capacity else { return nil }
        let page = Self.first(&waitingForPage, hosts)
        let robots = canFetchRobots ? Self.first(&waitingForRobots, hosts) : nil
        guard var host = page ?? robots else { return nil }
        if let robots, hosts[robots].ticket < hosts[host].ticket { host = robots }
        expedite(host)
        return host
    }

    /// For the next second, admits hosts only in place of those that leave.
    mutating func pauseGrowth(at now: LoopInstant) {
        capacity = max(memberCount, Self.poolSizeMin)
        growsAt = now.advanced(byMs: 1_000)
    }

    /// Starts the visit of a host now, if it waits.
    mutating func expedite(_ host: Int) {
        guard hosts[host].state == .waiting else { return }
        dequeue(host)
        beginVisit(host)
    }

    /// The members without a fetch in flight, which may hold memory that the hosts on disk need, and whether
    /// their visits have run out of time. Complexity: O(hosts) every 5 s.
    mutating func restingMembers(at now: LoopInstant) -> [(host: Int, isOverdue: Bool, hasFetched: Bool)] {
        guard hasHostsOnDisk, now >= sweepAt else { return [] }
        sweepAt = now.advanced(byMs: Self.sweepMs)
        var resting: [(host: Int, isOverdue: Bool, hasFetched: Bool)] = []
        for host in hosts.indices where hosts[host].state == .visiting && hosts[host].leased == 0 {
            let startedAt = hosts[host].startedAt ?? now
            hosts[host].startedAt = startedAt
            resting.append((host, now >= startedAt.advanced(byMs: Self.visitMs), hosts[host].pages > 0))
        }
        return resting
    }

    /// Ends the visit of a resting member.
    mutating func expire(_ host: Int) {
        memberCount -= 1
        endVisit(host)
    }

    /// All requests of a finished host were removed.
    mutating func unloaded(_ host: Int) {
        precondition(hosts[host].requests == 0, "an unloaded host still has requests")
        hosts[host].state = .idle
        finished.removeAll { $0 == host }
    }

    // MARK: Queries

    var waitingCount: Int { waitingForPage.count + waitingForRobots.count }

    func contains(_ host: Int) -> Bool { hosts[host].state == .visiting }

    /// Whether the host has no requests and is in no list.
    func isIdle(_ host: Int) -> Bool { hosts[host].state == .idle || hosts[host].state == .drained }

    /// When to call `admit` or `restingMembers` again; nil if only an event can change their results.
    func readyAt(canFetchRobots: Bool) -> LoopInstant? {
        guard hasCandidate(canFetchRobots) else { return hasHostsOnDisk ? sweepAt : nil }
        return memberCount < capacity ? LoopInstant(nanoseconds: 0) : growsAt
    }

    // MARK: Helpers

    private func hasCandidate(_ canFetchRobots: Bool) -> Bool {
        waitingForPage.count > 0 || canFetchRobots && waitingForRobots.count > 0
    }

    private static func first(_ queue: inout Queue, _ hosts: [Host]) -> Int? {
        while let (host, ticket) = queue.entries.first {
            if hosts[host].ticket == ticket { return host }
            _ = queue.entries.popFirst()
        }
        return nil
    }

    private mutating func enqueue(_ host: Int, needsRobots: Bool) {
        tickets += 1
        (hosts[host].state, hosts[host].ticket, hosts[host].needsRobots) = (.waiting, tickets, needsRobots)
        if needsRobots {
            waitingForRobots.entries.append((host, tickets))
            waitingForRobots.count += 1
        } else {
            waitingForPage.entries.append((host, tickets))
            waitingForPage.count += 1
        }
    }

    private mutating func dequeue(_ host: Int) {
        if hosts[host].needsRobots { waitingForRobots.count -= 1 } else { waitingForPage.count -= 1 }
        (hosts[host].state, hosts[host].ticket) = (.idle, 0)
    }

    private mutating func beginVisit(_ host: Int) {
        (hosts[host].state, hosts[host].pages, hosts[host].startedAt) = (.visiting, 0, nil)
        memberCount += 1
    }

    private mutating func endVisit(_ host: Int) {
        if hasHostsOnDisk {
            hosts[host].state = .finished
            finished.append(host)
        } else if hosts[host].requests > 0 {
            enqueue(host, needsRobots: false)
        } else {
            hosts[host].state = .idle
        }
    }
}
