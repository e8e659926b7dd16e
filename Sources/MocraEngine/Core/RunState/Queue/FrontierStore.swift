import MocraFastPath

/// The persistent side of the frontier: it changes the seen set, queue, log and ledger together. It covers
/// one partition, the hosts of one lane, or the whole run until `split`.
///
/// Each method adds its changes to the caller's batch and updates the counts at once. There is no rollback: a
/// batch that cannot be written ends the run, and the next start reads the state from disk.
///
/// Guard of `@unchecked Sendable`: used on its partition's store thread only, once it was handed over.
package final class FrontierStore: @unchecked Sendable {
    package typealias Candidate = QueueCandidate
    package typealias Found = FoundCandidate

    /// A page's plain links, with the reason why their lane refuses them all, if it does.
    package typealias FoundLinks = (links: PlainLinks, refusal: SkipReason?)

    /// The outcome of a queued URL.
    enum Settlement: Sendable, Equatable {
        case done
        case filtered(SkipReason)
        case dead(ErrorKind)
    }

    let store: any Store
    let run: RunIdentifier
    package let letters: DeadLetterStore
    /// As `RunOptions.trace`. Set it before the first change.
    var trace: TraceContext?
    /// As `RunOptions.settingsVersions`.
    var settingsVersions: (profile: UInt32, configuration: UInt32) = (0, 0)
    /// `frontier.max_url_length`, for warnings. Set it before the first change.
    var maxURLLength = FrontierConfiguration().maxURLLength
    var workflow: StoredWorkflow
    let identifiers = UUIDv7Generator()
    package var counts: StoredCounts
    package let modules: ModuleNumbers
    let maxDepth: Int?
    /// Whether depth decides the order (breadth first).
    let ordersByDepth: Bool
    package let layout: KeyLayout
    let absent: AbsentShards
    let sequences: RowSequences
    /// The run's counters when this partition's own began; zero for partition 0, whose own include them.
    private(set) var earlierCounts = StoredCounts()
    let outbox: LinkOutbox
    package let crawlLog: CrawlLog
    let seen: SeenTable
    /// Nil while the stored index is out of date. A crawl builds it first, and other users do without.
    var index: HostIndex?
    var voteRouter: VoteRouter = VoteRouter()
    /// The sequence of the last row applied from each other shard, as far as it has been read.
    var appliedSequences: [Int: UInt64] = [:]
    private var countsKey = StoredCounts.key
    /// Goes into the batch that first writes the counters.
    private var merge: StoreBatch?
    private let opening: RunOpening
    var table: FrontierTable
    /// What the current change must tell the lane.
    var unannounced: StoredURLs = StoredURLs()
    /// The counts that wait for `flush`.
    private var unwrittenRules: RuleCounts = RuleCounts()
    private var unwrittenDomain: (budget: DomainBudget, pages: Int)?
    private var row = RowWriter(capacity: 512)

    /// The pages of the run's earlier starts. Any thread may read it.
    var pagesAtOpening: Int { opening.counts.counters.pages }

    /// Whether reports can use the stored index.
    package var isIndexed: Bool { opening.index.isReadable }

    package convenience init(_ opening: RunOpening, maxDepth: Int?, ordersByDepth: Bool = true) {
        self.init(
            opening, maxDepth: maxDepth, ordersByDepth: ordersByDepth,
            letters: DeadLetterStore(opening.store, limits: DeadLetter.limits),
            sequences: RowSequences(after: opening.counts))
        counts = opening.counts
        merge = opening.merge
        if opening.index.isCurrent { index = HostIndex(store, opening.index, nil) }
    }

    private init(
        _ opening: RunOpening, maxDepth: Int?, ordersByDepth: Bool, letters: DeadLetterStore,
        sequences: RowSequences
    ) {
        self.opening = opening
        self.letters = letters
        self.sequences = sequences
        (self.maxDepth, self.ordersByDepth) = (maxDepth, ordersByDepth)
        store = opening.store
        run = opening.run
        modules = opening.modules
        (layout, absent) = (opening.layout, opening.absent)
        workflow = StoredWorkflow(opening.store)
        counts = StoredCounts()
        outbox = LinkOutbox(opening, sequences)
        crawlLog = CrawlLog(opening.store)
        seen = SeenTable(opening.store, opening.layout, opening.seenLayout)
        table = FrontierTable(
            opening.store, opening.layout, omitsFingerprints: opening.seenLayout == .indexed)
    }

    // MARK: Partitions

    /// Returns `count` partitions, of which this becomes the first. No change may be in progress.
    func split(into count: Int) -> [FrontierStore] {
        let router = outbox.router
        precondition(router.count == 1 && merge == nil, "a run is split once, after `RunOpening.prepare`")
        let (whole, seenBytes) = (counts, seen.bytesMax / count)
        if count > 1 { seen.dropLogs() }
        unannounced = StoredURLs()
        return (0..<count).map { [hosts = index] index in
            let part =
                index == 0
                ? self
                : FrontierStore(
                    opening, maxDepth: maxDepth, ordersByDepth: ordersByDepth, letters: letters,
                    sequences: sequences)
            part.index = hosts?.part(index, of: count)
            part.voteRouter = voteRouter
            part.trace = trace
            part.maxURLLength = maxURLLength
            part.settingsVersions = settingsVersions
            (part.outbox.router, part.seen.bytesMax) = (router.assigned(to: index, of: count), seenBytes)
            part.countsKey = PartitionRows.countsKey(index)
            if index > 0 { part.earlierCounts = whole }
            part.counts.outOfScope = whole.outOfScope.filter {
                KeyLayout.lane(ofHost: $0[...], count: count) == index
            }
            return part
        }
    }

    // MARK: Finding URLs

    /// Admits found URLs, or sends them to their owners.
    ///
    /// - Parameters:
    ///   - plain: More links of the same page, whose host this partition owns.
    ///   - known: The duplicates that the lane has dropped.
    package func admit(
        _ found: [Found], plain: FoundLinks? = nil, known: Int = 0, areKeysChecked: Bool = false,
        parentLog: UInt64, _ batch: inout StoreBatch
    ) throws(StoreError) -> Admission {
        counts.ledger.duplicates += known
        var admission = Admission()
        guard !found.isEmpty || plain != nil else { return admission }
        try seen.trim(&batch)
        defer { endAdmission(&batch) }
        var links = found.indices.map { FoundLink(found[$0], position: $0, layout) }
        admission.transfers = try outbox.route(
            &links, areKeysChecked: areKeysChecked, parentLog: parentLog, &counts, &batch)
        for case let key? in links.lazy.map(\.seen) where !key.isIdempotencyKey {
            try smallHosts.expand(key.host, &batch)
            try seen.expect(key)
        }
        let host = plain.map { layout.hostKey(of: $0.links.template.url) } ?? 0
        var selected: ArraySlice<UInt32> = []
        if let (links, refusal) = plain {
            try smallHosts.expand(host, &batch)
            selected = try seen.select(links, host: host, wanted: improvable(by: refusal))[...]
            counts.ledger.duplicates += links.links.count - selected.count
        }
        try seen.prefetch(batch)
        /// Admits the plain links up to a position, so that all links are queued in the page's order.
        func admitPlainLinks(through position: Int) throws(StoreError) {
            guard let plain, !selected.isEmpty else { return }
            let all = plain.links.links
            let next = selected.prefix { Int(all[Int($0)].position) <= position }
            try admit(plain, next, host: host, parentLog: parentLog, &batch, &admission)
            selected = selected.dropFirst(next.count)
        }
        for link in links {
            try admitPlainLinks(through: link.position)
            let wanted = improvable(by: link.refusal)
            switch try link.seen.map({ key throws(StoreError) in try seen.lookUp(key, wanted: wanted) }) {
            case (true, let row?)? where improves(on: row, depth: link.candidate.depth, link.refusal):
                try readmit(link, row, parentLog: parentLog, &batch, &admission)
            case (true, _)?: counts.ledger.duplicates += 1
            default: try admitNew(link, parentLog: parentLog, &batch, &admission)
            }
        }
        try admitPlainLinks(through: .max)
        return admission
    }

    /// Admits a URL that has been settled as if it were new. False if it is still queued.
    func admitAgain(
        _ candidate: Candidate, _ refusal: SkipReason?, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) throws(StoreError) -> Bool {
        let link = FoundLink((candidate, refusal), layout)
        guard let key = link.seen else { preconditionFailure("a URL without an identity is no known one") }
        try absent.requirePresent(hostKey: key.host, in: store.path)
        defer { endAdmission(&batch) }
        try smallHosts.expand(link.host, &batch)
        if case .queued? = try seen.lookUp(key, wanted: .queued).row?.fate { return false }
        try admitNew(link, parentLog: 0, &batch, &admission)
        return true
    }

    /// Queues a row of this partition without looking at the seen set. The caller counts it.
    @discardableResult
    func enqueue(_ row: FrontierRow, _ batch: inout StoreBatch) throws(StoreError) -> FrontierKey {
        let key = table.add(
            row, like: nil, host: layout.hostKey(of: row.request.url), depth: ordersByDepth ? row.depth : nil,
            number: sequences.nextFrontier(&counts), &batch)
        table.flush(&batch)
        try index?.add(1, to: key.host, like: row.request.url, isSeed: false)
        guard let identity = row.identity else { return key }
        let fate = SeenRow.Fate(queuedAt: key)
        try putSeen(
            identity, of: row.request,
            SeenRow(fate: fate, depth: row.depth, parentLog: row.parentLog, lastLog: row.lastLog), &batch)
        return key
    }

    private func endAdmission(_ batch: inout StoreBatch) {
        table.flush(&batch)
        seen.endLookups(&batch)
    }

    /// The fates that a link may change. For the others, it is a duplicate.
    func improvable(by refusal: SkipReason?) -> SeenRow.States {
        refusal != nil ? [] : maxDepth == nil ? .filtered : [.filtered, .queued]
    }

    /// Whether a link makes a refused URL acceptable, or is a shorter way to a queued one.
    func improves(on known: SeenRow, depth: Int, _ refusal: SkipReason?) -> Bool {
        switch known.fate {
        case .filtered(.depth), .filtered(.filter), .filtered(.scope): refusal == nil
        case .queued: refusal == nil && maxDepth != nil && depth < known.depth
        case .done, .filtered, .dead: false
        }
    }

    /// Admits the plain links at `indices`. It allocates nothing for a duplicate, a refused link or one that
    /// joins the host's open segment.
    private func admit(
        _ plain: FoundLinks, _ indices: ArraySlice<UInt32>, host: UInt64, parentLog: UInt64,
        _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) throws(StoreError) {
        let (links, refusal) = plain
        let (depth, wanted) = (links.template.depth, improvable(by: refusal))
        var joinedCount = 0
        for index in indices.lazy.map(Int.init) {
            let key = SeenTable.Key(links.links[index].identity, host: host)
            let known = try seen.lookUp(key, wanted: wanted)
            if let row = known.row, improves(on: row, depth: depth, refusal) {
                let link = FoundLink((links.candidate(at: index), nil), layout)
                try readmit(link, row, parentLog: parentLog, &batch, &admission)
            } else if known.isKnown {
                counts.ledger.duplicates += 1
            } else if let refusal {
                counts.ledger.discovered += 1
                try refuse(links.template, refusal, key, parentLog: parentLog, &batch)
            } else {
                let number = { self.sequences.nextFrontier(&self.counts) }
                guard let at = table.join(links, index, parentLog: parentLog, host: host, number, &batch)
                else {
                    let link = FoundLink((links.candidate(at: index), nil), layout)
                    try admitNew(link, parentLog: parentLog, &batch, &admission)
                    continue
                }
                joinedCount += 1
                admission.newCount += 1
                counts.ledger.discovered += 1
                counts.ledger.queued += 1
                try seen.put(
                    key, SeenRow(fate: .init(queuedAt: at), depth: depth, parentLog: parentLog), &batch)
                let last = admission.queued.count - 1
                if last >= 0, admission.queued[last].append(links, index, at: at) { continue }
                admission.queued.append(
                    QueuedURL(links, index, at: StoredPlace(key: at, parentLog: parentLog)))
            }
        }
        try index?.add(joinedCount, to: host, like: links.template.url, isSeed: false)
    }

    private func admitNew(
        _ link: FoundLink, parentLog: UInt64, _ batch: inout StoreBatch, _ admission: inout Admission
    ) throws(StoreError) {
        counts.ledger.discovered += 1
        guard let reason = link.refusal else {
            return try enqueue(link, parentLog: parentLog, &batch, &admission)
        }
        let candidate = link.candidate
        if reason == .trap {
            warn(.urlTooLong(candidate.url, parent: candidate.payload.parent, limit: maxURLLength), &batch)
        }
        if candidate.payload.isStart { admission.refusedStarts.append((candidate, reason)) }
        try refuse(candidate, reason, link.seen, parentLog: parentLog, &batch)
    }

    private func refuse(
        _ candidate: borrowing Candidate, _ reason: SkipReason, _ key: SeenTable.Key?, parentLog: UInt64,
        _ batch: inout StoreBatch
    ) throws(StoreError) {
        counts.skip(reason)
        if reason == .scope { counts.outOfScope.count(candidate.url.host, &batch) }
        guard let key else { return }
        try seen.put(
            key, SeenRow(fate: .filtered(reason), depth: candidate.depth, parentLog: parentLog), &batch)
    }

    /// Applies a link that `improves` on what is known.
    private func readmit(
        _ link: FoundLink, _ known: SeenRow, parentLog: UInt64, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) throws(StoreError) {
        switch known.fate {
        case .filtered(let reason):
            counts.ledger.filtered -= 1
            counts.skips[reason, default: 0] -= 1
            if reason == .scope { counts.outOfScope.remove(link.candidate.url.host, &batch) }
            try enqueue(link, parentLog: parentLog, &batch, &admission)
        case .queued(let order, let keyDepth, let sequence):
            counts.ledger.duplicates += 1
            let key = FrontierKey(host: link.host, order: order, depth: keyDepth, sequence: sequence)
            try shorten(link, at: key, parentLog: parentLog, &batch, &admission)
        case .done, .dead: preconditionFailure("a settled URL was admitted again")
        }
    }

    private func enqueue(
        _ link: FoundLink, parentLog: UInt64, _ batch: inout StoreBatch, _ admission: inout Admission
    ) throws(StoreError) {
        counts.ledger.queued += 1
        admission.newCount += 1
        let (candidate, notBefore) = (link.candidate, link.candidate.subject.payload.request.notBefore)
        let number = { self.sequences.nextFrontier(&self.counts) }
        let key: FrontierKey
        if let joined = table.join(candidate, parentLog: parentLog, host: link.host, number, &batch) {
            key = joined
        } else {
            var row = frontierRow(candidate, RequestTries(), notBefore: notBefore)
            row.parentLog = parentLog
            row.lastLog = 0
            row.deaths = 0
            key = table.add(
                row, like: candidate, host: link.host, depth: ordersByDepth ? candidate.depth : nil,
                number: number(), &batch)
        }
        try markQueued(link, at: key, parentLog: parentLog, &batch)
        try index?.add(1, to: link.host, like: candidate.url, isSeed: candidate.depth == 0)
        let place = StoredPlace(key: key, parentLog: parentLog, lastLog: 0, deaths: 0)
        admission.queued.append(QueuedURL(candidate, at: place, notBefore: notBefore))
    }

    /// Rewrites a queued URL's row for a shorter path to it. Its key and attempt counts stay.
    private func shorten(
        _ link: FoundLink, at key: FrontierKey, parentLog: UInt64, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) throws(StoreError) {
        table.flush(&batch)
        // Under an idempotency key, the queued request may be for another host.
        guard let before = try table.row(key), before.identity == link.candidate.identity else { return }
        var candidate = link.candidate
        candidate.payload.place = StoredPlace(
            key: key, parentLog: parentLog, lastLog: before.lastLog, deaths: before.deaths)
        let notBefore = before.notBefore ?? candidate.payload.request.notBefore
        try table.set(key, frontierRow(candidate, before.tries, notBefore: notBefore), &batch)
        try markQueued(link, at: key, parentLog: parentLog, &batch)
        admission.queued.append(
            QueuedURL(candidate: candidate, tries: before.tries, notBefore: notBefore, isMoved: true))
    }

    private func markQueued(
        _ link: FoundLink, at key: FrontierKey, parentLog: UInt64, _ batch: inout StoreBatch
    )
        throws(StoreError)
    {
        guard let seenKey = link.seen else { return }
        let row = SeenRow(fate: .init(queuedAt: key), depth: link.candidate.depth, parentLog: parentLog)
        try seen.put(seenKey, row, &batch)
    }

    // MARK: Changing queued URLs

    /// Logs a fetch of a queued URL. Returns the number of its log row.
    func log(_ entry: LogRow, of place: StoredPlace, _ batch: inout StoreBatch) -> UInt64 {
        let number = sequences.nextLog(&counts)
        crawlLog.add(entry, number: number, of: place, &batch)
        return number
    }

    /// Removes a URL from the queue, and records its outcome in the ledger and the seen set.
    func settle(
        _ request: Request, at place: StoredPlace, identity: URLFingerprint?, depth: Int,
        _ settlement: Settlement, log: UInt64, _ batch: inout StoreBatch
    ) throws(StoreError) {
        try remove(at: place)
        counts.ledger.queued -= 1
        let fate: SeenRow.Fate
        switch settlement {
        case .done:
            counts.ledger.done += 1
            fate = .done
        case .filtered(let reason):
            counts.skip(reason)
            fate = .filtered(reason)
        case .dead(let kind):
            counts.ledger.dead += 1
            fate = .dead(kind)
        }
        guard let identity else { return }
        try putSeen(
            SeenTable.Key(identity, of: request, host: place.key.host),
            SeenRow(fate: fate, depth: depth, parentLog: place.parentLog, lastLog: log), &batch)
    }

    /// Deletes a URL's row in the queue. The caller counts it.
    func remove(at place: StoredPlace) throws(StoreError) {
        try table.remove(place.key)
        try index?.removeURL(of: place.key.host)
        crawlLog.settled(place)
    }

    /// Rewrites a queued URL's row, for a retry or a new crash count.
    func update(
        _ candidate: Candidate, _ tries: RequestTries, notBefore: WallClockInstant?, _ batch: inout StoreBatch
    ) throws(StoreError) {
        guard let place = candidate.payload.place else { preconditionFailure("a request without a place") }
        try put(frontierRow(candidate, tries, notBefore: notBefore), at: place.key, &batch)
    }

    /// Writes the row of a URL under a key that it had before.
    func put(_ row: FrontierRow, at key: FrontierKey, _ batch: inout StoreBatch) throws(StoreError) {
        try table.set(key, row, &batch)
    }

    /// Appends a page's items to the outbox. Returns the sequence number of their row.
    func putItems(_ items: ItemBatch, _ batch: inout StoreBatch) -> UInt64 {
        counts.counters.items += items.count
        return putRecords(items, &batch)
    }

    /// As `putItems`, for lines that do not count as items.
    func putRecords(_ items: ItemBatch, _ batch: inout StoreBatch) -> UInt64 {
        let sequence = sequences.nextOutbox(&counts)
        OutboxRow.put(items, at: sequence, &batch)
        return sequence
    }

    /// Queues a step's input, from which its `generate` will make requests.
    func putTask(_ task: StoredStepInput, parentLog: UInt64, _ batch: inout StoreBatch)
        -> StoredStepInput.Position
    {
        let sequence = sequences.nextFrontier(&counts)
        var task = task
        task.parentLog = parentLog
        batch.put(.tasks, StoredStepInput.key(sequence), task.value)
        return StoredStepInput.Position(sequence: sequence, parentLog: parentLog)
    }

    /// Adds origins that a module's credentials are for, as one row each.
    func putOrigins(_ origins: [String], module: Int, _ batch: inout StoreBatch) {
        let prefix = originsName(module)
        for origin in origins { batch.put(.meta, Array("\(prefix)/\(origin)".utf8), [1]) }
    }

    /// Counts a page's final response.
    func count(page record: FetchRecord) { counts.counters.count(record) }

    /// Counts a committed page for its domain, whose row is written once for consecutive pages.
    func countPage(of domain: DomainBudget, _ batch: inout StoreBatch) throws(StoreError) {
        if unwrittenDomain?.budget !== domain { flushDomain(&batch) }
        let pages = domain.countCommittedPage()
        unwrittenDomain = (domain, pages)
        try index?.domains.update(domain.name) { $0.pages = pages }
    }

    private func flushDomain(_ batch: inout StoreBatch) {
        guard let (budget, pages) = unwrittenDomain.take() else { return }
        budget.putRow(pages: pages, partition: outbox.router.partition, &batch)
    }

    /// `add` and `flush`. Last in every change.
    package func count(_ delta: RunCounters, _ batch: inout StoreBatch) {
        add(delta, &batch)
        flush(&batch)
    }

    /// Adds what lanes counted.
    func add(_ delta: borrowing RunCounters, _ batch: inout StoreBatch) {
        if let merge = merge.take() { batch.append(contentsOf: merge) }
        counts.counters.addTotals(of: delta)
        if !delta.warnings.isEmpty {
            for warning in delta.warnings.sorted { warn(warning, &batch) }
        }
        if !delta.rules.isEmpty { unwrittenRules.add(contentsOf: delta.rules.all) }
    }

    /// Writes the rows that consecutive changes share: the counters, the hosts' logs and index, and the
    /// segments that have lost URLs.
    package func flush(_ batch: inout StoreBatch) {
        table.flushRemovals(&batch)
        flushDomain(&batch)
        seen.flush(&batch)
        counts.seenEntries += seen.takeEntryCount()
        index?.flush(sequence: counts.frontierSequence, &batch)
        for rule in exchange(&unwrittenRules, with: RuleCounts()).all {
            let total = counts.counters.rules.add(rule)
            batch.put(
                .meta, RuleRow.key(total) + PartitionRows.suffix(outbox.router.partition),
                RuleRow.value(total))
        }
        row.removeAll()
        counts.write(to: &row)
        batch.put(.meta, countsKey, row.bytes)
    }

    /// Adds a warning to its total.
    func warn(_ warning: CrawlWarning, _ batch: inout StoreBatch) {
        guard let total = counts.counters.warnings.add(warning) else { return }
        let key = WarningRow.key(total) + PartitionRows.suffix(outbox.router.partition)
        batch.put(.meta, key, WarningRow.value(total))
    }

    // MARK: Reading

    /// A URL's row in the seen set; nil if it was never found.
    func seenRow(_ identity: URLFingerprint, of request: Request) throws(StoreError) -> SeenRow? {
        try seen.row(seenKey(identity, of: request))
    }

    /// The latest version of a queued URL's row; nil if there is none.
    package func queuedRow(_ key: FrontierKey) throws(StoreError) -> FrontierRow? { try table.row(key) }

    /// An input that waits; nil where there is none.
    func task(_ sequence: UInt64) throws(StoreError) -> StoredStepInput? {
        guard let value = try store.value(.tasks, StoredStepInput.key(sequence)) else { return nil }
        do throws(RowError) {
            return unsafe try StoredStepInput(value.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "a queued step input: \(error)")
        }
    }

    /// The origins that a module's credentials are for.
    func origins(module: Int) throws(StoreError) -> Set<String> {
        let name = originsName(module)
        var origins: Set<String> = []
        try store.scanMeta(name) { key, _ throws(RowError) in
            origins.insert(String(decoding: key.dropFirst(name.utf8.count + 1), as: UTF8.self))
            return true
        }
        return origins.union(try EarlierRows.origins(named: name, in: store))
    }

    private func originsName(_ module: Int) -> String {
        "origins/\(modules.number(module: module, node: 0))"
    }

    // MARK: Helpers

    func putSeen(_ identity: URLFingerprint, of request: Request, _ row: SeenRow, _ batch: inout StoreBatch)
        throws(StoreError)
    {
        try putSeen(seenKey(identity, of: request), row, &batch)
    }

    func putSeen(_ key: SeenTable.Key, _ row: SeenRow, _ batch: inout StoreBatch) throws(StoreError) {
        try seen.trim(&batch)
        if !key.isIdempotencyKey { try smallHosts.expand(key.host, &batch) }
        try seen.put(key, row, &batch)
    }

    private func seenKey(_ identity: URLFingerprint, of request: Request) -> SeenTable.Key {
        SeenTable.Key(identity, of: request, host: layout.hostKey(of: request.url))
    }

    func frontierRow(
        _ candidate: Candidate, _ tries: RequestTries, notBefore: WallClockInstant?
    ) -> FrontierRow {
        modules.row(of: candidate, tries, notBefore: notBefore)
    }
}
