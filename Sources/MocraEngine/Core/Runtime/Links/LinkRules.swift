package import MocraFastPath

/// Everything that a run says about links: their canonical form, and whether the scope, the depth limit, the
/// URL patterns and the length limit allow them, and whether they act. Plain links, waiting links and full
/// requests all ask it.
///
/// Isolation: any thread.
package final class LinkRules: Sendable {
    /// What the rules say of one link.
    struct Verdict: Sendable {
        /// The link's own, or `beyondScope` for a hop.
        var role: LinkRole
        var refusal: SkipReason?
        /// The patterns that decided. It is empty if an earlier rule did.
        var match: URLFilter.Match = URLFilter.Match()
        /// Whether a stage has refused it, and not a pattern.
        var isByStage: Bool = false
    }

    /// What makes two links one URL. It does not apply to redirects: `/a` may really redirect to `/a/`.
    package let canonicalization: URLCanonicalization
    package let filter: URLFilter
    package let maxDepth: Int?
    let maxURLLength: Int
    /// Whether a site crawl fetches the pages beyond its scope that it links to.
    package let takesOneHop: Bool
    /// Set if a site crawl fetches the wanted files beyond its scope that it links to.
    package let linkedFiles: FileSaving?
    /// Nil for a run with legacy defaults.
    let seedScope: SeedScope?
    /// Nil unless links to mirrors lead to their originals.
    package let mirrors: Mirrors?
    private let lostShortcuts: LostShortcuts?
    /// Whether a URL that has grown from its page's has a lower limit. Not if the user has set one.
    private let limitsGrowth: Bool
    /// By module.
    private let scopes: [CrawlScope]
    /// The query parameters that links lose. Nil for none.
    private let droppedParameters: URLTrackingParameters?
    /// The same, one at a time.
    private let droppingRules: [(rule: String, parameters: URLTrackingParameters)]

    init(
        _ settings: FrontierConfiguration, _ filter: URLFilter, scopes: [CrawlScope],
        seedScope: SeedScope? = nil, mirrors: Mirrors? = nil, linkedFiles: FileSaving? = nil,
        lostShortcuts: LostShortcuts? = nil
    ) {
        canonicalization = settings.canonicalization
        self.filter = filter
        maxDepth = settings.maxDepth
        maxURLLength = settings.maxURLLength
        takesOneHop = settings.takesOneHop
        self.seedScope = seedScope
        self.mirrors = mirrors
        self.linkedFiles = linkedFiles
        self.lostShortcuts = lostShortcuts
        limitsGrowth = settings.maxURLLength == FrontierConfiguration().maxURLLength
        self.scopes = scopes
        let dropped: [String] = settings.droppedParameters
        droppedParameters = dropped.isEmpty ? nil : URLTrackingParameters(dropped)
        droppingRules = dropped.map { ($0, URLTrackingParameters([$0])) }
    }

    // MARK: Canonical form

    /// The URL of an ordinary link without the dropped parameters; nil if it has none of them.
    package func droppingParameters(of url: WebURL) -> WebURL? {
        guard let droppedParameters, url.query != nil else { return nil }
        let shorter = url.canonicalized(.trackingParameters, tracking: droppedParameters)
        return shorter == url ? nil : shorter
    }

    /// The entries of `frontier.drop_parameters` that take a parameter from the URL.
    func droppingRules(for url: WebURL) -> [String] {
        guard droppingRules.count > 1 else { return droppingRules.map(\.rule) }
        let names: [String] = (url.query ?? "").split(separator: "&").map { String($0.prefix { $0 != "=" }) }
        return droppingRules.filter { names.contains(where: $0.parameters.contains) }.map(\.rule)
    }

    /// Gives a request its canonical URL.
    ///
    /// - Parameter isFromPage: False for a seed, which is not moved from a mirror to its original.
    func normalize(_ request: inout Request, isFromPage: Bool) {
        request.normalizeURL(canonicalization)
        if isFromPage, let original = original(of: request.url), request.isSafe,
            !request.headers.contains(where: { Redirects.isBoundToOrigin($0.name) })
        {
            request.writtenURL = request.writtenURL ?? request.url
            request.url = original
        }
    }

    private func original(of url: WebURL) -> WebURL? {
        guard let original = mirrors?.original(of: url) else { return nil }
        return lostShortcuts?.contains(.mirror, at: url) == true ? nil : original
    }

    /// Whether `PageLinks.plainURLs` gives canonical URLs for this base, as far as `keepsPlain(_:)` agrees.
    ///
    /// A plain reference has no query and no escape of its own, so only its base can need rewriting.
    func keepsPlainLinks(of base: WebURL) -> Bool {
        guard canonicalization.contains(.fragment), original(of: base) == nil,
            base.foldingSpelling == base, droppingParameters(of: base) == nil,
            linkedFiles == nil || hasInScope(base, module: 0), seedScope?.hasSection(onHostOf: base) != true
        else { return false }
        let rules = base.query == nil ? canonicalization.subtracting(.trailingSlash) : canonicalization
        return rules == .default || base.canonicalized(rules) == base.canonicalized()
    }

    @inline(__always)
    func keepsPlain(_ url: Span<UInt8>) -> Bool {
        url.count <= URLGrowth.lengthMax
            && (!canonicalization.contains(.trailingSlash) || url[url.count - 1] != UInt8(ascii: "/"))
    }

    /// Whether a link is too long, given that it has grown from the URL of its page.
    @inline(__always)
    func hasOutgrown(_ url: WebURL, parent: WebURL?) -> Bool {
        guard url.href.utf8.count > URLGrowth.lengthMax, limitsGrowth, let parent else { return false }
        return URLGrowth.hasGrown(url, from: parent)
    }

    // MARK: Verdicts

    /// Whether a module's hosts include the URL's. That can change from false to true during a run.
    package func hasInScope(_ url: WebURL, module: Int) -> Bool {
        scopes[module].allows(url.host) || seedScope?.allows(url, module: module) == true
    }

    /// The first half of a verdict, by scope and depth. It holds for all of a page's plain links.
    func verdict(onHostOf url: WebURL, _ role: LinkRole, module: Int, depth: Int) -> Verdict {
        guard role.keepsToScope else { return Verdict(role: role) }
        // A section's sitemap is elsewhere on its host.
        let isInScope =
            hasInScope(url, module: module) || role == .seed && seedScope?.hasSection(onHostOf: url) == true
        guard isInScope || role == .siteLink && (takesOneHop || linkedFiles?.showsWantedFile(url) == true)
        else {
            return Verdict(role: role, refusal: .scope)
        }
        if let maxDepth, depth > maxDepth { return Verdict(role: role, refusal: .depth) }
        // No link leads further than a hop, because `OneHopStage` drops those of such a page.
        return Verdict(role: isInScope ? role : .beyondScope)
    }

    /// Completes a verdict with the rules for the whole URL.
    ///
    /// - Parameter patterns: `filter.current`.
    @inline(__always)
    func verdict(
        on url: Span<UInt8>, or spelling: WebURL? = nil, after host: Verdict, _ patterns: URLFilter.Patterns?
    ) -> Verdict {
        guard host.refusal == nil, host.role != .carrier else { return host }
        var verdict = host
        if let patterns, host.role.obeysPatterns {
            verdict.match = patterns.match(url, or: spelling, onlyExcludes: host.role == .beyondScope)
        }
        verdict.refusal = !verdict.match.isAllowed ? .filter : url.count > maxURLLength ? .urlTooLong : nil
        return verdict
    }

    /// Both halves, for a canonical request.
    func verdict(
        on request: borrowing Request, _ role: LinkRole, module: Int, depth: Int,
        _ patterns: URLFilter.Patterns?
    ) -> Verdict {
        // This comes first, because another shard may lift a refusal for the scope.
        if request.origin == .refusedLink { return Verdict(role: role, refusal: .filter, isByStage: true) }
        let href = request.url.href
        return verdict(
            on: href.utf8.span, or: patterns == nil || request.spelling == nil ? nil : request.sentURL,
            after: verdict(onHostOf: request.url, role, module: module, depth: depth), patterns)
    }
}

extension CompiledModule {
    /// - Parameter isFromPage: False for a seed and its redirects.
    func linkRole(step: Int, isFromPage: Bool) -> LinkRole {
        let reach: StepRules.Reach = nodes[step].rules?.reach ?? .scope
        let isLink = isFromPage && nodes[step].bodyBytesMax == nil && !reach.carriesWork
        guard reach == .scope else { return isLink ? .beyondScope : .carrier }
        return !isLink ? .seed : isSiteCrawl ? .siteLink : .link
    }

    /// As `LinkRules.linkedFiles`. A link check has its own way beyond the scope.
    var linkedFiles: FileSaving? {
        guard isSiteCrawl, let rules = nodes[0].rules, rules.reach == .scope else { return nil }
        return rules.saving?.takesLinkedFiles == true ? rules.saving : nil
    }

    /// Whether the scope and all URL patterns apply to a step's links. They do not for sitemaps or assets.
    func hasOrdinaryLinks(step: Int) -> Bool {
        nodes[step].bodyBytesMax == nil && nodes[step].rules?.reach ?? .scope == .scope
    }
}
