// Applies a step's `StepRules` to its pages.

import MocraFastPath

extension CrawlLane {
    func stepRules(_ id: RequestID) -> StepRules? {
        let pending = frontier.entry(id).payload
        return context.modules[pending.moduleIndex].nodes[pending.nodeIndex].rules
    }

    /// Nil if the page's step saves no files.
    func bodySaver(_ id: RequestID) -> BodySaver? {
        guard let rules = stepRules(id), let saving = rules.saving, rules.savesBeyondScope || isInScope(id)
        else { return nil }
        return BodySaver(
            saving, keepsBodies: rules.readsSavedBodies || context.archive != nil, context.limits.fetch
        ) { [coordinator = context.coordinator] in coordinator.end(.failed(.sink($0))) }
    }

    /// Whether a page would have been fetched by a step that keeps to the scope.
    func isInScope(_ id: RequestID) -> Bool {
        guard stepRules(id)?.reach == .beyondScope else { return true }
        let entry = frontier.entry(id)
        return entry.depth <= context.limits.frontier.maxDepth ?? .max
            && isInScope(entry.url, module: entry.payload.moduleIndex, isSeed: entry.payload.isStart)
    }

    func isInScope(_ url: WebURL, module: Int, isSeed: Bool) -> Bool {
        let filter = context.limits.frontier.filter
        return
            (context.modules[module].scope.allows(url.host)
            || context.urlRules.seedScope?.allows(url, module: module) == true)
            && (isSeed || filter.isEmpty || filter.allows(url))
    }

    /// In a link check, gives up a host that limits its rate, unless it is the crawled site and the wait is
    /// short. Its URLs are then unverified. Returns whether it did.
    func abandonsLimitedHost(_ id: RequestID, status: Int, retryAfterMs: Int?, at now: LoopInstant) -> Bool {
        let entry = frontier.entry(id)
        guard status == 429 || retryAfterMs != nil,
            context.modules[entry.payload.moduleIndex].nodes[0].rules?.reach == .beyondScope,
            retryAfterMs ?? 0 > 60_000 || !isInScope(id)
        else { return false }
        let failure = FetchFailure(kind: .http429, message: "the host limits requests", isRetryable: false)
        frontier.hosts[entry.host].politeness.abandon(failure, at: now)
        frontier.reschedule(entry.host)
        return true
    }

    /// A refusal as a failure, for a step that would otherwise lose an item with it.
    func failure(for reason: SkipReason, of id: RequestID) -> FetchFailure? {
        guard stepRules(id)?.reach == .itemFile else { return nil }
        return FetchFailure(
            kind: ErrorKind(rawValue: reason.rawValue) ?? .scope, message: reason.explanation,
            isRetryable: false)
    }

    /// Leaves the page queued, and ends the run.
    func outputFailed(_ id: RequestID, _ failure: OutputFailure) {
        frontier.putBack(id)
        switch failure {
        case .file(let error): context.coordinator.end(.failed(.sink(error)))
        case .index(let error): context.coordinator.end(.failed(.store(error)))
        }
    }
}
