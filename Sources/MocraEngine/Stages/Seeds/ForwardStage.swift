import MocraFastPath

/// Treats a page that only forwards as a redirect, in site crawls and lists.
final class ForwardStage: Feature, ResponseStage {
    private let context: FeatureContext
    /// By module.
    private let applies: [Bool]

    init?(_ context: FeatureContext) {
        applies = context.modules.map { $0.isSiteCrawl || $0.isList && $0.listsPages }
        guard applies.contains(true) else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) { pipeline.document.append(self) }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard applies[attempt.module], attempt.page.nodeIndex == 0,
            let written = PageForward.target(ofStub: response)
        else {
            return .next
        }
        return follow(response, to: written, attempt)
    }

    @inline(never)
    private func follow(_ response: borrowing Response, to written: WebURL, _ attempt: Attempt) -> StageResult
    {
        let (module, target, chain) = (
            context.modules[attempt.module], written.foldingSpelling, response.redirectChain
        )
        // A page that waits for its reader, as a slide or a download's page does, has content of its own.
        let keepsPages =
            attempt.rules?.saving != nil || module.checksLinks
            || PageForward.target(ofStub: response, isImmediate: true) == nil
        guard !module.isList || !keepsPages,
            attempt.decision == .parse, response.rendering == nil, attempt.isInScope,
            !response.robots.nofollow,
            target != response.url, !chain.contains(target),
            chain.count < context.retries.classifier.maxRedirects
        else { return .next }
        let leadsElsewhere = response.scan.links.contains { $0.url.foldingSpelling != target }
        attempt.next = context.redirects.follow(attempt.page, status: 301, to: written, &attempt.gaps)
        // The target continues a list's input.
        guard !module.isList else {
            attempt.services.count { [record = attempt.record] in $0.countResponse(record) }
            return .end(.commit)
        }
        // Otherwise the step reads it like any page, and its link to the target is a duplicate.
        if !keepsPages, !leadsElsewhere { attempt.decision = .redirect(written) }
        return .next
    }
}

extension Attempt {
    /// Becomes a redirect if its page refreshes to another one. For the decision phase.
    func followRefresh(of response: borrowing Response, redirectsMax: Int) {
        guard let written = PageForward.refreshTarget(of: response),
            case let target = written.foldingSpelling,
            target != response.url
        else { return }
        let chain = response.redirectChain
        if chain.contains(target) || chain.count >= redirectsMax {
            gaps.add(.redirectLoop(target))
        } else {
            decision = .redirect(written)
        }
    }
}
