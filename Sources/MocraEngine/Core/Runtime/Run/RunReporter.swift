import MocraFastPath

/// Adds up a run's lanes, store and sinks: its progress while it is active, and its summary at the end.
struct RunReporter: Sendable {
    /// A run that needs longer to end after its last page is waiting for an output.
    private static let lastDeliveryMs: Int = 5_000

    let lanes: [CrawlLane]
    let context: RunContext
    let features: [any Feature]
    let lists: ListWatch?
    let startedAt: LoopInstant
    /// When its lanes had closed. Nil before that.
    let closedAt: LoopInstant?

    func lanesProgress() async -> RunProgress {
        var progress = RunProgress()
        for lane in lanes { progress.add(await lane.run { $0.inspector.report() }) }
        return progress
    }

    /// - Parameter known: The final `lanesProgress`, which saves a visit of each lane.
    func progress(ofLanes known: RunProgress? = nil) async -> RunProgress {
        var progress = if let known { known } else { await lanesProgress() }
        if let durable = context.durable {
            progress.add(await durable.counts())
            progress.earlierPages = durable.frontier.pagesAtOpening
            progress.counters.warnings.add(contentsOf: durable.frontier.absent.warnings)
            for statistics in durable.statistics {
                progress.storeWrites = progress.storeWrites + statistics.writeTimes
                progress.storeBytes += statistics.bytes
                progress.storeRecords += statistics.records
            }
            progress.sinks = durable.outbox.progress
            progress.counters.warnings.add(contentsOf: durable.outbox.warnings)
            let incomplete = durable.outbox.records?.warnings(progress.counters) ?? []
            progress.counters.warnings.add(contentsOf: incomplete)
        }
        progress.counters.warnings.add(contentsOf: context.network.router.warnings)
        if let warning = context.telemetry.storeStalls.warning { progress.counters.warnings.add(warning) }
        context.durable?.intake?.tell(&progress)
        lists?.report(to: &progress)
        for feature in features { feature.report(to: &progress) }
        for case let source as any WarningSource in context.outputs.sinks {
            progress.counters.warnings.add(contentsOf: source.warnings)
        }
        if let warning = CrawlWarning.outOfScope(progress.outOfScope, count: progress.skips[.scope] ?? 0) {
            progress.counters.warnings.add(warning)
        }
        // Without dead letters, the pages of any blocked host have been requeued, so the warning is obsolete.
        if context.durable != nil, progress.ledger.dead == 0 {
            progress.counters.warnings.remove(code: CrawlWarning.hostBlockedCode)
        }
        // Of a run's shards, only the home shard reads the seeds.
        if (context.lifeCycle as? ShardLifeCycle)?.part.shards.isHome != false {
            progress.seedsUnread = await context.seeds.progress.unreadCount(
                of: context.modules, durable: context.durable)
            if let warning = context.plan.filter.current?.warning { progress.counters.warnings.add(warning) }
            progress.counters.warnings.add(
                contentsOf: context.modules.compactMap(\.taskRules.unreadableSeeds?.warning))
        }
        progress.missingFields = context.telemetry.fieldWatch.report()
        progress.suspended = context.storage.suspensions.waiting
        let rejected = context.storage.suspensions.rejected
        if rejected > 0 { progress.skips[.rejected, default: 0] += rejected }
        if closedAt?.milliseconds(to: .now()) ?? 0 > Self.lastDeliveryMs {
            progress.bottlenecks.current = .sink
        }
        progress.elapsedMs = startedAt.milliseconds(to: .now())
        return progress
    }

    func summary(_ end: RunCoordinator.End, _ progress: RunProgress) -> RunSummary {
        var summary = RunSummary(
            run: context.run, outcome: outcome(end, progress), progress: progress)
        if case .limited(let limit) = summary.outcome, case .errors(let stop) = context.coordinator.stopCause
        {
            summary.progress.notices.insert(stop.notice(limit, context.modules), at: 0)
        }
        if summary.outcome == .suspended, case .outage(let outage) = context.coordinator.stopCause {
            summary.progress.counters.warnings.add(outage.warning)
        }
        for stop in context.errorWatch.heldStops.reversed() {
            summary.progress.notices.insert(stop.notice(.moduleMaxErrors, context.modules), at: 0)
        }
        // Unmodified pages were not parsed, so a recrawl needs more misses before it warns about a selector.
        let pagesMin = progress.changes?.notModified ?? 0 == 0 ? context.lifeCycle.selectorPagesMin : 100
        summary.progress.counters.warnings.add(
            contentsOf: context.telemetry.selectorWatch.warnings(pagesMin: pagesMin))
        if progress.seedsUnread > 0 {
            summary.progress.counters.warnings.add(
                .seedsUnread(
                    progress.seedsUnread, outcome: summary.outcome,
                    directory: context.durable == nil ? nil : context.plan.configuration.node.dataDirectory))
        }
        for feature in features { feature.judge(&summary) }
        return summary
    }

    private func outcome(_ end: RunCoordinator.End, _ progress: RunProgress) -> RunOutcome {
        switch end {
        case .cancelled, .failed: return .cancelled
        case .drained:
            switch context.coordinator.stopCause {
            case .maxTime: return .limited(.maxTime)
            case .maxPages: return .limited(.maxPages)
            case .maxBytes: return .limited(.maxBytes)
            case .errors(.task): return .limited(.taskMaxErrors)
            case .errors(.module), .errors(.threads): return .limited(.moduleMaxErrors)
            case .outage: return .suspended
            case .asked, nil: return .stopped
            }
        case .completed:
            let hasPagesLeft = progress.skips[.budget, default: 0] > 0 || progress.seedsUnread > 0
            if context.budgets.isPageBudgetUsed, hasPagesLeft { return .limited(.maxPages) }
            if context.errorWatch.holdsAny { return .limited(.moduleMaxErrors) }
            if context.durable?.frontier.absent.isEmpty == false { return .suspended }
            return progress.suspended > 0 ? .suspended : .completed
        }
    }
}

extension ErrorThresholdMachine.Stop {
    /// The first notice of a run that reached this error limit.
    fileprivate func notice(_ limit: RunOutcome.Limit, _ modules: [CompiledModule]) -> RunNotice {
        var text = "\(self)"
        if let index = module { text = "module \"\(modules[index].name)\": " + text }
        return RunNotice(
            url: "", kind: limit.rawValue,
            message: text + "; its remaining work is queued: fix the errors below, then resume")
    }
}
