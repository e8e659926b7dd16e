import MocraFastPath
import Synchronization

/// Gives each page's body its limits and its spool, and converts the documents that its step reads.
final class FileStage: Feature, FetchStage, SendStage, ResponseStage, VerdictStage {
    private let context: FeatureContext
    private let usage: UsageGate?
    private let bodies: BodyRules
    private let spaceWaits: SpaceWaits

    init(_ context: FeatureContext, _ usage: UsageGate?) {
        self.context = context
        self.usage = usage
        bodies = BodyRules(context)
        spaceWaits = SpaceWaits(context, bodies.space)
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.send.append(self)
        guard bodies.maySpool || context.hasStep(where: { $0.saving != nil || $0.readsPDFs }) else { return }
        pipeline.beforeFetch.append(self)
        pipeline.document.append(self)
        pipeline.verdict.append(self)
        spaceWaits.addStages(to: pipeline)
    }

    func prepare(_ attempt: Attempt) -> StageResult {
        let isInScope = attempt.isInScope
        let saving =
            attempt.rules?.savesBeyondScope == true || isInScope || isLinkedFile(attempt)
            ? attempt.rules?.saving(for: context.account)?.forFetch(
                after: attempt.page.redirectChain,
                expectingFile: DeclaredFiles.expectsFile(
                    attempt.page.request, after: attempt.page.redirectChain))
            : nil
        let mayStream = saving.flatMap { _ in
            SavedFileStage.streamingRule(
                after: usage?.streamingRule(for: attempt), context.politeness.pageRobots[attempt.module])
        }
        attempt.saver = bodies.saver(
            for: attempt.page, saving: saving, isInScope: isInScope, mayStream: mayStream,
            host: attempt.host.turns(at: attempt.url))
        return .next
    }

    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if let attempt { bodies.setLimits(of: &request, for: attempt.page) }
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

    /// Whether a link check has reached a file on another host that an ordinary crawl would save.
    private func isLinkedFile(_ attempt: Attempt) -> Bool {
        let links = context.urlRules.links
        guard let saving = attempt.rules?.saving, saving.leavesScope,
            attempt.entry.depth <= links.maxDepth ?? .max,
            !links.hasInScope(attempt.url, module: attempt.module)
        else { return false }
        return saving.isShown(by: attempt.page) || links.isDownloadRedirect(attempt.page, under: saving)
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
