import MocraFastPath

/// The enabled stages of one lane, by phase. A page meets the phases in this order.
///
/// Isolation: the lane that owns it, except for output stages.
package final class Pipeline {
    /// A link's host is ready, and no budget has been charged.
    package var turn: (any TurnReview<PendingRequest>)?
    /// The page is leased, and nothing has been sent.
    package var beforeFetch: [any FetchStage] = []
    package var headers: [any HeaderStage] = []
    package var send: [any SendStage] = []
    /// In place of the next four phases, for a page without a response.
    package var failure: [any FailureStage] = []
    /// A page without a response that gets no further attempt.
    package var giveUp: [any GiveUpStage] = []
    /// Every response, before the retry policy.
    package var response: [any ResponseStage] = []
    /// After the retry policy, with `Attempt.decision`.
    package var decision: [any ResponseStage] = []
    /// A redirect, with `Attempt.next`.
    package var redirect: [any ResponseStage] = []
    /// A successful response, before its step parses it.
    package var document: [any ResponseStage] = []
    package var output: [any OutputStage] = []
    /// Every attempt, however it ends.
    package var verdict: [any VerdictStage] = []
    /// Responses that skip the decision phase: robots.txt, subrequests and intercepted pages.
    package var sideResponse: [any SideResponseStage] = []
    /// The modules whose HTML pages a stage reads as a tree, so that they are parsed only once.
    package var modulesWithTrees: [Int] = []

    init(_ features: [any Feature]) {
        for feature in features { feature.addStages(to: self) }
    }

    func prepare(_ attempt: Attempt) async -> Verdict? {
        for stage in beforeFetch {
            switch stage.prepare(attempt) {
            case .next: break
            case .end(let verdict): return verdict
            case .wait:
                if let verdict = await stage.wait(before: attempt) { return verdict }
                attempt.startedAt = .now()
            }
        }
        return nil
    }

    func run(_ phase: [any ResponseStage], _ response: inout Response, _ attempt: Attempt) async -> Verdict? {
        for stage in phase {
            switch stage.inspect(response, attempt) {
            case .next: break
            case .end(let verdict): return verdict
            case .wait:
                if let verdict = await stage.wait(with: &response, attempt) { return verdict }
                // The later stages are for pages that succeed.
                if response.failure != nil { return nil }
            }
        }
        return nil
    }

    func failed(_ error: FetchFailure, _ attempt: Attempt) async -> Verdict? {
        for stage in failure {
            if let verdict = await stage.failed(error, attempt) { return verdict }
        }
        return nil
    }

    func sending(_ request: consuming FetchRequest, for attempt: Attempt? = nil) -> FetchRequest {
        for stage in send { stage.send(&request, for: attempt) }
        return request
    }

    func received(
        _ download: borrowing Download, for request: @autoclosure () -> FetchRequest,
        _ attempt: Attempt? = nil
    ) -> [Attempt.Write] {
        var writes: [Attempt.Write] = []
        for stage in sideResponse { writes += stage.received(download, for: request(), attempt) }
        return writes
    }
}
