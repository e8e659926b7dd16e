// Schedules the robots.txt fetches of a host's origins. `RobotsQueueMachine` limits their concurrency.

import HeapModule
import MocraFastPath

extension HostMachine {
    // MARK: Events

    mutating func enqueue(_ ticket: RobotsTicket, notBefore: LoopInstant) {
        tickets.append((ticket, notBefore))
    }

    /// The next robots.txt to fetch at `now`, or nil if none is due.
    ///
    /// The fetch obeys the host's delay. It holds a slot of the host only until its request is sent, so that
    /// a slow response does not block the host's other origins.
    mutating func nextRobots<Payload>(at now: LoopInstant, _ table: RequestTable<Payload>) -> RobotsTicket? {
        guard politeness.allowsStart(at: now) else { return nil }
        let ticket: RobotsTicket
        if let due = tickets.firstIndex(where: { $0.notBefore <= now }) {
            ticket = tickets.remove(at: due).ticket
        } else if let index = bestOriginWithoutRobots(table) {
            origins[index].robots = .fetching
            ticket = RobotsTicket(
                origin: origins[index].origin, isRefresh: origins[index].robotsMemory.known != nil)
        } else {
            return nil
        }
        politeness.started(at: now)
        if politeness.isPaced {
            unsentRobots.append(ticket.home)
        } else {
            politeness.ended(sentAt: nil, hadLeft: false)
        }
        return ticket
    }

    /// Records that a request was sent for the robots.txt at `home`, or for one of its redirects.
    mutating func robotsLeft(_ home: WebURL, at now: LoopInstant) {
        guard let index = unsentRobots.firstIndex(of: home) else {
            return politeness.left(at: now, isFirst: false)
        }
        unsentRobots.remove(at: index)
        politeness.left(at: now, isFirst: true)
        politeness.ended(sentAt: nil, hadLeft: true)
    }

    /// Ends a robots.txt fetch. The parameters are those of `FrontierMachine.robotsFetchEnded`.
    mutating func robotsEnded(_ home: WebURL, sentAt: LoopInstant?, isUnsent: Bool) {
        guard let index = unsentRobots.firstIndex(of: home) else {
            // A host without a delay is not told when the request leaves, but the file may set a Crawl-delay.
            if let sentAt, !isUnsent { politeness.left(at: sentAt, isFirst: false) }
            return
        }
        unsentRobots.remove(at: index)
        if isUnsent { politeness.spared() } else { politeness.ended(sentAt: sentAt, hadLeft: false) }
    }

    mutating func robotsKnown(
        _ outcome: RobotsOutcome, of home: WebURL, freshMs: Int?, ageMs: Int, _ limits: FrontierLimits,
        at now: LoopInstant
    ) {
        let index = originIndex(of: home, obeysRobots: true)
        let ruling = origins[index].robotsMemory.settle(
            outcome, freshMs: freshMs, ageMs: ageMs, ttlMs: limits.robotsTtlMs,
            failureTtlMs: FrontierLimits.robotsFailureTtlMs, at: now)
        // The rules must last until a page can follow the robots.txt fetches of all origins. Otherwise a host
        // whose delay exceeds their lifetime would only ever fetch robots.txt.
        let turnsMs = politeness.distanceMs * (origins.count + 1)
        let until = max(ruling.until, max(now, politeness.nextStart).advanced(byMs: turnsMs))
        origins[index].robots = .known(ruling.outcome, until: until)
        origins[index].isFailureTold = false
    }

    /// If the host's budget is exhausted, dequeues a URL that would wait for robots.txt in vain.
    mutating func nextOverBudget<Payload>(at now: LoopInstant, _ table: RequestTable<Payload>) -> RequestID? {
        guard budget.isLimited, let index = bestOriginWithoutRobots(table), !budget.allowsRobots(at: now),
            let first = firstRecord(ofOrigin: index, table), table[first.id].starts == 0
        else { return nil }
        _ = origins[index].queue.popMin()
        return first.id
    }

    /// Called when the host must wait at its address. Keeps valid rules usable for the next URL even if they
    /// expire meanwhile; otherwise the host might only ever refetch robots.txt.
    mutating func keepRules(at now: LoopInstant) {
        for index in origins.indices {
            guard case .known(_, let until) = origins[index].robots, now < until else { continue }
            origins[index].robotsServeUntil = now.advanced(byMs: RobotsMemory.freshMsMax)
        }
    }

    /// Cancels the host's own queued robots.txt fetches. Those that other hosts have redirected here stay,
    /// because their URLs would otherwise wait forever.
    mutating func forgetRobots() {
        let homes = tickets.map(\.ticket.home).filter { $0.host == name }
        tickets.removeAll { $0.ticket.home.host == name }
        for index in origins.indices where homes.contains(where: { $0.origin == origins[index].origin }) {
            if case .fetching = origins[index].robots { origins[index].robots = .unknown }
        }
    }

    // MARK: Queries

    /// The earliest time at which `nextRobots` may return a ticket; nil if that depends on an event.
    mutating func robotsReadyAt<Payload>(_ table: RequestTable<Payload>) -> LoopInstant? {
        guard !politeness.isFull else { return nil }
        var earliest = tickets.map(\.notBefore).min()
        if bestOriginWithoutRobots(table) != nil { earliest = LoopInstant(nanoseconds: 0) }
        return earliest.map { max($0, politeness.nextStart) }
    }

    /// Among the origins that need their robots.txt fetched, the one whose next URL sorts first.
    private mutating func bestOriginWithoutRobots<Payload>(_ table: RequestTable<Payload>) -> Int? {
        guard !politeness.isLost, !isDropped else { return nil }
        var best: (index: Int, record: QueueRecord)?
        for index in origins.indices {
            guard origins[index].obeysRobots, case .unknown = origins[index].robots,
                let first = firstRecord(ofOrigin: index, table)
            else { continue }
            if let known = best, known.record < first { continue }
            best = (index, first)
        }
        return best?.index
    }
}
