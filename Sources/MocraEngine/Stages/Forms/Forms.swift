import MocraFastPath

/// Keeps the results of a form or a search with the request that led to them, also where the server holds
/// the search in its session.
final class Forms: Feature {
    private let ownership: RequestOwnership
    private let flow: SearchFlow
    private let modules: [CompiledModule]

    init?(_ context: FeatureContext) {
        guard !context.modules.allSatisfy({ $0.has(.followsPageLinks) }) else { return nil }
        ownership = context.urlRules.ownership
        modules = context.modules
        flow = SearchFlow(context.modules, ownership)
    }

    func addStages(to pipeline: Pipeline) {
        let stage = FormStage(ownership)
        pipeline.beforeFetch.append(stage)
        pipeline.redirect.append(stage)
        pipeline.output.append(flow)
        pipeline.verdict.append(stage)
        let isolation = SearchIsolation(modules)
        pipeline.document.append(isolation)
        pipeline.verdict.append(isolation)
    }
}

private final class FormStage: FetchStage, ResponseStage, VerdictStage {
    private let ownership: RequestOwnership
    private var sharedRedirects: SharedRedirects = SharedRedirects()

    init(_ ownership: RequestOwnership) { self.ownership = ownership }

    /// Gives the request the work that its redirect inherits.
    func prepare(_ attempt: Attempt) -> StageResult {
        let use = attempt.entry.sessionUse
        guard use != .shared && use != .sitemap || !attempt.page.request.isSafe else { return .next }
        attempt.page.request = ownership.sent(
            attempt.page, isExclusive: attempt.entry.holdsSession,
            isLogin: LoginForm.hasPassword(attempt.page.request))
        return .next
    }

    /// Looks for a redirect that has put a search into the session.
    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        var page = attempt.entry.payload
        guard let next = attempt.next?.request, !page.request.has(.loginProbe),
            !next.has(.loginProbe) || next.has(.duplicate), ownership.usesSession(page),
            RequestOwnership.dropsSearch(from: attempt.url, status: response.status, to: next.url)
        else { return .next }
        switch attempt.entry.sessionUse {
        case .shared:
            if ListURL.namesResult(next.url), sharedRedirects.add(attempt.url, to: next.url) {
                attempt.gaps.add(.sharedRedirect(attempt.url))
            }
        case .search:
            guard attempt.entry.holdsSession else { return .end(SearchIsolation.repeatAlone(attempt)) }
            page.request.session = attempt.page.request.session
            attempt.next?.request.work = ownership.opening(page, holdsSession: true)
        case .exclusive, .continuation, .sitemap: break
        }
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        switch verdict {
        case .filter(let reason) where reason != .budget && attempt.rules?.reach.carriesWork != true:
            let request = attempt.entry.payload.request
            if request.has(.nextPage) {
                attempt.gaps.add(.nextPageFailed(attempt.url, reason: reason.explanation))
            } else if request.has([.urgent, .uncached]) {
                attempt.gaps.add(.redirectRefused(attempt.url, reason: reason.explanation))
            }
        default: break
        }
        return verdict
    }
}
