import MocraFastPath

/// Lets an external step change each attempt, choose its proxy, or end it without a fetch.
///
/// Isolation: the lane that owns it.
final class ExternalAttemptStage: FetchStage, SendStage {
    private let context: FeatureContext
    private var proxies = PageNotes<FetchProxy>()

    init(_ context: FeatureContext) { self.context = context }

    func prepare(_ attempt: Attempt) -> StageResult {
        guard let step = context.modules[attempt.module].external else { return .next }
        if let failure = CallbackFailure(storedIn: attempt.page) {
            if step.toleratesExceptions { context.succeeded(module: attempt.module) }
            return .end(.deadLetter(.parse, failure.description))
        }
        if attempt.entry.retries > 0 {
            attempt.page.request.notes[ExternalAttempt.retries] = attempt.entry.retries
        }
        if step.preparesAttempts(of: attempt.page.request) { return .wait }
        // A redirect has its request's `meta`, and must not replace what the response has just set.
        if attempt.page.redirectChain.isEmpty { storeCookies(attempt, step) }
        return .next
    }

    func wait(before attempt: Attempt) async -> Verdict? {
        guard let step = context.modules[attempt.module].external else { return nil }
        let (verdict, proxy) = await attempt.services.prepare(attempt, by: step)
        proxies[attempt.id] = proxy
        if verdict == nil { storeCookies(attempt, step) }
        return verdict
    }

    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if let attempt, let proxy = proxies[attempt.id] { request.proxy = .through(proxy) }
    }

    private func storeCookies(_ attempt: Attempt, _ step: any ExternalNode) {
        guard let changes = context.sessions.storeGivenCookies(of: attempt.page, step) else { return }
        attempt.services.save(changes)
    }
}
