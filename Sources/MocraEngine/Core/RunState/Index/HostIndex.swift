import MocraFastPath

/// A partition's hosts with queued URLs: how many each has, and whether it waits for a visit or is *held* by
/// a block or a budget. Holding and releasing a host changes its row, and moves no URL.
///
/// It is written in the batches that change the queue. Apart from votes, `IndexBuilder` can derive all of it
/// from the run's other rows.
///
/// Isolation: the partition's store thread.
package final class HostIndex {
    /// The next hosts for a lane.
    package struct Page: Sendable {
        package var hosts: [UInt64] = []
        /// Hosts whose position is out of date. The lane returns them without a visit.
        var misplaced: [UInt64] = []
        /// Those of both kinds that must be expanded first.
        var small: [UInt64] = []
        package var hasMore: Bool = false
    }

    private final class Entry {
        let host: UInt64
        let domain: String
        var row: HostQueue
        var written: HostQueue?
        var isChanged: Bool = false

        init(_ host: UInt64, _ row: HostQueue) {
            self.host = host
            self.row = row
            domain = DomainBudgets.domain(ofHost: row.name[...])
        }
    }

    let domains: DomainTallies
    /// This partition's part of the run's totals. That of partition 0 includes earlier processes.
    private(set) var totals: IndexTotals
    private let store: any Store
    private let partition: Int
    /// The partitions' rows. Only its own is kept up to date.
    private var shares: [Int: IndexTotals]
    private var share: IndexTotals
    private var order: WaitingOrder = WaitingOrder()
    private var cache: RowCache<Entry> = RowCache()
    private var changed: [Entry] = []
    private var mayHaveHolds: Bool

    convenience init(_ store: any Store, _ state: IndexState, _ weights: DomainWeights?) {
        self.init(store, state.shares, state.sum, weights, partition: 0, of: 1)
    }

    private init(
        _ store: any Store, _ shares: [Int: IndexTotals], _ sum: IndexTotals, _ weights: DomainWeights?,
        partition: Int, of count: Int
    ) {
        self.store = store
        self.shares = shares
        self.partition = partition
        share = shares[partition] ?? IndexTotals()
        totals = partition == 0 ? sum : IndexTotals()
        mayHaveHolds = sum.held > 0
        domains = DomainTallies(
            store, weights, partition: partition, hasOtherPartitions: max(count, shares.count) > 1)
    }

    /// The index of one of `count` partitions that replace this one. Its changes must have been written.
    func part(_ partition: Int, of count: Int) -> HostIndex {
        count == 1 ? self : HostIndex(store, shares, totals, domains.weights, partition: partition, of: count)
    }

    // MARK: URLs

    func add(_ count: Int, to host: UInt64, like url: WebURL, isSeed: Bool) throws(StoreError) {
        guard count > 0 else { return }
        let known = try entry(host)
        let entry =
            known ?? Entry(host, HostQueue(name: String(url.host), position: .waiting(bucket: 0, ticket: 0)))
        if isSeed { domains.weights?.addSeed(entry.domain[...].stableHash) }
        if entry.row.count == 0 {
            cache.insert(entry, host)
            entry.row.position = order.last(in: try domains.bucket(of: entry.domain))
        } else if isSeed {
            try promote(entry)
        }
        try add(count, to: entry)
    }

    func removeURL(of host: UInt64) throws(StoreError) {
        guard let entry = try entry(host), entry.row.count > 0 else {
            throw IndexRow.corrupt(store, "a queued URL has no host")
        }
        try add(-1, to: entry)
    }

    // MARK: Small hosts

    /// Counts the new links of a small host. It gets a position if it has none, or has earned a better one.
    func add(_ count: Int, to small: inout SmallHost, of domain: String, _ batch: inout StoreBatch)
        throws(StoreError)
    {
        try self.count(count, of: small, domain)
        let bucket =
            small.standsForDomain
            ? small.standing.map { WaitingOrder.bucket(rank: $0.rank) } ?? 0 : try domains.bucket(of: domain)
        if small.links.count > count {
            guard bucket < small.bucket else { return }
            batch.delete(.meta, small.position.key(of: small.key))
        }
        small.bucket = bucket
        small.ticket = order.nextTicket(in: bucket)
        var value = RowWriter()
        value.text(small.standsForDomain ? "" : domain)
        batch.put(.meta, small.position.key(of: small.key), value.bytes)
    }

    /// Gives an expanded host its rows. It keeps its position, unless unfiltered requests gave it another.
    func adopt(_ small: SmallHost, _ batch: inout StoreBatch) throws(StoreError) {
        let entry =
            try entry(small.key) ?? Entry(small.key, HostQueue(name: small.name, position: small.position))
        batch.delete(.meta, small.position.key(of: small.key))
        if entry.row.count == 0 {
            cache.insert(entry, small.key)
            entry.row.position = small.position
        }
        if let standing = small.standing {
            domains.weights?.restore(standing, of: entry.domain[...].stableHash)
        }
        try count(-small.links.count, of: small, entry.domain)
        try add(small.links.count, to: entry)
        try promote(entry)
    }

    private func count(_ count: Int, of small: SmallHost, _ domain: String) throws(StoreError) {
        totals.add(count, nil)
        share.add(count, nil)
        if !small.standsForDomain { try domains.update(domain) { $0.queued += count } }
    }

    // MARK: Order

    /// Takes the next hosts. Each stays taken until `putBack`, or until the next process.
    func take(_ count: Int, isOwn: (UInt64) -> Bool) throws(StoreError) -> Page {
        let (due, first) = try order.take(count, from: store, isOwn: isOwn)
        var page = Page(misplaced: due, hasMore: order.hasMore)
        for host in first {
            if host.smallDomain != nil { page.small.append(host.key) }
            var domain = host.smallDomain
            if domain == nil, domains.weights != nil { domain = try entry(host.key)?.domain }
            // Other hosts of its domain may have been fetched since it got its position.
            if let domain, !domain.isEmpty, try domains.bucket(of: domain) > host.bucket + 1 {
                page.misplaced.append(host.key)
            } else {
                page.hosts.append(host.key)
            }
        }
        return page
    }

    /// Makes sure that `take` returns a host again, if it has URLs and is not held.
    func putBack(_ left: HostCursorMachine.LeftHost) throws(StoreError) {
        guard let entry = try entry(left.host), entry.row.count > 0,
            case .waiting(let bucket, let ticket) = entry.row.position
        else { return }
        if left.pauseMs > 0 {
            try move(entry, to: order.paused(forMs: left.pauseMs))
        } else if order.isTaken(left.host, bucket: bucket, ticket: ticket) {
            try move(entry, to: order.last(in: try domains.bucket(of: entry.domain)))
        }
    }

    /// Stores the new weight of a host's domain, and moves the host forward if it has earned that.
    func credit(_ host: UInt64, named name: Substring) throws(StoreError) {
        let entry = try entry(host)
        try domains.update(entry?.domain ?? DomainBudgets.domain(ofHost: name)) { _ in }
        if let entry, entry.row.count > 0 { try promote(entry) }
    }

    private func promote(_ entry: Entry) throws(StoreError) {
        guard case .waiting(let old, _) = entry.row.position, old != WaitingOrder.paused,
            case let new = try domains.bucket(of: entry.domain), new < old
        else { return }
        try move(entry, to: order.last(in: new))
    }

    // MARK: Holds

    func isHeld(_ host: UInt64) throws(StoreError) -> Bool {
        guard mayHaveHolds else { return false }
        return try queue(of: host)?.hold != nil
    }

    /// Drops the URLs of held hosts from those that the last batch has queued. New seeds stay, with their
    /// `hold` set.
    func withoutHeld(_ urls: [QueuedURL]) -> [QueuedURL] {
        guard mayHaveHolds else { return urls }
        return urls.compactMap { url in
            var url = url
            url.hold = cache.row(url.key.host)?.row.hold
            return url.hold == nil || url.isSeed && !url.isMoved ? url : nil
        }
    }

    func queue(of host: UInt64) throws(StoreError) -> HostQueue? {
        try entry(host).flatMap { $0.row.count > 0 ? $0.row : nil }
    }

    /// No URL of the host may be in a lane's memory.
    func hold(_ host: UInt64, for reason: HoldReason, rules: UInt64) throws(StoreError) {
        guard let entry = try entry(host), entry.row.count > 0 else { return }
        mayHaveHolds = true
        try move(entry, to: .held(reason, rules: rules))
    }

    func release(_ host: UInt64) throws(StoreError) {
        guard let entry = try entry(host) else { return }
        try move(entry, to: order.last(in: try domains.bucket(of: entry.domain)))
    }

    // MARK: Rows

    /// Adds the changed rows to the batch.
    ///
    /// - Parameter sequence: The partition's last frontier sequence.
    func flush(sequence: UInt64, _ batch: inout StoreBatch) {
        for entry in changed {
            entry.isChanged = false
            let new = entry.row.count > 0 ? entry.row : nil
            let old = exchange(&entry.written, with: new)
            guard old != new else { continue }
            if old?.position != new?.position {
                if let old { batch.delete(.meta, old.position.key(of: entry.host)) }
                if let new { batch.put(.meta, new.position.key(of: entry.host), []) }
            }
            let key = HostQueue.key(entry.host)
            if let new { batch.put(.meta, key, new.bytes) } else { batch.delete(.meta, key) }
        }
        changed.removeAll(keepingCapacity: true)
        cache.trim(batch)
        domains.flush(&batch)
        share.sequence = max(share.sequence, sequence)
        if shares.updateValue(share, forKey: partition) != share { share.put(partition: partition, &batch) }
    }

    private func move(_ entry: Entry, to position: HostQueue.Position) throws(StoreError) {
        let count = entry.row.count
        try add(-count, to: entry)
        entry.row.position = position
        try add(count, to: entry)
    }

    private func add(_ count: Int, to entry: Entry) throws(StoreError) {
        let hold = entry.row.hold
        entry.row.count += count
        totals.add(count, hold)
        share.add(count, hold)
        try domains.update(entry.domain) {
            if hold == nil { $0.queued += count } else { $0.deferred += count }
        }
        if !exchange(&entry.isChanged, with: true) { changed.append(entry) }
    }

    private func entry(_ host: UInt64) throws(StoreError) -> Entry? {
        if let known = cache.row(host) { return known }
        guard let row = try HostQueue.stored(host, in: store) else { return nil }
        let entry = Entry(host, row)
        entry.written = row
        cache.insert(entry, host)
        return entry
    }
}
