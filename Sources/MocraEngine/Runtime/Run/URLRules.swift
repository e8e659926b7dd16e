import MocraFastPath

/// The run-wide rules for the URLs that pages lead to.
final class URLRules: Sendable {
    /// What makes two links one URL. It does not apply to redirects: `/a` may really redirect to `/a/`.
    let canonicalization: URLCanonicalization
    /// For the steps and requests that have none of their own.
    let renderMode: RenderMode
    /// Whether the URL of a rendered page may have a route after `#`.
    let keepsRoutes: Bool
    /// See `RunPart.hasCurrentRows`.
    let hasCurrentRows: Bool
    /// The query parameters that links lose. Nil for none.
    let droppedParameters: URLTrackingParameters?
    /// Whether a site crawl fetches the pages beyond its scope that it links to.
    let takesOneHop: Bool
    /// Nil for a run with legacy defaults.
    let seedScope: SeedScope?
    /// Nil unless links to mirrors lead to their originals.
    let mirrors: Mirrors?
    let review: PageReview
    let ownership: RequestOwnership

    /// A resumed run keeps the rules that it began with.
    init(
        _ plan: RunPlan, _ sessions: RunSessions, _ state: RunState?, _ lifeCycle: any RunLifeCycle
    ) {
        let mergesMirrors = plan.configuration.frontier.mergesMirrors && !plan.isStanding
        mirrors = mergesMirrors && plan.modules.allSatisfy(\.mergesMirrors) ? Mirrors() : nil
        keepsRoutes = lifeCycle.keepsRoutes
        hasCurrentRows = lifeCycle.hasCurrentRows
        let dropped = plan.configuration.frontier.droppedParameters
        droppedParameters = dropped.isEmpty ? nil : URLTrackingParameters(dropped)
        takesOneHop = plan.configuration.frontier.takesOneHop
        canonicalization = plan.configuration.frontier.canonicalization
        renderMode = plan.configuration.download.render
        seedScope = state == nil ? SeedScope(plan.modules) : state?.seedScope
        review = PageReview(plan.configuration, hasLegacyDefaults: state?.opening.hasLegacyDefaults ?? false)
        ownership = RequestOwnership(
            plan.modules, hasSession: sessions.hasSession, isEnabled: state?.opening.separatesWork ?? true)
    }
}
