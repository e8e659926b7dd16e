import MocraFastPath
import Synchronization

/// Compares the pages of modules that track changes with their history.
///
/// Isolation: any thread.
final class Recrawl: Feature, HeaderStage, ResponseStage, VerdictStage {
    typealias Edit = @Sendable (HistoryWriter) throws(StoreError) -> HistoryResult

    /// The links that one lane has replayed for pages that were not modified.
    private final class ReplayedLinks: Sendable {
        let cache = Mutex(SeenCache(bytesMax: 4 << 20))
    }

    /// By module; nil for one that does not track changes.
    let passes: [HistoryPass?]
    let confirmsRemovals: Bool
    let sweep = RecrawlTasks()
    let context: FeatureContext
    let store: FeatureStore
    /// Nil unless a module wants documents.
    private let refresh: Refresh?
    /// By partition, as is `counts`.
    private let writers: [HistoryWriter]
    private let counts: Mutex<[Int: ChangeCounts]>
    private let replayed: [ReplayedLinks]
    /// By host, how many of its closed patterns this process has stored.
    private let keptTraps: SharedRecentTable<Int> = SharedRecentTable(generationMax: 1 << 12)
    private let openingWarnings: [CrawlWarning]
    private let lostFiles: [CrawlWarning]
    /// The warnings of the latest sweep, by module and stage.
    private let sweepWarnings = Mutex<[Int: [SweepOrder.Stage: [CrawlWarning]]]>([:])

    /// Begins or resumes the passes of a run. Nil if no module tracks changes.
    static func open(_ context: FeatureContext, _ options: RunOptions, _ applications: Applications?)
        async throws(EngineError) -> Recrawl?
    {
        guard let first = context.modules.first(where: { $0.changes != nil }) else { return nil }
        guard let store = context.store else {
            if options.history.isOptional { return nil }
            throw .moduleStep(module: first.name, step: "changes", reason: "it needs a persistent run")
        }
        do throws(StoreError) {
            var opening = HistoryOpening(context, store, options)
            var passes: [HistoryPass?] = []
            for module in context.modules { passes.append(try await opening.pass(of: module)) }
            let refresh = Refresh(passes, context, applications)
            return Recrawl(passes, try opening.counts(), opening, refresh, context, store, options.history)
        } catch {
            throw .store(error)
        }
    }

    private init(
        _ passes: [HistoryPass?], _ counts: [Int: ChangeCounts], _ opening: HistoryOpening,
        _ refresh: Refresh?, _ context: FeatureContext, _ store: FeatureStore, _ options: HistoryOptions
    ) {
        self.passes = passes
        self.refresh = refresh
        self.store = store
        openingWarnings = opening.warnings
        lostFiles = opening.lostFiles
        self.context = context
        self.counts = Mutex(counts)
        confirmsRemovals = options.confirmsRemovals
        let history = HistoryOpening.database(of: store)
        writers = (0..<context.limits.laneCount).map { _ in HistoryWriter(history) }
        replayed = (0..<context.limits.laneCount).map { _ in ReplayedLinks() }
        for case let pass? in passes {
            pass.module.taskRules.notes[.duplicates]?.index.hasItem.callback = { [reader = pass.reader] url in
                // The page's visit reports a row that cannot be read.
                let page = try? reader.page(HistoryPass.id(of: Request(url), step: nil))
                return page?.itemCount ?? 0 > 0
            }
        }
        context.changeLinkOrdering { Self.order(&$0, passes) }
    }

    private static func order(_ ordering: inout LinkOrdering, _ passes: [HistoryPass?]) {
        let scheduled = passes.map { $0?.plan.isScheduled == true ? $0 : nil }
        if scheduled.contains(where: { $0?.isFed == false }) {
            ordering.defaultPriority = { page in
                scheduled[page.moduleIndex].flatMap { $0.isFed ? nil : $0.priority(of: page) } ?? 0
            }
        }
        guard scheduled.contains(where: { $0?.isFed == true }), let other = ordering.annotatedPriority else {
            return
        }
        ordering.annotatedPriority = {
            $0.notes[RepeatedRequest.note] == LinkChoice.mark ? LinkChoice.markedPriority : other($0)
        }
    }

    // MARK: Pages

    func addStages(to pipeline: Pipeline) {
        pipeline.headers.append(self)
        pipeline.document.append(self)
        pipeline.verdict.append(self)
        refresh?.addStages(to: pipeline)
        guard passes.contains(where: { $0?.isFirst == false }) else { return }
        pipeline.turn = RecrawlTurn(passes, context, next: pipeline.turn)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let pass = passes[attempt.module] else { return .next }
        // A partial pass releases no held item.
        if pass.keepsTexts, !pass.isPartial {
            attempt.notes[.copyJudge] = CopyRules(context, module: attempt.module, KeptHistory(pass: pass))
        }
        guard response.isHTML, !pass.isFirst else { return .next }
        let page: PendingRequest = attempt.entry.payload
        let key: [UInt8] = pass.keys.row(.reading, pass.id(of: page.request, step: page.nodeIndex))
        // A row that cannot be read is replaced after the page has been read again.
        attempt.notes[.lastReading] = try? pass.reader.row(key)
        return .next
    }

    /// Makes a page's request conditional if it can be.
    func addHeaders(to headers: inout [HeaderField], of page: PendingRequest) {
        guard page.place != nil, let pass = passes[page.moduleIndex],
            !context.sessions.lostShortcuts.contains(.validators, at: page.request.url)
        else { return }
        do throws(StoreError) {
            guard let validators = try pass.validators(for: page) else { return }
            if !validators.entityTag.isEmpty {
                headers.append(HeaderField("If-None-Match", validators.entityTag))
            }
            if !validators.lastModified.isEmpty {
                headers.append(HeaderField("If-Modified-Since", validators.lastModified))
            }
        } catch {
            context.fail(.store(error))
        }
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        let page = attempt.entry.payload
        guard let pass = passes[page.moduleIndex] else { return verdict }
        // A continuous crawl schedules its failed pages itself.
        if pass.revisits != nil { attempt.mayRetryLater = false }
        if case .filter(.trap) = verdict { keepTraps(of: attempt, pass) }
        guard var visit = visit(of: attempt, verdict, pass) else {
            if case .filter = verdict { noteEnd(of: attempt, nil, pass) }
            return verdict
        }
        visit.isFetched =
            attempt.entry.starts > 0 && !pass.module.nodes[page.nodeIndex].traits.contains(.readsRobots)
        visit.startedAt = attempt.startedAt
        visit.weight = context.weight(of: page.request.url)
        do throws(StoreError) {
            if case .commit = verdict, pass.plan.isScheduled, pass.isFed {
                let marksLinks = context.plan.configuration.frontier.ranksLinks
                try LinkChoice(visit: visit, pass: pass).apply(to: &attempt.output, marksLinks: marksLinks)
            }
            let mayLoseFile = pass.wantsDocuments && pass.markdown != nil && !visit.items.isEmpty
            if visit.replacement != nil || mayLoseFile, try accepts(visit, pass) {
                attempt.writes.append(Self.updateFiles(of: visit, pass))
            }
            if case .commit = verdict,
                let sweeper = refresh == nil ? nil : sweep.sweeper(module: page.moduleIndex)
            {
                try refresh?.review(&visit, attempt, sweeper)
            }
        } catch {
            return .failRun(.store(error))
        }
        attempt.changes.append(change(recording: visit, pass))
        if let disproved = attempt.notes[.disprovedPages] {
            attempt.changes.append(
                change(host: attempt.url.host, step: 0, pass) { rows throws(StoreError) in
                    try disproved.withdraw(from: pass, rows)
                    return HistoryResult()
                })
        }
        noteEnd(of: attempt, visit, pass)
        return verdict
    }

    /// Nil if the attempt says nothing about its page.
    private func visit(of attempt: Attempt, _ verdict: Verdict, _ pass: HistoryPass) -> PageVisit? {
        let (page, depth) = (attempt.entry.payload, attempt.entry.depth)
        switch verdict {
        case .filter(.unchanged): return nil
        // The page keeps its place in the schedule.
        case .filter(.budget) where pass.plan.isScheduled && pass.isFed: return nil
        // The redirect's target continues the input.
        case .commit where pass.module.has(.answersInputs) && attempt.next != nil: return nil
        case .commit where page.fallsBackFor == 0: return compare(attempt, pass)
        case .deadLetter: return PageVisit(.failed, of: page, depth: depth, pass)
        case .filter where attempt.gaps.doubts != 0: return PageVisit(.failed, of: page, depth: depth, pass)
        case .filter where !pass.module.listsPages || pass.isFed || RepeatedRequest.dueTime(of: page) != nil:
            return PageVisit(.refused, of: page, depth: depth, pass)
        default: return nil
        }
    }

    /// Tells the schedule that a page has ended, once its commit has filed it again.
    private func noteEnd(of attempt: Attempt, _ visit: PageVisit?, _ pass: HistoryPass) {
        guard let schedule = pass.schedule, pass.isFed || pass.plan.isScheduled else { return }
        let page = attempt.entry.payload
        let queued = attempt.host.update { $0.dueCount }
        let (bytes, isFetched, begins) = (
            attempt.record.wireBytes, visit?.isFetched == true, attempt.next == nil
        )
        guard let id = visit?.id else {
            let id = pass.id(of: page.request, step: page.nodeIndex)
            // A link that was skipped says nothing about the request that the feeder has queued.
            let isOwn = RepeatedRequest.dueTime(of: page) != nil
            return schedule.ended(id, isOwn ? .passed : .skipped, queued: queued, at: pass.now)
        }
        attempt.changes.append { _, _ in
            schedule.ended(id, isFetched ? .fetched(bytes: bytes) : .refused, queued: queued, at: pass.now)
            if begins, isFetched { schedule.update { $0.hasBegun = true } }
        }
    }

    /// Stores the URL patterns that the host's trap guard has closed, for later passes.
    private func keepTraps(of attempt: Attempt, _ pass: HistoryPass) {
        let shapes = attempt.host.update { $0.closedShapes }
        let host = KeyLayout.sharded.hostKey(of: attempt.url)
        guard keptTraps.update(host, default: 0, { exchange(&$0, with: shapes.count) }) != shapes.count else {
            return
        }
        attempt.changes.append(
            change(host: attempt.url.host, step: 0, pass) { rows throws(StoreError) in
                try rows.filing(host: host, pass) {
                    $0.site.closedShapes = Array(Set($0.site.closedShapes + shapes).sorted().prefix(256))
                }
                return HistoryResult()
            })
    }

    /// Whether the visit's commit will accept its content. A file must be written before that commit, because
    /// the next pass may get status 304.
    private func accepts(_ visit: PageVisit, _ pass: HistoryPass) throws(StoreError) -> Bool {
        let rows = HistoryWriter(HistoryOpening.database(of: store))
        var discarded = StoreBatch()
        return try rows.change(&discarded) { () throws(StoreError) in
            try ChangeRecorder.record(visit, pass, rows).isAccepted
        }
    }

    private static func updateFiles(of visit: PageVisit, _ pass: HistoryPass) -> Attempt.Write {
        {
            do {
                try await visit.replacement?.write()
                for item in visit.items {
                    try await pass.deleteFormerFile(
                        of: item, host: visit.id.host, url: visit.page.request.url)
                }
                return nil
            } catch {
                // The page's commit reports a row that cannot be read.
                return error as? SinkError
            }
        }
    }

    /// Moves a page's items into its visit, whose commit emits those that have changed.
    private func compare(_ attempt: Attempt, _ pass: HistoryPass) -> PageVisit {
        let (page, depth) = (attempt.entry.payload, attempt.entry.depth)
        var outcome = PageVisit.outcome(
            of: attempt.record, wasParsed: attempt.output.notes[.validators] != nil,
            isRedirected: attempt.next != nil
        )
        // A 304 would hide from the next pass that the page forwards, or that its site is a preview.
        if attempt.next != nil || attempt.notes[flag: .isNoindexSeed] {
            attempt.output.notes[.validators] = nil
        }
        if attempt.gaps.isWithheld { outcome = .refused }
        // As a failed page, it would be fetched again without the redirect that has exposed it.
        if pass.module.has(.followsPageLinks), page.isRedirect,
            [.loginPage, .gate].contains(attempt.notes[.standIn])
        {
            outcome = .refused
        }
        // The item of a file that cannot be fetched still exists, and says what went wrong.
        if attempt.rules?.reach == .itemFile, !attempt.output.items.isEmpty { outcome = .content }
        var visit = PageVisit(outcome, of: page, depth: depth, pass)
        if outcome == .temporaryRedirect { visit.forwardTarget = attempt.reading.forward?.target }
        if RepeatedRequest.dueTime(of: page) != nil, pass.revisits == nil, attempt.record.error == nil {
            attempt.gaps.remove { $0.code.hasPrefix("pagination_") }
        }
        switch outcome {
        case .content, .permanentRedirect, .temporaryRedirect:
            var warnings: [CrawlWarning] = []
            (visit.isIncomplete, visit.doubts) = (attempt.gaps.isIncomplete, attempt.gaps.doubts)
            if attempt.gaps.warnings.contains(where: { $0.code == "response_incomplete" }) {
                visit.doubts |= 1
            }
            visit.add(attempt.output, isRendered: attempt.notes[flag: .isBodyReplaced], pass, &warnings)
            for warning in warnings { attempt.gaps.add(warning) }
        case .notModified:
            if let links = replay(&visit, depth: depth, pass, lane: attempt.services.laneIndex) {
                attempt.output = links
            } else {
                visit.outcome = .failed
            }
        case .gone, .failed, .refused:
            guard pass.module.has(.answersInputs) else { break }
            var warnings: [CrawlWarning] = []
            visit.items = pass.items(
                of: attempt.output, on: visit.id, step: page.nodeIndex, &warnings, url: page.request.url)
            for warning in warnings { attempt.gaps.add(warning) }
        }
        attempt.output.replaceItems(with: ItemBatch())
        return visit
    }

    private func replay(_ visit: inout PageVisit, depth: Int, _ pass: HistoryPass, lane: Int) -> NodeOutput? {
        guard !Validators.areSet(in: visit.page.request) else { return nil }
        do throws(StoreError) {
            guard let trail: PageTrail = try pass.reader.row(pass.keys.row(.trail, visit.id)) else {
                return nil
            }
            visit.knownItems = trail.items
            let namespace = pass.module.stepIdentities[visit.page.nodeIndex].high
            return try replayed[lane].cache.withLock { cache throws(StoreError) in
                try trail.output(in: pass.reader.store) { link in
                    cache.record(Request.identity(ofGet: link, namespace: namespace), depth: depth) ?? .max
                        <= depth
                }
            }
        } catch {
            context.fail(.store(error))
            return nil
        }
    }

    // MARK: Commits

    /// Commits a change to one host's history, with its items for the sinks of `step`.
    func commit(host: String, step: Int = 0, _ pass: HistoryPass, _ edit: @escaping Edit)
        async throws(StoreError)
    {
        try await store.commit(host: host[...], change(host: host[...], step: step, pass, edit))
        if !store.outbox.hasRoom, !context.hasEnded { await store.outbox.waitForRoom() }
    }

    private func change(recording visit: PageVisit, _ pass: HistoryPass) -> FeatureChange<Void> {
        change(host: visit.page.request.url.host, step: visit.itemStep, pass) { rows throws(StoreError) in
            try ChangeRecorder.record(visit, pass, rows)
        }
    }

    private func change(host: Substring, step: Int, _ pass: HistoryPass, _ edit: @escaping Edit)
        -> FeatureChange<Void>
    {
        let partition = KeyLayout.lane(ofHost: host, count: writers.count)
        return { [self] batch, effects throws(StoreError) in
            let rows = writers[partition]
            let result = try rows.change(&batch) { () throws(StoreError) in try edit(rows) }
            if let row = pass.schedule?.apply(rows, result, stores: rows.isFirstInBatch) {
                try rows.change(&batch) { rows.put(pass.keys.scheduleRow, bytes: row.bytes) }
            }
            // A confirmed removal is a success, and the next pass would not report it again.
            if result.counts.removed > 0 { context.outputs.hold?.release() }
            effects.warnings += result.warnings
            effects.droppedCount += result.droppedCount
            if result.counts != ChangeCounts() {
                let total = counts.withLock { counts in
                    counts[partition, default: ChangeCounts()].add(result.counts)
                    return ChangeCountsRow(counts: counts[partition] ?? result.counts)
                }
                batch.put(.meta, Array("\(ChangeCountsRow.name)/\(partition)".utf8), total.bytes)
            }
            var items = ItemBatch(lines: result.lines, count: result.itemCount)
            items.source = ItemBatch.Source(
                run: context.run, page: ItemBatch.Source.changes, hasCrawlFields: false)
            items.source?.route = context.outputs.routing.route(ofStep: step, in: pass.module)
            effects.items = items
        }
    }

    // MARK: The run

    func start(_ services: RunServices) { sweep.start(self, services) }

    func continueRun() -> Bool { sweep.continuePass() }

    func stop() async {
        await sweep.stop()
        for case let pass? in passes { await pass.markdown?.removeEmptiedFolders() }
    }

    func setWarnings(_ warnings: [CrawlWarning], module: Int, of stage: SweepOrder.Stage) {
        sweepWarnings.withLock { $0[module, default: [:]][stage] = warnings }
    }

    func report(to progress: inout RunProgress) {
        var total = counts.withLock { $0.values.reduce(into: ChangeCounts()) { $0.add($1) } }
        total.overdue = 0
        for case let pass? in passes where total != ChangeCounts() {
            guard let schedule = pass.schedule else { continue }
            if pass.revisits != nil { total.overdue += schedule.update { $0.queue.count } }
            total.freshness = (total.freshness ?? ChangeCounts.Freshness()) + schedule.figures(at: pass.now)
        }
        progress.changes = total
        progress.counters.warnings.add(contentsOf: openingWarnings)
        if total.notModified > 0 { progress.counters.warnings.add(contentsOf: lostFiles) }
        progress.counters.warnings.add(
            contentsOf: sweepWarnings.withLock { $0.values.flatMap { $0.values.joined() } })
    }

    /// Records that the sinks have all items so far. Otherwise the next pass emits them again.
    ///
    /// - Parameter wasInterrupted: The next pass may replace this one's output, and so repeats its items.
    func itemsDelivered(wasInterrupted: Bool) async {
        var changes = StoreBatch()
        for case let pass? in passes where !wasInterrupted || pass.revisits != nil {
            // A later pass that has begun meanwhile owns the header.
            guard var header: HistoryHeader = try? pass.reader.row(pass.keys.header),
                header.stamp == pass.stamp
            else { continue }
            header.isOpen = false
            changes.put(HistoryKeys.table, pass.keys.header, header.bytes)
            guard !pass.isPartial, var row: CoverageRow = try? pass.reader.row(pass.keys.coverage) else {
                continue
            }
            row.isBehind = context.stopCause != nil
            if pass.module.changes?.writesUnchanged == true, !row.isBehind || pass.revisits != nil {
                row.tables = store.outbox.upsertTables.map(CoverageRow.name)
                row.lacksFiles = false
            }
            if pass.needsAllPages, !row.isBehind { row.lacksFiles = false }
            changes.put(HistoryKeys.table, pass.keys.coverage, row.bytes)
        }
        // If this commit fails, the next pass only emits the items again.
        try? await store.write { [changes] in $0.append(unprefixed: changes) }
    }
}
