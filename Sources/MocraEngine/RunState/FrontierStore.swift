// The durable half of the frontier: seen-set, queue rows, log and ledger, changed together.
// Must not know lanes, tasks or the disk; it adds to batches and reads the store.

import MocraFastPath

/// What a run keeps in its store.
///
/// Every function adds its changes to the caller's batch, counts them at once, and is undone by nothing: a
/// batch that cannot be written ends the run, and the next start reads what the disk has.
///
/// Guard of `@unchecked Sendable`: used on the store's writer thread only, once it was handed over.
final class FrontierStore: @unchecked Sendable {
    typealias Candidate = FrontierCandidate<PendingRequest>

    /// What became of found URLs.
    struct Admission: Sendable {
        /// New in the frontier, or under a smaller depth from now on, with their places.
        var queued: [Queued] = []
        /// Of them, those that were not in the frontier before.
        var newCount = 0
        /// Starts that were refused, for whoever named them.
        var refusedStarts: [(candidate: Candidate, reason: SkipReason)] = []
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
    /// `frontier.max_url_length`, for warnings. Before the first change.
    var maxURLLength = FrontierConfiguration().maxURLLength
    var workflow: StoredWorkflow
    let identifiers = UUIDv7Generator()
    var counts: StoredCounts
    let modules: ModuleNumbers
    private let maxDepth: Int?
    /// Whether depth decides the order (breadth first).
    let ordersByDepth: Bool
    private var cache: SeenCache
    /// Rows of table `seen` that may be in a batch still, where no reader finds them; the cache forgets.
    private var unwritten: [URLFingerprint: SeenRow] = [:]
    /// How long the batch was behind the last of them.
    private var unwrittenEnd = 0
    /// The last log rows of URLs that wait for another try, where this process has written them.
    private var lastLogs: [FrontierKey: UInt64] = [:]
    private var row = RowWriter(capacity: 512)
    /// How far this process has cut the log; nil: it has not looked yet.
    var logCut: LogCut?

    init(
        _ store: any Store, run: RunIdentifier, counts: StoredCounts, modules: ModuleNumbers, maxDepth: Int?,
        ordersByDepth: Bool = true, cacheEntries: Int = 1 << 18
    ) {
        self.store = store
        self.run = run
        letters = DeadLetterStore(store, limits: DeadLetter.limits)
        workflow = StoredWorkflow(store)
        self.counts = counts
        self.modules = modules
        self.maxDepth = maxDepth
        self.ordersByDepth = ordersByDepth
        cache = SeenCache(entries: cacheEntries)
    }

    // MARK: Finding URLs

    /// Takes found URLs in; so many beside them are `known`. `refusal` of a candidate is its lane's: scope,
    /// depth, length, the end of a budget.
    ///
    /// Complexity: a known URL costs a look into the cache, or a read.
    func admit(
        _ candidates: [(candidate: Candidate, refusal: SkipReason?)], known: Int = 0, parentLog: UInt64,
        _ batch: inout StoreBatch
    ) throws(StoreError) -> Admission {
        counts.ledger.duplicates += known
        var admission = Admission()
        for (candidate, refusal) in candidates {
            try admit(candidate, refusal, parentLog, &batch, &admission)
        }
        return admission
    }

    /// Takes a URL in once more that was dealt with, as another one that was found. False: it waits still.
    func admitAgain(
        _ candidate: Candidate, _ refusal: SkipReason?, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) throws(StoreError) -> Bool {
        guard let identity = candidate.identity else {
            preconditionFailure("a URL without an identity is no known one")
        }
        if case .queued? = try seenRow(identity)?.fate { return false }
        cache.insert(identity, depth: candidate.depth)
        counts.ledger.discovered += 1
        if let refusal {
            refuse(candidate, refusal, 0, &batch, &admission)
        } else {
            enqueue(candidate, 0, &batch, &admission)
        }
        return true
    }

    private func admit(
        _ candidate: Candidate, _ refusal: SkipReason?, _ parentLog: UInt64, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) throws(StoreError) {
        guard let identity = candidate.identity else {
            counts.ledger.discovered += 1
            if let refusal { return refuse(candidate, refusal, parentLog, &batch, &admission) }
            return enqueue(candidate, parentLog, &batch, &admission)
        }
        if let depth = cache.depth(of: identity), maxDepth == nil || depth <= candidate.depth {
            counts.ledger.duplicates += 1
            return
        }
        let known = try seenRow(identity)
        cache.insert(identity, depth: min(candidate.depth, known?.depth ?? .max))
        guard let known else {
            counts.ledger.discovered += 1
            if let refusal { return refuse(candidate, refusal, parentLog, &batch, &admission) }
            return enqueue(candidate, parentLog, &batch, &admission)
        }
        switch known.fate {
        case .filtered(let reason) where refusal == nil && [.depth, .filter, .scope].contains(reason):
            counts.ledger.filtered -= 1
            counts.skips[reason, default: 0] -= 1
            if reason == .scope { counts.outOfScope.remove(candidate.url.host, &batch) }
            enqueue(candidate, parentLog, &batch, &admission)
        case .queued(let order, let keyDepth, let sequence)
        where refusal == nil && maxDepth != nil && candidate.depth < known.depth:
            counts.ledger.duplicates += 1
            let key = FrontierKey(
                host: FrontierKey.host(candidate.url.host), order: order, depth: keyDepth, sequence: sequence)
            put(candidate, key, parentLog, before: try queuedRow(key), isMoved: true, &batch, &admission)
        case .queued, .done, .filtered, .dead:
            counts.ledger.duplicates += 1
        }
    }

    private func enqueue(
        _ candidate: Candidate, _ parentLog: UInt64, _ batch: inout StoreBatch, _ admission: inout Admission
    ) {
        counts.ledger.queued += 1
        counts.frontierSequence += 1
        admission.newCount += 1
        let key = FrontierKey(
            host: candidate.url.host, priority: candidate.priority,
            depth: ordersByDepth ? candidate.depth : nil, sequence: counts.frontierSequence)
        put(candidate, key, parentLog, isMoved: false, &batch, &admission)
    }

    /// `before`: the row of a URL that a shorter way was found to, whose tries count on.
    private func put(
        _ candidate: Candidate, _ key: FrontierKey, _ parentLog: UInt64, before: FrontierRow? = nil,
        isMoved: Bool, _ batch: inout StoreBatch, _ admission: inout Admission
    ) {
        var candidate = candidate
        candidate.payload.place = StoredPlace(
            key: key, parentLog: parentLog, lastLog: before?.lastLog ?? 0, deaths: before?.deaths ?? 0)
        let tries = before?.tries ?? RequestTries()
        let notBefore = before?.notBefore ?? candidate.payload.request.notBefore
        row.removeAll()
        frontierRow(candidate, tries, notBefore: notBefore).write(to: &row)
        batch.put(.frontier, key.bytes, row.bytes)
        if let identity = candidate.identity {
            putSeen(
                identity,
                SeenRow(
                    fate: .queued(order: key.order, keyDepth: key.depth, sequence: key.sequence),
                    depth: candidate.depth, parentLog: parentLog), &batch)
        }
        admission.queued.append(
            Queued(candidate: candidate, tries: tries, notBefore: notBefore, isMoved: isMoved))
    }

    private func refuse(
        _ candidate: Candidate, _ reason: SkipReason, _ parentLog: UInt64, _ batch: inout StoreBatch,
        _ admission: inout Admission
    ) {
        counts.skip(reason)
        if reason == .scope { counts.outOfScope.count(candidate.url.host, &batch) }
        if reason == .trap {
            warn(.urlTooLong(candidate.url, parent: candidate.payload.parent, limit: maxURLLength), &batch)
        }
        if candidate.payload.isStart { admission.refusedStarts.append((candidate, reason)) }
        guard let identity = candidate.identity else { return }
        putSeen(
            identity, SeenRow(fate: .filtered(reason), depth: candidate.depth, parentLog: parentLog), &batch)
    }

    // MARK: What becomes of queued URLs

    /// Writes down a fetch of a queued URL, and says the number of its row.
    func log(_ entry: LogRow, of place: StoredPlace, _ batch: inout StoreBatch) -> UInt64 {
        var entry = entry
        entry.parentLog = place.parentLog
        entry.previousLog = lastLogs[place.key] ?? place.lastLog
        counts.logSequence += 1
        if entry.end == .retried { lastLogs[place.key] = counts.logSequence }
        row.removeAll()
        entry.write(to: &row)
        batch.put(.log, LogRow.key(counts.logSequence), row.bytes)
        return counts.logSequence
    }

    /// A queued URL is dealt with.
    func settle(
        _ place: StoredPlace, identity: URLFingerprint?, depth: Int, _ settlement: Settlement, log: UInt64,
        _ batch: inout StoreBatch
    ) {
        batch.delete(.frontier, place.key.bytes)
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
        putSeen(
            identity, SeenRow(fate: fate, depth: depth, parentLog: place.parentLog, lastLog: log), &batch)
    }

    /// A queued URL waits for another try, or has a new count of deaths.
    func update(
        _ candidate: Candidate, _ tries: RequestTries, notBefore: WallClockInstant?, _ batch: inout StoreBatch
    ) {
        guard let place = candidate.payload.place else { preconditionFailure("a request without a place") }
        row.removeAll()
        frontierRow(candidate, tries, notBefore: notBefore).write(to: &row)
        batch.put(.frontier, place.key.bytes, row.bytes)
    }

    /// Items of a page, in the order in which sinks get them; says the number of their row.
    func putItems(_ items: ItemBatch, _ batch: inout StoreBatch) -> UInt64 {
        counts.outboxSequence += 1
        counts.counters.items += items.count
        batch.put(.outbox, OutboxRow.key(counts.outboxSequence, items.source), OutboxRow.value(items))
        return counts.outboxSequence
    }

    /// A node's input that is to be turned into requests.
    func putTask(_ task: StoredTask, parentLog: UInt64, _ batch: inout StoreBatch) -> StoredTask.Place {
        counts.frontierSequence += 1
        var task = task
        task.parentLog = parentLog
        batch.put(.tasks, StoredTask.key(counts.frontierSequence), task.value)
        return StoredTask.Place(sequence: counts.frontierSequence, parentLog: parentLog)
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
        var delta = delta
        if !delta.warnings.isEmpty {
            for warning in delta.warnings.sorted { warn(warning, &batch) }
            delta.warnings = WarningTable()
        }
        counts.counters = counts.counters + delta
        row.removeAll()
        counts.write(to: &row)
        batch.put(.meta, StoredCounts.key, row.bytes)
    }

    /// Adds a warning to its total.
    func warn(_ warning: CrawlWarning, _ batch: inout StoreBatch) {
        guard let total = counts.counters.warnings.add(warning) else { return }
        batch.put(.meta, WarningRow.key(total), WarningRow.value(total))
    }

    /// The log row of a queued URL's last try; 0: it had none.
    func lastLog(_ place: StoredPlace) -> UInt64 { lastLogs[place.key] ?? place.lastLog }

    // MARK: Reading

    /// What is known of a URL; nil when it was never found.
    func seenRow(_ identity: URLFingerprint) throws(StoreError) -> SeenRow? {
        if let row = unwritten[identity] { return row }
        let result = unsafe try store.read(.seen, SeenRow.key(identity).span.bytes) {
            value -> Result<SeenRow?, RowError> in
            guard let value else { return .success(nil) }
            return Result { () throws(RowError) -> SeenRow? in try SeenRow(value) }
        }
        do {
            return try result.get()
        } catch {
            throw .corrupt(path: store.path, reason: "seen row \(identity): \(error)")
        }
    }

    /// A queued URL as it was last written; nil where there is none.
    func queuedRow(_ key: FrontierKey) throws(StoreError) -> FrontierRow? {
        guard let value = try store.value(.frontier, key.bytes) else { return nil }
        do throws(RowError) {
            return unsafe try FrontierRow(value.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "a frontier row: \(error)")
        }
    }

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

    /// The one place that changes table `seen`.
    func putSeen(_ identity: URLFingerprint, _ value: SeenRow, _ batch: inout StoreBatch) {
        // A shorter batch is another one: the one before is written.
        if batch.byteCount < unwrittenEnd { unwritten.removeAll(keepingCapacity: true) }
        unwritten[identity] = value
        row.removeAll()
        value.write(to: &row)
        batch.put(.seen, SeenRow.key(identity), row.bytes)
        unwrittenEnd = batch.byteCount
    }

    func frontierRow(
        _ candidate: Candidate, _ tries: RequestTries, notBefore: WallClockInstant?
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
