import MocraFastPath

/// In a link check, gives up a host that limits its rate, unless it is the crawled site and the wait is
/// short. Its URLs are then unverified. So is one with a bot challenge, which is not retried.
final class LinkCheckStage: Feature, HeaderStage, ResponseStage {
    private static let waitMsMax: Int = 60_000

    /// By module.
    private let checksLinks: [Bool]
    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        self.context = context
        checksLinks = context.modules.map(\.checksLinks)
        guard checksLinks.contains(true) else { return nil }
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.headers.append(self)
        pipeline.decision.append(self)
    }

    /// Asks for a link as a browser does, since many applications serve their pages only then. An image host
    /// would answer that with a page, so assets keep their header.
    func addHeaders(to headers: inout [HeaderField], of page: PendingRequest) {
        guard checksLinks[page.moduleIndex],
            page.nodeIndex == 0 || page.request.notes[ListLinks.linkNote] != nil,
            CacheRules.value("accept", headers) == nil
        else { return }
        headers.append(HeaderField("Accept", "text/html,*/*;q=0.8"))
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        // The inputs of a list are treated as in any list.
        guard checksLinks[attempt.module], attempt.rules?.reach.carriesWork != true else { return .next }
        // A URL outside the patterns or the depth limit may still be on the crawled site.
        let isOwnSite = context.isInScope(attempt.url, module: attempt.module, isSeed: true)
        if response.status >= 500, attempt.reading.standIn == .botCheck {
            attempt.decision = .status(isDeadLetter: false)
            // Each 503 pauses the host for longer, so its other URLs would hold up the report.
            if response.status == 503, !isOwnSite {
                attempt.host.abandon(
                    FetchFailure(
                        kind: .http429, message: "the host shows a bot challenge", isRetryable: false))
                return .next
            }
        }
        let waitMs = response.retryAfterMs
        guard response.status == 429 || waitMs != nil, waitMs ?? 0 > Self.waitMsMax || !isOwnSite
        else { return .next }
        attempt.host.abandon(
            FetchFailure(kind: .http429, message: "the host limits requests", isRetryable: false))
        attempt.decision = .status(isDeadLetter: false)
        return .next
    }
}
