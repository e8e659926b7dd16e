package import MocraFastPath

/// The counters of a process since it started. They are sums of the differences between samples of its runs.
package struct RunTotals: Sendable {
    /// The histograms of all loops that have the same index in their loop sets.
    struct Loop: Sendable {
        var turnUs = TurnHistogram()
        var turnEvents = TurnHistogram()
    }

    package private(set) var pages = 0
    package private(set) var retries = 0
    package private(set) var errors: [ErrorKind: Int] = [:]
    package private(set) var skips: [SkipReason: Int] = [:]
    package private(set) var bytes = 0
    package private(set) var wireBytes = 0
    /// Without `queued` and `leased`, which are not monotonic.
    package private(set) var ledger = LedgerCounts()
    package private(set) var tallies: [Tally: Int] = [:]
    /// By the modules of the run, and by sink.
    package private(set) var items: [String: [String: Int]] = [:]
    /// Pages that waited for a sink, by sink.
    package private(set) var sinkWaits: [String: Int] = [:]
    package private(set) var sinkCheckpoints: [String: Int] = [:]
    package private(set) var phases = PhaseTimes()
    package private(set) var parses: [NodePlace: DurationHistogram] = [:]
    package private(set) var storeWrites = DurationHistogram()
    package private(set) var storeBytes = 0
    package private(set) var storeRecords = 0
    private(set) var loops: [Loop] = []
    package private(set) var bodyCopies = 0
    package private(set) var dnsCacheHits = 0
    package private(set) var dnsCacheMisses = 0
    /// The DNS lookups that failed since the last response, and when the latest failure was seen.
    package private(set) var failedLookups: (count: Int, at: LoopInstant)?

    package init() {}

    /// Adds what a set of loops did between two samples.
    package mutating func add(_ all: [LoopStatistics], since earlier: [LoopStatistics]) {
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

    /// Adds a run's progress since its previous sample.
    ///
    /// - Parameters:
    ///   - counted: The baseline for the counters that persist across restarts; nil if it is unknown.
    ///   - modules: The label for the run's items.
    package mutating func add(
        _ now: RunProgress, since before: RunProgress, counted: RunProgress?, modules: String,
        sinkNames: [String]
    ) {
        if let counted { addKept(now, since: counted) }
        let failed = now.tallies[.lookupFailure, default: 0] - before.tallies[.lookupFailure, default: 0]
        if failed > 0 { failedLookups = ((failedLookups?.count ?? 0) + failed, .now()) }
        if let counted, now.counters.pages > counted.counters.pages { failedLookups = nil }
        tallies.add(now.tallies, since: before.tallies)
        phases = phases + (now.phases - before.phases)
        parses.merge(now.parses.map { ($0, $1 - before.parses[$0, default: .init()]) }) { $0 + $1 }
        storeWrites = storeWrites + (now.storeWrites - before.storeWrites)
        storeBytes += now.storeBytes - before.storeBytes
        storeRecords += now.storeRecords - before.storeRecords
        for (index, (name, sink)) in zip(sinkNames, now.sinks).enumerated() {
            let earlier = index < before.sinks.count ? before.sinks[index] : SinkProgress()
            items[modules, default: [:]][name, default: 0] += sink.items - earlier.items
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
