import MocraFastPath

/// Decides whether a run's current settings and overrides allow a URL that it has deferred.
struct DeferralCheck: Sendable {
    private let settings: FrontierConfiguration
    private let filter: URLFilter
    private let rules: HostRules
    private let frontier: FrontierStore
    /// The result of the last budget check. One entry is enough, because a host's rows are adjacent.
    private var last: (host: Substring, hasBudget: Bool) = ("", false)

    init(_ settings: FrontierConfiguration, _ rules: HostRules, _ frontier: FrontierStore) {
        self.settings = settings
        self.rules = rules
        self.frontier = frontier
        filter = URLFilter(include: settings.include, exclude: settings.exclude)
    }

    /// Queues what a resumed run allows. Call it before the lanes start.
    ///
    /// Complexity: O(blocked and over-budget hosts + excluded URLs), plus the URLs that it queues.
    static func requeue(
        _ plan: RunPlan, _ orders: [String: HostOrder], _ frontier: FrontierStore, _ writer: StoreWriter
    ) async throws(StoreError) {
        var rules = HostRules(lists: plan.blockLists?.current ?? [])
        for (name, order) in orders {
            rules.set(FrontierOrder(isDropped: order.droppedFor != nil, maxPages: order.maxPages), for: name)
        }
        var check = DeferralCheck(plan.configuration.frontier, rules, frontier)
        for reason in DeferredURLs.Reason.allCases where reason != .trap || !check.settings.trapGuard {
            try await DeferredURLs(frontier: frontier, reason: reason).requeue(writer) {
                url throws(StoreError) in try check.allows(url, deferredFor: reason)
            }
        }
    }

    mutating func allows(_ url: WebURL, deferredFor reason: DeferredURLs.Reason) throws(StoreError) -> Bool {
        switch reason {
        case .trap: return !settings.trapGuard
        case .excluded: return filter.allows(url)
        case .blocked: return !rules.order(for: url.host).isDropped
        case .budget:
            if url.host != last.host { last = (url.host, try hasBudget(url.host)) }
            return last.hasBudget
        }
    }

    private func hasBudget(_ host: Substring) throws(StoreError) -> Bool {
        guard let stored = try FrontierReader(frontier).run(.init(hosts: [String(host)])).hosts.first else {
            return true
        }
        let pagesMax = rules.budget(of: DomainBudgets.domain(ofHost: host)) ?? settings.maxPagesPerDomain
        var budget = HostBudget(
            FrontierLimits(
                maxPagesPerHost: settings.maxPagesPerHost, maxBytesPerHost: settings.maxBytesPerHost,
                maxTimeMsPerHost: settings.maxTimeMsPerHost))
        if let row = stored.row { budget.restore(row) }
        return stored.domain?.pages ?? 0 < pagesMax ?? .max && !budget.isUsed(at: .now())
    }
}
