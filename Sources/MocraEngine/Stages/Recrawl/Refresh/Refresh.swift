import MocraFastPath

/// Makes a pass over documents cost what has changed.
///
/// The first page of a host waits before its commit while the host's change sources are read and its known
/// documents are queued. `RecrawlTurn` then skips the pages that need no visit, whichever link leads to them.
///
/// Isolation: any thread.
final class Refresh: OutputStage {
    private enum Work: Sendable {
        case running(Task<Void, Never>)
        case done
    }

    private let passes: [HistoryPass?]
    private let context: FeatureContext
    private let applications: Applications?
    /// By host or source. Work that the table has forgotten is repeated, and then finds nothing to do.
    private let work: SharedRecentTable<Work> = SharedRecentTable(generationMax: 1 << 14)
    /// When each source's responses had arrived.
    private let readTimes: SharedRecentTable<LoopInstant> = SharedRecentTable(generationMax: 1 << 14)

    init?(_ passes: [HistoryPass?], _ context: FeatureContext, _ applications: Applications?) {
        self.passes = passes.map { $0?.wantsDocuments == true && $0?.revisits == nil ? $0 : nil }
        guard self.passes.contains(where: { $0 != nil }) else { return nil }
        self.context = context
        self.applications = applications
    }

    func addStages(to pipeline: Pipeline) {
        guard applications != nil else { return }
        pipeline.output.append(self)
    }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        // An exact duplicate must be read again, in case its original goes away.
        guard passes[call.module] != nil, call.parses, call.node == 0, response.isHTML,
            output.skips[.dropped] == nil
        else { return }
        for kind in Profile.ChangeSource.Kind.allCases where output.notes[.subject] == nil {
            output.notes[.subject] = kind.source.subject(of: response)
        }
    }

    /// Gives a visit its coverage, and makes its commit wait for the work on its host and its source.
    func review(_ visit: inout PageVisit, _ attempt: Attempt, _ sweeper: HistorySweeper) throws(StoreError) {
        guard let pass = passes[attempt.module] else { return }
        let (host, found) = (visit.id.host, source(of: attempt))
        if let found, let subject = attempt.output.notes[.subject] {
            visit.coverage = PageCoverage(subject, source: found.key)
        } else if visit.outcome == .notModified, applications != nil {
            visit.coverage = try pass.reader.page(visit.id)?.coverage
        }
        var isRead = false
        if let key = visit.coverage?.source {
            let source = try pass.source(key, host: host)
            isRead = source?.passStamp == pass.stamp
            visit.isInFullPass = isRead && source?.skipsPages == false
            // A page that was fetched earlier could lack a change that the next reading leaves out.
            let isLater = readTimes[key].map { $0 <= attempt.startedAt } ?? true
            visit.coverage?.isCurrent = isRead && isLater && !attempt.page.isStart
        }
        // The target of a seed's redirect may still widen the scope.
        guard attempt.next == nil else { return }
        let update = SourceUpdate(
            sweeper: sweeper, url: attempt.url, host: host, lane: attempt.services, readTimes: readTimes)
        let opening = task(for: "\(attempt.module) \(host)"[...].stableHash) { [applications] in
            for source in applications == nil ? [] : try pass.sources(of: host) {
                try await update.read(source, isStored: true)
            }
            if !pass.isFed { try await KnownDocuments(sweeper: sweeper, host: host).queue() }
        }
        var last = opening
        if let found, !isRead {
            last = task(for: found.key &+ UInt64(attempt.module)) {
                await opening?.value
                try await update.read(try pass.source(found.key, host: host) ?? found, isStored: false)
            }
        }
        guard let last else { return }
        attempt.writes.append {
            await last.value
            return nil
        }
    }

    /// The source that covers the attempt's page, as if it had never been read.
    private func source(of attempt: Attempt) -> SourceRow? {
        guard let subject = attempt.output.notes[.subject] else { return nil }
        // Only lists lead to a private page, and only they tell a new page's depth.
        if subject.isList,
            context.credentials.areUsed(by: attempt.module) || context.limits.frontier.maxDepth != nil
        {
            return nil
        }
        let application = applications?.on(host: attempt.url.host).first {
            $0.profile.changes?.kind.rawValue == subject.kind && $0.base.path == subject.base
                && $0.base.origin == attempt.url.origin
        }
        return application?.changesAPI.map {
            SourceRow(kind: subject.kind, api: $0.href, route: subject.route)
        }
    }

    /// Starts `body` unless it has been started for this key. Nil once it has ended.
    private func task(for key: UInt64, _ body: @escaping @Sendable () async throws -> Void) -> Task<
        Void, Never
    >? {
        func start() -> Work {
            // Unstructured, so that it leaves the page's loop.
            .running(
                Task {
                    await context.failing(on: body)
                    work.update(key, default: .done) { $0 = .done }
                })
        }
        guard case .running(let task) = work.update(key, default: start(), { $0 }) else { return nil }
        return task
    }
}
