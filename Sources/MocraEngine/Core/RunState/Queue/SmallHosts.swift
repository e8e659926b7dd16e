import MocraFastPath

/// Finds a run's `SmallHost` rows, and expands them into ordinary rows.
package struct SmallHosts {
    private static let sliceCount: Int = 1_000
    /// After this many rows of one host, a seek is cheaper than reading on.
    private static let skippedRowsMax: Int = 16

    let frontier: FrontierStore

    // MARK: Reading

    /// Visits the small hosts in a range of host keys, until `visit` returns false.
    static func forEach(
        _ hosts: ClosedRange<UInt64> = 0...UInt64.max, in store: any Store,
        _ visit: (SmallHost) throws -> Bool
    ) throws(StoreError) {
        var next: UInt64? = hosts.lowerBound
        let end = HostLogRows.keyBytes(host: hosts.upperBound, row: 1)
        while let first = next.take() {
            var skipped = 0
            try store.scan(
                .seen, from: HostLogRows.keyBytes(host: first, row: 0), below: end, reversed: false
            ) {
                key, value throws(StoreError) in
                do {
                    let (host, kind) = try HostLogRows.decode(key)
                    skipped = kind == .log(0) ? 0 : skipped + 1
                    if skipped > skippedRowsMax, host < .max { next = host + 1 }
                    guard skipped == 0, let small = try SmallHost(key: host, value) else {
                        return next == nil
                    }
                    return try visit(small)
                } catch {
                    throw error as? StoreError ?? .corrupt(path: store.path, reason: "table seen: \(error)")
                }
            }
        }
    }

    /// The number of URLs that the small hosts of a shard have.
    package static func urlCount(ofShard shard: UInt8, in store: any Store) throws(StoreError) -> Int {
        var count = 0
        try forEach(UInt64(shard) << 56...UInt64(shard) << 56 | UInt64.max >> 8, in: store) { small in
            count += small.links.count
            return true
        }
        return count
    }

    /// As the static `forEach`, for a run that is not split. It reads nothing if there is no small host.
    package func forEach(_ hosts: ClosedRange<UInt64> = 0...UInt64.max, _ visit: (SmallHost) throws -> Bool)
        throws(StoreError)
    {
        if frontier.counts.smallURLs > 0 { try Self.forEach(hosts, in: frontier.store, visit) }
    }

    /// The small hosts that stand for a domain, in a run that is not split.
    func hosts(of domain: String) throws(StoreError) -> [SmallHost] {
        guard frontier.counts.smallURLs > 0 else { return [] }
        let keys = [domain, "www." + domain].map { frontier.layout.hostKey($0[...]) }
        return try frontier.seen.forms(of: keys).compactMap { form in
            guard case .small(let small) = form, small.standsForDomain else { return nil }
            return DomainBudgets.domain(ofHost: small.name[...]) == domain ? small : nil
        }
    }

    // MARK: Expanding

    /// Expands the host if it is small. Call it before its seen URLs change, and before its visit.
    func expand(_ host: UInt64, _ batch: inout StoreBatch) throws(StoreError) {
        guard let small = try frontier.seen.takeSmallHost(host) else { return }
        let keys = small.links.indices.map(small.frontierKey)
        for index in keys.indices.sorted(by: { keys[$0] < keys[$1] }) {
            frontier.table.append(small.rowBytes(at: index), at: keys[index], &batch)
        }
        frontier.table.flush(&batch)
        frontier.counts.smallURLs -= keys.count
        try frontier.index?.adopt(small, &batch)
        if let first = keys.min() { frontier.unannounced.firstKeys.append(first) }
    }

    /// Call it before the run is split.
    func expandAll(
        _ writer: StoreWriter, _ progress: StartProgress? = nil,
        where isWanted: (SmallHost) -> Bool = { _ in true }
    )
        async throws(StoreError)
    {
        var next: UInt64? = 0
        while let first = next.take() {
            var hosts: [UInt64] = []
            try forEach(first...UInt64.max) { small in
                if hosts.count == Self.sliceCount {
                    next = small.key
                } else if isWanted(small) {
                    hosts.append(small.key)
                }
                return next == nil
            }
            guard !hosts.isEmpty else { return }
            progress?.report("preparing the unvisited hosts", at: first)
            try await writer.commit { [frontier, hosts] batch throws(StoreError) in
                for host in hosts { try frontier.smallHosts.expand(host, &batch) }
                frontier.unannounced = StoredURLs()
                frontier.count(RunCounters(), &batch)
            }
        }
    }
}

extension FrontierStore {
    package var smallHosts: SmallHosts { SmallHosts(frontier: self) }
}

/// Tells a lane of URLs that were queued without being sent to it.
package struct StoredURLs: Sendable {
    /// The lowest new key of each host that has frontier rows.
    var firstKeys: [FrontierKey] = []
    /// The URLs that now have a smaller depth.
    var shortened: [QueuedURL] = []
    /// Whether the index has gained small hosts.
    var hasSmallHosts: Bool = false

    var isEmpty: Bool { firstKeys.isEmpty && shortened.isEmpty && !hasSmallHosts }
}
