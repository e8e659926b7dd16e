import HeapModule
import MocraFastPath

/// Limits a lane to as few hosts as keep it busy, so that each host's connection is reused for many pages.
///
/// A member of the working set is on a *visit*. The other hosts wait in arrival order, or in an open
/// crawl by their domain's rank. The frontier admits one only when a worker is free and no member is ready,
/// so a slow or paused member keeps nobody out. A visit ends only if another host waits, or the members
/// are served late. The set can only delay a request; `HostPoliteness` decides the earliest time.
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
        /// Its key in `weights`.
        var domain: UInt64 = 0
        var visitPages: Int32 = 0
        /// Since when it could have fetched its next page.
        var dueAt: LoopInstant?
        /// Whether its last fetch began more than `lateMs` after it was due.
        var wasLate: Bool = false
        var drainedAt = LoopInstant(nanoseconds: 0)
    }

    /// A waiting host. It is stale if the host has another ticket.
    private struct Entry: Sendable, Comparable {
        /// Its domain's rank, or 0 in a crawl without weights.
        var rank: Float
        let ticket: Int
        let host: Int

        static func < (left: Entry, right: Entry) -> Bool {
            left.rank != right.rank ? left.rank < right.rank : left.ticket < right.ticket
        }
    }

    private struct Queue: Sendable {
        var entries: Heap<Entry> = Heap()
        /// Entries that are not stale.
        var count = 0
    }

    /// Page fetches per visit. A host with enough URLs costs one connection per visit.
    static let visitPages = 128
    /// The longest visit. A host with a long delay reaches it before `visitPages`.
    static let visitMs = 300_000
    /// How long a drained visit can resume. Servers close idle connections after about this time.
    static let drainedMs = 10_000
    /// Up to this many hosts join without waiting, and are scheduled round robin.
    private static let roundRobinHostsMax = 1_024
    /// A smaller pool holds too few hosts to be worth a working set.
    private static let poolSizeMin = 256
    private static let sweepMs = 5_000
    /// The same as `roundRobinHostsMax`, with weights.
    private static let unrankedHostsMax: Int = 32
    private static let commitPages: Int = 512
    /// What a visit's handshake and robots.txt, and a page of a wasteful pattern, cost their domain.
    private static let visitCost: Int = 2
    private static let wasteCost: Int = 8
    /// What a second at the CPU's limit adds to `cpuPressure`, and its maximum. Other seconds subtract one.
    private static let cpuPressureStep: Int = 10
    private static let cpuPressureMax: Int = 60
    /// With the default delay, a member that is this late nears the idle timeout of many servers, 5 s.
    private static let lateMs: Int = 2_000

    /// Whether other hosts wait in the store. A host whose visit ends must then queue behind them.
    var hasHostsOnDisk = false
    /// Hosts whose requests are to be unloaded. Each stays listed until `unloaded`.
    private(set) var finished: [Int] = []
    private(set) var memberCount = 0
    /// Whether `noteCommits` has limited the set since the last `sample`.
    private(set) var isHeldByStore: Bool = false

    /// Nil if all hosts are equal.
    let weights: DomainWeights?

    private let roundRobinHosts: Int
    private var hosts: [Host] = []
    /// Hosts that start with robots.txt queue separately, so that slow robots.txt fetches hold up no others.
    private var waitingForRobots = Queue()
    private var waitingForPage = Queue()
    private var tickets = 0
    private var growth: GrowthLimitMachine
    private var sweepAt = LoopInstant(nanoseconds: 0)
    private var ranksAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// Above one step, the lane is short of CPU. It falls slowly, since longer visits relieve that shortage.
    private var cpuPressure: Int = 0
    /// Each late member adds the share of the set that is too much. At 1, a member leaves.
    private var surplus: Double = 0

    /// - Parameters:
    ///   - poolSize: The loop's connections; nil for round robin with any number of hosts.
    ///   - share: The part of them that is the lane's.
    init(poolSize: Int?, share: LoopShare = .whole, weights: DomainWeights? = nil) {
        let total = poolSize ?? 0
        growth = GrowthLimitMachine(poolSize: share.of(total))
        self.weights = weights
        let hostsMax = weights == nil ? Self.roundRobinHostsMax : Self.unrankedHostsMax
        roundRobinHosts = total < Self.poolSizeMin ? .max : share.of(min(total / 2, hostsMax))
    }

    // MARK: Requests

    /// Registers a host under the next index, or under that of an idle host that was evicted.
    mutating func register(_ host: Int, domain: UInt64 = 0) {
        if host == hosts.count {
            hosts.append(Host(domain: domain))
        } else {
            hosts[host] = Host(domain: domain)
        }
    }

    /// The key that was registered for the host.
    func domain(of host: Int) -> UInt64 { hosts[host].domain }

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

    /// - Parameter instant: When politeness allows the host's next page, which may be long ago. Nil while it
    ///   cannot start one, as during its last fetch.
    mutating func setDue(_ host: Int, at instant: LoopInstant?, now: LoopInstant) {
        hosts[host].dueAt = instant.map { max($0, min(now, hosts[host].dueAt ?? now)) }
    }

    func hasLeases(_ host: Int) -> Bool { hosts[host].leased > 0 }

    /// A queued request was leased.
    mutating func leased(_ host: Int) { hosts[host].leased += 1 }

    /// A member started to fetch a leased page, which may be the last of its visit.
    ///
    /// - Parameter isWasteful: The host has only URLs left that were put behind its others.
    mutating func fetched(_ host: Int, isWasteful: Bool = false, at now: LoopInstant) {
        let dueAt = hosts[host].dueAt.take() ?? now
        let isSurplus = isSurplus(host, dueAt: dueAt, at: now)
        let startedAt = hosts[host].startedAt ?? now
        hosts[host].startedAt = startedAt
        hosts[host].pages += 1
        weights?.charge(hosts[host].domain, isWasteful ? Self.wasteCost : 1)
        if hosts[host].pages == hosts[host].visitPages, extendsVisits {
            hosts[host].visitPages = Int32(Self.visitPages)
        }
        guard
            hosts[host].pages >= hosts[host].visitPages || now >= startedAt.advanced(byMs: Self.visitMs)
                || isSurplus || isWasteful && weights != nil
        else { return }
        if waitingCount > 0 || hasHostsOnDisk || isSurplus {
            hosts[host].state = .finishing
            memberCount -= 1
            if isSurplus { growth.shrunk(members: memberCount, at: now) }
        } else {
            (hosts[host].pages, hosts[host].startedAt) = (0, now)
        }
    }

    /// A leased request is queued again.
    mutating func released(_ host: Int) {
        hosts[host].leased -= 1
        if hosts[host].state == .finishing, hosts[host].leased == 0 {
            endVisit(host, unloads: hasHostsOnDisk)
        }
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

    /// Starts the visit of the first waiting host, by rank and then arrival, if one may start at `now`.
    mutating func admit(at now: LoopInstant, canFetchRobots: Bool) -> Int? {
        guard hasCandidate(canFetchRobots), growth.admits(members: memberCount, at: now) else { return nil }
        if weights != nil, now >= ranksAt { rank(at: now) }
        let page = Self.first(&waitingForPage, hosts, weights)
        let robots = canFetchRobots ? Self.first(&waitingForRobots, hosts, weights) : nil
        guard var first = page ?? robots else { return nil }
        if let robots, robots < first { first = robots }
        expedite(first.host)
        return first.host
    }

    /// Sorts the waiting hosts by their current ranks.
    private mutating func rank(at now: LoopInstant) {
        (waitingForPage.entries, waitingForRobots.entries) = (Heap(), Heap())
        for host in hosts.indices where hosts[host].state == .waiting { insert(entry(for: host)) }
        ranksAt = now.advanced(byMs: max(500, hosts.count / 20))
    }

    /// Updates `cpuPressure`. Call it once a second.
    mutating func sample(isLimitedByCPU: Bool) {
        isHeldByStore = false
        let change = isLimitedByCPU ? Self.cpuPressureStep : -1
        cpuPressure = min(max(0, cpuPressure + change), Self.cpuPressureMax)
    }

    /// Until a second after `instant`, admits hosts only in place of those that leave.
    mutating func pauseGrowth(at instant: LoopInstant) { growth.pause(members: memberCount, at: instant) }

    /// Shrinks a ranked set while most of its pages wait for the store. More members would add no
    /// speed, and take pages from better hosts. A run's lanes together keep enough pages for large commits.
    mutating func noteCommits(waiting: Int, fetching: Int, lanes: Int, at now: @autoclosure () -> LoopInstant)
    {
        let floor = max(Self.unrankedHostsMax, Self.commitPages / lanes)
        guard weights != nil, waiting >= floor, waiting > fetching else { return }
        isHeldByStore = true
        growth.shrink(to: max(floor, memberCount - (waiting - max(floor, fetching))), at: now())
    }

    /// A sink has kept the lane from starting jobs until now.
    mutating func heldBySink(at now: LoopInstant) { growth.heldBySink(members: memberCount, at: now) }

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
        endVisit(host, unloads: hasHostsOnDisk)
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
        return growth.readyAt(members: memberCount)
    }

    // MARK: Helpers

    /// Whether a member should leave because it was late twice in a row. The set is then too large, and
    /// servers close idle connections. As many stay as could be served on time, and at most half.
    private mutating func isSurplus(_ host: Int, dueAt: LoopInstant, at now: LoopInstant) -> Bool {
        let isLate = now > dueAt.advanced(byMs: Self.lateMs)
        let wasLate = exchange(&hosts[host].wasLate, with: isLate)
        let isBehindSink = now < growth.heldUntil && roundRobinHosts != .max
        let membersMin = min(roundRobinHosts, isBehindSink ? GrowthLimitMachine.membersMin : .max)
        guard isLate, wasLate, memberCount > membersMin else { return false }
        surplus += max(0.5, 1 - Double(Self.lateMs) / Double(dueAt.milliseconds(to: now)))
        guard surplus >= 1 else { return false }
        surplus -= 1
        return true
    }

    /// Whether to extend a short visit to `visitPages`. A handshake costs the CPU time of several pages, so
    /// short visits do not pay when CPU is scarce. In an open crawl, thousands of domains would then run far
    /// ahead of their shares, while the best ones wait.
    private var extendsVisits: Bool { cpuPressure > Self.cpuPressureStep && weights?.isOpen == false }

    private func hasCandidate(_ canFetchRobots: Bool) -> Bool {
        waitingForPage.count > 0 || canFetchRobots && waitingForRobots.count > 0
    }

    private static func first(_ queue: inout Queue, _ hosts: [Host], _ weights: DomainWeights?) -> Entry? {
        while var entry = queue.entries.min {
            let isWaiting = hosts[entry.host].ticket == entry.ticket
            // Other hosts of its domain may have been charged since it was ranked.
            let rank = isWaiting ? weights?[hosts[entry.host].domain].rank ?? 0 : 0
            if isWaiting, rank <= entry.rank * 1.5 { return entry }
            _ = queue.entries.popMin()
            entry.rank = rank
            if isWaiting { queue.entries.insert(entry) }
        }
        return nil
    }

    private func entry(for host: Int) -> Entry {
        Entry(rank: weights?[hosts[host].domain].rank ?? 0, ticket: hosts[host].ticket, host: host)
    }

    private mutating func insert(_ entry: Entry) {
        if hosts[entry.host].needsRobots {
            waitingForRobots.entries.insert(entry)
        } else {
            waitingForPage.entries.insert(entry)
        }
    }

    private mutating func enqueue(_ host: Int, needsRobots: Bool) {
        tickets += 1
        (hosts[host].state, hosts[host].ticket, hosts[host].needsRobots) = (.waiting, tickets, needsRobots)
        if needsRobots { waitingForRobots.count += 1 } else { waitingForPage.count += 1 }
        insert(entry(for: host))
    }

    private mutating func dequeue(_ host: Int) {
        if hosts[host].needsRobots { waitingForRobots.count -= 1 } else { waitingForPage.count -= 1 }
        (hosts[host].state, hosts[host].ticket) = (.idle, 0)
    }

    private mutating func beginVisit(_ host: Int) {
        (hosts[host].state, hosts[host].pages, hosts[host].startedAt) = (.visiting, 0, nil)
        hosts[host].wasLate = false
        hosts[host].visitPages = Int32(weights?.visitPages(of: hosts[host].domain) ?? Self.visitPages)
        weights?.charge(hosts[host].domain, Self.visitCost)
        memberCount += 1
    }

    private mutating func endVisit(_ host: Int, unloads: Bool) {
        if unloads {
            hosts[host].state = .finished
            finished.append(host)
        } else if hosts[host].requests > 0 {
            enqueue(host, needsRobots: false)
        } else {
            hosts[host].state = .idle
        }
    }
}
