import MocraFastPath

/// Moves queued URLs between the store and a lane's frontier, as `FrontierWindowMachine` decides.
struct FrontierPager {
    /// A host with a shorter pause keeps its rank, and waits in memory if its turn comes first.
    private static let pauseMsMin: Int = 10_000

    /// Nil until the lane has needed them.
    private(set) var holds: HoldRules?
    private let durable: DurableRun
    private let lane: Int
    private let layout: KeyLayout
    /// Takes `setAsideRows` out of the run's outstanding work.
    private let setAsideWork: WorkGauge
    private let errorWatch: ErrorWatch
    private let politeness: RunPoliteness
    private let ownership: RequestOwnership
    private let filter: URLFilter
    private let exclusions: CandidateBuilder
    /// Whether the queue may have URLs from other URL patterns, even if its job does not change.
    private let hasUncheckedURLs: Bool
    private var windows: FrontierWindowMachine
    /// What to read next, once no query is in flight.
    private var query = FrontierReader.Query()
    private var isQuerying = false
    /// Hosts whose hold is not written yet. URLs that were committed before it must stay on disk.
    private var holding: Set<UInt64> = []
    /// By host, the key sequences of suspended modules' rows.
    private var setAsideRows: [UInt64: Set<UInt64>] = [:]

    init(_ durable: DurableRun, lane: Int, _ context: RunContext) {
        self.durable = durable
        self.lane = lane
        layout = durable.frontier.layout
        setAsideWork = WorkGauge(context.coordinator)
        errorWatch = context.errorWatch
        politeness = context.politeness
        ownership = context.urlRules.ownership
        filter = context.plan.filter
        exclusions = CandidateBuilder(context, filtersOnlyLane: nil)
        hasUncheckedURLs = context.politeness.restartedAt != nil && !filter.isEmpty || filter.hasLists
        windows = FrontierWindowMachine(
            budget: context.limits.bufferedURLsMax, laneCount: context.limits.laneCount)
    }

    // MARK: Events from the store

    /// The store has queued URLs from an earlier process.
    ///
    /// - Parameter hosts: The next `refill` reads these before any others.
    mutating func resume(with hosts: [String]) {
        windows.resume()
        query.readings += windows.begin(with: hosts.map { layout.hostKey($0[...]) })
    }

    /// Loads the URLs that a commit has queued or found a shorter path to, if their host's window takes them.
    mutating func committed(_ rows: [QueuedURL], _ frontier: inout LaneFrontier) {
        // Once a window is full, it takes no later key.
        var refused: FrontierKey?
        for index in rows.indices {
            let key = rows[index].key
            if rows[index].hold != nil || !holding.isEmpty && holding.contains(key.host) { continue }
            if rows[index].isMoved {
                // It may be settled by now.
                if windows.holds(key) { restore(rows[index], &frontier) }
            } else if rows[index].isUrgent || rows[index].isRedirect {
                let mayWait = rows[index].mayWait
                if rows[index].isUrgent ? windows.foundUrgent(key, mayWait: mayWait) : windows.found(key) {
                    load(rows[index], &frontier)
                } else if rows[index].isRedirect {
                    query.readings += windows.expediteIfRoom(key.host)
                }
            } else if let refused, refused.host == key.host, refused < key {
                continue
            } else {
                var row = rows[index]
                repeat {
                    guard windows.found(row.key) else {
                        refused = row.key
                        break
                    }
                    load(row, &frontier)
                } while row.advance()
            }
        }
    }

    /// Loads the rows that the query in flight has returned, and allows the next query.
    mutating func loaded(_ result: FrontierReader.QueryResult, _ frontier: inout LaneFrontier) {
        for rows in result.rows {
            let isNew = windows.read(rows.queued.map(\.key), host: rows.host, next: rows.next)
            for (row, isNew) in zip(rows.queued, isNew) where isNew { load(row, &frontier) }
            read(windows.more(rows.host), &frontier)
        }
        if let page = result.page {
            windows.scanned(page.hosts, misplaced: page.misplaced, hasMore: page.hasMore)
        }
        isQuerying = false
    }

    mutating func stored(_ urls: StoredURLs, _ frontier: inout LaneFrontier) {
        if urls.hasSmallHosts { windows.resume([]) }
        committed(urls.shortened, &frontier)
        read(urls.firstKeys.flatMap { windows.stored(from: $0) }, &frontier)
    }

    mutating func held(_ hosts: [UInt64]) { holding.subtract(hosts) }

    mutating func released(_ hosts: [UInt64]) { windows.resume(hosts) }

    // MARK: Events from the lane

    /// A block or a budget has refused a request, which has left memory. Its row stays.
    mutating func refuse(_ pending: PendingRequest, _ refusal: HostRefusal, _ frontier: inout LaneFrontier) {
        guard let place = pending.place else { preconditionFailure("a request without a place in the store") }
        read(windows.refuse(place.key, refusal), &frontier)
    }

    /// Applies changed blocks or budgets.
    mutating func setHolds(_ rules: HoldRules, _ frontier: inout LaneFrontier) {
        holds = rules
        read(windows.withdrawRefusals(), &frontier)
    }

    mutating func setBudget(_ urls: Int) { windows.budget = urls }

    /// Loads waiting hosts if the working set has capacity for them.
    mutating func refill(_ frontier: inout LaneFrontier) {
        let readings = windows.promote(standby: frontier.workingSet.waitingCount)
        let (left, count) = windows.scan()
        if !left.isEmpty { HostChanges(durable: durable, lane: lane).putBack(left) }
        if let count { query.scan = count }
        frontier.workingSet.hasHostsOnDisk = windows.isOverfull
        read(readings, &frontier)
    }

    /// Drops the queued URLs of a host whose visit is over, unless more of them are being read.
    mutating func unload(_ host: Int, _ frontier: inout LaneFrontier) {
        let key = layout.hostKey(frontier.hosts[host].name[...])
        guard !windows.isReading(key) else { return }
        let requests = frontier.unload(host)
        let pauseMs = LoopInstant.now().milliseconds(to: frontier.hosts[host].politeness.nextStart)
        windows.unload(
            key, requests.compactMap { $0.payload.place?.key },
            pauseMs: pauseMs < Self.pauseMsMin ? 0 : pauseMs)
    }

    /// A request has left memory, so more of its host's URLs may be loaded.
    mutating func settled(_ pending: PendingRequest, _ frontier: inout LaneFrontier) {
        guard let place = pending.place else { preconditionFailure("a request without a place in the store") }
        read(windows.settled(place.key), &frontier)
    }

    /// A suspended module's request has left memory. Its row stays, and may be read again.
    mutating func setAside(_ pending: PendingRequest, _ frontier: inout LaneFrontier) {
        guard let place = pending.place else { return }
        setAsideRows[place.key.host, default: []].insert(place.key.sequence)
        read(windows.settled(place.key), &frontier)
        setAsideWork.change(by: -1)
    }

    /// Frees the window capacity of URLs that wait for their module's rate limit, so that others can be
    /// loaded.
    mutating func requestsPostponed(_ frontier: inout LaneFrontier) {
        for pending in frontier.takeSentAway() {
            if let place = pending.place, windows.holds(place.key) {
                read(windows.waits(place.key), &frontier)
            }
        }
    }

    mutating func expedite(host: String, _ frontier: inout LaneFrontier) {
        read(windows.expedite(layout.hostKey(host[...])), &frontier)
        guard let index = frontier.hosts.indicesByName[host[...]],
            let first = frontier.firstPayload(ofHost: index)?.place?.key
        else { return }
        read(windows.overtake(first), &frontier)
    }

    func hasStoredURLs(host: String) -> Bool { windows.hasMore(layout.hostKey(host[...])) }

    // MARK: Helpers

    /// Sends readings to the store, with whatever else is due. One query is in flight at a time, because each
    /// ends the writer's batch.
    private mutating func read(_ readings: [FrontierWindowMachine.Reading], _ frontier: inout LaneFrontier) {
        if !windows.refused.isEmpty, let holds {
            let refused = exchange(&windows.refused, with: [])
            for (host, _) in refused {
                holding.insert(host)
                // The hold subtracts all of the host's rows, and its release adds them all again.
                setAsideWork.change(by: setAsideRows.removeValue(forKey: host)?.count ?? 0)
            }
            HostChanges(durable: durable, lane: lane).hold(refused, under: holds)
        }
        if !readings.isEmpty { query.readings += readings }
        guard !isQuerying, !query.isEmpty || !frontier.hosts.namesToLoad.isEmpty else { return }
        query.hosts = frontier.takeNamesToLoad()
        query.countsPages = frontier.limits.maxPagesPerHost != nil && politeness.restartedAt != nil
        isQuerying = true
        durable.read(query, for: lane)
        query = FrontierReader.Query()
    }

    private mutating func load(_ row: QueuedURL, _ frontier: inout LaneFrontier) {
        if !setAsideRows.isEmpty, setAsideRows[row.key.host]?.contains(row.key.sequence) == true {
            read(windows.settled(row.key), &frontier)
        } else if errorWatch.isHeld(row.module) {
            setAside(row.candidate.payload, &frontier)
        } else {
            restore(row, &frontier)
        }
    }

    private mutating func restore(_ row: QueuedURL, _ frontier: inout LaneFrontier) {
        var notBefore = row.notBefore?.futureLoopInstant
        // A clock that was set back must not delay a retry for longer than a server may ask.
        if row.tries != RequestTries() {
            notBefore = notBefore.map { min($0, LoopInstant.now().advanced(byMs: RetryAfter.waitMsMax)) }
        }
        var candidate = row.candidate
        candidate.isExcluded =
            (hasUncheckedURLs || filter.isReplaced)
            && exclusions.isExcluded(candidate.payload, depth: candidate.depth)
        // An excluded URL must not cause a request for robots.txt either.
        candidate.obeysRobots = !candidate.isExcluded && politeness.obeysRobots(candidate.payload)
        candidate.isRedirect = candidate.payload.isRedirect
        candidate.sessionUse = ownership.sessionUse(of: candidate.payload)
        frontier.restore(candidate, tries: row.tries, notBefore: notBefore)
        if notBefore != nil, row.tries == RequestTries() { read(windows.waits(row.key), &frontier) }
    }
}
