import MocraCluster
import MocraEngine

/// A request to the owners of all shards.
struct ShardPoll: Codable, Sendable {
    /// Nil asks only for the state of the shards.
    var run: String?
    var step: RunTerminationMachine.Step = .crawl
    /// Set if the run has a page budget.
    var budget: Budget?
    var sweep: SweepOrder?
    /// False if the parts' totals are not needed. Earlier versions always want them.
    var wantsTotals: Bool?
    /// True if every shard must start the run, because it has rows to import, or a history.
    var isInEveryShard: Bool?
    /// The `RunOutcome.Limit` at which a run that tracks changes closes.
    var limit: String?
    /// The polls of several runs, in place of this one. The response is a list of `ShardBatchReport`s.
    var batch: [ShardPoll]?

    struct Budget: Codable, Sendable {
        /// The coordinator's epoch and its round, by which a shard ignores a request that was overtaken.
        var epoch: FencingToken
        var round: Int
        /// By shard.
        var ceilings: [Int]
    }
}

/// An owner's response to a `ShardPoll`, for one shard.
struct ShardReport: Codable, Sendable {
    /// The shard's part of the run.
    struct Part: Codable, Sendable {
        var observation: PartObservation
        var isRunning: Bool = false
        /// Nil until its engine has reported.
        var totals: PartTotals?
        /// The dead letters in its store. Set only without `totals`, as in a shard that moved during a pause.
        var storedLetters: Int?
        /// Set while its engine runs, and zero if it has no rows. Otherwise nil.
        var spending: RunPart.Spending?
        var end: PartEnd?
        var problem: String?
        /// How many of `ControlRun.amendments` its latest engine has taken. Nil for none.
        var amendments: Int?
        /// The modules that its engine has in another form than the run began with, and their versions.
        var changedModules: [String: Int]?
        /// `RunPart.blockDigest` of its running engine.
        var blockDigest: UInt64?
        /// The result of the poll's `sweep`, once that has ended.
        var sweepResult: Bool?
        /// Earlier owners that had output of the run on their disks when they lost the shard.
        var interruptedWriters: [OutputWriter]?

        /// The report for a run that has no rows in the shard. A home shard has then not started the run yet.
        static func absent(in epoch: FencingToken, isHome: Bool) -> Part {
            let version = PartObservation.Version(epoch: epoch, starts: 0, arrivals: 0)
            return Part(
                observation: PartObservation(version: version, isIdle: !isHome, isClosed: true),
                totals: PartTotals(), spending: RunPart.Spending.none)
        }
    }

    let shard: Int
    /// Whether the owner can work in it now.
    var isOpen: Bool = false
    var problem: String?
    /// True if its journal has lost records, or has unreadable ones.
    var isDamaged: Bool?
    var sequence: UInt64?
    /// Links and step inputs of all runs that other shards have not acknowledged.
    var inTransit: Int = 0
    var part: Part?
}

/// Why one shard ends its whole run.
struct PartEnd: Codable, Sendable, Equatable {
    var state: RunRecord.State
    var reason: String?
}

/// What a run has done in one or more shards.
struct PartTotals: Codable, Sendable, Equatable {
    /// The figures that add up over shards.
    static let counters: [any WritableKeyPath<RunFigures, Int> & Sendable] = [
        \.pages, \.requests, \.retries, \.items, \.bytes, \.suspended, \.ledger.discovered, \.ledger.done,
        \.ledger.queued, \.ledger.leased, \.ledger.filtered, \.ledger.dead,
    ]

    var figures: RunFigures = RunFigures()
    var deadLetters: Int = 0

    /// Adds the figures but not `deadLetters`. The coordinator sums those separately, because a shard without
    /// totals can have dead letters too.
    mutating func add(_ other: PartTotals) {
        for counter in Self.counters { figures[keyPath: counter] += other.figures[keyPath: counter] }
        figures.ledger.inTransit = (figures.ledger.inTransit ?? 0) + (other.figures.ledger.inTransit ?? 0)
        for counter in [\RunFigures.wireBytes, \.duplicates] {
            guard let more = other.figures[keyPath: counter] else { continue }
            figures[keyPath: counter] = (figures[keyPath: counter] ?? 0) + more
        }
        figures.statusClasses.merge(other.figures.statusClasses, uniquingKeysWith: +)
        figures.errors.merge(other.figures.errors, uniquingKeysWith: +)
        figures.skipped.merge(other.figures.skipped, uniquingKeysWith: +)
        figures.add(other.figures.notices)
        figures.bottleneck = figures.bottleneck ?? other.figures.bottleneck
        if let activity = other.figures.activity, figures.activity?.add(activity) == nil {
            figures.activity = activity
        }
        add(other.figures.warnings ?? [])
        figures.rules = RuleCounts((figures.rules ?? []) + (other.figures.rules ?? [])).brief
        figures.backlog = other.figures.backlog?.adding(figures.backlog) ?? figures.backlog
        if let changes = other.figures.changes, figures.changes?.add(changes) == nil {
            figures.changes = changes
        }
    }

    mutating func add(_ warnings: [CrawlWarning]) {
        guard !warnings.isEmpty else { return }
        figures.warnings = CrawlWarning.totals(of: (figures.warnings ?? []) + warnings)
    }
}
