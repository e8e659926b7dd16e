import MocraFastPath
import Synchronization

/// Counts what `RunVerdict` needs to tell whether a run has lost its pages, or has found nothing on them.
///
/// A page that succeeds costs a few reads of flags: each fact about those is recorded only once.
final class LossStage: Feature, VerdictStage {
    /// The pages that redirect to one URL. Only the first of them leads to a fetch.
    private struct Target {
        /// Less the first, which counts when the URL is fetched.
        var uncounted: Int = -1
        var isStandIn: Bool = false
    }

    private let context: FeatureContext
    /// By module: whether its pages are read for the run's item outputs. The code of a Swift module may do
    /// anything with them.
    private let wantsItems: [Bool]
    /// By module: whether it visits sites that nobody has promised to work.
    private let expectsBadSites: [Bool]
    private let hasReadPage: Atomic<Bool> = Atomic(false)
    private let hasTriedSelectors: Atomic<Bool> = Atomic(false)
    private let hasMatchedSelector: Atomic<Bool> = Atomic(false)
    private let seedSites: Mutex<Set<Substring>> = Mutex([])
    private let targets: Mutex<RecentTable<Target>> = Mutex(RecentTable(generationMax: 1_024))

    init?(_ context: FeatureContext) {
        guard !context.plan.isStanding else { return nil }
        self.context = context
        wantsItems = context.modules.map {
            !context.outputs.sinks.isEmpty && !$0.nodes.isEmpty && ($0.listsPages || $0.external != nil)
        }
        expectsBadSites = context.modules.map { $0.nodes.isEmpty || $0.isList || $0.isOpenCrawl }
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict else { return verdict }
        if attempt.entry.depth == 0, !expectsBadSites[attempt.module] { countSite(of: attempt) }
        if let next = attempt.next, next.redirectChain.count > attempt.page.redirectChain.count,
            !next.request.dontFilter, !expectsBadSites[attempt.module]
        {
            countRedirects(to: next.request.url, attempt) { $0.uncounted += 1 }
        }
        if attempt.record.error != nil || attempt.notes[.standIn] != nil {
            if isLost(attempt) {
                let isStored: Bool =
                    context.store != nil && attempt.record.isTransient && attempt.canRetryLater
                attempt.ruleCounts.append(
                    RuleCount(isStored ? .retryablePages : .lostPages, example: attempt.url.href))
                if attempt.notes[.standIn] != nil, !attempt.page.redirectChain.isEmpty {
                    countRedirects(to: attempt.url, attempt) { $0.isStandIn = true }
                }
            }
            if let standIn = attempt.notes[.standIn], standIn != .loginPage,
                200..<300 ~= attempt.record.status
            {
                attempt.ruleCounts.append(
                    RuleCount(kind: .standIn, rule: "", matched: 1, example: attempt.url.href))
            }
            // A row with an error is an item, but a module has made none of a stand-in.
            guard attempt.record.error == nil else { return verdict }
        }
        if !hasReadPage.load(ordering: .relaxed), isReadForItems(attempt) {
            note(.readPages, hasReadPage, attempt)
        }
        guard !hasMatchedSelector.load(ordering: .relaxed), context.modules[attempt.module].listsPages,
            let isMatched = context.selectors.hasMatch, isReadForItems(attempt)
        else { return verdict }
        if isMatched {
            note(.matchedSelectors, hasMatchedSelector, attempt)
        } else {
            note(.triedSelectors, hasTriedSelectors, attempt)
        }
        return verdict
    }

    func report(to progress: inout RunProgress) {
        if context.plan.configuration.crawler.allowsEmpty {
            progress.counters.rules.add(RuleCount(.mayBeEmpty))
        }
        if context.modules.contains(where: { !$0.purposes(under: context.plan.configuration.usage).isEmpty })
        {
            progress.counters.rules.add(RuleCount(.hasPurpose))
        }
        if context.selectors.hasMatch == true { progress.counters.rules.add(RuleCount(.matchedSelectors)) }
    }

    private func note(_ evidence: RuleEvidence, _ isNoted: borrowing Atomic<Bool>, _ attempt: Attempt) {
        guard !isNoted.exchange(true, ordering: .relaxed) else { return }
        attempt.ruleCounts.append(RuleCount(evidence, example: attempt.url.href))
    }

    /// Once `url` is known as a stand-in, each page that redirects to it is lost.
    private func countRedirects(to url: WebURL, _ attempt: Attempt, _ change: (inout Target) -> Void) {
        let key: UInt64 = url.canonicalized().fingerprint.low
        let lost: Int = targets.withLock { table in
            table.update(key, default: Target()) { target in
                change(&target)
                return target.isStandIn ? exchange(&target.uncounted, with: 0) : 0
            }
        }
        if lost > 0 { attempt.ruleCounts.append(RuleCount(.lostPages, matched: lost, example: url.href)) }
    }

    private func isReadForItems(_ attempt: Attempt) -> Bool {
        (wantsItems[attempt.module]
            || attempt.output.notes[flag: .expectsItems] && !context.outputs.sinks.isEmpty)
            && attempt.decision == .parse && attempt.record.status != 0 && !attempt.gaps.isWithheld
            && !context.marks.contains(RunMarks.laterPass)
    }

    /// The seeds of a few sites are enough to tell a list.
    private func countSite(of attempt: Attempt) {
        guard attempt.page.redirectChain.isEmpty, case let site = Self.site(of: attempt.url),
            seedSites.withLock({ $0.count < RunVerdict.listSitesMin && $0.insert(site).inserted })
        else { return }
        attempt.ruleCounts.append(RuleCount(kind: .seedSite, rule: String(site), matched: 1))
    }

    /// Whether a server error, a stand-in or an ended session has cost a page of the user's own sites.
    private func isLost(_ attempt: Attempt) -> Bool {
        guard !expectsBadSites[attempt.module], attempt.next == nil, attempt.rules?.reach ?? .scope == .scope,
            !attempt.isRetriedByStep(depthMax: context.limits.frontier.maxDepth),
            attempt.page.request.node != SiteRobots.key,
            context.isInScope(attempt.url, module: attempt.module, isSeed: true)
        else { return false }
        let module = context.modules[attempt.module]
        // Without a scope, a module follows links to any site.
        if module.scope == .any, let parent = attempt.page.parent,
            Self.site(of: parent) != Self.site(of: attempt.url)
        {
            return false
        }
        if let standIn = attempt.notes[.standIn] { return standIn != .loginPage }
        // A step that makes an item of a failure means it as data.
        guard module.listsPages || attempt.output.items.isEmpty else { return false }
        if attempt.gaps.warnings.contains(where: { $0.code == "session_refused" }) { return true }
        return attempt.record.error.map { $0.isTransient && $0 != .dns } == true
    }

    private static func site(of url: WebURL) -> Substring { url.registrableDomain ?? url.host }
}

extension RunMarks {
    /// The run is a pass over a history that an earlier one has begun.
    static let laterPass: String = "later_pass"
}
