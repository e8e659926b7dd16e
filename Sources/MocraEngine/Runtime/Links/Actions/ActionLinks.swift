import MocraFastPath

/// Marks the links that would act with the user's credentials, so that `LinkRules` refuses them.
///
/// Isolation: any thread.
final class ActionLinks: Sendable {
    private let modules: [CompiledModule]
    private let rules: LinkRules
    private let credentials: RunCredentials
    /// `frontier.follow_actions`.
    private let freed: URLPatterns
    /// By module, the domains of the cookies that the user has supplied.
    private let cookieDomains: [Set<String>]
    /// `LinkTarget.isInert` by the hash of a URL, since a site's pages share most of their links.
    private let inertLinks: SharedRecentTable<Bool> = SharedRecentTable(generationMax: 1 << 16)

    init(_ plan: RunPlan, _ rules: LinkRules, _ credentials: RunCredentials) {
        (modules, self.rules, self.credentials) = (plan.modules, rules, credentials)
        freed = URLPatterns(plan.configuration.frontier.followedActions.map(TextPattern.init(literal:)))
        cookieDomains = plan.modules.map { Set($0.cookies.lazy.map(\.domain)) }
    }

    func mark(in output: inout NodeOutput, of response: borrowing Response, module: Int) {
        guard output.hasRequests, credentials.areUsed(by: module) else { return }
        var requests: [Request] = output.requests
        let page: WebURL = response.url
        let links: [Int] = requests.indices.filter {
            isLink(requests[$0], of: module) && mayGetCredentials(requests[$0].url, from: page, module)
        }
        guard !links.isEmpty else { return }
        let urls: [WebURL] = links.map { requests[$0].url.canonicalView }
        let actions = LinkEvidence(response, links: urls, isInert: isInert)
        var verdicts: [WebURL: LinkEvidence.Kind?] = [:]
        var hasActions: Bool = false
        for (index, url) in zip(links, urls) {
            let isNew: Bool = verdicts[url] == nil
            if isNew {
                let found = actions.evidence(for: url, isAsset: requests[index].node == SiteAsset.key)
                verdicts[url] = .some(found != nil && freed.match(url) ? nil : found)
            }
            guard case let evidence?? = verdicts[url] else { continue }
            requests[index].origin = .action
            hasActions = true
            guard isNew, rules.filter.allows(url) else { continue }
            output.warn(CrawlWarning("action_links", subject: evidence.rawValue, example: url.href))
        }
        if hasActions { output = output.replacing(requests: requests, items: output.items) }
    }

    /// Whether a link acts by its URL alone, for one whose page is not at hand.
    func acts(_ url: WebURL, from page: WebURL, _ module: Int) -> Bool {
        guard credentials.areUsed(by: module), url != page, mayGetCredentials(url, from: page, module) else {
            return false
        }
        let target = LinkTarget(url)
        let logsOut: Bool =
            target.hasLogoutParameter || target.hasLogoutPath && !target.isAboutItsName(isLabelled: false)
        return (logsOut || target.namesAction) && !freed.match(url)
    }

    private func isInert(_ url: WebURL) -> Bool {
        let key: UInt64 = url.href[...].stableHash
        if let known = inertLinks[key] { return known }
        let isInert: Bool = LinkTarget(url).isInert
        return inertLinks.update(key, default: isInert) { $0 }
    }

    /// Whether a request only follows what a page links to. Built-in modules make no other requests.
    private func isLink(_ request: Request, of module: Int) -> Bool {
        request.isSafe
            && (request.origin == .link || modules[module].listsPages && request.node != SiteRobots.key)
    }

    private func mayGetCredentials(_ url: WebURL, from page: WebURL, _ module: Int) -> Bool {
        if rules.hasInScope(url, module: module) || cookieDomains[module].contains(String(url.host)) {
            return true
        }
        guard let domain = url.registrableDomain else { return false }
        return domain == page.registrableDomain || cookieDomains[module].contains(String(domain))
    }
}
