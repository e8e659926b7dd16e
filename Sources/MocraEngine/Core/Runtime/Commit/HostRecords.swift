import MocraFastPath

/// A write-through cache of the `hosts` table, for the hosts that a lane has in memory.
struct HostRecords {
    private let durable: DurableRun
    private let restartedAt: LoopInstant?
    private let sharedHosts: SharedHosts?
    private let agent: String
    private let mirrors: Mirrors?
    private var rows: [String: StoredHost] = [:]
    /// For the hosts that are being loaded.
    private var pauses: [String: StoredSite.Pause] = [:]

    init(_ durable: DurableRun, _ politeness: RunPoliteness, mirrors: Mirrors?) {
        self.mirrors = mirrors
        agent = politeness.productToken
        self.durable = durable
        restartedAt = politeness.restartedAt
        sharedHosts = politeness.sharedHosts?.hosts
    }

    /// Changes a host's row, and writes it if it differs.
    mutating func update(
        _ name: String, _ frontier: inout LaneFrontier, _ change: (inout StoredHost) -> Void
    ) {
        var row = rows[name, default: StoredHost()]
        change(&row)
        guard rows.updateValue(row, forKey: name) != row else { return }
        // Writing now would replace the row that is being read. `loaded` merges the two.
        if let index = frontier.hosts.indicesByName[name[...]], frontier.hosts[index].isLoading { return }
        durable.write(host: name[...]) { [row] in $0.put(.hosts, Array(name.utf8), row.encoded) }
    }

    /// Charges a fetched page to its host's budget. Returns the row to commit with the page, or nil if the
    /// host has no budget.
    mutating func charge(
        _ entry: RequestEntry<PendingRequest>, _ budget: HostBudget
    ) -> (name: String, row: StoredHost)? {
        guard budget.isLimited, entry.starts > 0 else { return nil }
        let name = String(entry.url.host)
        var row = rows[name, default: StoredHost()]
        if entry.tries.isFirstFetch { row.pages += 1 }
        row.bytes = budget.bytes
        row.timeMs = budget.timeMs(at: .now())
        rows[name] = row
        return (name, row)
    }

    func save(_ rules: RobotsRules, of home: WebURL) {
        let row = StoredSite.row(rules, of: home, for: agent, at: .now())
        // The commit of the host's next page follows, and a crash before it only repeats the fetch.
        durable.write(host: home.host, timing: .withNext) { $0.put(.meta, row.key, row.value) }
    }

    func save(_ pause: StoredSite.Pause, of host: Substring) {
        let row = StoredSite.row(pause, of: host)
        durable.write(host: host) { $0.put(.meta, row.key, row.value) }
    }

    /// Call it before the `loaded` for the host's own row.
    mutating func loaded(_ site: StoredSite, of name: String, _ frontier: inout LaneFrontier) {
        pauses[name] = site.pause
        guard let host = frontier.hosts.indicesByName[name[...]] else { return }
        for verdict in site.mirrors { mirrors?.restore(verdict) }
        frontier.restore(host, hasServed: site.hasServed, robots: site.fallbacks(for: agent, at: .now()))
    }

    /// Takes the rows of a host and its domain from the store, or their absence.
    mutating func loaded(
        _ name: String, _ stored: StoredHost?, _ domain: StoredDomain?, _ frontier: inout LaneFrontier
    ) {
        let (moment, instant) = (WallClockInstant.now(), LoopInstant.now())
        var row = stored ?? StoredHost()
        let waitMs = row.blockedUntil.map { $0.milliseconds - moment.milliseconds } ?? 0
        // A clock that was set back must not block a host for longer than a server may ask.
        let blockMs = min(max(0, Int(waitMs)), RetryAfter.waitMsMax)
        if waitMs > Int64(blockMs) {
            row.blockedUntil = WallClockInstant(milliseconds: moment.milliseconds + Int64(blockMs))
        }
        var blockedUntil = instant.advanced(byMs: blockMs)
        // After a restart, only this row knows of the host's Retry-After.
        if blockMs > 0 { sharedHosts?.block(name, until: blockedUntil) }
        if let restartedAt {
            blockedUntil = max(blockedUntil, restartedAt.advanced(byMs: row.crawlDelayMs))
        }
        frontier.remember(
            name[...], row, domain: domain, blockedUntil: blockedUntil,
            pause: pauses.removeValue(forKey: name).flatMap { $0.end > moment ? $0 : nil }, at: instant)
        // A login or a robots.txt that was in flight may have added to the row while it was being read.
        if let early = rows[name] {
            row.blockedUntil = [row.blockedUntil, early.blockedUntil].compactMap(\.self).max()
            row.crawlDelayMs = max(row.crawlDelayMs, early.crawlDelayMs)
        }
        rows[name] = stored
        if row != stored ?? StoredHost() { update(name, &frontier) { $0 = row } }
    }

    /// Persists what the next visit of an evicted host must know, and drops its row from memory.
    mutating func evicted(_ host: EvictedHost, _ frontier: inout LaneFrontier) {
        if let until = host.blockedUntil {
            update(host.name, &frontier) { row in
                // Both conversions between the clocks round down.
                let waitMs = Int64(LoopInstant.now().milliseconds(to: until)) + 3
                row.blockedUntil = WallClockInstant(
                    milliseconds: WallClockInstant.now().milliseconds + waitMs)
            }
        }
        rows[host.name] = nil
        frontier.expectStoredHosts()
    }
}

extension RequestTries {
    /// A page counts towards budgets once, with its first fetch.
    var isFirstFetch: Bool { starts == 1 && retries + localRetries + moduleRetries == 0 }
}
