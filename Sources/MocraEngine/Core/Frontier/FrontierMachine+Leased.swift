// The events between a request's lease and its settlement.

import MocraFastPath

extension FrontierMachine {
    /// Records that a fetch sent its request at `now`, for the first time or again on another connection.
    mutating func requestLeft(_ id: RequestID, at now: LoopInstant) {
        guard table.contains(id), table[id].startedAt != nil else { return }
        let host = table[id].host
        hosts[host].politeness.left(at: now, isFirst: !table[id].hasLeft)
        table[id].hasLeft = true
        reschedule(host)
    }

    /// Whether a fetch that has waited may still send its request. Another may have got Retry-After
    /// meanwhile.
    func maySend(_ id: RequestID, at now: LoopInstant) -> Bool {
        table.contains(id) && !hosts[table[id].host].politeness.isBlocked(at: now)
    }

    /// Whether the request's host has a delay, and therefore needs `requestLeft`.
    func isPaced(_ id: RequestID) -> Bool { hosts[table[id].host].politeness.isPaced }

    /// Ends the fetch of `id`, and frees its slot at the host.
    ///
    /// - Parameters:
    ///   - sentAt: The latest time at which its request may have been sent. Nil if none was sent after the
    ///     start.
    ///   - report: What the fetch showed about the host, if anything.
    /// - Returns: The length of the host's pause, if one begins.
    @discardableResult
    mutating func fetchEnded(_ id: RequestID, sentAt: LoopInstant?, _ report: HostReport? = nil) -> Int? {
        guard let startedAt = table[id].startedAt else {
            preconditionFailure("no fetch runs for this request")
        }
        table[id].startedAt = nil
        let host = table[id].host
        var sentAt = sentAt
        // `requestLeft` has reported every departure, and the host has had the whole timeout since the last.
        if table[id].hasLeft, case .timedOut? = report?.sign { sentAt = nil }
        hosts[host].politeness.ended(sentAt: sentAt, hadLeft: table[id].hasLeft)
        var pauseMs: Int?
        if let report {
            let isFirst = table[id].starts == 1
            if let failure = report.failure {
                if case .overloaded = report.sign { hosts[host].hasResponded = true }
                sites.failed(host, &hosts[host], failure, startedAt, isNewPage: isFirst)
            }
            pauseMs = sites.heard(report, &hosts[host], startedAt: startedAt, isFirst: isFirst)
            hosts[host].budget.received(bytes: report.bytes)
            if limits.failsHostsEarly { hosts[host].countTimeout(report) }
        }
        table[id].hasLeft = false
        endAtAddress(host)
        reschedule(host)
        return pauseMs
    }

    /// As `SiteMachine.amend`.
    mutating func amend(
        _ step: ResponseClassifier.Step, of id: RequestID, after response: SiteResponse, at now: LoopInstant
    ) -> ResponseClassifier.Step {
        let host = table[id].host
        let wasFailing = hosts[host].trouble != nil
        defer { if wasFailing != (hosts[host].trouble != nil) { reschedule(host) } }
        return sites.amend(step, of: table[id], &hosts[host], after: response, at: now)
    }

    /// As `SiteMachine.retry`.
    func planRetry(of id: RequestID, afterMs waitMs: Int, at now: LoopInstant)
        -> (afterMs: Int, cause: RetryCause)
    {
        sites.retry(afterMs: waitMs, retries: table[id].retries, hosts[table[id].host], at: now)
    }

    /// As `fetchEnded`, for a page that was served without contacting its host. No delay follows.
    mutating func spared(_ id: RequestID) {
        // A downloader may report both a sent request and a spared host.
        guard !table[id].hasLeft else {
            fetchEnded(id, sentAt: nil)
            return
        }
        precondition(table[id].startedAt != nil, "no fetch runs for this request")
        table[id].startedAt = nil
        let host = table[id].host
        hosts[host].politeness.spared()
        endAtAddress(host)
        reschedule(host)
    }

    /// Settles a leased request as done.
    mutating func finish(_ id: RequestID) {
        _ = settleLeased(id)
        ledger.done += 1
    }

    /// Settles a leased request as dead-lettered.
    mutating func bury(_ id: RequestID) {
        _ = settleLeased(id)
        ledger.dead += 1
    }

    /// Settles a leased request as filtered.
    mutating func refuse(_ id: RequestID, _ reason: SkipReason) {
        _ = settleLeased(id)
        countSkip(reason)
    }

    /// Queues a leased request for another attempt, and counts the retry.
    mutating func retry(_ id: RequestID, notBefore: LoopInstant, after cause: RetryCause = .target) {
        switch cause {
        case .target: table[id].retries += 1
        case .machine: table[id].localRetries += 1
        case .module: table[id].moduleRetries += 1
        }
        unlease(id)
        postpone(id, until: notBefore)
        reschedule(table[id].host)
    }

    /// Queues a request for later. No other may overtake one that continues a session.
    mutating func postpone(_ id: RequestID, until instant: LoopInstant) {
        let entry = table[id]
        hosts[entry.host].enqueue(record(id), origin: entry.origin, notBefore: instant)
        if entry.sessionUse == .continuation { hosts[entry.host].politeness.block(until: instant) }
    }

    /// Records a URL as done without counting it, unless it is known.
    mutating func markSeen(_ identity: URLFingerprint) {
        if seen[identity] == nil { seen[identity] = Seen.settled }
    }

    /// Makes every URL new again, in a frontier that has no requests.
    mutating func forgetSeen() {
        precondition(table.count == 0, "the seen set refers to queued requests")
        seen.removeAll(keepingCapacity: true)
    }

    /// Queues a leased request again as if it had not been leased, at once or for `instant`.
    mutating func putBack(_ id: RequestID, until instant: LoopInstant? = nil) {
        unlease(id)
        if let instant {
            postpone(id, until: instant)
        } else {
            let entry = table[id]
            hosts[entry.host].enqueue(record(id), origin: entry.origin)
        }
        reschedule(table[id].host)
    }

    /// Undoes the first start of a request that `next` has just returned. It stays leased.
    mutating func undoFirstStart(_ id: RequestID) {
        spared(id)
        hosts[table[id].host].budget.takeBack()
        table[id].starts = 0
    }

    /// Drops a leased request from memory before its fetch. It stays queued for a later process.
    mutating func setAside(_ id: RequestID) {
        unlease(id)
        leave(id)
    }

    /// Sets aside all queued requests that match `isMeant`, due or not. Returns their payloads.
    ///
    /// Complexity: O(requests held).
    mutating func setAside(where isMeant: (Payload) -> Bool) -> [Payload] {
        var found: [Payload] = []
        for id in table.ids where !table[id].isLeased && isMeant(table[id].payload) {
            found.append(table[id].payload)
            leave(id)
        }
        if !found.isEmpty { for host in hosts.indices { reschedule(host) } }
        return found
    }

    /// Drops an unleased request from memory. It still counts as queued, here or in the store.
    mutating func leave(_ id: RequestID) {
        let entry = remove(id)
        if seenElsewhere {
            // The store keeps the request, and its ledger counts it.
            if let identity = entry.identity { seen[identity] = nil }
            ledger.queued -= 1
            ledger.discovered -= 1
        } else {
            if let identity = entry.identity { seen[identity] = Seen.settled }
            setAsideCount += 1
        }
    }

    private mutating func unlease(_ id: RequestID) {
        precondition(
            table[id].isLeased && table[id].startedAt == nil, "a request was put back while it is fetched")
        table[id].isLeased = false
        releaseSession(id)
        workingSet.released(table[id].host)
        ledger.leased -= 1
        ledger.queued += 1
    }

    private mutating func settleLeased(_ id: RequestID) -> RequestEntry<Payload> {
        precondition(
            table[id].isLeased && table[id].startedAt == nil, "a request was settled while it is fetched")
        ledger.leased -= 1
        releaseSession(id)
        return settle(id)
    }

    private mutating func releaseSession(_ id: RequestID) {
        guard table[id].holdsSession else { return }
        let host = table[id].host
        (table[id].holdsSession, hosts[host].session.isTaken) = (false, false)
        reschedule(host)
    }

    /// Removes a request from `table`, and marks it as settled unless a store holds the seen set.
    mutating func settle(_ id: RequestID) -> RequestEntry<Payload> {
        let entry = remove(id)
        if let identity = entry.identity { seen[identity] = seenElsewhere ? nil : Seen.settled }
        return entry
    }

    /// The one place that takes a request out of `table`.
    mutating func remove(_ id: RequestID) -> RequestEntry<Payload> {
        let entry = table.remove(id)
        workingSet.removed(from: entry.host, wasLeased: entry.isLeased, at: latest)
        cacheIfIdle(entry.host)
        return entry
    }
}
