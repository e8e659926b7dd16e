// The ledger's counters. `FrontierMachine` moves URLs between them.

/// The state of every discovered URL of a run. Each is counted in exactly one of five states.
///
/// A URL is discovered once, by its canonical form; finding it again is a duplicate and is counted apart.
public struct LedgerCounts: Sendable, Equatable {
    /// URLs that were found for the first time.
    public var discovered = 0
    /// Finished: it got a response, or failed permanently.
    public var done = 0
    /// Waiting in the frontier.
    public var queued = 0
    /// Being fetched or parsed.
    public var leased = 0
    /// Refused with a `SkipReason`.
    public var filtered = 0
    /// Dead-lettered.
    public var dead = 0
    /// How often a known URL was found again. It is not part of the balance.
    public var duplicates = 0

    /// An empty ledger.
    public init() {}

    /// Whether discovered = done + queued + leased + filtered + dead. Anything else is a bug.
    public var isBalanced: Bool {
        discovered == done + queued + leased + filtered + dead
    }

    /// The sum of two ledgers, which balances when both do.
    public static func + (left: LedgerCounts, right: LedgerCounts) -> LedgerCounts {
        var sum = left
        sum.discovered += right.discovered
        sum.done += right.done
        sum.queued += right.queued
        sum.leased += right.leased
        sum.filtered += right.filtered
        sum.dead += right.dead
        sum.duplicates += right.duplicates
        return sum
    }
}

extension LedgerCounts: CustomStringConvertible {
    /// One line, columns in the order of the balance.
    public var description: String {
        "discovered \(discovered) = done \(done) + queued \(queued) + leased \(leased)"
            + " + filtered \(filtered) + dead \(dead)"
    }
}
