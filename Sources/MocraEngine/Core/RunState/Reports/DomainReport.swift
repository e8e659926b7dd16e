import MocraFastPath

/// What a run has fetched of a registrable domain, and what waits.
package struct DomainSummary: Codable, Sendable {
    package var domain: String
    /// Nil in a crawl without weights.
    package var weight: Double?
    package var pages: Int = 0
    package var queued: Int = 0
    package var deferred: Int = 0

    init(_ domain: String, _ tally: DomainTally) {
        self.domain = domain
        weight = tally.standing.map { (Double($0.weight) * 10).rounded() / 10 }
        pages = tally.pages
        queued = tally.queued
        deferred = tally.deferred
    }
}

/// The sort order of a domain listing. The highest value is first.
package enum DomainOrder: String, Sendable, CaseIterable {
    case pages, weight, queued, deferred

    /// The start of its keys among the index's top rows.
    var key: [UInt8] { IndexRow.top.key() + rawValue.utf8.prefix(1) }

    package func first(_ count: Int, of domains: [DomainSummary]) -> [DomainSummary] {
        Array(
            domains.sorted {
                (value($0), $0.pages, $0.queued, $1.domain) > (value($1), $1.pages, $1.queued, $0.domain)
            }.prefix(
                count))
    }

    func value(_ summary: DomainSummary) -> Double {
        switch self {
        case .pages: Double(summary.pages)
        case .weight: summary.weight ?? 0
        case .queued: Double(summary.queued)
        case .deferred: Double(summary.deferred)
        }
    }
}

/// Lists the domains of a stored run.
package struct DomainReport: Sendable {
    /// The most domains that a listing compares. The index sorts them only by powers of two.
    private static let candidatesMax: Int = 10_000

    package let queue: QueueReport

    package init(queue: QueueReport) {
        self.queue = queue
    }

    private var store: any Store { queue.frontier.store }

    package func top(_ limit: Int, by order: DomainOrder) throws(StoreError) -> [DomainSummary] {
        let names = queue.frontier.isIndexed ? try leaders(limit, by: order) : []
        var top: [DomainSummary] = []
        for name in names { top.append(try summary(of: name)) }
        if names.count < limit {
            try forEach { summary in
                if !names.contains(summary.domain) { top.append(summary) }
                return top.count < Self.candidatesMax || !queue.frontier.isIndexed
            }
        }
        // Small hosts have no place among the leaders. A domain can have two.
        let smallMax = order == .weight ? Double(SmallHost.weightMax) : Double(2 * SmallHost.linksMax)
        if [.weight, .queued].contains(order), top.count(where: { order.value($0) >= smallMax }) < limit {
            for name in try smallLeaders(limit + 256, by: order).subtracting(top.map(\.domain)) {
                top.append(try summary(of: name))
            }
        }
        return order.first(limit, of: top)
    }

    /// The domains of the first small hosts.
    private func smallLeaders(_ count: Int, by order: DomainOrder) throws(StoreError) -> Set<String> {
        var hosts: [DomainSummary] = []
        try queue.frontier.smallHosts.forEach { small in
            hosts.append(
                DomainSummary(small.name, DomainTally(queued: small.links.count, standing: small.standing)))
            if hosts.count / 4 >= count { hosts = order.first(count, of: hosts) }
            return true
        }
        return Set(order.first(count, of: hosts).map { DomainBudgets.domain(ofHost: $0.domain[...]) })
    }

    /// Visits all domains that have had a page or have URLs, until `visit` returns false.
    package func forEach(_ visit: (DomainSummary) -> Bool) throws(StoreError) {
        guard queue.frontier.isIndexed else {
            for (name, tally) in try countAll() where !visit(DomainSummary(name, tally)) { return }
            return
        }
        var wantsMore: Result<Bool, StoreError> = .success(true)
        try DomainTally.scan(nil, in: store) { name, tally in
            wantsMore = Result { () throws(StoreError) in visit(try summary(of: name, tally)) }
            return wantsMore == .success(true)
        }
        guard try wantsMore.get() else { return }
        try queue.frontier.smallHosts.forEach { small in
            let domain = DomainBudgets.domain(ofHost: small.name[...])
            guard small.standsForDomain, try tally(of: domain) == nil else { return true }
            // A domain with two small hosts is listed with the first.
            if small.name != domain, try queue.frontier.smallHosts.hosts(of: domain).count > 1 { return true }
            return visit(try summary(of: domain, DomainTally()))
        }
    }

    /// Visits all domains from the highest value down, until `visit` returns false.
    package func forEach(by order: DomainOrder, _ visit: (_ rank: Int, DomainSummary) -> Bool)
        throws(StoreError)
    {
        try DomainRanking(order: order, scan: { each throws(StoreError) in try forEach(each) }).forEach(visit)
    }

    /// Without an index, it has no counts of URLs.
    package func summary(of domain: String) throws(StoreError) -> DomainSummary {
        if queue.frontier.isIndexed { return try summary(of: domain, try tally(of: domain) ?? DomainTally()) }
        let row = try StoredDomain(domain, in: store)
        return DomainSummary(domain, DomainTally(pages: row?.pages ?? 0, standing: row?.standing))
    }

    private func tally(of domain: String) throws(StoreError) -> DomainTally? {
        var tally: DomainTally?
        try DomainTally.scan(domain, in: store) { _, sum in
            tally = sum
            return false
        }
        return tally
    }

    /// Adds the small hosts that the domain's tally leaves out.
    private func summary(of domain: String, _ stored: DomainTally) throws(StoreError) -> DomainSummary {
        var tally = stored
        for small in try queue.frontier.smallHosts.hosts(of: domain) {
            tally.add(DomainTally(queued: small.links.count, standing: small.standing))
        }
        return DomainSummary(domain, tally)
    }

    /// The domains that may be among the first. It takes some more, since a domain whose hosts are in several
    /// partitions is sorted by its largest share.
    private func leaders(_ limit: Int, by order: DomainOrder) throws(StoreError) -> Set<String> {
        var names: Set<String> = []
        var lastLevel: UInt8 = 0
        try IndexRow.top.scan(store, from: order.key, below: order.key + [0xFF]) { key, _ throws(RowError) in
            var reader = RowReader(key)
            _ = try reader.byte()
            let level = try reader.byte()
            if names.count < limit { lastLevel = level }
            names.insert(DomainTally.name(inKey: key.extracting(droppingFirst: 2)))
            return names.count < (level == lastLevel ? Self.candidatesMax : limit + 256)
        }
        return names
    }

    /// Reads a whole run that has no index until its next resume.
    private func countAll() throws(StoreError) -> [String: DomainTally] {
        var tallies: [String: DomainTally] = [:]
        try store.scanMeta(StoredDomain.prefix) { key, value throws(RowError) in
            let (name, row) = (StoredDomain.name(inKey: key), try StoredDomain(value))
            if row.pages > tallies[name]?.pages ?? 0 {
                tallies[name] = DomainTally(pages: row.pages, standing: row.standing)
            }
            return true
        }
        for reason in [nil] + DeferredURLs.Reason.allCases.map(Optional.init) {
            var last: (host: UInt64?, domain: String) = (nil, "")
            try queue.scan(reason, 0...UInt64.max) { key, value throws(RowError) in
                if key.host != last.host {
                    let url = try FrontierRow(value).request.url
                    last = (key.host, String(url.registrableDomain ?? url.host))
                }
                if reason == nil {
                    tallies[last.domain, default: DomainTally()].queued += 1
                } else {
                    tallies[last.domain, default: DomainTally()].deferred += 1
                }
                return true
            }
        }
        try queue.frontier.smallHosts.forEach { small in
            tallies[DomainBudgets.domain(ofHost: small.name[...]), default: DomainTally()].queued +=
                small.links.count
            return true
        }
        return tallies
    }
}
