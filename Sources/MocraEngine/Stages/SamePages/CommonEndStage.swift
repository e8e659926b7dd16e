import MocraFastPath
import Synchronization

/// Warns when many inputs of a list, or many files of items, end at one URL or one body. No request could
/// test that for files or across hosts, and they may be legitimate copies, so the rows stay as they are.
final class CommonEndStage: Feature, VerdictStage {
    private let modules: [CompiledModule]
    private let ends: Mutex<CommonEndMachine> = Mutex(CommonEndMachine())

    init?(_ context: FeatureContext) {
        guard !context.plan.isStanding,
            context.hasStep(where: \.reach.carriesWork)
        else { return nil }
        modules = context.modules
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, attempt.decision == .parse, attempt.notes[.standIn] == nil,
            let (field, value) = end(of: attempt)
        else { return verdict }
        let source: WebURL = attempt.page.redirectChain.first ?? attempt.url
        let count: Int = ends.withLock {
            $0.add(input: source.fingerprint.low, endingAt: URLFingerprint(value.utf8.span).low)
        }
        guard count > 0 else { return verdict }
        // It is no gap of the page, whose removed items a recrawl must still see.
        let warning = CrawlWarning(
            "same_result", subject: value, count: count, example: source.href,
            cause:
                "different URLs ended at this \(field), which may be a placeholder",
            remedy: "look at the example; if it is one, drop the rows whose \(field) has this value")
        attempt.services.count { $0.warn(warning) }
        return verdict
    }

    /// The field of the row by which to find its copies, and that field's value.
    private func end(of attempt: Attempt) -> (field: String, value: String)? {
        // A site has the same file at many URLs, as in each of its translations.
        guard attempt.rules?.reach.carriesWork == true else { return nil }
        if let hash = attempt.output.notes[.fileHash] { return ("sha256", hash.description) }
        guard modules[attempt.module].has(.answersInputs) else { return nil }
        let url: WebURL = attempt.url
        let isMoved: Bool =
            attempt.page.redirectChain.first.map { $0.path != url.path || $0.isElsewhere(url) } == true
        // A query often differs for each input, and a body for each request.
        if isMoved, url.query == nil { return ("url", url.href) }
        // `SamePages` counts the notices of one host.
        if attempt.ruleCounts.contains(where: { $0.kind == .samePage && $0.matched > 0 }) { return nil }
        if let hash = attempt.output.notes[.contentHash] { return ("content_hash", hash.description) }
        return isMoved ? ("url", url.href) : nil
    }
}
