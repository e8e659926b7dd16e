import MocraFastPath

/// Decides whether a run's current settings and overrides allow a URL that it has deferred.
struct DeferralCheck: Sendable {
    private let settings: FrontierConfiguration
    private let filter: URLFilter
    private let rules: HostRules
    private let frontier: FrontierStore
    /// The result of the last budget check. One entry is enough, because a host's rows are adjacent.
    private var last: (host: Substring, hasBudget: Bool) = ("", false)

    init(_ plan: RunPlan, _ rules: HostRules, _ frontier: FrontierStore) {
        settings = plan.configuration.frontier
        self.rules = rules
        self.frontier = frontier
        filter = plan.filter
    }

    /// Queues what a resumed run allows. Call it before the lanes start.
    ///
    /// Rows that were checked under the same settings are not read again.
    static func requeue(
        _ plan: RunPlan, _ orders: [String: HostOrder], _ frontier: FrontierStore, _ writer: StoreWriter,
        _ progress: StartProgress
    ) async throws(StoreError) {
        var rules = HostRules(lists: plan.blockLists?.current ?? [])
        for (name, order) in orders {
            rules.set(FrontierOrder(isDropped: order.droppedFor != nil, maxPages: order.maxPages), for: name)
        }
        var check = DeferralCheck(plan, rules, frontier)
        for reason in DeferredURLs.Reason.allCases where reason != .trap || !check.settings.trapGuard {
            let (key, digest) = (reason.checkKey, LogRow.key(check.digest(reason)))
            // Files of patterns or rules may have had other contents since the last check.
            let mayHaveChanged =
                reason == .excluded
                && (check.filter.hasLists || check.settings.readsTurnRulesFromFile)
            guard try frontier.store.value(.meta, key) != digest || mayHaveChanged else { continue }
            var hasRows = false
            try await DeferredURLs(frontier: frontier, reason: reason).requeue(writer, progress) {
                url throws(StoreError) in
                hasRows = true
                return try check.allows(url, deferredFor: reason)
            }
            if hasRows || reason == .excluded && (!check.filter.isEmpty || !check.settings.turnRules.isEmpty)
            {
                try await writer.commit { $0.put(.meta, key, digest) }
            }
        }
    }

    /// Identifies the settings that decide about one reason.
    func digest(_ reason: DeferredURLs.Reason) -> UInt64 {
        let budgets: [Int?] = [
            settings.maxPagesPerDomain, settings.maxPagesPerHost, settings.maxBytesPerHost,
            settings.maxTimeMsPerHost,
        ]
        let text: String =
            switch reason {
            case .trap: "\(settings.trapGuard)"
            // The URLs that a `TurnReview` has left out are queued again, and judged when their turn comes.
            case .excluded:
                "\(settings.include) \(settings.exclude)" + (filter.hasLists ? " and files" : "")
                    + settings.turnRules
            case .blocked: "\(rules.blocksDigest)"
            case .budget: "\(rules.budgetsDigest) \(budgets.map { $0 ?? -1 })"
            }
        return text[...].stableHash
    }

    func allows(_ host: Substring, heldFor reason: HoldReason) throws(StoreError) -> Bool {
        reason == .budget ? try hasBudget(host) : !rules.order(for: host).isDropped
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
