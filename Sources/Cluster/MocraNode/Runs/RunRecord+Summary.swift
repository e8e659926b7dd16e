package import MocraEngine

extension RunRecord {
    /// The run's figures as the summary of an engine. Nil if its id is not a UUID.
    package var summary: RunSummary? {
        identifier.map { RunSummary(run: $0, outcome: outcome, progress: RunProgress(figures)) }
    }

    /// Adds what `RunVerdict` finds to the figures of a sharded run that has ended.
    mutating func addVerdict() {
        guard figures.backlog == nil, let verdict = summary.map(RunVerdict.init) else { return }
        // An earlier coordinator may have added them.
        let new = verdict.warnings.filter { new in
            figures.warnings?.contains { $0.code == new.code && $0.subject == new.subject } != true
        }
        if !new.isEmpty { figures.warnings = (figures.warnings ?? []) + new }
        figures.add(verdict.notices.map(RunFigures.line))
    }

    /// The run's state as an engine's outcome. A failed run counts as cancelled.
    private var outcome: RunOutcome {
        switch state {
        case .completed: .completed
        case .suspended: .suspended
        case .limited: reason.flatMap(RunOutcome.Limit.init).map(RunOutcome.limited) ?? .stopped
        case .cancelled, .failed: .cancelled
        default: .stopped
        }
    }
}

extension RunProgress {
    fileprivate init(_ figures: RunFigures) {
        self.init()
        (elapsedMs, suspended) = (figures.durationMs, figures.suspended)
        counters.pages = figures.pages
        counters.requests = figures.requests
        counters.retries = figures.retries
        (counters.items, counters.bytes) = (figures.items, figures.bytes)
        for index in 0...5 {
            counters.statusClasses[index] = figures.statusClasses[index == 0 ? "other" : "\(index)xx"] ?? 0
        }
        for (name, count) in figures.errors {
            if let kind = ErrorKind(rawValue: name) { counters.errors[kind] = count }
        }
        for (name, count) in figures.skipped {
            if let reason = SkipReason(rawValue: name) { skips[reason] = count }
        }
        let counts = figures.ledger
        ledger.discovered = counts.discovered
        ledger.done = counts.done
        ledger.queued = counts.queued
        ledger.leased = counts.leased
        ledger.filtered = counts.filtered
        ledger.dead = counts.dead
        ledger.duplicates = figures.duplicates ?? 0
        counters.wireBytes = figures.wireBytes ?? 0
        counters.rules = RuleCounts(figures.rules ?? [])
        changes = figures.changes
        inFlight = figures.activity?.inFlight ?? 0
        nextMs = figures.activity?.nextMs
        trouble = figures.activity?.trouble
        bottlenecks = BottleneckHistory(
            current: Bottleneck(named: figures.activity?.bottleneck),
            main: Bottleneck(named: figures.bottleneck))
        for warning in figures.warnings ?? [] { add(warning) }
        notices = figures.notices.map { text in
            var parts = text.split(separator: ": ", omittingEmptySubsequences: false)[...]
            let url = parts.count > 2 && parts.first?.contains("://") == true ? parts.popFirst() : nil
            let kind = parts.count > 1 ? parts.popFirst() : nil
            return RunNotice(
                url: String(url ?? ""), kind: String(kind ?? "run"), message: parts.joined(separator: ": "))
        }
    }
}
