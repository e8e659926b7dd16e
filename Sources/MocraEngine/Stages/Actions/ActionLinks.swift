import MocraFastPath

/// Marks the links that would act, so that `LinkRules` refuses them: with credentials all that may, and for a
/// guest those that certainly do.
///
/// Isolation: any thread.
final class ActionLinks: Sendable {
    private let modules: [CompiledModule]
    private let rules: LinkRules
    private let credentials: RunCredentials
    private let mayHaveCredentials: Bool
    private let marks: RunMarks
    /// `frontier.follow_actions`.
    private let freed: URLPatterns
    /// By module, the domains of the cookies that the user has supplied.
    private let cookieDomains: [Set<String>]
    /// The `AccountArea.key` of each seed that lies in one. Marks add the seeds that only the run meets.
    private let seededAreas: Set<String>
    /// `LinkTarget.isInert` by the hash of a URL, since a site's pages share most of their links.
    private let inertLinks: SharedRecentTable<Bool> = SharedRecentTable(generationMax: 1 << 16)

    init(_ context: FeatureContext) {
        modules = context.modules
        rules = context.urlRules.links
        credentials = context.credentials
        mayHaveCredentials = context.mayHaveCredentials
        marks = context.marks
        freed = URLPatterns(
            context.plan.configuration.frontier.followedActions.map(TextPattern.init(literal:)))
        cookieDomains = context.modules.map { Set($0.cookies.lazy.map(\.domain)) }
        let seeds: [WebURL] = context.modules.indices.filter(context.credentials.areUsed(by:))
            .flatMap { context.modules[$0].taskRules.seeds?() ?? [] }
        seededAreas = Set(seeds.compactMap { AccountArea($0)?.key })
    }

    // MARK: Links

    func mark(in output: inout NodeOutput, of response: borrowing Response, module: Int) {
        if isMember(module) {
            markForMember(in: &output, of: response, module: module)
        } else if let links = output.links {
            if links.hasNofollow { markForGuest(among: links, in: &output) }
        } else if output.hasRequests, modules[module].checksLinks, response.isHTML {
            markForGuest(among: response.scan.links, in: &output)
        }
    }

    /// Whether a link acts by its URL alone, for one whose page is not at hand.
    func isActionByURL(_ url: WebURL, from page: WebURL, _ module: Int) -> Bool {
        guard isMember(module), url != page, mayGetCredentials(url, from: page, module) else { return false }
        return evidence(in: LinkTarget(url), url, from: page) != nil
    }

    @inline(never)
    private func markForGuest(among links: PageLinks, in output: inout NodeOutput) {
        let suspects: [WebURL] = links.nofollowLinks(onOwnHostWhere: ActionWords.mayHaveCertainVerb)
        let actions: Set<WebURL> = Set(
            suspects.filter { LinkTarget($0).namesCertainAction && !freed.match($0) }.map(\.canonicalView))
        guard !actions.isEmpty else { return }
        let requests: [Request] = output.requests
        refuse(Array(requests.indices), of: requests, in: &output) { url, _ in
            actions.contains(url) ? .verb : nil
        }
    }

    @inline(never)
    private func markForMember(in output: inout NodeOutput, of response: borrowing Response, module: Int) {
        guard output.hasRequests else { return }
        let requests: [Request] = output.requests
        let page: WebURL = response.url
        if response.parent == nil, let area = AccountArea(page) { marks.insert(Self.mark(area)) }
        let links: [Int] = requests.indices.filter {
            isLink(requests[$0], of: module) && mayGetCredentials(requests[$0].url, from: page, module)
        }
        guard !links.isEmpty else { return }
        let urls: [WebURL] = links.map { requests[$0].url.canonicalView }
        let evidence = LinkEvidence(response, links: urls, isInert: isInert) { self.isOpen($0, to: page) }
        refuse(links, of: requests, in: &output) { url, request in
            let kind: ActionKind? = evidence.kind(of: url, isAsset: request.node == SiteAsset.key)
            return kind != nil && freed.match(url) ? nil : kind
        }
    }

    /// - Parameter judge: Gets each `canonicalView` once.
    private func refuse(
        _ links: [Int], of all: [Request], in output: inout NodeOutput,
        _ judge: (WebURL, Request) -> ActionKind?
    ) {
        var requests: [Request] = all
        var verdicts: [WebURL: ActionKind?] = [:]
        var hasActions: Bool = false
        for index in links {
            let url: WebURL = requests[index].url.canonicalView
            let isNew: Bool = verdicts[url] == nil
            if isNew { verdicts[url] = .some(judge(url, requests[index])) }
            guard case let kind?? = verdicts[url] else { continue }
            requests[index].origin = .refusedLink
            hasActions = true
            if isNew, rules.filter.allows(url) { output.warn(kind.warning(for: url)) }
        }
        if hasActions { output = output.replacing(requests: requests, items: output.items) }
    }

    // MARK: Redirects

    /// Nil if a redirect may be followed, as that of a seed, a form or a login always is.
    func evidence(againstRedirectOf page: PendingRequest, to url: WebURL) -> ActionKind? {
        let (source, module): (WebURL, CompiledModule) = (page.request.url, modules[page.moduleIndex])
        guard let parent = page.parent, isMember(page.moduleIndex), page.request.isSafe,
            !page.request.has(.login), module.external == nil, !module.has(.ignoresLinks),
            mayGetCredentials(url, from: parent, page.moduleIndex),
            !(page.redirectChain + [source]).contains(where: { freed.match($0) || LoginForm.isLoginURL($0) }),
            !LoginForm.isLoginURL(url) || LoginForm.isLogoutURL(url)
        else { return nil }
        let (from, target): (LinkTarget, LinkTarget) = (LinkTarget(source), LinkTarget(url))
        // The link itself has been judged, with more evidence than its URL.
        guard from.segments != target.segments || source.query != url.query else { return nil }
        if let kind = evidence(in: target, url, from: parent) {
            // A site may clear an expired session on the way to its login form, which leads back to the page.
            return kind == .logout && url.query(names: source) ? nil : kind
        }
        let addsVerb: Bool = target.hasCertainVerb && !from.hasCertainVerb
        return addsVerb && target.appliesVerbToObject(isButton: false, isLoose: false) && !freed.match(url)
            ? .verb : nil
    }

    // MARK: Areas

    /// Whether a link has led to a form in an area that its URL left in doubt.
    func isSettingsForm(_ response: borrowing Response, module: Int) -> Bool {
        guard let parent = response.parent, isMember(module), let area = AccountArea(response.url),
            !isOpen(area, to: parent), !freed.match(response.url), response.isHTML
        else { return false }
        return AccountArea.hasSettingsForm(response.document)
    }

    /// Whether the user has sent the crawl into an area: by a seed, or by a module's own request for `page`.
    private func isOpen(_ area: AccountArea, to page: WebURL) -> Bool {
        seededAreas.contains(area.key) || marks.contains(Self.mark(area))
            || area.isCertain && AccountArea(page)?.key == area.key && !freed.match(page)
    }

    private static func mark(_ area: AccountArea) -> String { "seeded area \(area.key)" }

    // MARK: Helpers

    private func isMember(_ module: Int) -> Bool { mayHaveCredentials && credentials.areUsed(by: module) }

    /// What a URL says without its link.
    private func evidence(in target: LinkTarget, _ url: WebURL, from page: WebURL) -> ActionKind? {
        guard !freed.match(url) else { return nil }
        if target.hasLogoutParameter || target.hasLogoutPath && !target.isAboutItsName(isLabelled: false) {
            return .logout
        }
        if target.namesAction { return .verb }
        guard let area = AccountArea(url, target), area.isCertain, !isOpen(area, to: page) else { return nil }
        return .area
    }

    private func isInert(_ url: WebURL) -> Bool {
        let key: UInt64 = url.href[...].stableHash
        if let known = inertLinks[key] { return known }
        let target = LinkTarget(url)
        let isInert: Bool = target.isInert && AccountArea(url, target, isLabelled: true) == nil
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

extension WebURL {
    /// Whether its query has the path of another page, as a way back to it.
    fileprivate func query(names page: WebURL) -> Bool {
        page.path != "/" && query.map { PercentEncoding.decoded($0).contains(page.path) } == true
    }
}
