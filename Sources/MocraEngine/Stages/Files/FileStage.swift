/// Streams the bodies that a step saves to their files, and converts the documents that it reads.
final class FileStage: Feature, FetchStage, ResponseStage, VerdictStage {
    private let context: FeatureContext
    private let usage: UsageGate?

    init?(_ context: FeatureContext, _ usage: UsageGate?) {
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
        attempt.saver = BodySaver(
            saving, keepsBodies: rules.readsSavedBodies || context.plan.recordsResponses,
            context.limits.fetch,
            fileBytesMax: context.plan.configuration.download.maxFileSizeBytes,
            mayStream: SavedFileStage.streamingRule(
                after: usage?.streamingRule(for: attempt), context.politeness.pageRobots[attempt.module]),
            patience: context.outputs.patience, host: attempt.host.turns(at: attempt.url),
            isOvertime: { [context] in context.stopCause == .maxTime },
            fail: { [context] in context.fail(.sink($0)) })
        return .next
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        converts(attempt) || pendingUpload(of: response, attempt) != nil ? .wait : .next
    }

    /// Converts and uploads here, so that a wait for other conversions or for the store does not count
    /// towards the module's deadline.
    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        if converts(attempt) { await response.convertDocument() }
        guard let saving = pendingUpload(of: response, attempt) else { return nil }
        do throws(OutputFailure) {
            let file = try await saving.file(of: response, patience: context.outputs.patience)
            response.noteSavedCopy(file)
            return nil
        } catch {
            return Task.isCancelled ? .putBack() : error.verdict
        }
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        // A second attempt at an item's file would repeat the item.
        if attempt.rules?.reach == .itemFile { attempt.mayRetryLater = false }
        return verdict
    }

    private func converts(_ attempt: Attempt) -> Bool {
        attempt.rules?.readsPDFs == true && attempt.isInScope
    }

    /// Set if the body may belong in an object store, but was not streamed there, like one from the cache.
    private func pendingUpload(of response: borrowing Response, _ attempt: Attempt) -> FileSaving? {
        guard let saving = attempt.saver?.saving, RemoteFiles.store(for: saving.directory) != nil,
            usage?.isReserved(attempt) != true
        else { return nil }
        return response.download.savedFile == nil ? saving : nil
    }
}
