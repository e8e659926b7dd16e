// A host's errands for the robots.txt files of its origins.
// Pure: must not know a clock or a socket. How many errands run at a time is RobotsErrandMachine's.

import MocraFastPath

extension HostMachine {
    // MARK: Events

    mutating func enqueue(_ ticket: RobotsTicket, notBefore: LoopInstant) {
        tickets.append((ticket, notBefore))
    }

    /// The next robots.txt to fetch at `now`; nil when there is none yet.
    ///
    /// It keeps the host's delay like any request. Its place it keeps only until its request has left: how
    /// long the answer takes is nothing to the host's other origins.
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
            errandsHolding.append(ticket.home)
        } else {
            politeness.ended(sentAt: nil, hadLeft: false)
        }
        return ticket
    }

    /// The request for a robots.txt, or for a hop to the one at `home`, left.
    mutating func robotsLeft(_ home: WebURL, at now: LoopInstant) {
        guard let index = errandsHolding.firstIndex(of: home) else {
            return politeness.left(at: now, isFirst: false)
        }
        errandsHolding.remove(at: index)
        politeness.left(at: now, isFirst: true)
        politeness.ended(sentAt: nil, hadLeft: true)
    }

    /// The fetch is over; `sentAt` as for a page. `isSpared`: nobody was asked.
    mutating func robotsEnded(_ home: WebURL, sentAt: LoopInstant?, isSpared: Bool) {
        guard let index = errandsHolding.firstIndex(of: home) else {
            // A host without a delay is not told when the request leaves, but the file may set a Crawl-delay.
            if let sentAt, !isSpared { politeness.left(at: sentAt, isFirst: false) }
            return
        }
        errandsHolding.remove(at: index)
        if isSpared { politeness.spared() } else { politeness.ended(sentAt: sentAt, hadLeft: false) }
    }

    mutating func robotsKnown(
        _ outcome: RobotsOutcome, of home: WebURL, freshMs: Int?, ageMs: Int, _ limits: FrontierLimits,
        at now: LoopInstant
    ) {
        let index = originIndex(of: home, obeysRobots: true)
        let ruling = origins[index].robotsMemory.settle(
            outcome, freshMs: freshMs, ageMs: ageMs, ttlMs: limits.robotsTtlMs,
            failureTtlMs: FrontierLimits.robotsFailureTtlMs, at: now)
        // Long enough for a page behind the errands of all origins: where the host's delay is longer than a
        // robots.txt may be kept, it would be asked for nothing else for ever.
        let turnsMs = politeness.distanceMs * (origins.count + 1)
        let until = max(ruling.until, max(now, politeness.nextStart).advanced(byMs: turnsMs))
        origins[index].robots = .known(ruling.outcome, until: until)
        origins[index].isFailureTold = false
    }

    /// Takes out a URL that waits for a robots.txt for nothing, since the host's budget is used up.
    mutating func nextOverBudget<Payload>(at now: LoopInstant, _ table: RequestTable<Payload>) -> RequestID? {
        guard budget.isLimited, budget.isUsed(at: now), let index = bestOriginWithoutRobots(table),
            let first = firstRecord(ofOrigin: index, table), table[first.id].starts == 0
        else { return nil }
        _ = origins[index].queue.removeFirst()
        return first.id
    }

    /// The host has to wait for others at its address. Rules that hold now hold for the next URL as well,
    /// however long that takes: else such a host might ask for nothing but them.
    mutating func keepRules(at now: LoopInstant) {
        for index in origins.indices {
            guard case .known(_, let until) = origins[index].robots, now < until else { continue }
            origins[index].robotsServeUntil = now.advanced(byMs: RobotsMemory.freshMsMax)
        }
    }

    /// Nobody wants the host's own rules any more. Errands for other hosts, whose rules are here, go on: what
    /// waits for these would wait for ever.
    mutating func forgetRobots() {
        let homes = tickets.map(\.ticket.home).filter { $0.host == name }
        tickets.removeAll { $0.ticket.home.host == name }
        for index in origins.indices where homes.contains(where: { $0.origin == origins[index].origin }) {
            if case .fetching = origins[index].robots { origins[index].robots = .unknown }
        }
    }

    // MARK: Queries

    /// The earliest moment at which `nextRobots` may have a ticket; nil when only an event can bring one.
    mutating func robotsReadyAt<Payload>(_ table: RequestTable<Payload>) -> LoopInstant? {
        guard !politeness.isFull else { return nil }
        var earliest = tickets.map(\.notBefore).min()
        if bestOriginWithoutRobots(table) != nil { earliest = LoopInstant(nanoseconds: 0) }
        return earliest.map { max($0, politeness.nextStart) }
    }

    /// The origin whose first URL goes before those of the others, among origins that lack a robots.txt.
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
