import MocraEngine
import MocraFastPath

/// A node's counters since its process started. They are sums of the differences between samples of its runs.
struct NodeTotals: Sendable {
    /// The histograms of all loops that have the same index in their loop sets.
    struct Loop: Sendable {
        var turnUs = TurnHistogram()
        var turnEvents = TurnHistogram()
    }

    var accounts = AccountMetrics()
    private(set) var pages = 0
    private(set) var retries = 0
    private(set) var errors: [ErrorKind: Int] = [:]
    private(set) var skips: [SkipReason: Int] = [:]
    private(set) var bytes = 0
    private(set) var wireBytes = 0
    /// Without `queued` and `leased`, which are not monotonic.
    private(set) var ledger = LedgerCounts()
    private(set) var tallies: [Tally: Int] = [:]
    /// By the modules of the run, and by sink.
    private(set) var items: [String: [String: Int]] = [:]
    /// Pages that waited for a sink, by sink.
    private(set) var sinkWaits: [String: Int] = [:]
    private(set) var sinkCheckpoints: [String: Int] = [:]
    private(set) var phases = PhaseTimes()
    private(set) var parses: [NodePlace: DurationHistogram] = [:]
    private(set) var storeWrites = DurationHistogram()
    private(set) var storeBytes = 0
    private(set) var storeRecords = 0
    private(set) var loops: [Loop] = []
    private(set) var bodyCopies = 0
    private(set) var dnsCacheHits = 0
    private(set) var dnsCacheMisses = 0
    /// The DNS lookups that failed since the last response, and when the latest failure was seen.
    private(set) var failedLookups: (count: Int, at: LoopInstant)?

    /// Adds what a set of loops did between two samples.
    mutating func add(_ all: [LoopStatistics], since earlier: [LoopStatistics]) {
        for (index, now) in all.enumerated() {
            let before = index < earlier.count ? earlier[index] : LoopStatistics()
            if index == loops.count { loops.append(Loop()) }
            loops[index].turnUs.add(now.turnUs, since: before.turnUs)
            loops[index].turnEvents.add(now.turnEvents, since: before.turnEvents)
            bodyCopies += now.bodyCopies - before.bodyCopies
            dnsCacheHits += now.dnsCacheHits - before.dnsCacheHits
            dnsCacheMisses += now.dnsCacheMisses - before.dnsCacheMisses
        }
    }

    /// Adds a run's progress since its previous sample, which `run` still holds.
    ///
    /// - Parameter counted: The baseline for the counters that persist across restarts; nil if it is unknown.
    mutating func add(_ now: RunProgress, of run: NodePulse.Run, counted: RunProgress?) {
        if let counted {
            addKept(now, since: counted)
            accounts.add(now, since: counted, to: run.account)
        }
        let before = run.progress
        let failed = now.tallies[.lookupFailure, default: 0] - before.tallies[.lookupFailure, default: 0]
        if failed > 0 { failedLookups = ((failedLookups?.count ?? 0) + failed, .now()) }
        if let counted, now.counters.pages > counted.counters.pages { failedLookups = nil }
        tallies.add(now.tallies, since: before.tallies)
        phases = phases + (now.phases - before.phases)
        parses.merge(now.parses.map { ($0, $1 - before.parses[$0, default: .init()]) }) { $0 + $1 }
        storeWrites = storeWrites + (now.storeWrites - before.storeWrites)
        storeBytes += now.storeBytes - before.storeBytes
        storeRecords += now.storeRecords - before.storeRecords
        for (index, (name, sink)) in zip(run.sinkNames, now.sinks).enumerated() {
            let earlier = index < before.sinks.count ? before.sinks[index] : SinkProgress()
            items[run.modules, default: [:]][name, default: 0] += sink.items - earlier.items
            sinkWaits[name, default: 0] += sink.waits - earlier.waits
            sinkCheckpoints[name, default: 0] += sink.checkpoints - earlier.checkpoints
        }
    }

    private mutating func addKept(_ now: RunProgress, since before: RunProgress) {
        func growth(_ path: KeyPath<RunProgress, Int>) -> Int {
            max(0, now[keyPath: path] - before[keyPath: path])
        }
        pages += growth(\.counters.pages)
        retries += growth(\.counters.retries)
        bytes += growth(\.counters.bytes)
        wireBytes += growth(\.counters.wireBytes)
        ledger.discovered += growth(\.ledger.discovered)
        ledger.duplicates += growth(\.ledger.duplicates)
        ledger.done += growth(\.ledger.done)
        ledger.filtered += growth(\.ledger.filtered)
        ledger.dead += growth(\.ledger.dead)
        errors.add(now.counters.errors, since: before.counters.errors)
        skips.add(now.skips, since: before.skips)
    }
}

extension Dictionary where Value == Int {
    fileprivate mutating func add(_ now: Self, since before: Self) {
        for (key, count) in now { self[key, default: 0] += Swift.max(0, count - before[key, default: 0]) }
    }
}
