import MocraFastPath

/// Reports refusals of a session that the user has supplied, which no login can renew: a 401, and a login
/// form in place of a list's input. `LoginStage` handles the login forms of other pages.
final class SuppliedSessionStage: Feature, ResponseStage {
    private let modules: [CompiledModule]
    /// By module.
    private let hasSession: [Bool]

    init?(_ context: FeatureContext) {
        modules = context.modules
        hasSession = modules.map { $0.login == nil && LoginWatch.beginsSignedIn($0) }
        guard hasSession.contains(true) else { return nil }
    }

    func addStages(to pipeline: Pipeline) { pipeline.response.append(self) }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        let isInput: Bool = modules[attempt.module].has(.answersInputs)
        let source: WebURL = response.redirectChain.first ?? response.url
        // Other sites never had the session.
        guard hasSession[attempt.module], isInput || attempt.isInScope else { return .next }
        if response.status == 401, source.origin == response.url.origin {
            attempt.gaps.add(
                CrawlWarning("session_refused", example: source.href))
        }
        guard isInput, !LoginForm.isLoginURL(source), !LoginForm.isLogoutURL(source),
            let field = LoginForm.passwordField(of: response),
            source != response.url || SessionInspector.postsElsewhere(field, from: source)
        else { return .next }
        attempt.gaps.add(.loginExpired(source, isPersistent: false))
        return .end(.deadLetter(.http4xx, "the site sent the page to its login form"))
    }
}
