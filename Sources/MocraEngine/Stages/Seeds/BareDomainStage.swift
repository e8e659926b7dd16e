package import MocraFastPath

/// Tries a bare domain over HTTP, without credentials, once it has accepted no connection for HTTPS. Tries it
/// with `www.` if it has no address, or refuses that connection too.
final class BareDomainStage: Feature, GiveUpStage {
    private let context: FeatureContext

    init(_ context: FeatureContext) { self.context = context }

    func addStages(to pipeline: Pipeline) { pipeline.giveUp.append(self) }

    func fallsBackToHTTP(_ page: PendingRequest) -> Bool { page.request.url.isSecure && isBareDomain(page) }

    func giveUp(_ attempt: Attempt, after failure: FetchFailure) -> GiveUpResult? {
        let page = attempt.entry.payload
        guard isBareDomain(page), page.request.url.isSecure || page.request.has(.fallback) else { return nil }
        if page.request.has(.afterRefusal), let bare = page.request.urlBeforeWWW {
            if page.request.has(.unfetched) { return .replace(follow(page, to: bare, afterRefusal: false)) }
            // Unlike a missing address, the domain's own failure may pass, and is worth a retry.
            if failure.kind == .dns { return .restate(Self.refusal) }
        }
        guard let url = page.request.sentURL.fallback(after: failure),
            !url.isSecure || context.modules[attempt.module].has(.answersInputs)
                || context.isInScope(url, module: attempt.module, isSeed: true)
        else { return nil }
        let afterRefusal: Bool = page.request.has(.afterRefusal) || !page.request.url.isSecure
        return .replace(follow(page, to: url, afterRefusal: afterRefusal))
    }

    private static let refusal: FetchFailure = FetchFailure(
        kind: .connect, message: "the domain accepts no connection, and its www. host has no address",
        isRetryable: true)

    private func isBareDomain(_ page: PendingRequest) -> Bool {
        page.redirectChain.isEmpty
            && (page.request.has(.bareDomain) || ListInput(page.request)?.isBareDomain == true)
    }

    private func follow(_ page: PendingRequest, to url: WebURL, afterRefusal: Bool) -> PendingRequest {
        var next = Redirects.follow(page, status: 307, to: url)
        next.request.url = next.request.url.withRoute(page.request.url.route)
        next.redirectChain = []
        // A retry goes through URLs that the crawl has seen.
        next.request.dontFilter = page.request.dontFilter
        next.request.work?.traits.subtract([.unfetched, .afterRefusal])
        next.request.work?.traits.formUnion(afterRefusal ? [.fallback, .afterRefusal] : .fallback)
        context.headerScope.carryOver(from: page.request, to: &next)
        return next
    }
}

extension WebURL {
    /// What to try after this failure of a seed that was given without a scheme.
    package func fallback(after failure: FetchFailure) -> WebURL? {
        let rest = href.dropFirst(isSecure ? "https://".count : "http://".count)
        if isSecure, failure.isConnectFailure { return try? WebURL("http://" + rest) }
        // After a timeout, a second host would double the long wait for each dead domain.
        guard isSecure ? failure.kind == .dns && !failure.isRetryable : failure.kind == .connect,
            registrableDomain == host
        else { return nil }
        return try? WebURL("https://www." + rest)
    }
}
