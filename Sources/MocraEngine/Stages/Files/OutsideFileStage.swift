import MocraFastPath

/// Judges what a site crawl gets where it has left its scope for a file.
///
/// A link that shows a file fails if it leads to a page. A redirect that leads to no wanted file is out of
/// scope after all. A stranger's refusal gives a row with an error.
final class OutsideFileStage: ResponseStage, VerdictStage {
    private final class Redirects: ResponseStage {
        private let stage: OutsideFileStage

        init(_ stage: OutsideFileStage) { self.stage = stage }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            guard let source = attempt.page.redirectChain.last, response.isSuccess,
                let saving = stage.saving(for: attempt), !saving.isShown(by: attempt.page)
            else { return .next }
            if let choice = saving.choice(for: response), choice.isSaved, choice.type?.isHTML != true {
                return .next
            }
            if attempt.page.isStart {
                attempt.services.count { $0.note(seed: source, leavesScopeFor: attempt.url) }
            }
            return .end(.filter(.scope))
        }
    }

    private final class Refusals: ResponseStage {
        private let stage: OutsideFileStage

        init(_ stage: OutsideFileStage) { self.stage = stage }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            if attempt.decision == .status(isDeadLetter: true), stage.isAtStranger(attempt) {
                attempt.decision = .fail(FetchFailure(status: response.status), isDeadLetter: false)
            }
            return .next
        }
    }

    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        guard context.modules.contains(where: { $0.outsideSaving != nil }) else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.response.append(Redirects(self))
        pipeline.decision.append(Refusals(self))
        if !context.urlRules.links.takesOneHop { pipeline.document.append(self) }
        pipeline.verdict.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard attempt.decision == .parse, response.isHTML, let saving = saving(for: attempt),
            saving.choice(for: response) == nil
        else { return .next }
        return .wait
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        guard let failure = attempt.saver?.saving?.failure(toSave: response) else { return nil }
        attempt.fail(&response, with: failure)
        warn(of: failure, attempt)
        return nil
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, let kind = attempt.record.error, kind.isTransient,
            attempt.record.isTransient, attempt.next == nil, isAtStranger(attempt)
        else { return verdict }
        let message: String =
            attempt.record.message.isEmpty
            ? FetchFailure(status: attempt.record.status).message : attempt.record.message
        warn(of: FetchFailure(kind: kind, message: message, isRetryable: true), attempt)
        return verdict
    }

    private func warn(of failure: FetchFailure, _ attempt: Attempt) {
        attempt.gaps.add(.fileFailed((attempt.page.redirectChain.first ?? attempt.url).href, failure))
    }

    /// Nil unless the page is beyond the scope only for the sake of a file.
    private func saving(for attempt: Attempt) -> FileSaving? {
        context.urlRules.links.leavesScopeToSave(attempt.page, of: context.modules[attempt.module])
            ? attempt.saver?.saving : nil
    }

    private func isAtStranger(_ attempt: Attempt) -> Bool {
        context.urlRules.links.isAtStranger(attempt.page, of: context.modules[attempt.module])
    }
}
