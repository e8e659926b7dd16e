import MocraFastPath

/// Admits one partition's share of a batch of `WaitingLinks`, in the order of their host keys. Each host's
/// rows are thus read and written once, next to those of the host before.
///
/// It works in slices, and the batch's rows are deleted after the last. Repeating a slice after a kill
/// changes nothing, since its links are then duplicates.
///
/// Guard of `@unchecked Sendable`: used on the partition's store thread only.
final class LinkAdmission: @unchecked Sendable {
    private struct Entry {
        let host: UInt64
        let row: UInt32
        let index: UInt32
    }

    /// The links to one host.
    private struct Group {
        let host: UInt64
        let entries: Range<Int>
        let url: WebURL
        /// Empty if all links are refused.
        var domain: String = ""
        var hasRefusals: Bool = false
        var voters: DomainStanding.Voters = DomainStanding.Voters()
    }

    /// About 20 ms of work, for which page commits wait.
    static let sliceLinks: Int = 2_048

    private let frontier: FrontierStore
    private let rows: [WaitingLinks]
    private let isReplay: Bool
    private var entries: [Entry] = []
    private var next: Int = 0
    /// The links of this slice that were no duplicates.
    private var countedLinks: Int = 0
    private var scratch: RowWriter = RowWriter(capacity: 512)

    var isDone: Bool { next == entries.count }

    /// - Parameter isReplay: Whether an earlier process may have admitted some. Duplicates then stay in
    ///   `StoredCounts.waitingLinks`.
    init(_ batch: [WaitingLinks.Stored], _ frontier: FrontierStore, isReplay: Bool = false) {
        self.frontier = frontier
        self.isReplay = isReplay
        // Both sorts are stable, so a URL is admitted with its smallest depth.
        rows = batch.map(\.row).sorted { $0.head.depth < $1.head.depth }
        let router = frontier.outbox.router
        var own: [Entry] = []
        for (number, row) in rows.enumerated() {
            for (index, link) in row.links.enumerated() where router.owns(link.host) {
                own.append(Entry(host: link.host, row: UInt32(number), index: UInt32(index)))
            }
        }
        own.sort { $0.host < $1.host }
        entries = own
    }

    /// Admits the next links.
    func admit(_ count: Int, _ batch: inout StoreBatch) throws(StoreError) {
        let slice = next..<min(next + count, entries.count)
        let outOfScopeBefore = frontier.counts.outOfScope
        var groups: [Group] = []
        while next < slice.upperBound { groups.append(try nextGroup(below: slice.upperBound)) }
        for (group, form) in zip(groups, try frontier.seen.forms(of: groups.map(\.host))) {
            switch form {
            case .unknown:
                if try admit(group, toSmall: nil, &batch) { continue }
                frontier.seen.beginLog(of: group.host, &batch)
            case .small(let small): if try admit(group, toSmall: small, &batch) { continue }
            case .log: break
            }
            try admit(group, &batch)
        }
        let counted = exchange(&countedLinks, with: 0)
        if !isReplay { frontier.counts.ledger.duplicates += slice.count - counted }
        frontier.counts.waitingLinks -= isReplay ? counted : slice.count
        frontier.counts.outOfScope.write(since: outOfScopeBefore, &batch)
        frontier.count(RunCounters(), &batch)
    }

    private func link(at position: Int) -> (row: WaitingLinks, link: WaitingLinks.Link) {
        let row = rows[Int(entries[position].row)]
        return (row, row.links[Int(entries[position].index)])
    }

    private func nextGroup(below end: Int) throws(StoreError) -> Group {
        let start = next
        let first = link(at: start)
        while next < end, entries[next].host == first.link.host { next += 1 }
        guard let url = first.row.url(of: first.link) else {
            throw .corrupt(path: frontier.store.path, reason: "a waiting link has an invalid URL")
        }
        var group = Group(host: first.link.host, entries: start..<next, url: url)
        var domainKey: UInt64?
        for position in group.entries {
            let (row, link) = link(at: position)
            guard link.refusal == nil else {
                group.hasRefusals = true
                continue
            }
            if domainKey == nil {
                group.domain = String(url.registrableDomain ?? url.host)
                domainKey = group.domain[...].stableHash
            }
            if row.source.domain != domainKey { group.voters.insert(row.source.voter) }
        }
        return group
    }

    /// Returns false, and changes no row, if the host cannot be small with these links.
    private func admit(_ group: Group, toSmall old: SmallHost?, _ batch: inout StoreBatch) throws(StoreError)
        -> Bool
    {
        guard !group.hasRefusals, frontier.absent.isEmpty, let index = frontier.index else { return false }
        var small = old ?? SmallHost(key: group.host, name: String(group.url.host), domain: group.domain)
        for position in group.entries {
            let (row, link) = link(at: position)
            if let known = small.links.first(where: { $0.head.identity == link.identity }) {
                // Only an expanded host can take a shorter path.
                if frontier.maxDepth != nil, row.head.depth < known.head.depth { return false }
                continue
            }
            guard small.links.count < SmallHost.linksMax else { return false }
            var head = row.head
            head.identity = link.identity
            row.write(link, to: &scratch)
            let keyDepth = UInt32(clamping: frontier.ordersByDepth ? head.depth : 0)
            small.append(head, keyDepth: keyDepth, row: scratch.bytes)
        }
        small.standing =
            index.domains.weights?.add(group.voters, to: group.domain[...].stableHash, stored: old?.standing)
            .standing
        guard !small.standsForDomain || small.standing?.weight ?? 0 < SmallHost.weightMax else {
            return false
        }
        let count = small.links.count - (old?.links.count ?? 0)
        guard count > 0 || small.standing?.weight != old?.standing?.weight else { return true }
        if old == nil { small.number = frontier.sequences.nextFrontier(&frontier.counts) }
        try index.add(count, to: &small, of: group.domain, &batch)
        frontier.seen.put(small, &batch)
        frontier.counts.smallURLs += count
        frontier.counts.seenEntries += count
        frontier.unannounced.hasSmallHosts = true
        countQueued(count)
        return true
    }

    private func admit(_ group: Group, _ batch: inout StoreBatch) throws(StoreError) {
        let hasVotes =
            !group.voters.isEmpty
            && frontier.index?.domains.weights?.add(group.voters, to: group.domain[...].stableHash).hasGrown
                == true
        try frontier.smallHosts.expand(group.host, &batch)
        var queued: (count: Int, first: FrontierKey?, last: FrontierKey?) = (0, nil, nil)
        var improving: [Int] = []
        var outOfScope = 0
        for position in group.entries {
            let (row, link) = link(at: position)
            let seenKey = SeenTable.Key(link.identity, host: group.host)
            let known = try frontier.seen.lookUp(seenKey, wanted: frontier.improvable(by: link.refusal))
            if let seen = known.row, frontier.improves(on: seen, depth: row.head.depth, link.refusal) {
                improving.append(position)
            }
            if known.isKnown { continue }
            if let refusal = link.refusal {
                countedLinks += 1
                frontier.counts.ledger.discovered += 1
                frontier.counts.skip(refusal)
                if refusal == .scope { outOfScope += 1 }
                try frontier.seen.put(seenKey, row.head.seenRow(.filtered(refusal)), &batch)
                continue
            }
            let key = key(for: row.head, host: group.host, after: queued.last)
            queued = (queued.count + 1, min(queued.first ?? key, key), key)
            row.write(link, to: &scratch)
            frontier.table.append(scratch.bytes, at: key, &batch)
            try frontier.seen.put(seenKey, row.head.seenRow(.init(queuedAt: key)), &batch)
        }
        frontier.table.flush(&batch)
        countQueued(queued.count)
        if outOfScope > 0 { frontier.counts.outOfScope.count(group.url.host, urls: outOfScope) }
        if let first = queued.first { frontier.unannounced.firstKeys.append(first) }
        try frontier.index?.add(queued.count, to: group.host, like: group.url, isSeed: false)
        if hasVotes { try frontier.index?.credit(group.host, named: group.url.host) }
        for position in improving { try readmit(position, &batch) }
        frontier.seen.flush(&batch)
        try frontier.seen.trim(&batch)
    }

    /// A link continues the segment of the one before if it has the same place in the fetch order.
    private func key(for head: FrontierRow.Head, host: UInt64, after last: FrontierKey?) -> FrontierKey {
        let members = UInt64(FrontierSegment.membersMax)
        var key = FrontierKey(
            host: host, priority: head.priority, depth: frontier.ordersByDepth ? head.depth : nil,
            sequence: (last?.sequence ?? 0) + 1)
        if key.order != last?.order || key.depth != last?.depth || key.sequence.isMultiple(of: members) {
            key.sequence = frontier.sequences.nextFrontier(&frontier.counts) * members
        }
        return key
    }

    /// Applies a link to a URL that was refused before, or queued with a greater depth.
    private func readmit(_ position: Int, _ batch: inout StoreBatch) throws(StoreError) {
        let (row, link) = link(at: position)
        // This fails for a step that is no longer registered. Its URL then keeps its state.
        guard let candidate = try? frontier.modules.link(try row.row(of: link)) else { return }
        let admission = try frontier.admit([(candidate, nil)], parentLog: row.head.parentLog, &batch)
        frontier.unannounced.firstKeys += admission.queued.filter { !$0.isMoved }.map(\.key)
        frontier.unannounced.shortened += admission.queued.filter(\.isMoved)
        countedLinks += 1
    }

    private func countQueued(_ count: Int) {
        countedLinks += count
        frontier.counts.ledger.discovered += count
        frontier.counts.ledger.queued += count
    }
}
