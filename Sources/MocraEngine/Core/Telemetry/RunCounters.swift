/// The numbers of responses, by the first digit of their status.
package struct StatusClasses: Sendable, Equatable {
    /// Index 0 is for statuses outside 100 to 599.
    private var counts: [6 of Int] = .init(repeating: 0)

    package init() {}

    /// The count of class 1 to 5, or 0 for anything else.
    package subscript(statusClass: Int) -> Int {
        get { counts[statusClass] }
        set { counts[statusClass] = newValue }
    }

    mutating func count(status: Int) { counts[Self.index(of: status)] += 1 }

    static func index(of status: Int) -> Int { (100..<600).contains(status) ? status / 100 : 0 }

    /// Name and count of each class that occurred: `2xx`, …, and `other`.
    package var named: [(name: String, count: Int)] {
        (1...5).map { ("\($0)xx", counts[$0]) }.filter { $0.1 > 0 }
            + (counts[0] > 0 ? [("other", counts[0])] : [])
    }

    package static func == (left: StatusClasses, right: StatusClasses) -> Bool {
        (0..<6).allSatisfy { left.counts[$0] == right.counts[$0] }
    }
}

/// How fast a host responded.
package struct HostTiming: Sendable, Equatable {
    package var host: String
    /// The number of responses from the host.
    package var fetches: Int
    /// The time from the start of a fetch to the end of its body. Units: milliseconds.
    package var meanMs: Int
    package var maxMs: Int

    package init(host: String, fetches: Int, meanMs: Int, maxMs: Int) {
        self.host = host
        self.fetches = fetches
        self.meanMs = meanMs
        self.maxMs = maxMs
    }
}

/// A run's cumulative counters.
public struct RunCounters: Sendable, Equatable {
    /// URLs that got a response, each counted once whatever its status and retries.
    public var pages = 0
    /// Fetches begun, retries and robots.txt included.
    public var requests = 0
    public var retries = 0
    /// Pages that a browser rendered.
    public var rendered = 0
    /// Items handed to the sinks.
    public var items = 0
    /// Decoded bytes of the pages.
    public var bytes = 0
    /// Bytes of the pages on the wire, including headers.
    public var wireBytes = 0
    package var statusClasses = StatusClasses()
    /// URLs that ended with a failure, by its kind.
    public var errors: [ErrorKind: Int] = [:]
    /// What modules skipped on purpose, in addition to the URLs that the frontier refused.
    public var skips: [SkipReason: Int] = [:]
    package var warnings = WarningTable()
    package var rules: RuleCounts = RuleCounts()

    public init() {}

    /// Counts a page's final response.
    mutating func count(_ record: FetchRecord) {
        pages += 1
        bytes += record.bytes
        wireBytes += record.wireBytes
        statusClasses.count(status: record.status)
    }

    /// Adds all but the warnings and the rules.
    mutating func addTotals(of other: borrowing RunCounters) {
        pages += other.pages
        requests += other.requests
        retries += other.retries
        rendered += other.rendered
        items += other.items
        bytes += other.bytes
        wireBytes += other.wireBytes
        for index in 0..<6 { statusClasses[index] += other.statusClasses[index] }
        if !other.errors.isEmpty { errors.merge(other.errors) { $0 + $1 } }
        if !other.skips.isEmpty { skips.merge(other.skips) { $0 + $1 } }
    }

    static func + (left: RunCounters, right: RunCounters) -> RunCounters {
        var sum = left
        sum.addTotals(of: right)
        if !right.warnings.isEmpty { sum.warnings.add(contentsOf: right.warnings.sorted) }
        if sum.rules.isEmpty { sum.rules = right.rules } else { sum.rules.add(contentsOf: right.rules.all) }
        return sum
    }
}

/// One sink's delivery progress since the engine started.
package struct SinkProgress: Sendable, Equatable {
    /// With a larger backlog, lanes wait for the sink.
    package static let waitingBytesMax = 16 << 20

    /// The size of its backlog in memory.
    package var waitingBytes = 0
    /// Items that it has taken.
    package var items = 0
    /// Items that it has not made durable yet.
    package var undeliveredItems = 0
    /// Pages that had to wait for it.
    package var waits = 0
    /// Commits that made its items durable.
    package var checkpoints = 0
    /// For how long items have waited while it has accepted none.
    package var idleMs: Int = 0

    package init() {}

    /// Whether it has been idle for longer than any batch or retry explains.
    package var isStalled: Bool { idleMs >= 120_000 }
}

/// A snapshot of a run's progress.
public struct RunProgress: Sendable, Equatable {
    /// Since the run began. Units: milliseconds.
    public var elapsedMs = 0
    public var counters = RunCounters()
    public var ledger = LedgerCounts()
    /// By reason, the URLs that were refused and what modules skipped (`nofollow` links, `noindex` pages).
    public var skips: [SkipReason: Int] = [:]
    /// The fetch timings of this process; empty without `telemetry.metrics_enabled`.
    package var phases = PhaseTimes()
    /// Fetches in flight, including those of robots.txt.
    public var inFlight = 0
    /// Set while fetching is paused because the disk is nearly full.
    public var pause: IntakePause?
    /// Set while fetching is paused for our own resolver, network or proxy.
    package var outage: Outage?
    package var bottlenecks: BottleneckHistory = BottleneckHistory()
    /// Set for the run of a task stream.
    package var backlog: StreamBacklog?
    /// The time until the next queued URL may be fetched; nil if that depends on an event.
    /// Units: milliseconds.
    public var nextMs: Int?
    /// The failure of the host that is due next, or else the latest one that led to a retry, unless a URL has
    /// succeeded since: `HOST: KIND`.
    public var trouble: String?
    /// Step inputs that wait for approval.
    public var suspended = 0
    /// Hosts that were seen within the scope. A persistent run counts a host when it loads it into memory,
    /// which in a broad crawl can be later, or more than once.
    public var hosts = 0
    /// The longest time that one host's queue takes at that host's delay. Units: milliseconds.
    public var longestHostMs = 0
    /// The hosts with the highest mean response time, slowest first.
    package var slowestHosts: [HostTiming] = []
    public var notices: [RunNotice] = []
    /// The required fields that declared modules missed in this process, most frequent first.
    public var missingFields: [MissingField] = []
    /// Nil unless a module tracks changes.
    public var changes: ChangeCounts?
    /// The number of notices beyond the limit.
    public var noticesLeftOut = 0
    /// Parse times by step. This and the next four cover only this process.
    package var parses: [NodePlace: DurationHistogram] = [:]
    package var tallies: [Tally: Int] = [:]
    package var storeWrites = DurationHistogram()
    package var storeBytes = 0
    package var storeRecords = 0
    /// The item sinks of a persistent run, in order.
    package var sinks: [SinkProgress] = []
    /// Its archives together, since a page waits for all of them. Only `idleMs` is set.
    package var archives: SinkProgress = SinkProgress()
    /// Queued URLs in memory whose hosts are backing off or blocked.
    package var blocked = 0
    var outOfScope = OutOfScopeHosts()
    /// Rows of streamed seed lists that are not queued yet.
    var seedsUnread = 0
    /// The pages from before the run was resumed, which `elapsedMs` does not cover.
    var earlierPages: Int = 0

    /// The most hosts that `slowestHosts` lists.
    static let slowestHostsMax = 5

    public init() {}

    /// Why the result may be incomplete. A persistent run includes the warnings from before it was resumed.
    public var warnings: [CrawlWarning] { counters.warnings.sorted }

    /// What limits the run now.
    package var bottleneck: Bottleneck? { bottlenecks.current }

    /// Adds a warning that comes from the program around the engine.
    package mutating func add(_ warning: CrawlWarning) { counters.warnings.add(warning) }

    /// Pages per second since the run began, or was last resumed.
    public var pagesPerSecond: Double {
        elapsedMs > 0 ? Double(max(0, counters.pages - earlierPages)) * 1_000 / Double(elapsedMs) : 0
    }

    /// Adds what another lane counted.
    package mutating func add(_ other: RunProgress) {
        counters = counters + other.counters
        ledger = ledger + other.ledger
        skips.merge(other.skips) { $0 + $1 }
        inFlight += other.inFlight
        phases = phases + other.phases
        parses.merge(other.parses) { $0 + $1 }
        tallies.merge(other.tallies) { $0 + $1 }
        blocked += other.blocked
        archives.idleMs = max(archives.idleMs, other.archives.idleMs)
        earlierPages += other.earlierPages
        outOfScope.add(other.outOfScope)
        trouble = other.nextMs ?? .max < nextMs ?? .max ? other.trouble ?? trouble : trouble ?? other.trouble
        nextMs = [nextMs, other.nextMs].compactMap(\.self).min()
        outage = outage ?? other.outage
        bottlenecks.add(other.bottlenecks)
        hosts += other.hosts
        longestHostMs = max(longestHostMs, other.longestHostMs)
        slowestHosts = Self.slowest(slowestHosts + other.slowestHosts)
        let all = notices + other.notices
        notices = Array(all.prefix(RunNotice.countMax))
        noticesLeftOut += other.noticesLeftOut + all.count - notices.count
    }

    /// Adds the store's counts. Its ledger replaces the lanes', from which only `leased` is taken.
    package mutating func add(_ counts: StoredCounts) {
        let leased = ledger.leased
        ledger = counts.ledger
        ledger.leased = min(leased, ledger.queued)
        ledger.queued -= ledger.leased
        counters = counters + counts.counters
        outOfScope = counts.outOfScope
        skips = counts.skips.merging(counters.skips) { $0 + $1 }
    }

    static func slowest(_ hosts: [HostTiming]) -> [HostTiming] {
        Array(hosts.sorted { ($0.meanMs, $1.host) > ($1.meanMs, $0.host) }.prefix(slowestHostsMax))
    }
}
