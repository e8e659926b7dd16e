extension DomainOrder {
    /// As `DomainReport.forEach(by:_:)`, for domains that are in memory.
    package func rank(_ domains: [DomainSummary], _ visit: (_ rank: Int, DomainSummary) -> Bool)
        throws(StoreError)
    {
        try DomainRanking(order: self, scan: { each in _ = domains.allSatisfy(each) }).forEach(visit)
    }
}

/// Sorts any number of domains in bounded memory, by scanning them several times.
///
/// The first scan counts the domains of each value. Each later one passes on those with the highest remaining
/// value at once, and buffers as many of the next values as fit. Most domains share a few low values, so the
/// scans are few.
struct DomainRanking {
    typealias Scan = ((DomainSummary) -> Bool) throws(StoreError) -> Void

    let order: DomainOrder
    /// Visits the same domains at each call, until its argument returns false.
    let scan: Scan
    var bufferedMax: Int = 250_000

    /// Visits the domains from the highest value down, until `visit` returns false. Ties share a rank.
    func forEach(_ visit: (_ rank: Int, DomainSummary) -> Bool) throws(StoreError) {
        var counts: [Double: Int] = [:]
        try scan { summary in
            counts[value(summary), default: 0] += 1
            return true
        }
        var groups = counts.sorted { $0.key > $1.key }[...]
        var rank = 1
        while let first = groups.popFirst() {
            var buffered: [Double: [DomainSummary]] = [:]
            var room = bufferedMax
            while let next = groups.first, next.value <= room {
                groups.removeFirst()
                buffered[next.key] = []
                room -= next.value
            }
            var wantsMore = true
            try scan { summary in
                if value(summary) == first.key {
                    wantsMore = visit(rank, summary)
                } else {
                    buffered[value(summary)]?.append(summary)
                }
                return wantsMore
            }
            guard wantsMore else { return }
            rank += first.value
            for (_, group) in buffered.sorted(by: { $0.key > $1.key }) {
                guard group.allSatisfy({ visit(rank, $0) }) else { return }
                rank += group.count
            }
        }
    }

    /// Domains without a weight come after all others, in the order of their pages.
    private func value(_ summary: DomainSummary) -> Double {
        order == .weight && summary.weight == nil ? -1 / (Double(summary.pages) + 1) : order.value(summary)
    }
}
