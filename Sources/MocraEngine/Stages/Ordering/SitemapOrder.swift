import MocraFastPath

/// Keeps sitemaps from using up a budget while pages wait.
///
/// The first sitemap of a list is read at once. With a budget, further ones take turns with the pages
/// until they have used their share of it. The rest wait until their host has no page left. All this is
/// expressed in priorities, so it survives a resume and a change of shard.
final class SitemapOrder: Feature, VerdictStage {
    /// The pages of a sitemap that go before the next one, so that sitemaps take a quarter of the fetches.
    private static let pagesPerTurn: Int = 3
    /// What a sitemap is taken to cost of a byte budget, since its size is not known in advance.
    private static let assumedBytes: Int = 256 << 10
    /// Above and below the priority of every entry of a sitemap.
    private static let firstPriority: Int = 16
    private static let lastPriority: Int = SiteSitemap.lastPriority

    private let context: FeatureContext
    /// By module, how many of a seed's sitemaps may go before its pages. 0 if all of them do.
    private let shares: [Int]

    init?(_ context: FeatureContext) {
        guard context.modules.contains(where: { $0.nodeIndices[SiteSitemap.key] != nil }) else { return nil }
        self.context = context
        shares = context.modules.map { Self.share(of: $0, context.plan) }
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard !attempt.output.listedRequests.isEmpty else { return verdict }
        let own = attempt.page.request.notes[SiteSitemap.shareNote]
        var requests = attempt.output.listedRequests
        let hasFiles = !context.urlRules.hasCurrentRows && requests.contains(where: SiteSitemap.isFile)
        guard own != nil || hasFiles || requests.contains(where: { $0.node == SiteSitemap.key }) else {
            return verdict
        }
        if hasFiles {
            // An older member's workflow may lack the step for assets.
            for index in requests.indices where SiteSitemap.isFile(requests[index]) {
                requests[index].node = SitePage.key
            }
        }
        if shares[attempt.module] > 0 {
            Self.divide(own ?? shares[attempt.module], among: &requests)
        } else {
            for index in requests.indices where requests[index].node == SiteSitemap.key {
                requests[index].priority = Self.firstPriority
            }
        }
        if own != nil, shares[attempt.module] > 1 { Self.advanceBestPages(in: &requests) }
        attempt.output = attempt.output.replacing(requests: requests, keepsLinks: true)
        return verdict
    }

    private static func share(of module: CompiledModule, _ plan: RunPlan) -> Int {
        let limits = plan.configuration.frontier
        // A recrawl needs every `lastmod` before it decides about a page.
        guard module.changes == nil else { return 0 }
        let hosts = module.scope.seedIndex == nil ? max(1, module.scope.listedHosts.count) : Int.max
        let pages = [limits.maxPages.map { $0 / hosts }, limits.maxPagesPerHost, limits.maxPagesPerDomain]
        let bytes = [limits.maxBytes.map { $0 / hosts }, limits.maxBytesPerHost]
        var shares = pages.compactMap(\.self).map { $0 / (pagesPerTurn + 1) - 1 }
        shares += bytes.compactMap(\.self).map {
            max(pagesPerTurn + 1, $0 / (pagesPerTurn + 1) / assumedBytes)
        }
        // Turns alone keep sitemaps to a quarter of the time.
        if plan.hasTimeLimit || limits.maxTimeMsPerHost != nil { shares.append(Int(Int32.max)) }
        return max(1, shares.min() ?? 0)
    }

    /// Spends a share on the first sitemaps of a list, and passes the rest on, since they may be indexes.
    private static func divide(_ share: Int, among requests: inout [Request]) {
        let sitemaps = requests.indices.filter { requests[$0].node == SiteSitemap.key }
        let early = min(share, sitemaps.count)
        for (place, index) in sitemaps.enumerated() {
            let rest = place < early ? (share - early) / early : 0
            requests[index].notes[SiteSitemap.shareNote] = place == 0 && early > 0 ? max(1, rest) : rest
            if place >= early { requests[index].priority = lastPriority }
        }
    }

    /// Puts a sitemap's best pages before the sitemaps that are queued.
    private static func advanceBestPages(in requests: inout [Request]) {
        let pages = requests.indices.filter { requests[$0].node != SiteSitemap.key }
        let best = pages.sorted { (requests[$1].priority, $0) < (requests[$0].priority, $1) }
        for index in best.prefix(pagesPerTurn) { requests[index].priority = max(1, requests[index].priority) }
    }
}
