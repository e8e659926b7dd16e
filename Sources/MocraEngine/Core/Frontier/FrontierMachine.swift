package import MocraFastPath

/// The frontier of one lane: its seen set, ledger and host queues. `Payload` is opaque to it.
package struct FrontierMachine<Payload: Sendable>: Sendable {
    /// Special values in the seen set. Any lower value is the slot of a queued or leased request.
    enum Seen {
        static var settled: UInt32 { .max }
        /// A URL that was refused for one of these is admitted if a later link to it is accepted.
        static var reversible: [SkipReason] { [.depth, .scope, .filter] }
        static var slotsEnd: UInt32 { .max - 3 }

        static func refused(for reason: SkipReason) -> UInt32 {
            reversible.firstIndex(of: reason).map { slotsEnd + UInt32($0) } ?? settled
        }
    }

    let limits: FrontierLimits
    /// Whether a store holds the seen set and the authoritative ledger. If so, `ledger` counts only what this
    /// machine has loaded, and `seen` has only the URLs in memory, and only with a depth limit.
    let seenElsewhere: Bool
    package var ledger = LedgerCounts()
    /// How many URLs were refused, by reason. The sum is the ledger's `filtered`.
    private(set) var skips: [SkipReason: Int] = [:]
    var hosts: HostTable
    /// Only its members may fetch pages.
    var workingSet: WorkingSetMachine
    var idleHosts: IdleHostsMachine
    var table = RequestTable<Payload>()
    /// Whether the run has a single module, whose rate limit therefore applies to all hosts.
    var hasOneModule: Bool = false
    private(set) var ready = ReadyHosts()
    var waits: HostWaits = HostWaits()
    /// Schedules robots.txt fetches, separately from pages.
    var robotsQueue: RobotsQueueMachine
    var lookups: LookupQueue = LookupQueue()
    /// While it is set, only the members of the working set that have their robots.txt continue.
    var holdsNewHosts: Bool = false
    /// Maps a fingerprint to a slot of `table`, or to a value of `Seen`.
    var seen: [URLFingerprint: UInt32] = [:]
    private var sequence: UInt64 = 0
    /// In a run without a store, the requests that count as queued but have left `table`.
    var setAsideCount = 0
    /// Stored requests that a module's rate limit has postponed, so that the pager can load others.
    private(set) var sentAway: [Payload] = []
    package private(set) var admission: AdmissionRules
    var sites: SiteMachine
    /// Nil without a per-address limit.
    let places: AddressLimiters?
    let lane: Int
    /// Waiting hosts that were granted a slot at their address, in this lane and in other lanes.
    var served: [Int] = []
    var servedElsewhere: [AddressSlots.Host] = []
    /// The time of the last call to `next`.
    private(set) var latest = LoopInstant(nanoseconds: 0)

    /// - Parameters:
    ///   - places, domains, weights: Shared with the frontiers of the other lanes.
    ///   - lane: This lane's number.
    ///   - idleBytesMax: Memory for hosts without requests, if `seenElsewhere`.
    package init(
        _ limits: FrontierLimits, seenElsewhere: Bool = false, restartedAt: LoopInstant? = nil,
        places: AddressLimiters? = nil, domains: DomainBudgets? = nil, weights: DomainWeights? = nil,
        lane: Int = 0, idleBytesMax: Int = .max
    ) {
        self.places = places
        self.lane = lane
        self.limits = limits
        sites = SiteMachine(limits)
        self.seenElsewhere = seenElsewhere
        // A store keeps the URLs beyond a budget, so it must get them first.
        admission = AdmissionRules(domains: seenElsewhere ? nil : domains)
        hosts = HostTable(limits, domains: domains, restartedAt: restartedAt)
        robotsQueue = RobotsQueueMachine(
            runningMax: limits.robotsFetchesMax, borrowedMax: limits.robotsBorrowedMax)
        workingSet = WorkingSetMachine(poolSize: limits.poolSize, share: limits.loopShare, weights: weights)
        idleHosts = IdleHostsMachine(bytesMax: idleBytesMax)
    }

    // MARK: Finding URLs

    /// Deduplicates a URL, then queues or refuses it. Complexity: O(1) if it is known, otherwise O(log n).
    mutating func discover(
        _ candidate: FrontierCandidate<Payload>, notBefore: LoopInstant? = nil
    ) -> FrontierAdmission {
        if let identity = candidate.identity, let place = seen[identity] {
            return discoverAgain(candidate, place, notBefore)
        }
        ledger.discovered += 1
        return admit(candidate, notBefore)
    }

    /// Whether a URL is known and this link is no improvement, so that the caller need not build a candidate.
    /// If so, it is counted as a duplicate.
    package mutating func recordOrDrop(_ identity: URLFingerprint, depth: Int, isRefused: Bool) -> Bool {
        guard let place = seen[identity] else { return false }
        switch place {
        case Seen.settled: break
        case Seen.slotsEnd...: if !isRefused { return false }
        default: if depth < table[table.id(at: place)].depth { return false }
        }
        ledger.duplicates += 1
        return true
    }

    /// Loads a URL that the store has queued, or has found a shorter path to.
    package mutating func restore(
        _ candidate: FrontierCandidate<Payload>, tries: RequestTries = RequestTries(),
        notBefore: LoopInstant? = nil
    ) {
        precondition(seenElsewhere, "a URL of a store in a frontier that has its own seen-set")
        if let identity = candidate.identity, let slot = seen[identity] {
            let known = table.id(at: slot)
            // A request that has been leased or attempted keeps its depth.
            guard !table[known].isLeased, table[known].starts == 0, candidate.depth < table[known].depth
            else { return }
            if shorten(known, candidate) { return }
            return replace(known, with: candidate, tries: tries, notBefore: notBefore)
        }
        ledger.discovered += 1
        enqueue(candidate, tries: tries, notBefore: notBefore)
    }

    private mutating func discoverAgain(
        _ candidate: FrontierCandidate<Payload>, _ place: UInt32, _ notBefore: LoopInstant?
    ) -> FrontierAdmission {
        if Seen.slotsEnd..<Seen.settled ~= place, admission.refusal(of: candidate) == nil {
            ledger.filtered -= 1
            skips[Seen.reversible[Int(place - Seen.slotsEnd)], default: 0] -= 1
            return admit(candidate, notBefore)
        }
        ledger.duplicates += 1
        if place < Seen.slotsEnd {
            let id = table.id(at: place)
            let entry = table[id]
            if !entry.isLeased, entry.starts == 0, candidate.depth < entry.depth {
                // The depth limit and the queue order follow the shortest known path.
                if shorten(id, candidate) { return .duplicate }
                replace(id, with: candidate, notBefore: notBefore)
            }
        }
        return .duplicate
    }

    /// Replaces a queued request. The new one is queued first, so that its host stays in the working set.
    private mutating func replace(
        _ id: RequestID, with candidate: FrontierCandidate<Payload>, tries: RequestTries = RequestTries(),
        notBefore: LoopInstant?
    ) {
        enqueue(candidate, tries: tries, notBefore: notBefore)
        let host = remove(id).host
        ledger.queued -= 1
        reschedule(host)
    }

    /// Lowers a queued URL's depth in place. Returns false if depth orders the queue: it must then move.
    private mutating func shorten(_ id: RequestID, _ candidate: FrontierCandidate<Payload>) -> Bool {
        guard !limits.ordersByDepth else { return false }
        table[id].depth = candidate.depth
        table[id].subject = candidate.subject
        return true
    }

    /// Refuses or queues a URL that is counted as discovered.
    private mutating func admit(
        _ candidate: FrontierCandidate<Payload>, _ notBefore: LoopInstant?
    ) -> FrontierAdmission {
        if let reason = admission.refusal(of: candidate) {
            if let identity = candidate.identity { seen[identity] = Seen.refused(for: reason) }
            countSkip(reason)
            return .filtered(reason)
        }
        enqueue(candidate, notBefore: notBefore)
        return .queued
    }

    private mutating func enqueue(
        _ candidate: FrontierCandidate<Payload>, tries: RequestTries = RequestTries(),
        notBefore: LoopInstant? = nil
    ) {
        let host = hostIndex(of: candidate.url)
        let (role, isStart) = (hosts[host].role, candidate.subject.parent == nil)
        if role == .unknown || role == .other && isStart {
            hosts[host].role = sites.failureBudget?.add(candidate.url, isStart: isStart) ?? .other
        }
        let origin = hosts[host].originIndex(
            of: candidate.url, obeysRobots: limits.obeysRobots && candidate.obeysRobots)
        let id = table.insert(RequestEntry(candidate, host: host, origin: origin, tries))
        if let identity = candidate.identity, !seenElsewhere || limits.maxDepth != nil {
            seen[identity] = id.slot
        }
        ledger.queued += 1
        if candidate.depth == 0 { workingSet.weights?.addSeed(workingSet.domain(of: host)) }
        let needsRobots = hosts[host].waitsForRobots(origin)
        if workingSet.added(to: host, needsRobots: needsRobots, at: latest) {
            idleHosts.remove(host)
            if hosts[host].isDropped { workingSet.expedite(host) }
        }
        // A redirect's host skips the queue: its robots.txt and connection often exist, but would expire.
        if candidate.isRedirect { workingSet.expedite(host) }
        if let notBefore {
            postpone(id, until: notBefore)
        } else {
            hosts[host].enqueue(record(id), origin: origin)
        }
        reschedule(host)
    }

    // MARK: What next

    /// The most requests that one call postpones or puts back, so that the lane can do other work.
    private static var sentAwayMax: Int { 1_000 }

    /// The next action at `now`. The caller repeats this until it gets `.wait` or `.idle`.
    ///
    /// - Parameters:
    ///   - review: Decides about a URL before its first fetch. Nil fetches all.
    ///   - gate: Whether a request's module lets it go when its host is ready. Nil allows all.
    mutating func next(
        at now: LoopInstant, reviewing review: (any TurnReview<Payload>)? = nil,
        gate: ((Payload, _ isFetch: Bool) -> ModuleGate)? = nil
    ) -> FrontierAction {
        var sentAway = 0
        latest = now
        expireVisits(at: now)
        while true {
            while let host = served.popLast() {
                hosts[host].address.receivePlace()
                reschedule(host)
            }
            if !holdsNewHosts, let host = lookups.next() { return lookup(host) }
            if !holdsNewHosts, !robotsQueue.isBorrowing || ready.first.map({ $0.at > now }) != false,
                let action = nextRobots(at: now)
            {
                return action
            }
            guard let (host, at) = ready.first, at <= now else {
                if !holdsNewHosts, !lookups.isBackedUp,
                    let host = workingSet.admit(at: now, canFetchRobots: robotsQueue.hasRoom)
                {
                    reschedule(host)
                    continue
                }
                return readyAt.map { .wait(until: $0) } ?? .idle
            }
            if limits.reopensHosts && hosts[host].politeness.reopen(at: now) {
                reschedule(host)
                continue
            }
            if holdBackSource(host) { continue }
            switch beginAtAddress(host) {
            case .begins: break
            case .lookup(let action): return action
            case .waits: continue
            }
            let step = hosts[host].next(at: now, table)
            var isWasteful = false
            var diversion: FrontierAction?
            if let review, case .fetch(let id)? = step, table[id].starts == 0 {
                let turn = review.turn(of: id, table[id], isHostBusy: workingSet.hasLeases(host))
                if case .fetch(true) = turn { isWasteful = true }
                diversion = divert(id, turn, at: now)
            }
            if diversion == nil, let gate, let step { diversion = sendAway(step, of: host, gate) }
            if let diversion {
                guard case .wait = diversion else { return diversion }
                sentAway += 1
                if sentAway == Self.sentAwayMax { return .wait(until: now.advanced(byMs: 1)) }
                continue
            }
            if case .fetch? = step {
                workingSet.fetched(host, isWasteful: isWasteful, at: now)
            } else if places != nil {
                hosts[host].address.keepPlace()
            }
            reschedule(host)
            ready.yield(host)
            if let step { return begin(step, of: host, at: now) }
        }
    }

    /// Leases the request of a host's step.
    private mutating func begin(_ step: HostMachine.Step, of host: Int, at now: LoopInstant) -> FrontierAction
    {
        switch step {
        case .fetch(let id):
            if table[id].isJudged {
                table[id].isTextWanted =
                    hosts[host].traps?.started(table[id].url, depth: table[id].depth) ?? false
            }
            table[id].starts += 1
            table[id].startedAt = now
            if hosts[host].session.isExclusive(table[id].sessionUse) {
                (table[id].holdsSession, hosts[host].session.isTaken) = (true, true)
            }
            lease(id)
            return .fetch(id)
        case .skip(let id, let reason):
            lease(id)
            return .skip(id, reason)
        case .fail(let id, let failure, let wasTried):
            // Each page of a dead host waits for another robots.txt.
            if failure.isRetryable, !hosts[host].politeness.isLost {
                sites.failed(host, &hosts[host], failure, now, isNewPage: true)
            }
            lease(id)
            return .fail(id, failure, wasTried: wasTried)
        }
    }

    /// Undoes a fetch that is not to happen now. Returns nil if it is, and `wait` if it stays queued.
    private mutating func divert(_ id: RequestID, _ turn: Turn<Payload>, at now: LoopInstant)
        -> FrontierAction?
    {
        let host = table[id].host
        var action = FrontierAction.wait(until: now)
        switch turn {
        case .fetch: return nil
        case .skip(let reason): action = .skip(id, reason)
        case .wait: hosts[host].targetTurnAt = max(hosts[host].targetTurnAt, now.advanced(byMs: 20))
        case .hold:
            // All members may be held, and together get about 2,000 turns a second.
            hosts[host].heldUntil = now.advanced(byMs: max(20, workingSet.memberCount / 2))
            workingSet.pauseGrowth(at: now)
        case .later(let payload, let priority):
            table[id].subject = RequestSubject(table[id].url, parent: table[id].subject.parent, payload)
            table[id].priority = priority ?? table[id].priority
            table[id].awaitsDemotion = seenElsewhere && priority != nil
            if table[id].awaitsDemotion { action = .setAside(id) }
        }
        hosts[host].takeBack(isFirst: true)
        if places != nil { hosts[host].address.keepPlace() }
        if case .wait = action {
            hosts[host].enqueue(record(id), origin: table[id].origin)
        } else {
            lease(id)
        }
        reschedule(host)
        return action
    }

    /// Undoes a step that the module's gate refuses. Returns nil if the gate is open.
    private mutating func sendAway(
        _ step: HostMachine.Step, of host: Int, _ gate: (Payload, Bool) -> ModuleGate
    ) -> FrontierAction? {
        let (id, isFetch): (RequestID, Bool) =
            switch step {
            case .fetch(let id): (id, true)
            case .skip(let id, _), .fail(let id, _, _): (id, false)
            }
        let verdict = gate(table[id].payload, isFetch)
        if verdict == .open { return nil }
        if isFetch { hosts[host].takeBack(isFirst: table[id].starts == 0) }
        if places != nil { hosts[host].address.keepPlace() }
        defer {
            reschedule(host)
            ready.yield(host)
        }
        guard case .closed(let until) = verdict else {
            lease(id)
            return .setAside(id)
        }
        postpone(id, until: until)
        hosts[host].moduleTurnAt = max(hosts[host].moduleTurnAt, until)
        // This host now looks idle, but more hosts would only add handshakes.
        if hasOneModule { workingSet.pauseGrowth(at: until) }
        if seenElsewhere { sentAway.append(table[id].payload) }
        return .wait(until: until)
    }

    /// A leased request waits until `instant` for its module's rate limit.
    mutating func awaitsTurn(_ id: RequestID, until instant: LoopInstant) {
        let host = table[id].host
        hosts[host].moduleTurnAt = max(hosts[host].moduleTurnAt, instant)
        reschedule(host)
    }

    /// Returns and clears `sentAway`.
    mutating func takeSentAway() -> [Payload] {
        defer { sentAway = [] }
        return sentAway
    }

    private mutating func nextRobots(at now: LoopInstant) -> FrontierAction? {
        while let host = robotsQueue.next(at: now) {
            if let id = hosts[host].nextOverBudget(at: now, table) {
                reschedule(host)
                lease(id)
                return .skip(id, .budget)
            }
            switch beginAtAddress(host) {
            case .begins: break
            case .lookup(let action):
                // The lookup takes a robots.txt slot, so that slow DNS cannot occupy all workers either.
                robotsQueue.began(host)
                hosts[host].address.holdsRobotsSlot = true
                return action
            case .waits: continue
            }
            let ticket = hosts[host].nextRobots(at: now, table)
            if ticket != nil {
                robotsQueue.began(host)
            } else if places != nil {
                hosts[host].address.keepPlace()
            }
            reschedule(host)
            if let ticket { return .fetchRobots(ticket) }
        }
        return nil
    }

    /// When `next` has work; nil if only an event can create any. Complexity: O(1).
    var readyAt: LoopInstant? {
        if holdsNewHosts, served.isEmpty { return ready.first?.at }
        if !served.isEmpty || lookups.isReady { return LoopInstant(nanoseconds: 0) }
        var earliest = lookups.isBackedUp ? nil : workingSet.readyAt(canFetchRobots: robotsQueue.hasRoom)
        if let page = ready.first?.at { earliest = min(earliest ?? page, page) }
        if let robots = robotsQueue.readyAt { earliest = min(earliest ?? robots, robots) }
        return earliest
    }

    // MARK: Hosts

    /// Blocks all fetches from the URL's host until `instant`, as for Retry-After.
    mutating func block(hostOf url: WebURL, until instant: LoopInstant, for reason: Bottleneck = .retryAfter)
    {
        let host = hostIndex(of: url)
        hosts[host].politeness.block(until: instant, for: reason)
        if reason == .retryAfter { hosts[host].hasSentRetryAfter = true }
        reschedule(host)
    }

    /// Queues a robots.txt fetch at the host of `ticket.url`.
    mutating func enqueue(_ ticket: RobotsTicket, notBefore: LoopInstant) {
        let host = hostIndex(of: ticket.url)
        hosts[host].enqueue(ticket, notBefore: notBefore)
        reschedule(host)
    }

    /// Records that a robots.txt request was sent at `now`.
    mutating func robotsRequestLeft(_ ticket: RobotsTicket, at now: LoopInstant) {
        let host = hostIndex(of: ticket.url)
        hosts[host].robotsLeft(ticket.home, at: now)
        reschedule(host)
    }

    /// Whether the URL's host has a delay.
    mutating func isPaced(hostOf url: WebURL) -> Bool { hosts[hostIndex(of: url)].politeness.isPaced }

    /// Ends a robots.txt fetch. `sentAt` is as in `fetchEnded`; `isUnsent` if the host was not contacted.
    mutating func robotsFetchEnded(_ ticket: RobotsTicket, sentAt: LoopInstant?, isUnsent: Bool = false) {
        robotsQueue.ended()
        let host = hostIndex(of: ticket.url)
        endAtAddress(host)
        hosts[host].robotsEnded(ticket.home, sentAt: sentAt, isUnsent: isUnsent)
        reschedule(host)
    }

    /// Takes the status of a robots.txt. Returns whether its request is repeated without counting.
    mutating func robotsResponded(_ response: SiteResponse, to ticket: RobotsTicket, at now: LoopInstant)
        -> Bool
    {
        let host = hostIndex(of: ticket.url)
        // A refresh that works does not show that failing pages do.
        if !response.isAnswer || hosts[host].trouble?.pages ?? 0 == 0 {
            sites.responded(response, host, &hosts[host], isNewPage: false, at: now)
        }
        reschedule(host)
        let tries = RequestTries(retries: ticket.retries, localRetries: ticket.localRetries)
        return sites.isGroupRefusal(response, from: &hosts[host], tries, at: now)
    }

    /// Notes a provisional failure of a robots.txt. Its retries end sooner than the default failure budget.
    mutating func robotsFailed(_ failure: FetchFailure, host: Int, startedAt: LoopInstant) {
        hosts[host].noteFailure(failure, startedAt: startedAt)
        if sites.hasPatience { sites.failureBudget?.failed(host) }
    }

    /// As `furtherRobotsRetry`, after a network error. By default, only an origin that has responded before
    /// gets one.
    mutating func robotsRetry(
        after failure: FetchFailure, _ ticket: RobotsTicket, startedAt: LoopInstant, at now: LoopInstant
    ) -> OriginRobotsMachine.Step? {
        let host = hostIndex(of: ticket.url)
        let isAwaited = ticket.hasFailedWithStatus || sites.hasPatience && !ticket.isRefresh
        guard failure.isRetryable, isAwaited else { return nil }
        sites.failed(host, &hosts[host], failure, startedAt, isNewPage: false)
        guard ticket.hasFailedWithStatus || sites.failureBudget?.keeps(hosts[host], at: now) == true else {
            return nil
        }
        return furtherRobotsRetry(ticket, at: now)
    }

    /// Another attempt for a robots.txt whose retries are used up, if the failure budget has one.
    mutating func furtherRobotsRetry(_ ticket: RobotsTicket, at now: LoopInstant) -> OriginRobotsMachine.Step?
    {
        let host = hostIndex(of: ticket.url)
        var next = ticket
        next.retries += 1
        return sites.failureBudget?.robotsRetryMs(afterRetries: ticket.retries, hosts[host], at: now).map {
            .fetch(next, afterMs: $0, blocksHost: false)
        }
    }

    /// Applies the outcome of the robots.txt at `home`. `freshMs` is the lifetime that its headers give it.
    mutating func robotsKnown(
        _ outcome: RobotsOutcome, of home: WebURL, freshMs: Int? = nil, ageMs: Int = 0, at now: LoopInstant
    ) {
        let host = hostIndex(of: home)
        if case .rules(let rules) = outcome, let delay = rules.crawlDelay {
            hosts[host].politeness.crawlDelay(ms: min(delay.millisecondsRoundedUp, limits.crawlDelayMaxMs))
        }
        hosts[host].robotsKnown(outcome, of: home, freshMs: freshMs, ageMs: ageMs, limits, at: now)
        reschedule(host)
    }

    // MARK: The end of a budget

    /// Refuses every request that was never started, now and from now on.
    ///
    /// Complexity: O(requests held).
    mutating func refuseUnstarted(_ reason: SkipReason) {
        admission.closedFor = reason
        for id in table.ids where !table[id].isLeased && table[id].starts == 0 {
            _ = settle(id)
            ledger.queued -= 1
            countSkip(reason)
        }
        for host in hosts.indices { reschedule(host) }
    }

    // MARK: Queries

    /// A queued or leased request.
    @inline(__always) func entry(_ id: RequestID) -> RequestEntry<Payload> { table[id] }

    /// The actual number of requests held, which must equal the ledger's `queued` + `leased`.
    var requestsHeld: Int { table.count + setAsideCount }

    // MARK: Helpers

    mutating func reschedule(_ host: Int) {
        let isHeld = hosts[host].address.isHeld || hosts[host].isLoading
        let isMember = workingSet.contains(host)
        let turnAt = hosts[host].address.turnAt ?? LoopInstant(nanoseconds: 0)
        let earliest = max(turnAt, hosts[host].groupTurnAt)
        let pageTurnAt = max(earliest, hosts[host].targetTurnAt, hosts[host].heldUntil)
        // A member may be waiting for a robots.txt that redirects to a host outside the working set.
        let mayFetchRobots = limits.obeysRobots && !isHeld && (isMember || !hosts[host].tickets.isEmpty)
        let (page, robots, wait) = hosts.inPlace(host) { machine in
            (
                isHeld || !isMember ? nil : machine.readyAt(table).map { max($0, pageTurnAt) },
                mayFetchRobots ? machine.robotsReadyAt(table).map { max($0, earliest) } : nil,
                isMember || machine.politeness.active > 0 ? machine.wait : nil
            )
        }
        ready.set(host, at: page)
        waits.set(host, wait, at: latest)
        workingSet.setDue(host, at: page, now: latest)
        if limits.obeysRobots { robotsQueue.want(host, at: robots) }
        // A host keeps its slot at the address only if it can use it now.
        guard hosts[host].address.hasPlace else { return }
        let isReady = [page, robotsQueue.hasRoom ? robots : nil].contains { at in
            at.map { $0 <= max(latest, turnAt) } ?? false
        }
        if !isReady, let next = hosts[host].address.passPlaceOn() { give(next) }
    }

    mutating func record(_ id: RequestID) -> QueueRecord {
        sequence += 1
        let entry = table[id]
        return QueueRecord(
            priority: entry.priority, depth: limits.ordersByDepth ? entry.depth : 0, sequence: sequence,
            id: id)
    }

    private mutating func lease(_ id: RequestID) {
        table[id].isLeased = true
        workingSet.leased(table[id].host)
        ledger.queued -= 1
        ledger.leased += 1
    }

    mutating func countSkip(_ reason: SkipReason) {
        ledger.filtered += 1
        skips[reason, default: 0] += 1
    }
}
