// The queries and commands that the engine and operators send to a running lane.

import MocraFastPath

extension CrawlLane {
    /// The lane's part of the run's progress. Complexity: O(hosts).
    func report() -> RunProgress {
        var progress = statistics.progress(frontier, context)
        if !isStopping { progress.nextMs = frontier.readyAt.map { LoopInstant.now().milliseconds(to: $0) } }
        progress.trouble = frontier.nextTrouble ?? progress.trouble
        progress.outage = reachability.outage
        progress.bottlenecks = bottlenecks.samples
        return progress
    }

    /// Whether the ledger balances, and agrees with what the frontier holds.
    func isLedgerRight() -> Bool {
        let ledger = frontier.ledger
        return ledger.isBalanced && ledger.queued + ledger.leased == frontier.requestsHeld
            && frontier.skips.values.reduce(0, +) == ledger.filtered
    }

    /// The hosts that match a query. Complexity: O(hosts), or O(1) for a name.
    func hosts(_ query: HostQuery) -> [HostSnapshot] {
        if let name = query.name {
            return frontier.hosts.indicesByName[name[...]].map { [look(at: $0)] } ?? []
        }
        var looks: [HostSnapshot] = []
        for index in frontier.hosts.indicesByName.values {
            looks.append(look(at: index))
            // Trimming as it goes bounds the memory, however many hosts there are.
            if looks.count > query.limit * 4 + 64 { looks = query.rank.first(query.limit, of: looks) }
        }
        return query.rank.first(query.limit, of: looks)
    }

    private func look(at index: Int) -> HostSnapshot {
        let now = LoopInstant.now()
        var look = frontier.hosts.look(at: index, now)
        look.hasMore = store?.queue.pager.hasStoredURLs(host: look.host) ?? false
        let fetches = statistics.hostTimings[index]
        look.fetches = fetches.count
        look.meanMs = fetches.meanMs
        look.maxMs = fetches.maxMs
        if look.queued > 0 || look.hasMore {
            look.ageMs = (fetches.answeredAt ?? statistics.startedAt).milliseconds(to: now)
        }
        return look
    }

    /// Refuses every queued URL, now and from now on.
    func dropAllHosts() {
        frontier.hosts.rules.dropsAll = true
        frontier.applyRules()
        if !peers.isEmpty { pump() }
    }

    /// Returns the pages that the run's scope and limits allow.
    func admissible(_ pages: [(page: PendingRequest, depth: Int)]) -> [FrontierStore.Found] {
        let builder = CandidateBuilder(context, filtersOnlyLane: nil)
        return frontier.admission.withRefusals(pages.map { builder.candidate($0.page, depth: $0.depth) })
            .filter { $0.refusal == nil }
    }

    /// Queues an operator's URLs as seeds. Nil for an in-memory run.
    ///
    /// - Parameter refetches: Whether URLs that are already done are fetched again.
    func add(_ urls: [WebURL], module: Int, node: Int, refetches: Bool) async throws(StoreError) -> AddedURLs?
    {
        guard let durable = context.durable else { return nil }
        // A refetch bypasses the duplicate filter as an unfiltered request, and then gets its identity back.
        let requests = urls.map { url in
            var request = Request(url)
            request.dontFilter = refetches
            return request
        }
        let builder = CandidateBuilder(context, filtersOnlyLane: nil)
        var listed = ListedURLs()
        let candidates = builder.candidates(
            requests, from: RequestSource(module: module, node: node), nil, seen: &listed)
        let found = candidates.found.map { candidate in
            var pending = candidate.payload
            pending.request.dontFilter = false
            return refetches ? builder.candidate(pending, depth: 0) : candidate
        }
        let admission = try await durable.requeues.add(
            frontier.admission.withRefusals(found), known: candidates.known, isAgain: refetches)
        var added = AddedURLs()
        added.queued = admission.newCount
        added.refused = admission.refusedStarts.map { ($0.candidate.url.href, $0.reason) }
        added.known = urls.count - added.queued - added.refused.count
        return added
    }
}
