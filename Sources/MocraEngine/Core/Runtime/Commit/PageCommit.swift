import MocraFastPath

/// Takes part in one page's commit, for a stage that keeps its own account of a group of pages. The run then
/// keeps no row that would outlive the group, such as for a later retry.
///
/// Isolation: the page's store thread.
package protocol CommitParticipant: AnyObject, Sendable {
    /// Called first. `effects` has the page's links, which it may change.
    func join(_ page: QueueCandidate, _ batch: inout StoreBatch, _ effects: inout CommitEffects)
        throws(StoreError)

    /// - Parameter lastSequence: The commit's last outbox row, or 0.
    func commitWasWritten(lastSequence: UInt64)
}

/// Everything that one page changes in the store, which is committed together.
///
/// Guard of `@unchecked Sendable`: the lane fills it before it submits it. The store thread sets the results
/// before it reports the end, and the lane reads them afterwards.
final class PageCommit: @unchecked Sendable {
    let candidate: FrontierStore.Candidate
    let settlement: FrontierStore.Settlement
    /// Nil if the page ended without a fetch.
    let record: FetchRecord?
    var tries: RequestTries
    /// A page that was skipped or has failed has no items and no links, whatever `changes` add.
    var effects: CommitEffects = CommitEffects()
    var changes: [FeatureChange<Void>] = []
    /// Set if the skipped page is kept until this reason is gone.
    var deferral: DeferredURLs.Reason?
    var participant: (any CommitParticipant)?
    var plain: FrontierStore.FoundLinks?
    /// The plain links that the URL patterns rule out.
    var excluded: FrontierStore.FoundLinks?
    var outside: [WaitingLinks.Draft] = []
    var votes: [Vote] = []
    /// A second fingerprint of the page. The commit marks it as done, unless the seen set already has it.
    var alias: URLFingerprint?
    /// Whether the page is stored for a later retry of failed URLs.
    var isRetryable: Bool = false
    var routed: RoutedInputs = RoutedInputs()
    /// Set if its host's budget has changed.
    var host: (name: String, row: StoredHost)?
    /// Set if the page counts towards its domain's pages with this commit.
    var domain: DomainBudget?
    /// The lane's counters since its last commit.
    var delta: RunCounters = RunCounters()

    /// The result of admitting the page's links on its own partition.
    var admission: FrontierStore.Admission = FrontierStore.Admission()
    /// Keeps the run open until the lane has started what the page has led to.
    var hold: RunHold?
    /// The rows of `routed.tasks`, in order.
    private(set) var taskPlaces: [StoredStepInput.Position] = []
    /// The items that were stored, with their outbox row.
    private(set) var emitted: NumberedItems?
    /// The records that were stored, with their outbox row.
    private(set) var records: NumberedItems?

    init(
        _ entry: RequestEntry<PendingRequest>, _ settlement: FrontierStore.Settlement, _ record: FetchRecord?
    ) {
        (candidate, tries) = (FrontierCandidate(entry), entry.tries)
        (self.settlement, self.record) = (settlement, record)
    }

    /// `FrontierStore.flush` must follow in the same batch.
    func apply(to frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError) {
        let log = try settle(in: frontier, &batch)
        admission = try frontier.admit(
            effects.found, plain: plain, known: effects.known, parentLog: log, &batch)
        if let excluded { _ = try frontier.admit([], plain: excluded, parentLog: log, &batch) }
        admission.waiting = outside.compactMap {
            frontier.outbox.send($0, parentLog: log, &frontier.counts, &batch)
        }
        try frontier.credit(votes, &batch)
        taskPlaces = routed.tasks.map { frontier.putTask($0, parentLog: log, &batch) }
        let steps = StepInputs(parts: routed.parts, followers: routed.followers, held: routed.held)
        try frontier.accept(steps, parentLog: log, &batch, &admission)
        if !effects.items.isEmpty { emitted = (frontier.putItems(effects.items, &batch), effects.items) }
        if let own = effects.records { records = (frontier.putRecords(own, &batch), own) }
        frontier.add(delta, &batch)
    }

    /// As `apply`, for a page that led to nothing.
    func applyEnd(to frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError) {
        _ = try settle(in: frontier, &batch)
        if let own = effects.records { records = (frontier.putRecords(own, &batch), own) }
        frontier.add(delta, &batch)
    }

    /// Ends the page. Returns the number of its log row, or of its last one if this end has none.
    private func settle(in frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError) -> UInt64 {
        guard let place = candidate.payload.place else {
            preconditionFailure("a request without a place in the store was settled")
        }
        if let participant {
            (alias, isRetryable, deferral) = (nil, false, nil)
            try participant.join(candidate, &batch, &effects)
            effects.writeMessages(frontier, &batch)
        }
        let end: LogRow.End
        switch settlement {
        case .done: end = .done
        case .filtered: end = .filtered
        case .dead(let kind):
            end = .dead
            try DeadLetterWriter(frontier).addDeadLetter(
                candidate, kind, record, tries: tries, &batch)
        }
        if isRetryable {
            FailedURLs(frontier: frontier).add(candidate, at: place.key, isFiltered: end == .filtered, &batch)
        }
        let log = self.log(end, in: frontier, &batch) ?? frontier.crawlLog.lastRow(of: place)
        try frontier.settle(
            candidate.payload.request, at: place, identity: candidate.identity,
            depth: candidate.depth,
            settlement, log: log, &batch)
        if let alias, case let plain = Request(candidate.url), try frontier.seenRow(alias, of: plain) == nil {
            let row = SeenRow(fate: .done, depth: candidate.depth, parentLog: place.parentLog, lastLog: log)
            try frontier.putSeen(alias, of: plain, row, &batch)
        }
        try chargeBudgets(in: frontier, &batch)
        if end != .filtered, tries.starts > 0 { frontier.counts.fetched += 1 }
        if settlement == .done, let record, record.status > 0 { frontier.count(page: record) }
        for change in changes { try change(&batch, &effects) }
        effects.writeMessages(frontier, &batch)
        if let deferral {
            try frontier.countDeferred(1, like: candidate.url)
            DeferredURLs(frontier: frontier, reason: deferral).add(candidate, at: place.key, &batch)
        }
        return log
    }

    func chargeBudgets(in frontier: FrontierStore, _ batch: inout StoreBatch) throws(StoreError) {
        if let (name, row) = host { batch.put(.hosts, Array(name.utf8), row.encoded) }
        if let domain { try frontier.countPage(of: domain, &batch) }
    }

    func log(_ end: LogRow.End, in frontier: FrontierStore, _ batch: inout StoreBatch) -> UInt64? {
        guard let record, let place = candidate.payload.place else {
            return nil
        }
        var row = LogRow(
            end: end, at: record.at,
            node: frontier.modules.number(
                module: candidate.payload.moduleIndex, node: candidate.payload.nodeIndex),
            url: candidate.url.href)
        row.status = record.status
        row.error = record.error
        row.bytes = record.bytes
        row.wireBytes = record.wireBytes
        row.fetchMs = record.fetchMs
        row.depth = candidate.depth
        row.attempt = tries.starts
        row.message = record.message
        frontier.counts.receivedBytes += record.wireBytes
        record.cookies?.write(&batch)
        return frontier.log(row, of: place, &batch)
    }
}
