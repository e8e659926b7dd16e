/// Stores the cookies that a response sets. They commit with its page.
final class CookieStage: Feature, ResponseStage {
    private let context: FeatureContext
    private let twins: TwinCookies?

    init?(_ context: FeatureContext) {
        guard context.sessions.cookies != nil else { return nil }
        self.context = context
        twins = TwinCookies(context)
    }

    func addStages(to pipeline: Pipeline) {
        if let twins { pipeline.beforeFetch.append(twins) }
        pipeline.response.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        // Its cookies would overwrite the new session's, or the token of the login form.
        guard attempt.notes[.isSessionReplaced]?() != true else { return .next }
        attempt.record.cookies = context.takeCookies(response, module: attempt.module)
        return .next
    }

    func forgetCookies() { context.sessions.cookies?.forgetAll() }
}

extension Note<@Sendable () -> Bool> {
    /// Whether the session in which the request was sent has been replaced since.
    static let isSessionReplaced: Note = Note()
}
