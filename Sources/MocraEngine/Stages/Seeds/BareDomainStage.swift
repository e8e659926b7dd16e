package import MocraFastPath

/// Tries a bare domain with `www.` if it has no address. Tries it over HTTP, without credentials, once it has
/// accepted no connection for HTTPS.
final class BareDomainStage: Feature, GiveUpStage {
    private let context: FeatureContext

    init(_ context: FeatureContext) { self.context = context }

    func addStages(to pipeline: Pipeline) { pipeline.giveUp.append(self) }

    func fallsBackToHTTP(_ page: PendingRequest) -> Bool {
        page.redirectChain.isEmpty && page.request.url.isSecure
            && (page.request.has(.bareDomain) || ListInput(page.request)?.isBareDomain == true)
    }

    func giveUp(_ attempt: Attempt, after failure: FetchFailure) -> GiveUpResult? {
        let page = attempt.entry.payload
        guard fallsBackToHTTP(page), let url = page.request.sentURL.fallback(after: failure),
            !url.isSecure || context.modules[attempt.module].isList
                || context.isInScope(url, module: attempt.module, isSeed: true)
        else { return nil }
        var next = Redirects.follow(page, status: 307, to: url)
        next.request.url = next.request.url.withRoute(page.request.url.route)
        next.redirectChain = []
        next.request.work?.traits.insert(.fallback)
        context.headerScope.carryOver(from: page.request, to: &next)
        return .replace(next)
    }
}

extension WebURL {
    /// What to try after this failure of a seed that was given without a scheme.
    package func fallback(after failure: FetchFailure) -> WebURL? {
        guard isSecure else { return nil }
        let rest = href.dropFirst("https://".count)
        if failure.isConnectFailure { return try? WebURL("http://" + rest) }
        guard failure.kind == .dns, !failure.isRetryable, registrableDomain == host else { return nil }
        return try? WebURL("https://www." + rest)
    }
}
