import MocraFastPath

/// Queues the deferred URLs that a resumed run's settings allow.
struct DeferralReview {
    let plan: RunPlan
    let orders: [String: HostOrder]
    let frontier: FrontierStore

    /// Call it before the lanes start. Complexity: O(deferred URLs).
    func run(_ writer: StoreWriter) async throws(StoreError) {
        let settings = plan.configuration.frontier
        if !settings.trapGuard { try await deferred(.trap).requeue(writer) { _ in true } }
        let filter = URLFilter(include: settings.include, exclude: settings.exclude)
        try await deferred(.excluded).requeue(writer) { filter.allows($0) }
        var rules = HostRules(lists: plan.blockLists?.current ?? [])
        for (name, order) in orders where order.droppedFor != nil {
            rules.set(FrontierOrder(isDropped: true), for: name)
        }
        try await deferred(.blocked).requeue(writer) { !rules.order(for: $0.host).isDropped }
        try await requeueWithinBudgets(writer)
    }

    private func requeueWithinBudgets(_ writer: StoreWriter) async throws(StoreError) {
        guard try !deferred(.budget).read(after: nil).isEmpty else { return }
        let (settings, reader) = (plan.configuration.frontier, FrontierReader(frontier))
        let limits = FrontierLimits(
            maxPagesPerHost: settings.maxPagesPerHost, maxBytesPerHost: settings.maxBytesPerHost,
            maxTimeMsPerHost: settings.maxTimeMsPerHost)
        let domains = settings.maxPagesPerDomain.map(DomainBudgets.init)
        if let domains { try reader.restore(domains) }
        // A host's rows are adjacent.
        var last: (host: Substring, hasBudget: Bool) = ("", false)
        try await deferred(.budget).requeue(writer) { url throws(StoreError) in
            guard url.host != last.host else { return last.hasBudget }
            var budget = HostBudget(limits, domain: domains?.budget(ofHost: url.host))
            if let known = try reader.run(.init(hosts: [String(url.host)])).hosts.first?.row {
                budget.restore(known)
            }
            last = (url.host, !budget.isUsed(at: .now()))
            return last.hasBudget
        }
    }

    private func deferred(_ reason: DeferredURLs.Reason) -> DeferredURLs {
        DeferredURLs(frontier: frontier, reason: reason)
    }
}
