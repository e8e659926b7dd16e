// Moves hosts and their queued URLs between the store and memory, in a persistent run.

import MocraFastPath

extension CrawlLane {
    // MARK: Queries to the store

    /// Lets hosts leave and enter memory. Called after every event. Complexity: O(1) if none does.
    func pageHosts() {
        guard context.durable != nil, !isStopping else { return }
        for host in frontier.workingSet.finished { unload(host) }
        while frontier.hasExcessHosts, let host = frontier.evictHost(at: .now()) { forget(host) }
        let readings = windows.promote(standby: frontier.workingSet.waitingCount)
        if let scan = windows.scan() { query.scan = scan }
        frontier.workingSet.hasHostsOnDisk = windows.hasWaitingHosts
        read(readings)
    }

    /// Sends readings to the store, with whatever else is due. One query is in flight at a time, because each
    /// ends the writer's batch.
    func read(_ readings: [FrontierWindowMachine.Reading]) {
        if !readings.isEmpty { query.readings += readings }
        guard !isQuerying, !query.isEmpty || !frontier.hostsToLoad.isEmpty else { return }
        swap(&query.hosts, &frontier.hostsToLoad)
        isQuerying = true
        context.durable?.read(query, for: index)
        query = FrontierStore.Query()
    }

    /// Takes rows from the store. They count as outstanding already.
    func take(_ delivery: DurableRun.Delivery) {
        switch delivery {
        case .queued(let queued):
            for queued in queued {
                // One that moved may be settled by now.
                guard queued.isMoved ? windows.holds(queued.key) : windows.found(queued.key) else { continue }
                if queued.isMoved { restore(queued) } else { load(queued) }
            }
        case .result(let result):
            for (name, row) in result.hosts { remember(name, row) }
            for rows in result.rows {
                let isNew = windows.read(rows.queued.map(\.key), host: rows.host, next: rows.next)
                for (queued, isNew) in zip(rows.queued, isNew) where isNew { load(queued) }
                read(windows.more(rows.host))
            }
            if let page = result.page { windows.scanned(page.hosts, next: page.next) }
            isQuerying = false
        }
    }

    // MARK: URLs

    private func load(_ queued: FrontierStore.Queued) {
        if setAsideRows.contains(queued.key.sequence) {
            read(windows.settled(queued.key))
        } else if context.errorWatch.isHeld(queued.module) {
            left(queued.candidate.payload)
        } else {
            restore(queued)
        }
    }

    private func restore(_ queued: FrontierStore.Queued) {
        var notBefore = queued.notBefore.flatMap(Self.loopInstant)
        // A clock that was set back must not delay a retry for longer than a server may ask.
        if queued.tries != RequestTries() {
            notBefore = notBefore.map { min($0, LoopInstant.now().advanced(byMs: RetryAfter.waitMsMax)) }
        }
        var candidate = queued.candidate
        candidate.obeysRobots = context.obeysRobots(candidate.payload.moduleIndex)
        frontier.restore(candidate, tries: queued.tries, notBefore: notBefore)
        if notBefore != nil, queued.tries == RequestTries() { read(windows.waits(queued.key)) }
    }

    /// Leaves a leased page of a suspended module in the store.
    func setAside(_ id: RequestID) {
        let pending = frontier.entry(id).payload
        frontier.setAside(id)
        left(pending)
    }

    /// Leaves all queued pages of suspended modules, so that the run does not wait for their hosts.
    func setAsideHeld() {
        for pending in frontier.setAside(where: { context.errorWatch.isHeld($0.moduleIndex) }) {
            left(pending)
        }
        pump()
    }

    func left(_ pending: PendingRequest) {
        if let place = pending.place {
            // Its row stays, and may be read again.
            setAsideRows.insert(place.key.sequence)
            forget(pending)
        }
        context.coordinator.removeOutstanding(1)
    }

    /// URLs that wait for their module's rate limit make room for those that could be fetched.
    func noteSentAway() {
        for pending in frontier.takeSentAway() {
            if let place = pending.place, windows.holds(place.key) { read(windows.waits(place.key)) }
        }
    }

    /// A request is settled, so more of its host's may be loaded.
    func forget(_ pending: PendingRequest) {
        guard let place = pending.place else { preconditionFailure("a request without a place in the store") }
        read(windows.settled(place.key))
    }

    // MARK: Hosts

    /// Drops the queued URLs of a host whose visit is over, unless more of them are being read.
    private func unload(_ host: Int) {
        let key = context.keyLayout.hostKey(frontier.hosts[host].name[...])
        guard !windows.isReading(key) else { return }
        let requests = frontier.unload(host)
        if !refusals.isEmpty { for request in requests { refusals[request.id] = nil } }
        windows.unload(key, requests.compactMap { $0.payload.place?.key })
    }

    /// Persists what the next visit of an evicted host must know, and drops the rest.
    private func forget(_ host: EvictedHost) {
        if host.blockedUntil != nil || host.penaltyMs != hostNotes[host.name]?.penaltyMs ?? 0 {
            noteHost(host.name) { row in
                row.penaltyMs = host.penaltyMs
                guard let until = host.blockedUntil else { return }
                // Both conversions between the clocks round down.
                let waitMs = Int64(LoopInstant.now().milliseconds(to: until)) + 3
                row.blockedUntil = WallClockInstant(
                    milliseconds: WallClockInstant.now().milliseconds + waitMs)
            }
        }
        if hostNotes.removeValue(forKey: host.name) != nil { frontier.hasStoredHosts = true }
        forbidden[host.index] = nil
        hostTimings.evict(host.index, named: host.name)
    }

    /// Takes a host's row of the table `hosts`, or its absence.
    private func remember(_ name: String, _ stored: StoredHost?) {
        let (moment, instant) = (WallClockInstant.now(), LoopInstant.now())
        var row = stored ?? StoredHost()
        let waitMs = row.blockedUntil.map { $0.milliseconds - moment.milliseconds } ?? 0
        // A clock that was set back must not block a host for longer than a server may ask.
        let blockMs = min(max(0, Int(waitMs)), RetryAfter.waitMsMax)
        if waitMs > Int64(blockMs) {
            row.blockedUntil = WallClockInstant(milliseconds: moment.milliseconds + Int64(blockMs))
        }
        var blockedUntil = instant.advanced(byMs: blockMs)
        if let restartedAt = context.restartedAt {
            blockedUntil = max(blockedUntil, restartedAt.advanced(byMs: max(row.crawlDelayMs, row.penaltyMs)))
        }
        frontier.remember(name[...], row, blockedUntil: blockedUntil)
        // A login or a robots.txt that was in flight may have added to the row while it was being read.
        if let early = hostNotes[name] {
            row.blockedUntil = [row.blockedUntil, early.blockedUntil].compactMap(\.self).max()
            row.crawlDelayMs = max(row.crawlDelayMs, early.crawlDelayMs)
        }
        hostNotes[name] = stored
        if row != stored ?? StoredHost() { noteHost(name) { $0 = row } }
    }
}
