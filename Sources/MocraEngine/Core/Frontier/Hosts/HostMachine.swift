import HeapModule
import MocraFastPath

/// The queues of one host, which decide its next request. `HostPoliteness` decides when that may start.
package struct HostMachine: Sendable {
    /// What the host does next.
    enum Step: Sendable, Equatable {
        /// Fetch a page. It has taken one of the host's slots.
        case fetch(RequestID)
        /// Refuse a page.
        case skip(RequestID, SkipReason)
        /// Fail a page because its origin's robots.txt could not be fetched, or its host was abandoned.
        /// `wasTried` is true if a fetch was attempted on this page's behalf.
        case fail(RequestID, FetchFailure, wasTried: Bool)
    }

    let name: String
    package var politeness: HostPoliteness
    package var origins: [OriginQueue] = []
    var tickets: [(ticket: RobotsTicket, notBefore: LoopInstant)] = []
    /// The `home` URLs of robots.txt fetches whose request is not sent yet. Each holds a slot of the host.
    var unsentRobots: [WebURL] = []
    /// Requests that are postponed, by due time.
    var delayed = Heap<DelayedRecord>()
    var budget: HostBudget
    var address = HostAddress()
    /// Nil if trap detection is off.
    package var traps: TrapGuardMachine?
    /// Whether an operator has dropped the host, so that all its URLs are refused.
    var isDropped = false
    /// Its stored state has not arrived yet, so nothing may be fetched.
    var isLoading = false
    package var session = SessionTurn()
    var rateGroup: RateGroups.Membership = RateGroups.Membership()
    /// When it may next ask its rate group for a turn.
    var groupTurnAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The latest turn that its module's rate limit has given to one of its requests.
    var moduleTurnAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The host at which its last redirect may still wait (`RedirectBacklog`).
    package var redirectedTo: String?
    /// When to look again at a page that waits for that host, or for a `TurnReview`.
    var targetTurnAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The end of a `Turn.hold`.
    var heldUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    /// Its pages and redirects, up to `FailureBudget.provenPages`.
    var served: UInt8 = 0
    /// Whether it has returned any status, for a page or a robots.txt.
    var hasResponded: Bool = false
    var role: HostRole = .unknown
    /// Whether it has sent a Retry-After since its last success.
    var hasSentRetryAfter: Bool = false
    /// Nil unless its last request failed or was refused.
    var trouble: HostTrouble?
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

    /// The index of the URL's origin, which is added if it is new. Complexity: O(origins).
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

    /// The next step at `now`, or nil if none is due. Do not call it before `readyAt`.
    mutating func next<Payload>(at now: LoopInstant, _ table: RequestTable<Payload>) -> Step? {
        if isDropped { return nextDropped(table) }
        if let failure = politeness.loss(at: now) { return nextLost(failure, table) }
        while let first = delayed.min, first.notBefore <= now || !table.contains(first.record.id) {
            _ = delayed.popMin()
            origins[first.origin].queue.insert(first.record)
        }
        guard var index = bestOrigin(table) else { return nil }
        if politeness.restCount > 0 || politeness.backoff.streak >= 3, politeness.allowsStart(at: now) {
            index = chooseTrial(table) ?? index
        }
        guard let record = origins[index].queue.min else { return nil }
        let entry = table[record.id]
        if entry.isExcluded || entry.starts == 0 && budget.isUsed(at: now) {
            _ = origins[index].queue.popMin()
            return .skip(record.id, entry.isExcluded ? .filter : .budget)
        }
        return decide(entry, record.id, origin: index, at: now)
    }

    /// Applies robots.txt to the first URL of an origin.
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
            // Expired rules become unknown, so that robots.txt is fetched again.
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
        case .rules(let rules) where entry.url.withBytes(in: entry.url.targetRange, { rules.allows($0) }):
            return start(entry, id, origin: index, at: now)
        case .rules, .disallowAll:
            _ = origins[index].queue.popMin()
            return .skip(id, .robots)
        case .failed(let failure):
            _ = origins[index].queue.popMin()
            let report = HostReport(failure, at: now)
            // A closed port does not count against a host that responds on another origin.
            let answersElsewhere =
                failure.kind == .connect
                && origins.indices.contains { $0 != index && origins[$0].robotsMemory.known != nil }
            if report.isHostAway, !answersElsewhere, timeouts == nil {
                // Only this page fails. The next one fetches robots.txt again, subject to the breaker.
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
        // Traps are checked only now, when the most is known about the host's pages.
        if entry.isJudged, traps?.refuses(entry.url, parent: entry.subject.parent) == true {
            _ = origins[origin].queue.popMin()
            return .skip(id, .trap)
        }
        guard politeness.allowsStart(at: now),
            session.allowsStart(entry.sessionUse, active: politeness.active)
        else { return nil }
        _ = origins[origin].queue.popMin()
        politeness.started(at: now)
        if entry.starts == 0 { budget.began(at: now) }
        return .fetch(id)
    }

    /// Applies an operator's override, replacing the previous one.
    mutating func heed(_ order: FrontierOrder) {
        politeness.order(delayMs: order.delayMs, blockedUntil: order.blockedUntil)
        for index in origins.indices where isDropped && !order.isDropped && endsWithoutFetch(index) {
            // The block itself may have ended the fetch of robots.txt.
            origins[index].robots = .unknown
        }
        isDropped = order.isDropped
        budget.reconsider()
        if isDropped { forgetRobots() }
    }

    mutating func noteFailure(_ failure: FetchFailure, startedAt: LoopInstant, isNewPage: Bool = false) {
        trouble = HostTrouble(
            since: trouble?.since ?? startedAt, last: failure,
            pages: (trouble?.pages ?? 0) + (isNewPage ? 1 : 0))
    }

    /// Undoes the `.fetch` step that `next` has just returned.
    mutating func takeBack(isFirst: Bool) {
        politeness.spared()
        if isFirst { budget.takeBack() }
    }

    /// Empties its queues. Some of the identifiers may be stale.
    mutating func removeAll() -> [RequestID] {
        var ids = delayed.unordered.map(\.record.id)
        delayed = Heap()
        for index in origins.indices {
            ids += origins[index].queue.unordered.map(\.id)
            origins[index].queue = Heap()
        }
        return ids
    }

    // MARK: Queries

    /// Whether a lookup, a fetch, an address or another host depends on it, so that it must stay in memory.
    var isBusy: Bool {
        isLoading || !tickets.isEmpty || isFetching || politeness.subrequests > 0 || address.isInUse
    }

    /// Whether a request for a page or a robots.txt is in flight.
    var isFetching: Bool {
        politeness.active > 0
            || tickets.isEmpty && origins.contains { if case .fetching = $0.robots { true } else { false } }
    }

    var isProven: Bool { served >= FailureBudget.provenPages }

    /// Why it cannot start its next request; nil if it has no work. Complexity: O(origins).
    var wait: HostWait? {
        let hasNext = waitingCount > delayed.count || !tickets.isEmpty
        guard hasNext || delayed.count > 0 || politeness.active > 0, !awaitsRedirectedRobots else {
            return nil
        }
        let then: Bottleneck = trouble != nil ? .backoff : address.isWaiting ? .addressConcurrency : .sites
        var wait = HostWait(then: then)
        wait.add(moduleTurnAt, .moduleRate)
        guard hasNext || politeness.active == 0 else { return wait }
        if !address.isWaiting { politeness.explain(&wait) }
        wait.add(groupTurnAt, .rateLimit)
        wait.add(targetTurnAt, .sites)
        if let turn = address.turnAt { wait.add(turn, .addressDelay) }
        // A retry that obeys Retry-After is due a moment after the host.
        if !hasNext, let retry = delayed.min?.notBefore, retry > wait.until.advanced(byMs: 100) {
            wait.add(retry, .backoff)
        }
        return wait
    }

    /// Whether all its URLs wait for a robots.txt that another host may be holding up.
    private var awaitsRedirectedRobots: Bool {
        guard hasResponded, trouble == nil, politeness.active == 0, tickets.isEmpty, delayed.count == 0 else {
            return false
        }
        return origins.allSatisfy { if case .fetching = $0.robots { true } else { $0.queue.min == nil } }
            && isFetching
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
        origins.contains { $0.queue.count > 0 } || delayed.min.map { $0.notBefore <= now } == true
    }

    /// Some URL on this host, for resolving its name. Nil if it has neither a ticket nor an origin.
    var anyURL: WebURL? {
        tickets.first?.ticket.url ?? origins.first.map { RobotsTicket(origin: $0.origin).url }
    }

    /// The number of queued URLs, which may include stale records. Complexity: O(origins).
    package var waitingCount: Int {
        // Iterates by index, because passing an element to a closure copies it.
        var waiting = delayed.count
        for index in origins.indices { waiting += origins[index].queue.count }
        return waiting
    }

    /// As `waitingCount`, without the postponed ones.
    package var dueCount: Int { waitingCount - delayed.count }

    /// The minimum time to drain its queues at the current delay, or 0 while it fails. Units: milliseconds.
    /// Complexity: O(origins).
    var waitMs: Int { politeness.isPaced && trouble == nil ? waitingCount * politeness.distanceMs : 0 }

    /// The earliest time at which `next` may return a step; nil if that depends on an event.
    ///
    /// It is mutating because it drops the stale records of settled requests.
    mutating func readyAt<Payload>(_ table: RequestTable<Payload>) -> LoopInstant? {
        if isDropped { return isAnyWaiting(table) ? LoopInstant(nanoseconds: 0) : nil }
        if politeness.isLost {
            return isWaitedFor(table) ? LoopInstant(nanoseconds: 0) : delayed.min?.notBefore
        }
        let best = bestOrigin(table)
        if let best, endsWithoutFetch(best) { return LoopInstant(nanoseconds: 0) }
        guard !politeness.isFull, !session.isTaken else { return nil }
        var workAt: LoopInstant?
        if let best {
            if politeness.active > 0, let first = origins[best].queue.min,
                session.isExclusive(table[first.id].sessionUse)
            {
                return nil
            }
            workAt = LoopInstant(nanoseconds: 0)
        } else {
            while let first = delayed.min, !table.contains(first.record.id) { _ = delayed.popMin() }
            workAt = delayed.min?.notBefore
        }
        return workAt.map { max($0, politeness.nextStart) }
    }

    /// Whether robots.txt fails or refuses all URLs of an origin, so that they need not wait for a turn.
    private func endsWithoutFetch(_ origin: Int) -> Bool {
        guard origins[origin].obeysRobots, case .known(let outcome, _) = origins[origin].robots else {
            return false
        }
        switch outcome {
        case .failed, .disallowAll: return true
        case .allowAll, .rules: return false
        }
    }

    /// Among the origins that do not wait for robots.txt, the one whose next URL sorts first.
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

    /// The record at the head of an origin's queue, after dropping those of settled requests.
    mutating func firstRecord<Payload>(
        ofOrigin index: Int, _ table: RequestTable<Payload>
    ) -> QueueRecord? {
        while let first = origins[index].queue.min, !table.contains(first.id) {
            _ = origins[index].queue.popMin()
        }
        return origins[index].queue.min
    }
}
