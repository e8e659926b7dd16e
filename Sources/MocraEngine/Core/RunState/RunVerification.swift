import MocraFastPath
import Synchronization

/// Checks that each row of a run decodes, and that its tables agree with its counters.
package final class RunVerification: Sendable {
    private struct Totals {
        var counts: StoredCounts?
        /// The queued URLs of dropped shards. Nil without such a shard.
        var absent: Int?
        /// The URLs in table `frontier`, and those of them that have a fingerprint.
        var queued: Int = 0
        var identified: Int = 0
        var waitingLinks: Int = 0
        var seen: SeenCensus = SeenCensus()
    }

    private let totals: Mutex<Totals> = Mutex(Totals())

    package init() {}

    package var rowChecks: StoreVerification {
        StoreVerification(checks: [
            .meta: check { key, value, totals in
                let name = unsafe key.withUnsafeBytes { unsafe Array($0) }
                if PartitionRows.isCountsKey(name) {
                    var counts = try StoredCounts(value)
                    if let others = totals.counts { counts.add(others) }
                    totals.counts = counts
                } else if AbsentShards.isKey(name) {
                    totals.absent = try AbsentShards.Entry(value).queued + (totals.absent ?? 0)
                }
            },
            .seen: check { key, value, totals in try totals.seen.add(key, value) },
            .frontier: check { key, value, totals in
                _ = try FrontierKey(key)
                _ = try FrontierSegment.forEach(in: value) { _, row in
                    if try FrontierRow(row).identity != nil { totals.identified += 1 }
                    totals.queued += 1
                    return true
                }
            },
            .queue: check { key, value, totals in
                guard unsafe key.withUnsafeBytes({ unsafe $0.first == TransferRow.key(0).first }) else {
                    return
                }
                _ = try TransferRow(value)
                totals.waitingLinks += try WaitingLinks(value)?.links.count ?? 0
            },
            .tasks: check { _, value, _ in _ = try StoredStepInput(value) },
            .hosts: check { _, value, _ in _ = try StoredHost(value) },
            .log: check { _, value, _ in _ = try LogRow(value) },
            .outbox: check { _, value, _ in _ = try OutboxRow.items(value) },
            .cookies: check { key, value, _ in _ = try CookieRow(key: key, value: value) },
        ])
    }

    /// Call it once `rowChecks` has seen all rows.
    package func addMissingRows(to report: inout StoreVerification.Report) {
        var totals = totals.withLock { $0 }
        guard report.isWhole, let counts = totals.counts else { return }
        totals.seen.finish()
        let seen = totals.seen
        let found = totals.queued + seen.smallURLs
        if case let queued = counts.ledger.queued - (totals.absent ?? 0), queued != found {
            report.add(
                .frontier, nil, "it holds \(HumanText.count(found, "URL")), the ledger counts \(queued)")
        }
        if case let missing = counts.waitingLinks - totals.waitingLinks, missing > 0 {
            report.add(.queue, nil, "it lacks \(HumanText.count(missing, "waiting link"))")
        }
        for host in seen.damagedHosts { report.add(.seen, LogRow.key(host.key), "this host lacks rows") }
        // A dropped shard takes its part of the seen set along.
        guard totals.absent == nil else { return }
        if seen.entries < counts.seenEntries {
            let missing = HumanText.count(counts.seenEntries - seen.entries, "record")
            report.add(.seen, nil, "it lacks \(missing) of URLs, so pages may be fetched again")
        } else if seen.queued < totals.identified {
            let missing = HumanText.count(totals.identified - seen.queued, "queued URL")
            report.add(.seen, nil, "it lacks \(missing), which `mocra rebuild` restores")
        }
    }

    private func check(_ read: @escaping @Sendable (RawSpan, RawSpan, inout Totals) throws -> Void)
        -> StoreVerification.RowCheck
    {
        { [self] key, value in
            do {
                try totals.withLock { try read(key, value, &$0) }
                return nil
            } catch {
                return "\(error)"
            }
        }
    }
}
