package import MocraFastPath

/// The robots.txt settings of a run, and the politeness state that spans its lanes.
package final class RunPoliteness: Sendable {
    /// The name by which robots.txt addresses this crawler.
    package let productToken: String
    /// How each module treats a page's own robots directives.
    package let pageRobots: [PageRobotsPolicy]
    /// Limits the fetches per IP address.
    let addressPlaces: AddressLimiters
    /// What the run's fetches ask of `addressLimiter`.
    let addressLimits: AddressLimitMachine.Limits
    /// Limits them across the runs of the process. Nil without a shared runtime.
    let addressLimiter: AddressLimiter?
    /// The run's own without a shared runtime, and with an archive, which must record robots.txt itself.
    package let robotsCache: RobotsCache.Client
    /// Counts and limits the pages per domain. Nil for a stream, and for a run in memory without a limit.
    let domains: DomainBudgets?
    /// Nil unless the crawl follows links to any number of domains, or its seeds have ranks.
    package let weights: DomainWeights?
    /// Nil if delays do not adapt.
    let rateGroups: RateGroups?
    let failureBudget: FailureBudget?
    package let redirects: RedirectBacklog
    /// Nil if no other run of the process may crawl the same hosts.
    let sharedHosts: SharedHostsHandle?
    /// `RunOptions.sharedDelayMs`.
    let sharedDelayMs: Int?
    /// Since when no host has had a request, if an earlier process had the run.
    package let restartedAt: LoopInstant?
    /// Whether any module has its own rate limit.
    let hasModuleRates: Bool

    init(
        _ configuration: EngineConfiguration, _ modules: [CompiledModule], _ options: RunOptions,
        robotsCache: RobotsCache.Client, state: RunState?
    ) {
        let (politeness, restartedAt) = (configuration.politeness, state?.hostsLeftAt)
        let productToken = RunPoliteness.productToken(of: configuration.download.effectiveUserAgent)
        self.productToken = productToken
        pageRobots = modules.map { module in
            PageRobotsPolicy(
                obeysDirectives: (module.robots ?? politeness.robots) == .obey,
                followsNofollowLinks: configuration.frontier.followsNofollowLinks, productToken: productToken)
        }
        // The limit per address must not lower the concurrency that is configured for one host.
        addressLimits = AddressLimitMachine.Limits(
            concurrency: max(politeness.perAddressConcurrency, politeness.perHostConcurrency),
            delayMs: politeness.perAddressDelayMs, hostConcurrency: politeness.perHostConcurrency)
        addressPlaces = AddressLimiters(
            fetchesMax: addressLimits.concurrency, delayMs: addressLimits.delayMs, restartedAt: restartedAt)
        addressLimiter = options.runtime?.addresses
        self.robotsCache = robotsCache
        let frontier = configuration.frontier
        let weights =
            if let state { state.weights } else {
                Self.weights(configuration, modules, options, options.domainRanks)
            }
        self.weights = weights
        domains =
            options.standing == nil && (state != nil || frontier.maxPagesPerDomain != nil)
            ? DomainBudgets(
                pagesMax: frontier.maxPagesPerDomain, weights: weights, isStored: state != nil,
                isResumed: restartedAt != nil) : nil
        rateGroups = politeness.adaptive ? RateGroups() : nil
        failureBudget = Self.failureBudget(configuration, modules, options, state)
        redirects = RedirectBacklog(
            concurrency: politeness.perHostConcurrency, priority: RequestOwnership.urgentPriority + 1)
        sharedHosts = options.sharedHosts.map(SharedHostsHandle.init)
        sharedDelayMs = options.sharedDelayMs
        self.restartedAt = restartedAt
        hasModuleRates = modules.contains { $0.pace != nil }
    }

    /// Nil if every host gets the retry policy's full patience.
    private static func failureBudget(
        _ configuration: EngineConfiguration, _ modules: [CompiledModule], _ options: RunOptions,
        _ state: RunState?
    ) -> FailureBudget? {
        // Earlier passes may have got pages.
        let isPatient =
            modules.contains { $0.changes != nil } || !configuration.policy.overrides.isEmpty
            || configuration.crawler.requestMaxRetries > CrawlerConfiguration().requestMaxRetries
        // A stream's tasks have deadlines instead.
        guard options.standing == nil, !isPatient || configuration.crawler.patienceMs != nil else {
            return nil
        }
        return FailureBudget(
            abandonsHosts: options.part == nil, patienceMs: configuration.crawler.patienceMs,
            settledEarlier: state.map { $0.ledger.done + $0.ledger.dead } ?? 0)
    }

    static func weights(
        _ configuration: EngineConfiguration, _ modules: [CompiledModule], _ options: RunOptions,
        _ ranks: DomainRanks?
    ) -> DomainWeights? {
        let isOpen = modules.contains(where: \.isOpenCrawl)
        // A module has its ranks in every run, so they are not stored.
        let ranked = modules.filter { $0.isOpenCrawl || $0.listsPages }
        let ranks = ranks ?? DomainRanks(merging: ranked.compactMap(\.taskRules.domainRanks))
        guard isOpen || ranks != nil, options.standing == nil, configuration.frontier.maxDepth != 0 else {
            return nil
        }
        return DomainWeights(ranks: ranks, isOpen: isOpen)
    }

    /// The name that robots.txt groups match: `mocra` in `mocra/0.1.0 (+https://example.org)`.
    package static func productToken(of userAgent: String) -> String {
        let token = userAgent.prefix { $0 != "/" && $0 != " " && $0 != "(" }
        return token.isEmpty ? DownloadConfiguration.productToken : String(token)
    }

    /// Whether robots.txt applies to a module's requests.
    func obeysRobots(_ module: Int) -> Bool { pageRobots[module].obeysDirectives }

    package func obeysRobots(_ page: PendingRequest) -> Bool {
        obeysRobots(page.moduleIndex) && !page.request.has(.unfetched)
    }
}
