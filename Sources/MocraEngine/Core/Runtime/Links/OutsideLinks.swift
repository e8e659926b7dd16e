import MocraFastPath

/// Collects a page's ordinary links to other hosts as `WaitingLinks`, without making requests of them.
package final class OutsideLinks {
    enum Outcome {
        case waits, isDuplicate, isAdmittedNow
    }

    private(set) var drafts: [WaitingLinks.Draft] = []
    private let page: RequestSource
    private let url: WebURL
    private let host: UInt64
    private let source: WaitingLinks.Source
    private let budgets: AdmissionRules
    private let bypass: LinkBypass
    private let intake: SieveMachine.Intake
    private let frontier: FrontierStore
    private let shards: ShardMap?
    private let priority: Int

    /// Nil if none of the page's links may wait.
    init?(_ attempt: Attempt, _ durable: DurableRun, _ context: RunContext, _ window: inout LaneFrontier) {
        let frontier = durable.frontier
        intake = durable.sieve.intake
        bypass = LinkBypass(context)
        guard intake != .nothing, bypass.letsLinksWait(of: attempt, frontier) else { return nil }
        page = RequestSource(attempt.entry)
        url = attempt.page.request.url
        host = frontier.layout.hostKey(of: attempt.page.request.url)
        let domain = window.workingSet.domain(of: attempt.entry.host)
        let address = window.hosts[attempt.entry.host].address.value
        source = WaitingLinks.Source(voter: address?.networkHash ?? domain, domain: domain)
        budgets = window.admission
        self.frontier = frontier
        shards = frontier.outbox.remote?.map
        priority = context.modules[attempt.module].priority
    }

    /// - Parameter refusal: What the run's `LinkRules` say of the link.
    func add(
        _ link: borrowing PendingRequest, _ identity: URLFingerprint, depth: Int, _ refusal: SkipReason?,
        _ seen: inout some SeenFilter
    ) -> Outcome {
        let target = link.request.url
        let key = frontier.layout.hostKey(of: target)
        guard key != host, link.isBare, link.parent != nil, link.nodeIndex == page.node, depth == page.depth
        else { return .isAdmittedNow }
        // The same link from another address is still a vote.
        let vote = URLFingerprint(high: identity.high ^ (source.voter | 1), low: identity.low ^ source.voter)
        if seen.recordOrDrop(vote, depth: depth, isRefused: refusal != nil) { return .isDuplicate }
        let shard = shards.flatMap { $0.shard(ofHostKey: key) == $0.own ? nil : $0.shard(ofHostKey: key) }
        guard bypass.letsLinkWait(refusal: refusal, isRemote: shard != nil, intake) else {
            return .isAdmittedNow
        }
        drafts[draftIndex(for: shard)].add(
            target, identity, host: key, refusal: refusal ?? budgets.exceededBudget(of: target))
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
