package import MocraEngine
import MocraFastPath

/// A node's persistent record of one run, which the API also shows.
package struct RunRecord: Codable, Sendable, Equatable, Identifiable {
    /// The state of a run.
    package enum State: String, Codable, Sendable, CaseIterable {
        /// It waits for a slot, or for the end of a pause. A run that had started resumes where it was.
        case queued
        case running
        /// Only inputs that wait for approval are left.
        case suspended
        case completed
        /// It has used up a budget or reached an error limit.
        case limited
        /// A module or an operator ended it.
        case stopped
        case failed
        case cancelled

        /// Whether the run is final, unless an operator acts.
        package var isOver: Bool { self != .queued && self != .running }
    }

    /// What dispatched a run.
    package enum Origin: String, Codable, Sendable {
        case api, schedule, start
    }

    /// A UUIDv7, so that runs sort by their dispatch time.
    package let id: String
    package let modules: [String]
    package let origin: Origin
    /// The caller's labels for the account and the platform.
    package var account = ""
    package var platform = ""
    /// Runs with a higher priority start first.
    package var priority = 0
    package var meta: [String: String] = [:]
    /// Dispatches with the same key create one run.
    package var idempotencyKey: String?
    /// The caller's span, in W3C Trace Context format.
    package var traceparent: String?
    package var state = State.queued
    /// In RFC 3339 format, like the next two.
    package let createdAt: String
    package var startedAt: String?
    package var endedAt: String?
    /// How often it has started or resumed.
    package var starts = 0
    /// Why it failed, or why it is waiting.
    package var reason: String?
    /// Set while a cancelled run has not ended yet.
    var isCancelled: Bool?
    /// Set while a cancelled stream's run writes the results of its tasks.
    var isCancelling: Bool?
    /// A coordinator of its shards has called `postProcess`, and the run has not ended since.
    var isInPostProcess: Bool?
    /// Set from an operator's request to stop the run until it resumes. Retention keeps such a run.
    var isStopped: Bool?
    /// Set for the standing run of a task stream.
    var isStream: Bool?
    /// How much of its time limit a job has used. Nil once the run has ended.
    var usedMs: Int?
    /// The `/config` entries that applied at its last start, such as `modules/books@3`.
    package var settings: [String]?
    package var deadLetters = 0
    package var figures = RunFigures()
    /// In a cluster, the name of the node that has the run's state, files and dead letters, or that
    /// coordinates its shards.
    package internal(set) var node: String?
    /// The number of shards that the run is spread over. Nil if it executes on one node.
    package internal(set) var shards: Int?
    /// The grant under which this node executes the run. Nil with `node` set: the run moved elsewhere.
    var epoch: FencingToken?
    var task: TaskInput?
    /// Set for a job of the scrape API.
    var scrapeJob: ScrapeJob?
    /// Set for a job of `mocra crawl`.
    var job: StoredJob?
    /// Set for a job with a history or a schedule.
    var pass: JobPass?

    var identifier: RunIdentifier? { UUIDv7(id).map { RunIdentifier(high: $0.high, low: $0.low) } }

    /// The name that the user has given its job.
    var name: String? { job == nil ? nil : meta[Self.nameKey] }

    static let nameKey: String = "name"

    /// Creates the record of a newly dispatched run.
    package init(id: String, modules: [String], origin: Origin, createdAt: WallClockInstant) {
        self.id = id
        self.modules = modules
        self.origin = origin
        self.createdAt = createdAt.description
    }
}

/// A run's progress.
package struct RunFigures: Codable, Sendable, Equatable {
    /// The count of the run's URLs: discovered = done + queued + leased + filtered + dead.
    package struct Ledger: Codable, Sendable, Equatable {
        package var discovered = 0
        package var done = 0
        package var queued = 0
        package var leased = 0
        package var filtered = 0
        package var dead = 0
        /// In a sharded run, links and step inputs on their way between shards. A link counts as discovered
        /// once it has arrived.
        package var inTransit: Int?
    }

    package var durationMs = 0
    package var pages = 0
    package var requests = 0
    package var retries = 0
    package var items = 0
    package var bytes = 0
    /// Nil while it is 0, like `duplicates`.
    var wireBytes: Int?
    /// The links to URLs that the run knew already.
    var duplicates: Int?
    package var statusClasses: [String: Int] = [:]
    package var errors: [String: Int] = [:]
    package var skipped: [String: Int] = [:]
    package var ledger = Ledger()
    /// Inputs that wait for approval.
    package var suspended = 0
    /// Messages for the user, one line each.
    package var notices: [String] = []
    /// Why the result may be incomplete, totalled across resumes. Nil if there are no warnings.
    package var warnings: [CrawlWarning]?
    /// As `RuleCounts.brief`.
    var rules: [RuleCount]?
    /// Nil unless a module tracks changes.
    package var changes: ChangeCounts?
    /// Set for the standing run of a task stream.
    var backlog: StreamBacklog?
    /// The name of the `Bottleneck` that has held the run back for longest.
    var bottleneck: String?
    /// Set while the run has engines.
    var activity: RunActivity?

    /// Creates figures that are all zero.
    package init() {}

    /// These figures plus the duration and notices from before a resume, which a new engine does not know.
    func following(_ earlier: RunFigures) -> RunFigures {
        var figures = self
        figures.durationMs += earlier.durationMs
        figures.add(earlier.notices)
        return figures
    }

    mutating func add(_ others: [String]) {
        notices = Array((notices + others.filter { !notices.contains($0) }).prefix(Self.noticesMax))
    }

    private static let noticesMax = 40

    /// Creates the figures for a snapshot of a run.
    package init(_ progress: RunProgress) {
        let counters = progress.counters
        durationMs = progress.elapsedMs
        pages = counters.pages
        requests = counters.requests
        retries = counters.retries
        items = counters.items
        bytes = counters.bytes
        wireBytes = counters.wireBytes > 0 ? counters.wireBytes : nil
        duplicates = progress.ledger.duplicates > 0 ? progress.ledger.duplicates : nil
        statusClasses = Dictionary(
            uniqueKeysWithValues: counters.statusClasses.named.map { ($0.name, $0.count) })
        errors = Dictionary(uniqueKeysWithValues: counters.errors.map { ($0.key.rawValue, $0.value) })
        skipped = Dictionary(
            uniqueKeysWithValues: progress.skips.filter { $0.value > 0 }.map { ($0.key.rawValue, $0.value) })
        let counts = progress.ledger
        ledger = Ledger(
            discovered: counts.discovered, done: counts.done, queued: counts.queued, leased: counts.leased,
            filtered: counts.filtered, dead: counts.dead)
        suspended = progress.suspended
        (changes, backlog) = (progress.changes, progress.backlog)
        bottleneck = progress.bottlenecks.main.map { "\($0)" }
        warnings = progress.warnings.isEmpty ? nil : progress.warnings
        rules = counters.rules.brief
        notices = progress.notices.map(Self.line)
    }

    static func line(of notice: RunNotice) -> String {
        (notice.url.isEmpty ? "" : notice.url + ": ") + "\(notice.kind): \(notice.message)"
    }
}
