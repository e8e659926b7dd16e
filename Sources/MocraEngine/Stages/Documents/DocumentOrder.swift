import MocraFastPath
import Synchronization

/// Lets a site crawl fetch likely documents first, and under `frontier.documents` leave out what is none.
///
/// `LinkReader` notes what a page shows about its links, and each lane's `DocumentStage` acts on the notes.
final class DocumentOrder: Feature {
    /// The wasted requests at which a crawl gets its note, if they are also a quarter of all.
    private static let wastedMin: Int = 20
    /// After this many wasted requests in a row for URLs that were put last, only such URLs are left.
    private static let streakMin: Int = 5

    let context: FeatureContext
    /// By module.
    let isWatched: [Bool]
    let profiles: @Sendable () -> [Profile]
    let reader: LinkReader
    let rows: SiteRows?
    /// Nil without `frontier.documents`.
    let index: TextIndex?
    /// The views that this process has fetched, and that gave an item.
    private let views: Atomic<Int> = Atomic(0)
    private let streak: Atomic<Int> = Atomic(0)

    init?(_ context: FeatureContext, _ options: RunOptions, _ applications: Applications?) throws(EngineError)
    {
        // Also without a stage, because the queue and the history may have the notes of an earlier process.
        let settings: FrontierConfiguration = context.plan.configuration.frontier
        context.changeLinkOrdering { ordering in
            ordering.leavesURLsOut = settings.wantsDocuments
            if settings.ranksLinks { ordering.annotatedPriority = { LinkNote($0)?.priority(of: $0.url) } }
        }
        isWatched = context.modules.map { !$0.nodes.isEmpty && $0.has(.followsPageLinks) && !$0.checksLinks }
        guard isWatched.contains(true), context.limits.frontier.maxDepth != 0, !context.plan.isStanding else {
            return nil
        }
        self.context = context
        profiles = try ProfileFile.profiles(context.plan.configuration.frontier.profile)
        rows = SiteRows(context, options)
        let facts = SiteFacts(rows)
        reader = LinkReader(context, isWatched, profiles, applications, LinkIndex(facts: facts))
        let index: TextIndex? = settings.wantsDocuments ? TextIndex(facts, SitemapEntries(rows)) : nil
        self.index = index
        context.shared { TextIndex.Slot() }.index.withLock { $0 = index }
    }

    func addStages(to pipeline: Pipeline) {
        let stage = DocumentStage(self)
        pipeline.turn = stage
        // A page that a stage takes for a login form still shows what its return address does.
        if let sampler = stage.sampler { pipeline.response.append(sampler) }
        // A page's text and the texts of its links are read from its tree.
        pipeline.modulesWithTrees += context.modules.indices.filter(context.wantsDocuments)
        pipeline.document.append(stage)
        pipeline.output.append(reader)
        pipeline.verdict.append(stage)
    }

    func count(isView: Bool, hasItem: Bool, wasPutLast: Bool) {
        if isView, hasItem { views.add(1, ordering: .relaxed) }
        if wasPutLast, isView || !hasItem {
            streak.add(1, ordering: .relaxed)
        } else if streak.load(ordering: .relaxed) != 0 {
            streak.store(0, ordering: .relaxed)
        }
    }

    func report(to progress: inout RunProgress) {
        guard !context.plan.configuration.frontier.wantsDocuments else { return }
        let wasted: Int = (progress.skips[.noindex] ?? 0) + views.load(ordering: .relaxed)
        var isLimited: Bool = progress.skips[.budget] ?? 0 > 0
        switch context.stopCause {
        case .maxPages?, .maxTime?, .maxBytes?: isLimited = true
        default: break
        }
        if isLimited, streak.load(ordering: .relaxed) >= Self.streakMin {
            progress.counters.warnings.add(
                CrawlWarning(
                    CrawlWarning.wastedRequestsCode, subject: CrawlWarning.limitSubject, count: wasted,
                    cause: "the last requests went to views and noindex pages, and only such URLs are left"))
        } else if wasted >= Self.wastedMin, 4 * wasted >= progress.ledger.done {
            progress.counters.warnings.add(CrawlWarning(CrawlWarning.wastedRequestsCode, count: wasted))
        }
    }
}

extension CrawlWarning {
    fileprivate static let wastedRequestsCode: String = "wasted_requests"
    fileprivate static let limitSubject: String = "at the limit"
}

extension RunSummary {
    /// Whether a higher limit would only buy views and pages without items.
    package var hasOnlyWasteLeft: Bool {
        warnings.contains {
            $0.code == CrawlWarning.wastedRequestsCode && $0.subject == CrawlWarning.limitSubject
        }
    }

    /// Says how many URLs `frontier.documents` has left out. Nil without that setting.
    var leftOutNotice: RunNotice? {
        guard progress.counters.rules[.leavesURLsOut].matched > 0 else { return nil }
        let count: Int = warnings.filter { $0.code == CrawlWarning.leftOutCode }.reduce(0) { $0 + $1.count }
        return RunNotice(url: "", kind: "documents", message: "left out \(HumanText.count(count, "URL"))")
    }
}
