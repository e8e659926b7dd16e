// One host of the frontier: what waits for it, and what may go next.
// Pure: must not know a clock or a socket. When it may go is HostPoliteness's, how many hosts there are the
// frontier's.

import MocraFastPath

/// The queue of one host: events in, at most one step out at a time.
struct HostMachine: Sendable {
    /// What the host does next.
    enum Step: Sendable, Equatable {
        /// Fetch a page. The host's place is taken.
        case fetch(RequestID)
        /// Refuse a page.
        case skip(RequestID, SkipReason)
        /// End a page with the failure that its origin's robots.txt met, or after which its host was given
        /// up. `wasTried`: that was for this page's sake; others only share its fate.
        case fail(RequestID, FetchFailure, wasTried: Bool)
    }

    let name: String
    var politeness: HostPoliteness
    /// Changed here and in HostMachine+Robots alone, like the two that follow.
    var origins: [OriginQueue] = []
    var tickets: [(ticket: RobotsTicket, notBefore: LoopInstant)] = []
    /// The homes of the errands whose requests have not left, which hold a place of the host.
    var errandsHolding: [WebURL] = []
    /// Changed here and in HostMachine+Breaker alone.
    var delayed = MinHeap<DelayedRecord>()
    var budget: HostBudget
    /// Changed by the frontier alone.
    var address = HostAddress()
    /// Nil where nothing guards against traps.
    var traps: TrapGuardMachine?
    /// An operator wants nothing of the host.
    var isDropped = false
    /// Its stored state has not arrived yet, so nothing may be fetched.
    var isLoading = false
    var session = SessionTurn()
    /// Response timeouts in a row. Nil unless `FrontierLimits.failsHostsEarly` is set.
    var timeouts: UInt8?

    init(
        name: String, politeness: HostPoliteness, budget: HostBudget, guardsTraps: Bool = false
    ) {
        self.name = name
        self.politeness = politeness
        self.budget = budget
        traps = guardsTraps ? TrapGuardMachine() : nil
    }

    // MARK: Events

    /// The index of the URL's origin, made when it is new. Complexity: O(number of the host's origins).
    mutating func originIndex(of url: WebURL, obeysRobots: Bool) -> Int {
        for index in origins.indices where origins[index].obeysRobots == obeysRobots {
            if url.hasOrigin(origins[index].origin) { return index }
        }
        origins.append(OriginQueue(origin: url.origin, obeysRobots: obeysRobots, robots: .unknown))
        return origins.count - 1
    }

    mutating func enqueue(_ record: QueueRecord, origin: Int) {
        origins[origin].queue.insert(record)
    }

    mutating func enqueue(_ record: QueueRecord, origin: Int, notBefore: LoopInstant) {
        delayed.insert(DelayedRecord(notBefore: notBefore, record: record, origin: origin))
    }

    /// The next step at `now`; nil when there is none yet. Not to be called before `readyAt`.
    mutating func next<Payload>(at now: LoopInstant, _ table: RequestTable<Payload>) -> Step? {
        if isDropped { return nextDropped(table) }
        if let failure = politeness.loss(at: now) { return nextLost(failure, table) }
        while let first = delayed.first, first.notBefore <= now || !table.contains(first.record.id) {
            _ = delayed.removeFirst()
            origins[first.origin].queue.insert(first.record)
        }
        guard var index = bestOrigin(table) else { return nil }
        if politeness.restCount > 0, politeness.allowsStart(at: now) { index = chooseTrial(table) ?? index }
        guard let record = origins[index].queue.first else { return nil }
        let entry = table[record.id]
        if entry.starts == 0, budget.isUsed(at: now) {
            _ = origins[index].queue.removeFirst()
            return .skip(record.id, .budget)
        }
        return decide(entry, record.id, origin: index, at: now)
    }

    /// What robots.txt makes of the first URL of an origin.
    private mutating func decide<Payload>(
        _ entry: RequestEntry<Payload>, _ id: RequestID, origin index: Int, at now: LoopInstant
    ) -> Step? {
        guard origins[index].obeysRobots else { return start(entry, id, origin: index, at: now) }
        switch origins[index].robots {
        case .known(let outcome, let until) where now < max(until, origins[index].robotsServeUntil):
            let step = judge(outcome, entry, id, origin: index, at: now)
            if step != nil { origins[index].robotsServeUntil = LoopInstant(nanoseconds: 0) }
            return step
        case .known:
            // What has expired counts as unknown from now on, so that it is fetched again.
            origins[index].robots = .unknown
            return nil
        case .unknown, .fetching:
            preconditionFailure("an origin that waits for robots.txt was chosen")
        }
    }

    private mutating func judge<Payload>(
        _ outcome: RobotsOutcome, _ entry: RequestEntry<Payload>, _ id: RequestID, origin index: Int,
        at now: LoopInstant
    ) -> Step? {
        switch outcome {
        case .allowAll: return start(entry, id, origin: index, at: now)
        case .rules(let rules) where rules.allows(entry.url.requestTarget):
            return start(entry, id, origin: index, at: now)
        case .rules, .disallowAll:
            _ = origins[index].queue.removeFirst()
            return .skip(id, .robots)
        case .failed(let failure):
            _ = origins[index].queue.removeFirst()
            let report = HostReport(failure, at: now)
            // A port that is closed says nothing of a host that answers at another one.
            let answersElsewhere =
                failure.kind == .connect
                && origins.indices.contains { $0 != index && origins[$0].robotsMemory.known != nil }
            if report.isHostAway, !answersElsewhere, timeouts == nil {
                // Like a page that failed: the others are tried for themselves, or wait until it is back.
                origins[index].robots = .unknown
                politeness.heard(report, startedAt: now)
            }
            defer { origins[index].isFailureTold = true }
            return .fail(id, failure, wasTried: !origins[index].isFailureTold)
        }
    }

    private mutating func start<Payload>(
        _ entry: RequestEntry<Payload>, _ id: RequestID, origin: Int, at now: LoopInstant
    ) -> Step? {
        // Judged when its turn comes, since what its host's pages are like is known then and here alone.
        if entry.isJudged, traps?.refuses(entry.url, parent: entry.subject.parent) == true {
            _ = origins[origin].queue.removeFirst()
            return .skip(id, .trap)
        }
        guard politeness.allowsStart(at: now),
            session.allowsStart(entry.sessionUse, active: politeness.active)
        else { return nil }
        _ = origins[origin].queue.removeFirst()
        politeness.started(at: now)
        if entry.starts == 0 { budget.began(at: now) }
        return .fetch(id)
    }

    /// An operator's word takes the place of the one before.
    mutating func heed(_ order: FrontierOrder) {
        politeness.order(delayMs: order.delayMs, blockedUntil: order.blockedUntil)
        isDropped = order.isDropped
        if isDropped { forgetRobots() }
    }

    /// The page that `next` gave is not fetched now after all.
    mutating func takeBack(isFirst: Bool) {
        politeness.spared()
        if isFirst { budget.takeBack() }
    }

    /// Empties its queues. Some of the identifiers may be stale.
    mutating func removeAll() -> [RequestID] {
        var ids: [RequestID] = []
        while let next = delayed.removeLast() { ids.append(next.record.id) }
        delayed = MinHeap()
        for index in origins.indices {
            while let record = origins[index].queue.removeLast() { ids.append(record.id) }
            origins[index].queue = MinHeap()
        }
        return ids
    }

    // MARK: Queries

    /// Whether a lookup, a fetch, an address or another host depends on it, so that it must stay in memory.
    var isBusy: Bool {
        isLoading || !tickets.isEmpty || politeness.active > 0 || politeness.subrequests > 0
            || address.isInUse
            || origins.contains { if case .fetching = $0.robots { true } else { false } }
    }

    /// Its memory without its requests, and with its entries in the lane's tables.
    var estimatedBytes: Int {
        var bytes = 1_024 + (traps?.estimatedBytes ?? 0)
        for index in origins.indices {
            bytes += 512
            guard case .rules(let rules) = origins[index].robotsMemory.known else { continue }
            bytes += rules.patterns.count + 16 * rules.rules.count + 128 * rules.sitemaps.count
        }
        return bytes
    }

    /// Whether any of its requests waits for nothing but the host.
    func hasDueRequest(at now: LoopInstant) -> Bool {
        origins.contains { $0.queue.count > 0 } || delayed.first.map { $0.notBefore <= now } == true
    }

    /// One of its URLs, or where a robots.txt would be; nil when nothing waits for it.
    var anyURL: WebURL? {
        tickets.first?.ticket.url ?? origins.first.map { RobotsTicket(origin: $0.origin).url }
    }

    /// About how many URLs wait for it. Complexity: O(origins).
    var waitingCount: Int {
        // By index, since an element that is handed to a closure is copied.
        var waiting = delayed.count
        for index in origins.indices { waiting += origins[index].queue.count }
        return waiting
    }

    /// What waits takes at least so long at the host's delay. Units: milliseconds. Complexity: O(origins).
    var waitMs: Int { politeness.distanceMs > 0 ? waitingCount * politeness.distanceMs : 0 }

    /// The earliest moment at which `next` may have a step; nil when only an event can bring one.
    ///
    /// Mutating since records of settled requests are dropped on the way.
    mutating func readyAt<Payload>(_ table: RequestTable<Payload>) -> LoopInstant? {
        if isDropped { return isAnyWaiting(table) ? LoopInstant(nanoseconds: 0) : nil }
        if politeness.isLost {
            return isWaitedFor(table) ? LoopInstant(nanoseconds: 0) : delayed.first?.notBefore
        }
        let best = bestOrigin(table)
        if let best, endsWithoutFetch(best) { return LoopInstant(nanoseconds: 0) }
        guard !politeness.isFull, !session.isTaken else { return nil }
        var workAt: LoopInstant?
        if let best {
            if politeness.active > 0, let first = origins[best].queue.first,
                session.isExclusive(table[first.id].sessionUse)
            {
                return nil
            }
            workAt = LoopInstant(nanoseconds: 0)
        } else {
            while let first = delayed.first, !table.contains(first.record.id) { _ = delayed.removeFirst() }
            workAt = delayed.first?.notBefore
        }
        return workAt.map { max($0, politeness.nextStart) }
    }

    /// Whether an origin's URLs end without a fetch, so that they need not wait for the host's turn.
    private func endsWithoutFetch(_ origin: Int) -> Bool {
        guard origins[origin].obeysRobots, case .known(let outcome, _) = origins[origin].robots else {
            return false
        }
        switch outcome {
        case .failed, .disallowAll: return true
        case .allowAll, .rules: return false
        }
    }

    /// The origin whose first URL goes before those of the others, among origins that do not wait for
    /// robots.txt.
    private mutating func bestOrigin<Payload>(_ table: RequestTable<Payload>) -> Int? {
        var best: (index: Int, record: QueueRecord)?
        for index in origins.indices where !waitsForRobots(index) {
            guard let first = firstRecord(ofOrigin: index, table) else { continue }
            if let known = best, known.record < first { continue }
            best = (index, first)
        }
        return best?.index
    }

    func waitsForRobots(_ origin: Int) -> Bool {
        guard origins[origin].obeysRobots else { return false }
        switch origins[origin].robots {
        case .unknown, .fetching: return true
        case .known: return false
        }
    }

    /// The record of the origin's first URL that is not settled yet.
    mutating func firstRecord<Payload>(
        ofOrigin index: Int, _ table: RequestTable<Payload>
    ) -> QueueRecord? {
        while let first = origins[index].queue.first, !table.contains(first.id) {
            _ = origins[index].queue.removeFirst()
        }
        return origins[index].queue.first
    }
}
