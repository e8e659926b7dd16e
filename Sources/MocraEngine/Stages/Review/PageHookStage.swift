import MocraFastPath

/// Applies the `PageHooks` of a step: asks about redirects and reports refusals.
final class PageHookStage: Feature, ResponseStage, SideResponseStage {
    /// Asks the step whether a redirect is followed.
    private final class RedirectFilter: ResponseStage {
        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            if let next = attempt.next, !next.isStart,
                attempt.rules?.hooks?.accepts(next.request.url) == false
            {
                attempt.next = nil
            }
            return .next
        }
    }

    private let hooks: PageHooks

    init?(_ context: FeatureContext) {
        guard let hooks = context.modules.lazy.compactMap({ $0.nodes[0].rules?.hooks }).first else {
            return nil
        }
        self.hooks = hooks
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.decision.append(self)
        pipeline.redirect.append(RedirectFilter())
        pipeline.sideResponse.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let hooks = attempt.rules?.hooks else { return .next }
        if case .retry = attempt.decision {
            hooks.refused(response.url, response.status, response.retryAfterMs)
        }
        return .next
    }

    func received(_ download: borrowing Download, for request: FetchRequest, _ attempt: Attempt?) -> [Attempt
        .Write]
    {
        let status = download.status
        if status == 429 || status >= 500, request.url.path == "/robots.txt" {
            hooks.refused(
                request.url, status, RetryAfter.waitMs(status: status, download.header("retry-after")))
        }
        return []
    }
}
