import MocraFastPath
import Synchronization

/// Counts what `RunVerdict` needs to know of seeds, sitemaps and the queued URLs that a rule refuses. It also
/// reports the rules that have matched nothing yet.
final class RuleStage: Feature, VerdictStage {
    /// More sitemaps are not checked for duplicates.
    private static let sitemapsMax: Int = 100_000

    private let context: FeatureContext
    private let rules: LinkRules
    /// The rules of the job other than its URL patterns, with counts of 0.
    private let declared: [RuleCount]
    /// The keys of the budgets that are set, whose refusals the ledger does not tell apart. Empty for none.
    private let budgets: String
    /// The sitemaps that are counted as listed, and whether they have ended.
    private let sitemaps: Mutex<[URLFingerprint: Bool]> = Mutex([:])

    init?(_ context: FeatureContext) {
        guard !context.plan.isStanding else { return nil }
        self.context = context
        rules = context.urlRules.links
        let settings = context.plan.configuration.frontier
        let limits: [(String, Int?)] = [
            ("max_pages", settings.maxPages), ("max_pages_per_host", settings.maxPagesPerHost),
            ("max_pages_per_domain", settings.maxPagesPerDomain),
            ("max_bytes_per_host", settings.maxBytesPerHost),
            ("max_time_per_host", settings.maxTimeMsPerHost),
        ]
        budgets = limits.filter { $0.1 != nil }.map(\.0).joined(separator: " ")
        let savings: [FileSaving] = context.modules.compactMap { $0.nodes[0].rules?.saving }
        let all: [(RuleCount.Kind, [String])] = [
            (.dropParameter, settings.droppedParameters),
            (.limit, settings.maxDepth == nil ? [] : ["max_depth"]),
            (.saveType, savings.flatMap(\.typeRules)),
            (.saveMatch, savings.flatMap(\.patterns).map(\.description)),
        ]
        declared = all.flatMap { kind, rules in rules.map { RuleCount(kind: kind, rule: $0) } }
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        switch verdict {
        case .retry, .putBack, .failRun: return verdict
        case .filter(.filter): countExclusion(of: attempt)
        case .filter(.budget) where !budgets.isEmpty:
            attempt.ruleCounts.append(RuleCount(kind: .limit, rule: budgets, example: attempt.url.href))
        case .commit, .filter, .deadLetter: break
        }
        guard attempt.entry.depth == 0 || attempt.page.nodeIndex != 0 else { return verdict }
        let module = context.modules[attempt.module]
        if attempt.page.isStart, attempt.page.nodeIndex == 0, module.has(.followsPageLinks),
            attempt.next == nil
        {
            countSeed(verdict, attempt)
        }
        if let step = module.nodeIndices[SiteSitemap.key], !module.has(.reportsSitemaps) {
            countSitemaps(verdict, attempt, step: step)
        }
        return verdict
    }

    func report(to progress: inout RunProgress) {
        progress.counters.rules.add(contentsOf: declared)
        if context.plan.movedCrawl != nil { progress.counters.rules.add(.uncounted) }
        guard !budgets.isEmpty else { return }
        let refused: Int = progress.skips[.budget] ?? 0
        progress.counters.rules.add(
            RuleCount(kind: .limit, rule: budgets, matched: refused, refused: refused))
    }

    /// The URL was queued under earlier patterns.
    private func countExclusion(of attempt: Attempt) {
        let href = attempt.url.href
        guard let patterns = rules.filter.current, case let match = patterns.match(href.utf8.span),
            !match.isAllowed
        else { return }
        attempt.ruleCounts.append(
            RuleCount(
                kind: match.exclude == nil ? .include : .exclude, rule: patterns.excluded(by: match) ?? "",
                matched: match.exclude == nil ? 0 : 1, refused: 1, example: href))
    }

    private func countSeed(_ verdict: Verdict, _ attempt: Attempt) {
        guard rules.maxDepth != 0 else { return }
        var evidence: RuleEvidence = .otherSeeds
        if case .filter = verdict { evidence = .skippedSeeds }
        // A crawl that saves the seed, or reads its text, may well want nothing else.
        if case .commit = verdict, attempt.output.notes[flag: .isUnreadType], !attempt.output.hasRequests,
            attempt.gaps.warnings.isEmpty,
            context.modules[attempt.module].media == .unread
        {
            evidence = .unreadSeeds
        }
        attempt.ruleCounts.append(RuleCount(evidence, example: attempt.url.href))
    }

    private func countSitemaps(_ verdict: Verdict, _ attempt: Attempt, step: Int) {
        let listed: [Request] = attempt.output.listedRequests.filter {
            $0.node == SiteSitemap.key && context.isInScope($0.url, module: attempt.module, isSeed: true)
        }
        var isSitemap = attempt.page.nodeIndex == step && attempt.page.redirectChain.isEmpty
        if case .filter(.budget) = verdict { isSitemap = false }
        // A seed that is a sitemap makes a later request for it a duplicate.
        let isSeed = attempt.page.isStart && SiteSitemap.isNamedLikeSitemap(attempt.url)
        guard isSitemap || isSeed || !listed.isEmpty else { return }
        let (new, hasEnded) = sitemaps.withLock { known in
            let key = attempt.url.fingerprint
            let wasListed = (isSitemap || isSeed) && known[key] == false
            if wasListed || isSeed, known.count < Self.sitemapsMax { known[key] = true }
            let new = listed.count { request in
                let key = request.url.canonicalized().fingerprint
                guard known[key] == nil || request.dontFilter else { return false }
                if known.count < Self.sitemapsMax { known[key] = false }
                return true
            }
            return (new, isSitemap || wasListed)
        }
        if new > 0 { attempt.ruleCounts.append(RuleCount(.listedSitemaps, matched: new)) }
        if hasEnded { attempt.ruleCounts.append(RuleCount(.endedSitemaps)) }
    }
}
