/// Gives each fetch a session from its module's pool, and repeats a page whose session the site rejects.
final class SessionPools: Feature {
    private let sessions: RunSessions

    init?(_ context: FeatureContext) {
        guard context.modules.contains(where: { $0.sessionPool != nil }) else { return nil }
        sessions = context.sessions
    }

    func addStages(to pipeline: Pipeline) {
        let stage = SessionPoolStage(sessions)
        pipeline.beforeFetch.append(stage)
        pipeline.response.append(stage)
        pipeline.verdict.append(stage)
    }
}

private final class SessionPoolStage: FetchStage, ResponseStage, VerdictStage {
    private static let rejectionsMax: Int = 3

    private let sessions: RunSessions
    private var borrowers: Set<RequestID> = []
    /// How many times in a row the site has rejected each page's session.
    private var rejections: PageNotes<Int> = PageNotes()

    init(_ sessions: RunSessions) { self.sessions = sessions }

    func prepare(_ attempt: Attempt) -> StageResult {
        attempt.page = sessions.acquire(for: attempt.page)
        borrowers.insert(attempt.id)
        return .next
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        let count = rejections[attempt.id].take() ?? 0
        guard release(attempt), count < Self.rejectionsMax else { return .next }
        rejections[attempt.id] = count + 1
        return .end(.repeatAtOnce)
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        _ = release(attempt)
        return verdict
    }

    /// Returns the attempt's session to its pool, unless that is done. True if the site rejected it.
    private func release(_ attempt: Attempt) -> Bool {
        guard borrowers.remove(attempt.id) != nil else { return false }
        let status = attempt.record.status > 0 ? attempt.record.status : nil
        let (isRejected, deleted) = sessions.release(
            attempt.page.request, module: attempt.module, status: status)
        if let deleted { attempt.services.save(deleted) }
        return isRejected
    }
}
