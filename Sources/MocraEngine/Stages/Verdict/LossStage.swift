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
        expectsBadSites = context.modules.map {
            $0.nodes.isEmpty || $0.has(.expectsBadSites) || $0.isOpenCrawl
        }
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
        countKind(of: attempt)
        if attempt.record.error != nil || attempt.notes[.standIn] != nil {
            countFailure(of: attempt)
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

    /// Counts what must not pass for a page, or for a success.
    private func countKind(of attempt: Attempt) {
        let module: CompiledModule = context.modules[attempt.module]
        if 200..<300 ~= attempt.record.status, !attempt.isSuccess(in: module) {
            attempt.ruleCounts.append(RuleCount(.notPages))
        }
        // One that has failed counts like a page, both as lost and in the total.
        guard attempt.page.nodeIndex != 0, attempt.record.error == nil || attempt.record.isMissing,
            module.listsPages || attempt.readsSitemaps(in: module) || attempt.rules?.reach == .itemFile
        else { return }
        attempt.ruleCounts.append(RuleCount(.otherURLs))
    }

    @inline(never)
    private func countFailure(of attempt: Attempt) {
        let (standIn, href) = (attempt.notes[.standIn], attempt.url.href)
        if let evidence = loss(of: attempt) {
            attempt.ruleCounts.append(RuleCount(evidence, example: href))
            if standIn != nil, !attempt.page.redirectChain.isEmpty {
                countRedirects(to: attempt.url, attempt) { $0.isStandIn = true }
            }
        }
        guard let standIn, standIn != .loginPage || !expectsBadSites[attempt.module],
            200..<300 ~= attempt.record.status
        else { return }
        attempt.ruleCounts.append(RuleCount(kind: .standIn, rule: "", matched: 1, example: href))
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

    /// What a failure has cost the user's own sites. Nil for nothing.
    private func loss(of attempt: Attempt) -> RuleEvidence? {
        let (module, record) = (context.modules[attempt.module], attempt.record)
        let standIn: StandIn? = attempt.notes[.standIn]
        guard !expectsBadSites[attempt.module], attempt.next == nil, attempt.rules?.reach ?? .scope == .scope,
            !record.isMissing, standIn != .loginPage,
            !attempt.isRetriedByStep(depthMax: context.limits.frontier.maxDepth),
            attempt.page.request.node != SiteRobots.key
        else { return nil }
        if isPart(attempt) { return .lostParts }
        guard context.isInScope(attempt.url, module: attempt.module, isSeed: true) else { return nil }
        // Without a scope, a module follows links to any site.
        if module.scope == .any, let parent = attempt.page.parent,
            Self.site(of: parent) != Self.site(of: attempt.url)
        {
            return nil
        }
        // A step that makes an item of a failure means it as data.
        guard standIn != nil || module.listsPages || attempt.output.items.isEmpty else { return nil }
        if standIn != nil || attempt.gaps.warnings.contains(where: { $0.code == "session_refused" })
            || record.error.map({ $0.isTransient && $0 != .dns }) == true
        {
            let isStored: Bool = context.store != nil && record.isTransient && attempt.canRetryLater
            return isStored ? .retryablePages : .lostPages
        }
        if case .withheld = attempt.reading { return .refusedPages }
        return record.error == .protocol ? .refusedPages : nil
    }

    /// Whether the site has said that more lies behind the URL: it is a next page, or a listed sitemap.
    private func isPart(_ attempt: Attempt) -> Bool {
        let (page, codes) = (attempt.entry.payload, attempt.gaps.warnings.map(\.code))
        guard !codes.contains("robots_unavailable"),
            ![.robots, .budget, .tooLarge].contains(attempt.record.error)
        else { return false }
        // The lists that it would have replaced are fetched instead.
        if page.nodeIndex != 0, LinkNote(page.request)?.kind == .sitemap { return false }
        if let level = SiteSitemap.level(ofListed: page.request) {
            // An object store answers with 403 for a sitemap that robots.txt has outlived.
            return level > 0 || attempt.record.status != 403
        }
        if codes.contains("pagination_failed") { return true }
        guard context.modules[attempt.module].has(.followsPageLinks), page.nodeIndex == 0,
            let parent = page.parent
        else { return attempt.notes[.standIn] != nil && page.request.has(.nextPage) }
        let url: WebURL = page.redirectChain.first ?? attempt.url
        guard ListURL.isPage(url, ofListAt: parent) else { return false }
        // From a page without a number, `?p=17` more likely names a post.
        return ListURL.isPage(parent, ofListAt: url)
            || url.requestTarget.split { !$0.isNumber }.contains { $0 == "1" || $0 == "2" }
    }

    private static func site(of url: WebURL) -> Substring { url.registrableDomain ?? url.host }
}

extension RunMarks {
    /// The run is a pass over a history that an earlier one has begun.
    static let laterPass: String = "later_pass"
}
