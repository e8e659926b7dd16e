import MocraEngine

/// What each account's runs and scrapes have done on this node since it started.
///
/// Callers can invent account names, so only the first `accountsMax` get series of their own.
struct AccountMetrics: Sendable {
    static let accountsMax = 256
    /// The label of all further accounts together. No key can be bound to it.
    private static let others = "*"

    private struct Counter: Sendable {
        let name: String
        let help: String
        let value: @Sendable (RunProgress) -> Int
    }

    private static let counters = [
        Counter(name: "mocra_account_pages_total", help: "Pages, by account.") { $0.counters.pages },
        Counter(name: "mocra_account_bytes_total", help: "Decoded bytes, by account.") { $0.counters.bytes },
        Counter(name: "mocra_account_items_total", help: "Items, by account.") { $0.counters.items },
        Counter(name: "mocra_account_dead_urls_total", help: "Dead-lettered URLs, by account.") {
            $0.ledger.dead
        },
    ]

    /// By label, in the order of `counters`.
    private var totals: [String: [Int]] = [:]

    /// Counts a run's progress between two samples.
    mutating func add(_ now: RunProgress, since before: RunProgress, to account: String) {
        let label = totals[account] != nil || totals.count < Self.accountsMax ? account : Self.others
        let sums = totals[label] ?? Self.counters.map { _ in 0 }
        totals[label] = zip(sums, Self.counters).map { $0 + max(0, $1.value(now) - $1.value(before)) }
    }

    mutating func forget(_ account: String) { totals[account] = nil }

    /// The metrics that a key may see, in the Prometheus text format.
    ///
    /// - Parameter runs: The queued and running runs of the key's accounts.
    func text(for scope: AccountScope, _ runs: [RunIndex.Run]) -> String {
        var writer = MetricsWriter()
        let visible = totals.filter { scope.includes($0.key) }
        for (index, counter) in Self.counters.enumerated() {
            writer.family(counter.name, .counter, counter.help)
            writer.samples(visible.mapValues { $0[index] }) { ["account": $0] }
        }
        var labels = Set(visible.keys)
        for account in runs.map(\.account).sorted() where labels.count < Self.accountsMax {
            labels.insert(account)
        }
        writer.family("mocra_account_runs", .gauge, "Queued and running runs, by account.")
        for state in [RunRecord.State.queued, .running] {
            var counts = Dictionary(uniqueKeysWithValues: labels.map { ($0, 0) })
            for run in runs where run.state == state {
                counts[labels.contains(run.account) ? run.account : Self.others, default: 0] += 1
            }
            writer.samples(counts) { ["account": $0, "state": state.rawValue] }
        }
        return writer.text
    }
}
