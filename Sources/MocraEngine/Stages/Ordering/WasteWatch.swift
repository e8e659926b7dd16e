import MocraFastPath

/// Learns from the pages of a site crawl which URL patterns give copies or `noindex` pages, and names the
/// latter.
final class WasteWatch: Feature {
    /// Isolation: the lane that owns it.
    private final class Stage: ResponseStage, VerdictStage {
        private let isWatched: [Bool]
        /// The arguments of `WasteMachine.fetched`, until the step has decided about `noindex`.
        private var notes: PageNotes<(signature: UInt64, namesOtherURL: Bool)> = PageNotes()

        init(_ isWatched: [Bool]) { self.isWatched = isWatched }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            guard isWatched[attempt.module], response.isHTML else { return .next }
            // A large page must not be scanned on the loop, so it is compared with no other.
            guard response.bodyBytes < ParserPool.bodyBytesMin else {
                notes[attempt.id] = (attempt.url.fingerprint.low, false)
                return .next
            }
            let summary = response.scan.summary
            notes[attempt.id] = (
                (summary.title ?? "")[...].stableHash &+ UInt64(response.bodyBytes),
                summary.canonical.map { !$0.hasSuffix(attempt.url.requestTarget) } ?? false
            )
            return .next
        }

        func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
            guard case .commit = verdict, attempt.decision == .parse, let note = notes[attempt.id] else {
                return verdict
            }
            let url: WebURL = attempt.url
            let isUnindexed: Bool = attempt.output.skips[.noindex] != nil
            let count: Int = attempt.services.updateWaste {
                $0.fetched(
                    url, signature: note.signature, namesOtherURL: note.namesOtherURL,
                    isUnindexed: isUnindexed)
            }
            guard count > 0, let expression = WasteMachine.expression(for: url) else { return verdict }
            let warning = CrawlWarning(
                "noindex_pattern", subject: expression, count: count, example: url.href,
                remedy: "skip them with --exclude '\(expression)'")
            attempt.services.count { $0.warn(warning) }
            return verdict
        }
    }

    /// By module.
    private let isWatched: [Bool]

    init?(_ context: FeatureContext) {
        isWatched = context.modules.map { !$0.nodes.isEmpty && $0.isSiteCrawl && !$0.checksLinks }
        guard isWatched.contains(true), context.limits.frontier.maxDepth != 0, !context.plan.isStanding else {
            return nil
        }
    }

    func addStages(to pipeline: Pipeline) {
        let stage = Stage(isWatched)
        pipeline.document.append(stage)
        pipeline.verdict.append(stage)
    }
}
