/// Stores the cookies that a response sets. They commit with its page.
final class CookieStage: Feature, ResponseStage {
    private let sessions: RunSessions

    init?(_ context: FeatureContext) {
        guard context.sessions.cookies != nil else { return nil }
        sessions = context.sessions
    }

    func addStages(to pipeline: Pipeline) { pipeline.response.append(self) }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        // Its cookies would overwrite the new session's, or the token of the login form.
        guard attempt.isSessionReplaced?() != true else { return .next }
        attempt.record.cookies = sessions.takeCookies(response, module: attempt.module)
        return .next
    }

    func forgetCookies() { sessions.cookies?.forgetAll() }
}
