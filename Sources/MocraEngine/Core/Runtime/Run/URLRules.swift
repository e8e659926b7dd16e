import MocraFastPath

/// The run-wide rules for the URLs that pages lead to.
package final class URLRules: Sendable {
    package let links: LinkRules
    /// For the steps and requests that have none of their own.
    let renderMode: RenderMode
    /// Whether the URL of a rendered page may have a route after `#`.
    package let keepsRoutes: Bool
    /// See `RunPart.hasCurrentRows`.
    package let hasCurrentRows: Bool
    package let review: PageReview
    package let ownership: RequestOwnership
    /// The registrable domains of the hosts that the scopes list. Nil unless the run has shards.
    private let seedDomains: Set<String>?
    private let seedIndexes: [SeedIndex]

    /// A resumed run keeps the rules that it began with.
    init(
        _ plan: RunPlan, _ sessions: RunSessions, _ state: RunState?, _ lifeCycle: any RunLifeCycle
    ) {
        let mergesMirrors = plan.configuration.frontier.mergesMirrors && !plan.isStanding
        let scopes: [CrawlScope] = plan.modules.map(\.scope)
        links = LinkRules(
            plan.configuration.frontier, plan.filter, scopes: scopes,
            seedScope: state == nil ? SeedScope(plan.modules) : state?.seedScope,
            mirrors: mergesMirrors && plan.modules.allSatisfy(\.mergesMirrors) ? Mirrors() : nil,
            linkedFiles: plan.modules.lazy.compactMap(\.linkedFiles).first,
            lostShortcuts: sessions.lostShortcuts)
        seedDomains =
            lifeCycle is ShardLifeCycle ? Set(scopes.flatMap(\.listedHosts).map(DomainBudgets.domain)) : nil
        seedIndexes = scopes.compactMap(\.seedIndex)
        keepsRoutes = lifeCycle.keepsRoutes
        hasCurrentRows = lifeCycle.hasCurrentRows
        renderMode = plan.configuration.download.render
        review = PageReview(plan.configuration, hasLegacyDefaults: state?.opening.hasLegacyDefaults ?? false)
        ownership = RequestOwnership(
            plan.modules, hasSession: sessions.hasSession, isEnabled: state?.opening.separatesWork ?? true)
    }

    /// Whether a seed's redirect may bring a link's host into the scope of another shard than its page's.
    func mayBeInOtherScope(_ url: WebURL, foundOn page: WebURL?) -> Bool {
        guard let seedDomains, let domain = url.registrableDomain, domain != page?.registrableDomain else {
            return false
        }
        return seedDomains.contains(String(domain))
            || seedIndexes.contains { $0.contains(host: domain) || $0.contains(host: "www." + domain) }
    }

    /// Whether a step may render a request, whose route is then part of its URL.
    package func renders(_ request: Request?, in step: ErasedNode) -> Bool {
        (request?.render?.mode ?? step.rendering?.mode ?? renderMode) != .never
    }
}
