// The durable half of the frontier: seen-set, queue rows, log and ledger, changed together.
// Must not know lanes, tasks or the disk; it adds to batches and reads the store.

import MocraFastPath

/// One partition of a run's rows: the hosts of one lane. Until `split` it is the whole run.
///
/// Every function adds its changes to the caller's batch, counts them at once, and is undone by nothing: a
/// batch that cannot be written ends the run, and the next start reads what the disk has.
///
/// Guard of `@unchecked Sendable`: used on its partition's store thread only, once it was handed over.
final class FrontierStore: @unchecked Sendable {
    typealias Candidate = FrontierCandidate<PendingRequest>
    /// A URL that was found, with the reason why its lane refuses it, if it does.
    typealias Found = (candidate: Candidate, refusal: SkipReason?)

    /// What became of found URLs.
    struct Admission: Sendable {
        /// New in the frontier, or under a smaller depth from now on, with their places.
        var queued: [Queued] = []
        /// Of them, those that were not in the frontier before.
        var newCount = 0
        /// Starts that were refused, for whoever named them.
        var refusedStarts: [(candidate: Candidate, reason: SkipReason)] = []
        /// What join parts and followers started.
        var started: [(task: StoredTask, place: StoredTask.Place)] = []
        /// Inputs that now wait for approval.
        var held: [HeldInput] = []
        /// What other partitions must apply once this is written.
        var transfers: [Transfer] = []
        /// When it was written, transfers included.
        var endedAt: LoopInstant?
    }

    /// How a queued URL ends.
    enum Settlement: Sendable, Equatable {
        case done
        case filtered(SkipReason)
        case dead(ErrorKind)
    }

    let store: any Store
    let run: RunIdentifier
    let letters: DeadLetterStore
    /// As `RunOptions.trace`. Before the first change.
    var trace: TraceContext?
    /// As `RunOptions.settingsVersions`.
    var settingsVersions: (profile: UInt32, configuration: UInt32) = (0, 0)
    /// `frontier.max_url_length`, for warnings. Before the first change.
    var maxURLLength = FrontierConfiguration().maxURLLength
    var workflow: StoredWorkflow
    let identifiers = UUIDv7Generator()
    var counts: StoredCounts
    let modules: ModuleNumbers
    private let maxDepth: Int?
    /// Whether depth decides the order (breadth first).
    let ordersByDepth: Bool
    let layout: KeyLayout
    let absent: AbsentShards
    let sequences: RowSequences
    /// The run's counters when this partition's own began; zero for partition 0, whose own include them.
    private(set) var earlierCounts = StoredCounts()
    var router: LinkRouter
    /// Set before the first change if this is one shard of a run.
    var remote: RemoteShards?
    private var countsKey = StoredCounts.key
    /// Goes into the batch that first writes the counters.
    private var merge: StoreBatch?
    private let opening: RunOpening
    private var seen: SeenTable
    private(set) var table: FrontierTable
    /// The last log rows of URLs that wait for another try, where this process has written them.
    private var lastLogs: [FrontierKey: UInt64] = [:]
    private var row = RowWriter(capacity: 512)
    /// How far this process has cut the log; nil: it has not looked yet.
    var logCut: LogCut?

    convenience init(_ opening: RunOpening, maxDepth: Int?, ordersByDepth: Bool = true) {
        self.init(
            opening, maxDepth: maxDepth, ordersByDepth: ordersByDepth,
            letters: DeadLetterStore(opening.store, limits: DeadLetter.limits),
            sequences: RowSequences(after: opening.counts))
        counts = opening.counts
        merge = opening.merge
    }

    private init(
        _ opening: RunOpening, maxDepth: Int?, ordersByDepth: Bool, letters: DeadLetterStore,
        sequences: RowSequences
    ) {
        (self.opening, self.letters, self.sequences) = (opening, letters, sequences)
        (self.maxDepth, self.ordersByDepth) = (maxDepth, ordersByDepth)
        (store, run, modules) = (opening.store, opening.run, opening.modules)
        (layout, absent) = (opening.layout, opening.absent)
        workflow = StoredWorkflow(opening.store)
        counts = StoredCounts()
        router = LinkRouter(opening.layout, absent: opening.absent)
        seen = SeenTable(opening.store, opening.layout)
        table = FrontierTable(opening.store, opening.layout)
    }

    // MARK: Partitions

    /// Returns `count` partitions, of which this becomes the first. No change may be in progress.
    func split(into count: Int) -> [FrontierStore] {
        precondition(router.count == 1 && merge == nil, "a run is split once, after `RunOpening.prepare`")
        let (whole, wholeRouter) = (counts, router)
        return (0..<count).map { index in
            let part =
                index == 0
                ? self
                : FrontierStore(
                    opening, maxDepth: maxDepth, ordersByDepth: ordersByDepth, letters: letters,
                    sequences: sequences)
            (part.trace, part.maxURLLength, part.settingsVersions) = (trace, maxURLLength, settingsVersions)
            part.router = wholeRouter.assigned(to: index, of: count)
            part.countsKey = PartitionRows.countsKey(index)
            if index > 0 { part.earlierCounts = whole }
            part.counts.outOfScope = whole.outOfScope.filter {
                KeyLayout.lane(ofHost: $0[...], count: count) == index
            }
            return part
        }
    }

    // MARK: Finding URLs

    /// Takes found URLs in; so many beside them are `known`. `refusal` of a candidate is its lane's: scope,
    /// depth, length, the end of a budget.
    ///
    /// Complexity: one batched read of the seen set.
    func admit(
        _ found: [Found], known: Int = 0, areKeysChecked: Bool = false, parentLog: UInt64,
        _ batch: inout StoreBatch
    ) throws(StoreError) -> Admission {
        counts.ledger.duplicates += known
        var admission = Admission()
        guard !found.isEmpty else { return admission }
        defer { flush(&batch) }
        var (candidates, keys) = (found, found.map { Keys($0.candidate, layout) })
        try routeToShards(&candidates, &keys, areKeysChecked: areKeysChecked, parentLog: parentLog, &batch)
        if !router.ownsEverything { route(&candidates, &keys, parentLog: parentLog, &batch, &admission) }
        seen.forgetWrittenRows(batch)
        var written = try seen.writtenRows(keys.compactMap(\.seen)).makeIterator()
        admission.queued.reserveCapacity(keys.count)
        for index in keys.indices {
            let link = Link(
                candidate: candidates[index].candidate, refusal: candidates[index].refusal,
                parentLog: parentLog, keys: keys[index])
            var known: SeenRow?
            if let key = link.keys.seen, let row = written.next() { known = seen.unwrittenRow(key) ?? row }
            if let known {
                try admit(link, known, &batch, &admission)
            } else {
                admitNew(link, &batch, &admission)
            }
        }
        return admission
    }

    /// Takes a URL in once more that was dealt with, as another one that was found. False: it waits still.
    func admitAgain(
        _ candidate: Candidate, _ refusal: SkipReason?, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) throws(StoreError) -> Bool {
        let link = Link(candidate: candidate, refusal: refusal, parentLog: 0, keys: Keys(candidate, layout))
        guard let key = link.keys.seen else {
            preconditionFailure("a URL without an identity is no known one")
        }
        try absent.requirePresent(hostKey: key.host, in: store.path)
        if case .queued? = try seen.row(key)?.fate { return false }
        admitNew(link, &batch, &admission)
        flush(&batch)
        return true
    }

    /// Queues a row of this partition without looking at the seen set. The caller counts it.
    @discardableResult
    func enqueue(_ row: FrontierRow, _ batch: inout StoreBatch) -> FrontierKey {
        let key = table.add(
            row, like: nil, host: layout.hostKey(of: row.request.url), depth: ordersByDepth ? row.depth : nil,
            number: sequences.nextFrontier(&counts), &batch)
        table.flush(&batch)
        guard let identity = row.identity else { return key }
        let fate = SeenRow.Fate.queued(order: key.order, keyDepth: key.depth, sequence: key.sequence)
        putSeen(
            identity, of: row.request,
            SeenRow(fate: fate, depth: row.depth, parentLog: row.parentLog, lastLog: row.lastLog), &batch)
        return key
    }

    struct Keys {
        let host: UInt64
        let seen: SeenTable.Key?

        init(_ candidate: borrowing Candidate, _ layout: KeyLayout) {
            let subject = candidate.subject
            let host = layout.hostKey(of: subject.url)
            self.host = host
            seen = candidate.identity.map { SeenTable.Key($0, of: subject.payload.request, host: host) }
        }
    }

    /// A candidate during its admission.
    private struct Link {
        let candidate: Candidate
        let refusal: SkipReason?
        let parentLog: UInt64
        let keys: Keys
    }

    private func flush(_ batch: inout StoreBatch) {
        table.flush(&batch)
        seen.flush(&batch)
    }

    private func admitNew(_ link: Link, _ batch: inout StoreBatch, _ admission: inout Admission) {
        counts.ledger.discovered += 1
        guard let reason = link.refusal else { return enqueue(link, &batch, &admission) }
        let candidate = link.candidate
        counts.skip(reason)
        if reason == .scope { counts.outOfScope.count(candidate.url.host, &batch) }
        if reason == .trap {
            warn(.urlTooLong(candidate.url, parent: candidate.payload.parent, limit: maxURLLength), &batch)
        }
        if candidate.payload.isStart { admission.refusedStarts.append((candidate, reason)) }
        guard let key = link.keys.seen else { return }
        seen.stage(
            key, SeenRow(fate: .filtered(reason), depth: candidate.depth, parentLog: link.parentLog), batch)
    }

    private func admit(
        _ link: Link, _ known: SeenRow, _ batch: inout StoreBatch, _ admission: inout Admission
    ) throws(StoreError) {
        switch known.fate {
        case .filtered(let reason) where link.refusal == nil && [.depth, .filter, .scope].contains(reason):
            counts.ledger.filtered -= 1
            counts.skips[reason, default: 0] -= 1
            if reason == .scope { counts.outOfScope.remove(link.candidate.url.host, &batch) }
            enqueue(link, &batch, &admission)
        case .queued(let order, let keyDepth, let sequence)
        where link.refusal == nil && maxDepth != nil && link.candidate.depth < known.depth:
            counts.ledger.duplicates += 1
            let key = FrontierKey(host: link.keys.host, order: order, depth: keyDepth, sequence: sequence)
            try shorten(link, at: key, &batch, &admission)
        case .queued, .done, .filtered, .dead:
            counts.ledger.duplicates += 1
        }
    }

    private func enqueue(_ link: Link, _ batch: inout StoreBatch, _ admission: inout Admission) {
        counts.ledger.queued += 1
        admission.newCount += 1
        let subject = link.candidate.subject
        let key =
            table.join(link.candidate, parentLog: link.parentLog, host: link.keys.host) ?? add(link, &batch)
        markQueued(link, at: key, &batch)
        let place = StoredPlace(key: key, parentLog: link.parentLog, lastLog: 0, deaths: 0)
        admission.queued.append(
            Queued(link.candidate, at: place, notBefore: subject.payload.request.notBefore))
    }

    private func add(_ link: Link, _ batch: inout StoreBatch) -> FrontierKey {
        let candidate = link.candidate
        var row = frontierRow(candidate, RequestTries(), notBefore: candidate.payload.request.notBefore)
        (row.parentLog, row.lastLog, row.deaths) = (link.parentLog, 0, 0)
        return table.add(
            row, like: candidate, host: link.keys.host, depth: ordersByDepth ? candidate.depth : nil,
            number: sequences.nextFrontier(&counts), &batch)
    }

    /// A shorter way to a queued URL was found. Its attempts count on.
    private func shorten(
        _ link: Link, at key: FrontierKey, _ batch: inout StoreBatch, _ admission: inout Admission
    ) throws(StoreError) {
        table.flush(&batch)
        // Under an idempotency key, the queued request may be for another host.
        guard let before = try table.row(key), before.identity == link.candidate.identity else { return }
        var candidate = link.candidate
        candidate.payload.place = StoredPlace(
            key: key, parentLog: link.parentLog, lastLog: before.lastLog, deaths: before.deaths)
        let notBefore = before.notBefore ?? candidate.payload.request.notBefore
        try table.set(key, frontierRow(candidate, before.tries, notBefore: notBefore), &batch)
        markQueued(link, at: key, &batch)
        admission.queued.append(
            Queued(candidate: candidate, tries: before.tries, notBefore: notBefore, isMoved: true))
    }

    private func markQueued(_ link: Link, at key: FrontierKey, _ batch: inout StoreBatch) {
        guard let seenKey = link.keys.seen else { return }
        let fate = SeenRow.Fate.queued(order: key.order, keyDepth: key.depth, sequence: key.sequence)
        seen.stage(
            seenKey, SeenRow(fate: fate, depth: link.candidate.depth, parentLog: link.parentLog), batch)
    }

    // MARK: What becomes of queued URLs

    /// Writes down a fetch of a queued URL, and says the number of its row.
    func log(_ entry: LogRow, of place: StoredPlace, _ batch: inout StoreBatch) -> UInt64 {
        var entry = entry
        entry.parentLog = place.parentLog
        entry.previousLog = lastLogs[place.key] ?? place.lastLog
        let sequence = sequences.nextLog(&counts)
        if entry.end == .retried { lastLogs[place.key] = sequence }
        row.removeAll()
        entry.write(to: &row)
        batch.put(.log, LogRow.key(sequence), row.bytes)
        return sequence
    }

    /// A queued URL is dealt with.
    func settle(
        _ request: Request, at place: StoredPlace, identity: URLFingerprint?, depth: Int,
        _ settlement: Settlement, log: UInt64, _ batch: inout StoreBatch
    ) throws(StoreError) {
        try table.set(place.key, nil, &batch)
        lastLogs[place.key] = nil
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
        seen.put(
            SeenTable.Key(identity, of: request, host: place.key.host),
            SeenRow(fate: fate, depth: depth, parentLog: place.parentLog, lastLog: log), &batch)
    }

    /// A queued URL waits for another try, or has a new count of deaths.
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

    /// Items of a page, in the order in which sinks get them; says the number of their row.
    func putItems(_ items: ItemBatch, _ batch: inout StoreBatch) -> UInt64 {
        let sequence = sequences.nextOutbox(&counts)
        counts.counters.items += items.count
        batch.put(.outbox, OutboxRow.key(sequence, items.source), OutboxRow.value(items))
        return sequence
    }

    /// A node's input that is to be turned into requests.
    func putTask(_ task: StoredTask, parentLog: UInt64, _ batch: inout StoreBatch) -> StoredTask.Place {
        let sequence = sequences.nextFrontier(&counts)
        var task = task
        task.parentLog = parentLog
        batch.put(.tasks, StoredTask.key(sequence), task.value)
        return StoredTask.Place(sequence: sequence, parentLog: parentLog)
    }

    /// Adds origins that a module's credentials are for, as one row each.
    func putOrigins(_ origins: [String], module: Int, _ batch: inout StoreBatch) {
        let prefix = originsName(module)
        for origin in origins { batch.put(.meta, Array("\(prefix)/\(origin)".utf8), [1]) }
    }

    /// A page was answered for good.
    func count(page record: FetchRecord) { counts.counters.count(record) }

    /// Adds what lanes counted, and writes all counts down. Last in every change.
    func count(_ delta: RunCounters, _ batch: inout StoreBatch) {
        if let merge = merge.take() { batch.append(contentsOf: merge) }
        var delta = delta
        if !delta.warnings.isEmpty {
            for warning in delta.warnings.sorted { warn(warning, &batch) }
            delta.warnings = WarningTable()
        }
        counts.counters = counts.counters + delta
        row.removeAll()
        counts.write(to: &row)
        batch.put(.meta, countsKey, row.bytes)
    }

    /// Adds a warning to its total.
    func warn(_ warning: CrawlWarning, _ batch: inout StoreBatch) {
        guard let total = counts.counters.warnings.add(warning) else { return }
        let key = WarningRow.key(total) + PartitionRows.suffix(router.partition)
        batch.put(.meta, key, WarningRow.value(total))
    }

    /// The log row of a queued URL's last try; 0: it had none.
    func lastLog(_ place: StoredPlace) -> UInt64 { lastLogs[place.key] ?? place.lastLog }

    // MARK: Reading

    /// What is known of a URL; nil when it was never found.
    func seenRow(_ identity: URLFingerprint, of request: Request) throws(StoreError) -> SeenRow? {
        try seen.row(seenKey(identity, of: request))
    }

    /// A queued URL as it was last written; nil where there is none.
    func queuedRow(_ key: FrontierKey) throws(StoreError) -> FrontierRow? { try table.row(key) }

    /// A queued row as the lanes have it.
    func candidate(_ row: FrontierRow, _ key: FrontierKey) throws(RowError) -> Candidate {
        let position = try modules.position(row.node)
        var pending = PendingRequest(
            request: row.request, moduleIndex: position.module, nodeIndex: position.node, parent: row.parent,
            redirectChain: row.redirectChain)
        pending.place = StoredPlace(
            key: key, parentLog: row.parentLog, lastLog: row.lastLog, deaths: row.deaths)
        pending.laps = row.laps
        pending.lineage = row.lineage
        // An earlier version stored this unfiltered request.
        if row.lineage == .root, row.request.dontFilter, row.redirectChain.isEmpty, row.fallsBackFor == nil {
            pending.lineage = .row(key.sequence)
        }
        if let node = row.fallsBackFor {
            pending.fallsBackFor = UInt16(clamping: try modules.position(node).node + 1)
        }
        return Candidate(
            url: row.request.url, identity: row.identity, depth: row.depth, priority: row.priority,
            scope: .any, parent: row.parent, payload: pending)
    }

    /// The origins that a module's credentials are for.
    func origins(module: Int) throws(StoreError) -> Set<String> {
        let name = originsName(module)
        var origins: Set<String> = []
        try store.scanMeta(name) { key, _ throws(RowError) in
            origins.insert(String(decoding: key.dropFirst(name.utf8.count + 1), as: UTF8.self))
            return true
        }
        // Version 0.1.0 wrote them all into one row.
        guard let value = try store.value(.meta, Array(name.utf8)) else { return origins }
        do {
            var reader = unsafe RowReader(value.span.bytes)
            for _ in 0..<(try reader.count()) { origins.insert(try reader.text()) }
            return origins
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"origins\": \(error)")
        }
    }

    private func originsName(_ module: Int) -> String {
        "origins/\(modules.number(module: module, node: 0))"
    }

    // MARK: Helpers

    func putSeen(_ identity: URLFingerprint, of request: Request, _ row: SeenRow, _ batch: inout StoreBatch) {
        seen.put(seenKey(identity, of: request), row, &batch)
    }

    private func seenKey(_ identity: URLFingerprint, of request: Request) -> SeenTable.Key {
        SeenTable.Key(identity, of: request, host: layout.hostKey(of: request.url))
    }

    func frontierRow(
        _ candidate: Candidate, _ tries: RequestTries, notBefore: WallClockInstant?
    ) -> FrontierRow {
        Self.frontierRow(candidate, tries, notBefore: notBefore, modules)
    }

    static func frontierRow(
        _ candidate: Candidate, _ tries: RequestTries, notBefore: WallClockInstant?, _ modules: ModuleNumbers
    ) -> FrontierRow {
        let pending = candidate.payload
        return FrontierRow(
            node: modules.number(module: pending.moduleIndex, node: pending.nodeIndex),
            identity: candidate.identity, depth: candidate.depth, priority: candidate.priority,
            request: pending.request, parent: pending.parent, redirectChain: pending.redirectChain,
            tries: tries, notBefore: notBefore, parentLog: pending.place?.parentLog ?? 0,
            lastLog: pending.place?.lastLog ?? 0, deaths: pending.place?.deaths ?? 0, laps: pending.laps,
            fallsBackFor: pending.fallsBackFor == 0
                ? nil : modules.number(module: pending.moduleIndex, node: Int(pending.fallsBackFor) - 1),
            lineage: pending.lineage)
    }
}
