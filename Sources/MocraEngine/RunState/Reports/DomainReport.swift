import MocraFastPath

/// What a run has fetched of a registrable domain, and what waits.
package struct DomainSummary: Codable, Sendable {
    package var domain: String
    /// As of its latest page. Nil before its first, and in a crawl without weights.
    package var weight: Double?
    package var pages: Int = 0
    package var queued: Int = 0
    package var deferred: Int = 0

    init(_ domain: String, _ row: StoredDomain?) {
        (self.domain, pages) = (domain, row?.pages ?? 0)
        weight = row?.standing.map { (Double($0.weight) * 10).rounded() / 10 }
    }
}

/// The sort order of a domain listing. The highest value is first.
package enum DomainOrder: String, Sendable, CaseIterable {
    case pages, weight, queued, deferred

    package func first(_ count: Int, of domains: [DomainSummary]) -> [DomainSummary] {
        Array(
            domains.sorted { (value($0), $0.pages, $1.domain) > (value($1), $1.pages, $0.domain) }.prefix(
                count))
    }

    private func value(_ summary: DomainSummary) -> Double {
        switch self {
        case .pages: Double(summary.pages)
        case .weight: summary.weight ?? 0
        case .queued: Double(summary.queued)
        case .deferred: Double(summary.deferred)
        }
    }
}

/// Finds the top domains of a stored run. Memory: the domains of one of 256 shards.
package struct DomainReport: Sendable {
    let queue: QueueReport

    /// Complexity: O(fetched domains), plus 1/256 of the waiting URLs for each result. By `queued` or
    /// `deferred`, O(waiting URLs).
    package func top(_ limit: Int, by order: DomainOrder) throws(StoreError) -> [DomainSummary] {
        var top: [DomainSummary] = []
        if order == .pages || order == .weight { top = try topRows(limit, by: order) }
        // A stream has no domain rows, nor has a run before its first page.
        guard !top.isEmpty else { return try topWaiting(limit, by: order == .deferred ? order : .queued) }
        for (hosts, indices) in Dictionary(grouping: top.indices, by: { queue.hostKeys(of: top[$0].domain) })
        {
            let counts = try counts(in: hosts)
            for index in indices {
                (top[index].queued, top[index].deferred) = counts[top[index].domain] ?? (0, 0)
            }
        }
        guard top.count < limit else { return top }
        let unfetched = try topWaiting(2 * limit, by: .queued).filter { $0.pages == 0 }
        return top
            + unfetched.filter { new in !top.contains { $0.domain == new.domain } }.prefix(limit - top.count)
    }

    private func topRows(_ limit: Int, by order: DomainOrder) throws(StoreError) -> [DomainSummary] {
        var top: [DomainSummary] = []
        try queue.frontier.store.scanMeta(StoredDomain.prefix) { name, value throws(RowError) in
            let summary = DomainSummary(StoredDomain.name(inKey: name), try StoredDomain(value))
            if let last = top.last, last.domain == summary.domain {
                if summary.pages > last.pages { top[top.count - 1] = summary }
                return true
            }
            if top.count > 2 * limit + 64 { top = order.first(limit, of: top) }
            top.append(summary)
            return true
        }
        return order.first(limit, of: top)
    }

    private func topWaiting(_ limit: Int, by order: DomainOrder) throws(StoreError) -> [DomainSummary] {
        let shards: [ClosedRange<UInt64>] = (0...UInt64(255)).map { $0 << 56...$0 << 56 | UInt64.max >> 8 }
        var top: [DomainSummary] = []
        for hosts in queue.frontier.layout == .sharded ? shards : [0...UInt64.max] {
            for (domain, counts) in try counts(in: hosts) {
                var summary = DomainSummary(domain, nil)
                (summary.queued, summary.deferred) = counts
                top.append(summary)
            }
            top = order.first(limit, of: top)
        }
        return try top.map { waiting throws(StoreError) in
            var summary = DomainSummary(
                waiting.domain, try StoredDomain(waiting.domain, in: queue.frontier.store))
            (summary.queued, summary.deferred) = (waiting.queued, waiting.deferred)
            return summary
        }
    }

    private func counts(in hosts: ClosedRange<UInt64>) throws(StoreError) -> [String: (
        queued: Int, deferred: Int
    )] {
        var counts: [String: (queued: Int, deferred: Int)] = [:]
        for reason in [nil] + DeferredURLs.Reason.allCases.map(Optional.init) {
            var host: UInt64? = nil
            var domain: String = ""
            var count: Int = 0
            func endHost() {
                guard count > 0 else { return }
                let known = counts[domain] ?? (0, 0)
                counts[domain] =
                    reason == nil
                    ? (known.queued + count, known.deferred) : (known.queued, known.deferred + count)
            }
            try queue.scan(reason, hosts) { key, value throws(RowError) in
                if key.host != host {
                    endHost()
                    let url = try FrontierRow(value).request.url
                    (host, domain, count) = (key.host, String(url.registrableDomain ?? url.host), 0)
                }
                count += 1
                return true
            }
            endHost()
        }
        return counts
    }
}
