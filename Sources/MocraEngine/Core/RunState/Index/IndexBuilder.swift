import MocraFastPath

/// Builds the `HostIndex` of a run that has none, or whose queue has changed without it. Each slice is
/// committed with a checkpoint, so the next process continues an interrupted build.
struct IndexBuilder: Sendable {
    /// The rows that it counts, after the domains' own. Nil stands for the queue.
    private static let sources: [DeferredURLs.Reason?] = DeferredURLs.Reason.allCases + [nil]

    let frontier: FrontierStore
    let writer: StoreWriter
    let progress: StartProgress
    /// The hosts or domains in one slice. It may have a hundred times as many URLs.
    var sliceCount: Int = 2_000

    /// Gives `frontier` its index. Call it before any change.
    func open(_ state: IndexState, _ weights: DomainWeights?) async throws(StoreError) {
        let isKept = state.isCurrent || state.checkpoint != nil
        if !isKept {
            try await writer.commit { IndexRow.deleteAll(&$0) }
            try await frontier.smallHosts.expandAll(writer, progress)
        }
        frontier.index = HostIndex(frontier.store, isKept ? state : IndexState(), weights)
        guard !state.isCurrent else { return }
        var next: IndexState.Checkpoint? =
            state.checkpoint ?? .init(queued: frontier.counts.ledger.queued - frontier.absent.queued)
        while let start = next {
            next = try await writer.result { batch throws(StoreError) in
                let end: IndexState.Checkpoint? = try build(from: start)
                frontier.index?.flush(sequence: frontier.counts.frontierSequence, &batch)
                IndexState.mark(end, &batch)
                return end
            }
            let done = HumanText.count(frontier.index?.totals.urls ?? 0)
            progress.report("indexing the queue: \(done) of \(HumanText.count(start.queued, "URL"))")
        }
    }

    /// Moves hosts forward whose domains have got better ranks. The others move back when they are taken.
    func applyRanks() async throws(StoreError) {
        try await frontier.smallHosts.expandAll(writer, progress) { small in
            let standing = frontier.index?.domains.weights?[WebURL.domainKey(ofHost: small.name[...])]
            return standing.map { WaitingOrder.bucket(rank: $0.rank) < small.bucket } ?? false
        }
        var rest: ClosedRange<UInt64>? = 0...UInt64.max
        while let hosts = rest {
            let page = try HostQueue.stored(hosts, in: frontier.store)
            try await writer.commit { batch throws(StoreError) in
                for (host, queue) in page.rows { try frontier.index?.credit(host, named: queue.name[...]) }
                frontier.count(RunCounters(), &batch)
            }
            progress.report("applying the new ranks", at: hosts.lowerBound)
            rest = page.rest
        }
    }

    /// Returns nil after the last slice.
    private func build(from start: IndexState.Checkpoint) throws(StoreError) -> IndexState.Checkpoint? {
        var checkpoint = start
        while checkpoint.step <= Self.sources.count {
            checkpoint.next =
                checkpoint.step == 0
                ? try addDomains(from: checkpoint.next)
                : try addURLs(Self.sources[checkpoint.step - 1], from: checkpoint.next)
            guard checkpoint.next.isEmpty else { return checkpoint }
            checkpoint.step += 1
        }
        return nil
    }

    private func addDomains(from start: [UInt8]) throws(StoreError) -> [UInt8] {
        var rows: [(name: String, row: StoredDomain)] = []
        var next: [UInt8] = []
        try frontier.store.scanMeta(StoredDomain.prefix, from: start.isEmpty ? nil : start) {
            key, value throws(RowError) in
            if rows.count < sliceCount {
                rows.append((StoredDomain.name(inKey: key), try StoredDomain(value)))
            } else {
                next = key
            }
            return next.isEmpty
        }
        for (name, row) in rows {
            try frontier.index?.domains.update(name) { tally in
                guard row.pages >= tally.pages else { return }
                tally.pages = row.pages
                tally.standing = row.standing
            }
        }
        return next
    }

    private func addURLs(_ reason: DeferredURLs.Reason?, from start: [UInt8]) throws(StoreError) -> [UInt8] {
        var hosts: [(key: UInt64, first: FrontierRow, count: Int)] = []
        var urlsLeft = 100 * sliceCount
        var next: [UInt8] = []
        // An empty key stands for the first row.
        let first = unsafe try? FrontierKey(start.span.bytes)
        try QueueReport(frontier: frontier).scan(reason, 0...UInt64.max, from: first) {
            key, value throws(RowError) in
            guard urlsLeft > 0, hosts.count <= sliceCount else {
                next = key.bytes
                return false
            }
            if key.host != hosts.last?.key { hosts.append((key.host, try FrontierRow(value), 0)) }
            hosts[hosts.count - 1].count += 1
            urlsLeft -= 1
            return true
        }
        for (host, row, count) in hosts {
            if reason == nil {
                try frontier.index?.add(count, to: host, like: row.request.url, isSeed: row.depth == 0)
            } else {
                try frontier.countDeferred(count, like: row.request.url)
            }
        }
        return next
    }
}
