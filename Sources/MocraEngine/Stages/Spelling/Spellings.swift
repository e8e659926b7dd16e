import MocraFastPath

/// Follows a redirect to another spelling of the same URL as a further attempt at the page. The page thus
/// keeps its one row, its place in a history and its share of the budgets.
final class Spellings: Feature {
    private let context: FeatureContext

    init(_ context: FeatureContext) { self.context = context }

    func addStages(to pipeline: Pipeline) {
        let stage = SpellingStage(context)
        pipeline.beforeFetch.append(stage)
        pipeline.response.append(stage)
    }
}

private final class SpellingStage: FetchStage, ResponseStage {
    private let context: FeatureContext
    /// The spellings that a page was redirected from and to. The last one is sent next.
    private var tried: PageNotes<[WebURL]> = PageNotes()

    init(_ context: FeatureContext) { self.context = context }

    func prepare(_ attempt: Attempt) -> StageResult {
        if attempt.entry.starts > 1, let next = tried[attempt.id]?.last {
            attempt.page.request.spelling = String(next.requestTarget)
        }
        // The frontier has judged only the key, which lacks the question mark of an empty query.
        guard attempt.page.request.spelling != nil, context.politeness.obeysRobots(attempt.page),
            case .rules(let rules)? = attempt.services.robots(of: attempt.url),
            !rules.allows(attempt.page.request.sentURL.requestTarget)
        else { return .next }
        attempt.host.spare()
        return .end(.filter(.robots))
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let target = response.writtenRedirectTarget, attempt.page.request.isSafe,
            target.foldingSpelling == attempt.url.canonicalized(.fragment),
            context.modules[attempt.module].external?.takes(status: response.status, of: attempt.page.request)
                != true
        else { return .next }
        let spellings = tried[attempt.id] ?? [attempt.page.request.sentURL.canonicalized(.fragment)]
        // A loop takes the course of any other redirect, which reports it.
        guard !spellings.contains(target),
            attempt.entry.localRetries < context.retries.classifier.maxRedirects
        else {
            return .next
        }
        tried[attempt.id] = spellings + [target]
        return .end(.repeatAtOnce)
    }
}
