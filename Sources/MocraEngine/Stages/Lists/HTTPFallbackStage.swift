import MocraFastPath

/// Tries a bare domain over HTTP, without credentials, once it has accepted no connection for HTTPS.
final class HTTPFallbackStage: Feature, GiveUpStage {
    func addStages(to pipeline: Pipeline) { pipeline.giveUp.append(self) }

    func fallsBackToHTTP(_ page: PendingRequest) -> Bool {
        !page.isRedirect && page.request.url.isSecure
            && (page.request.has(.bareDomain) || ListInput(page.request)?.isBareDomain == true)
    }

    func giveUp(_ attempt: Attempt, after failure: FetchFailure) -> GiveUpResult? {
        let page = attempt.entry.payload
        guard failure.isConnectFailure, fallsBackToHTTP(page),
            let url = try? WebURL("http" + page.request.sentURL.href.dropFirst("https".count))
        else { return nil }
        var next = Redirects.follow(page, status: 307, to: url)
        next.request.url = next.request.url.withRoute(page.request.url.route)
        next.redirectChain = []
        next.request.work?.traits.insert(.fallback)
        return .replace(next)
    }
}
