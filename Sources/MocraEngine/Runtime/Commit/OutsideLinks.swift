import MocraFastPath

/// Collects a page's ordinary links to other hosts as `WaitingLinks`, without making requests of them.
final class OutsideLinks {
    enum Outcome {
        case waits, isDuplicate, isAdmittedNow
    }

    private(set) var drafts: [WaitingLinks.Draft] = []
    private let page: RequestSource
    private let url: WebURL
    private let host: UInt64
    private let source: WaitingLinks.Source
    private let rules: AdmissionRules
    private let frontier: FrontierStore
    private let shards: ShardMap?
    private let priority: Int
    private let takesAccepted: Bool

    /// Nil if none of the page's links may wait.
    init?(_ attempt: Attempt, _ durable: DurableRun, _ context: RunContext, _ window: inout LaneFrontier) {
        let frontier = durable.frontier
        let intake = durable.sieve.intake
        guard intake != .nothing, frontier.seen.layout == .indexed, frontier.absent.isEmpty,
            attempt.onDiscovery == nil, context.defaultPriority.callback == nil, !context.plan.isStanding,
            context.modules[attempt.module].changes == nil, !context.urlRules.takesOneHop,
            context.modules[attempt.module].hasOrdinaryLinks(step: attempt.page.nodeIndex)
        else { return nil }
        page = RequestSource(attempt.entry)
        url = attempt.page.request.url
        host = frontier.layout.hostKey(of: attempt.page.request.url)
        let domain = window.workingSet.domain(of: attempt.entry.host)
        let address = window.hosts[attempt.entry.host].address.value
        source = WaitingLinks.Source(voter: address?.networkHash ?? domain, domain: domain)
        rules = window.admission
        self.frontier = frontier
        shards = frontier.outbox.remote?.map
        priority = context.modules[attempt.module].priority
        // With a depth limit, a shorter path must arrive before its page is fetched.
        takesAccepted = intake == .all && frontier.maxDepth == nil
    }

    func add(
        _ link: borrowing PendingRequest, _ identity: URLFingerprint, depth: Int,
        _ seen: inout some SeenFilter,
        isInScope: () -> Bool
    ) -> Outcome {
        let target = link.request.url
        let key = frontier.layout.hostKey(of: target)
        guard key != host, link.isBare, link.nodeIndex == page.node, depth == page.depth else {
            return .isAdmittedNow
        }
        // The same link from another address is still a vote.
        let vote = URLFingerprint(high: identity.high ^ (source.voter | 1), low: identity.low ^ source.voter)
        if seen.isKnown(vote, depth: depth) { return .isDuplicate }
        let isInScope = isInScope()
        // The scope of a link's own shard may be wider.
        guard isInScope ? takesAccepted : shards == nil else { return .isAdmittedNow }
        let refusal = isInScope ? rules.refusal(ofLinkInScope: target) : .scope
        // It gets a warning.
        guard refusal != .urlTooLong else { return .isAdmittedNow }
        let shard = shards.flatMap { $0.shard(ofHostKey: key) == $0.own ? nil : $0.shard(ofHostKey: key) }
        drafts[draftIndex(for: shard)].add(target, identity, host: key, refusal: refusal)
        return .waits
    }

    private func draftIndex(for shard: Int?) -> Int {
        if let index = drafts.lastIndex(where: { $0.shard == shard }), !drafts[index].isFull { return index }
        let template = FrontierRow(
            node: frontier.modules.number(module: page.module, node: page.node),
            identity: URLFingerprint(high: 0, low: 0), depth: page.depth, priority: priority,
            request: Request(url), parent: url, laps: page.laps)
        drafts.append(WaitingLinks.Draft(for: shard, source, template: template))
        return drafts.count - 1
    }
}

extension CompiledModule {
    /// Whether the scope and all URL patterns apply to a step's links. They do not for sitemaps or assets.
    func hasOrdinaryLinks(step: Int) -> Bool {
        nodes[step].bodyBytesMax == nil && nodes[step].rules?.reach ?? .scope == .scope
    }
}
