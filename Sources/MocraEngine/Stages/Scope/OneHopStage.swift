import MocraFastPath

/// Ends a site crawl at the pages that `frontier.one_hop` has admitted from beyond its scope: they get no
/// cookies, and their links are not followed.
final class OneHopStage: Feature, SendStage, VerdictStage {
    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        guard context.urlRules.links.takesOneHop else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.send.append(self)
        pipeline.verdict.append(self)
    }

    /// The module's own credentials go only to the origins of its seeds anyway.
    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if let attempt, isBeyondScope(attempt) { request.headers.removeAll(where: \.isCookie) }
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard attempt.output.hasRequests, attempt.page.nodeIndex == 0, isBeyondScope(attempt) else {
            return verdict
        }
        // Assets are part of the page.
        let assets = attempt.output.listedRequests.filter { $0.node == SiteAsset.key }
        attempt.output = attempt.output.replacing(requests: assets, keepsLinks: false)
        return verdict
    }

    private func isBeyondScope(_ attempt: Attempt) -> Bool {
        !attempt.page.isStart && context.modules[attempt.module].isSiteCrawl
            && !context.isInScope(attempt.url, module: attempt.module, isSeed: true)
    }
}
