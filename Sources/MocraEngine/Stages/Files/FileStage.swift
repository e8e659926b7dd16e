/// Streams the bodies that a step saves to their files, and converts the documents that it reads.
final class FileStage: Feature, FetchStage, ResponseStage, VerdictStage {
    private let context: RunContext
    private let usage: UsageGate?

    init?(_ context: RunContext, _ usage: UsageGate?) {
        guard context.hasStep(where: { $0.saving != nil || $0.readsPDFs }) else { return nil }
        (self.context, self.usage) = (context, usage)
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.beforeFetch.append(self)
        pipeline.document.append(self)
        pipeline.verdict.append(self)
    }

    func prepare(_ attempt: Attempt) -> StageResult {
        guard let rules = attempt.rules, let saving = rules.saving(for: context.account),
            rules.savesBeyondScope || attempt.isInScope
        else { return .next }
        let coordinator = context.coordinator
        attempt.saver = BodySaver(
            saving, keepsBodies: rules.readsSavedBodies || context.plan.recordsResponses,
            context.limits.fetch,
            fileBytesMax: context.plan.configuration.download.maxFileSizeBytes,
            mayStream: usage?.streamingRule(for: attempt), patience: context.patience,
            delayMs: attempt.host.update { $0.politeness.distanceMs },
            isOvertime: { coordinator.stopCause == .maxTime }, fail: { coordinator.end(.failed(.sink($0))) })
        return .next
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        attempt.rules?.readsPDFs == true && attempt.isInScope ? .wait : .next
    }

    /// Converts the document here, so that a wait for other conversions does not count towards the module's
    /// deadline.
    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        await response.convertDocument()
        return nil
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        // A second attempt at an item's file would repeat the item.
        if attempt.rules?.reach == .itemFile { attempt.mayRetryLater = false }
        return verdict
    }
}
