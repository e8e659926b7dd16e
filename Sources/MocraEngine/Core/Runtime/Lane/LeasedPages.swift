import MocraFastPath

/// What a lane's helpers look up about a leased page.
///
/// Isolation: the lane that owns it.
final class LeasedPages {
    private let context: RunContext
    private let policy: CommitPolicy
    private let queue: LaneQueue

    init(_ context: RunContext, _ policy: CommitPolicy, _ queue: LaneQueue) {
        self.context = context
        self.policy = policy
        self.queue = queue
    }

    func stepRules(_ id: RequestID) -> StepRules? {
        let pending = queue.frontier.entry(id).payload
        return context.modules[pending.moduleIndex].nodes[pending.nodeIndex].rules
    }

    /// Whether a page would have been fetched by a step that keeps to the scope.
    func isInScope(_ id: RequestID) -> Bool {
        guard stepRules(id)?.reach == .beyondScope else { return true }
        let entry = queue.frontier.entry(id)
        return entry.depth <= context.limits.frontier.maxDepth ?? .max
            && context.isInScope(entry.url, module: entry.payload.moduleIndex, isSeed: entry.payload.isStart)
    }

    /// Whether the page may become a dead letter. Some steps must hear of every failure instead, and a
    /// stranger's refusal is no loss of the crawl's.
    func keepsDeadLetter(_ id: RequestID) -> Bool {
        guard policy.keepsDeadLetters, stepRules(id)?.reach.allowsDeadLetters != false else { return false }
        let pending = queue.frontier.entry(id).payload
        return !context.urlRules.links.isAtStranger(pending, of: context.modules[pending.moduleIndex])
    }

    /// Whether the page's origin has a robots.txt that could not be read.
    func lacksRobots(_ id: RequestID) -> Bool {
        let entry = queue.frontier.entry(id)
        if case .known(.disallowAll, _) = queue.frontier.hosts[entry.host].origins[entry.origin].robots {
            return true
        }
        return false
    }

    /// Whether failed inputs were dropped because this page yields them again. They are lost if it fails, so
    /// it then becomes a dead letter whatever the retry policy says.
    func isRefetchForInputs(_ id: RequestID) -> Bool {
        policy.keepsDeadLetters && queue.frontier.entry(id).payload.fallsBackFor > 0
    }

    /// The page as events describe it.
    func eventPage(_ id: RequestID) -> CrawlEvent.Page {
        let entry = queue.frontier.entry(id)
        let module = entry.subject.payload.moduleIndex
        return CrawlEvent.Page(
            url: entry.url, module: context.modules[module].name,
            node: context.modules[module].nodes[entry.payload.nodeIndex].key,
            depth: entry.depth, method: entry.payload.request.method)
    }

    /// The redirects and retries that the page has had.
    func attempts(_ id: RequestID) -> ResponseClassifier.Progress {
        let entry = queue.frontier.entry(id)
        return ResponseClassifier.Progress(
            host: entry.url.host, redirects: entry.payload.redirectChain.count, retries: entry.retries,
            localRetries: entry.localRetries, retriesMax: entry.payload.request.maxRetries)
    }

    func parseContext(_ id: RequestID, at moment: WallClockInstant, fetchMs: Int) -> ParseContext {
        let entry = queue.frontier.entry(id)
        let module = entry.subject.payload.moduleIndex
        return ParseContext(
            run: context.run, module: context.modules[module].name,
            node: context.modules[module].nodes[entry.payload.nodeIndex].key,
            depth: entry.depth, parent: entry.payload.parent, redirectChain: entry.payload.redirectChain,
            at: moment, fetchMs: fetchMs, moduleCache: context.plan.cache,
            fieldWatch: entry.moduleRetries == 0 ? context.telemetry.fieldWatch : nil,
            selectorWatch: context.telemetry.selectorWatch, isInScope: isInScope(id), isCrawling: true,
            account: context.account)
    }
}
