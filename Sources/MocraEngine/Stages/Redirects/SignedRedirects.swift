import MocraFastPath

/// Follows temporary redirects before their targets expire, as signed URLs do, and asks the source again if
/// one has.
final class SignedRedirects: Feature {
    private let context: FeatureContext

    init(_ context: FeatureContext) { self.context = context }

    func addStages(to pipeline: Pipeline) {
        let renewals = RenewalStage(context)
        pipeline.beforeFetch.append(renewals)
        pipeline.response.append(renewals)
        pipeline.decision.append(renewals.decision)
        let redirects = TemporaryRedirectStage(context)
        pipeline.redirect.append(redirects)
        if context.modules.contains(where: \.checksLinks) { pipeline.verdict.append(redirects) }
    }
}

/// Puts a temporary redirect's target first at its host, and gives one with a query its `RedirectSource`.
private final class TemporaryRedirectStage: ResponseStage, VerdictStage {
    private let context: FeatureContext
    private var repeats: PageNotes<Bool> = PageNotes()

    init(_ context: FeatureContext) { self.context = context }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard var next = attempt.next else { return .next }
        let (page, known) = (attempt.page, RedirectSource(of: attempt.page))
        let isTemporary = [302, 303, 307].contains(response.status)
        guard isTemporary || known != nil else { return .next }
        let url = next.request.url
        var work = next.request.work ?? RequestWork()
        work.traits.insert(.urgent)
        work.source = []
        if url.query != nil, Self.isRepeatable(page), Self.isRepeatable(next) {
            var source = known ?? RedirectSource(page, at: response.fetchedAt)
            source.redirectedAt = response.fetchedAt
            source.expired = nil
            work.source = source.bytes
            // It goes before other urgent requests, and a renewed one before those that may have expired too.
            work.level = UInt8(clamping: Int(source.level) + 1 + Int(source.renewals))
            // The source may hand out the same URL again.
            if source.renewals > 0, !next.redirectChain.contains(url) { next.request.dontFilter = true }
            addToBacklog(url, attempt)
        }
        next.request.work = work
        attempt.next = next
        // A site crawl has written this redirect's item before.
        let module = context.modules[attempt.module]
        guard known?.renewals ?? 0 > 0, module.listsPages, !module.has(.answersInputs) else { return .next }
        // A link check's step has to record the new target.
        guard module.checksLinks else { return .end(.commit) }
        repeats[attempt.id] = true
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        if attempt.next != nil, repeats[attempt.id].take() != nil { attempt.output = NodeOutput() }
        return verdict
    }

    private static func isRepeatable(_ page: PendingRequest) -> Bool {
        ["GET", "HEAD"].contains(page.request.method) && page.request.body.isEmpty && page.isRepeatable
            && page.request.work?.traits.isDisjoint(with: [.holdsSession, .login, .loginProbe]) != false
    }

    /// Only a target that will wait at another host of this process can hold its source back.
    private func addToBacklog(_ url: WebURL, _ attempt: Attempt) {
        guard url.host != attempt.url.host,
            attempt.rules?.reach ?? .scope != .scope || context.urlRules.links.takesOneHop
                || context.isInScope(url, module: attempt.module, isSeed: attempt.page.isStart)
        else { return }
        if let shards = context.store?.shards,
            ShardMap.shard(ofHost: url.host, count: shards.count) != shards.own
        {
            return
        }
        let name = String(url.host)
        let lane = KeyLayout.lane(ofHost: url.host, count: context.limits.laneCount)
        context.politeness.redirects.add(url, of: lane, from: String(attempt.url.host), at: .now())
        attempt.host.update { $0.redirectedTo = name }
    }
}
