package import MocraFastPath

/// A lane's part of the run's progress: counters, metrics, warnings and notices.
///
/// Isolation: the lane that owns it.
package final class LaneStatistics {
    /// The minimum time between scans of all hosts. A progress line is updated five times a second, and a
    /// lane may have millions of hosts.
    private static let hostSurveyIntervalMs = 5_000

    let startedAt = LoopInstant.now()
    /// Since the run began, or since `takeCounters`.
    package var counters = RunCounters()
    package var meter: LaneMeter
    var hostTimings = HostTimings()
    package var inFlight = 0
    /// A persistent run counts these in its store.
    var outOfScope: OutOfScopeHosts = OutOfScopeHosts()
    /// As `RunProgress.trouble`.
    package var trouble: String?

    /// A store counts a page's response with its commit.
    private let countsResponses: Bool
    private var notices: [RunNotice] = []
    private var noticesOmitted = 0
    private var hostSurvey = (longestMs: 0, blocked: 0, validUntil: LoopInstant(nanoseconds: 0))

    init(_ context: RunContext) {
        meter = LaneMeter(context)
        countsResponses = context.durable == nil
    }

    // MARK: Counters

    /// Counts a URL or a step input that ended with a failure.
    package func count(_ kind: ErrorKind) { counters.errors[kind, default: 0] += 1 }

    func count(_ output: NodeOutput) { counters.skips.merge(output.skips) { $0 + $1 } }

    func count(_ gaps: PageGaps) { counters.warnings.add(contentsOf: gaps.warnings) }

    func count(_ rules: [RuleCount]) { counters.rules.add(contentsOf: rules) }

    func count(_ found: borrowing FoundRequests) {
        count(found.errors)
        count(found.tally.counts)
    }

    func count(_ errors: [StepError]) {
        for error in errors {
            count(.generate)
            note(url: error.url.href, kind: ErrorKind.generate.rawValue, error.message)
        }
    }

    func count(_ routed: RoutedInputs) {
        count(routed.errors)
        if routed.overLoopLimit > 0 { counters.skips[.laps, default: 0] += routed.overLoopLimit }
    }

    /// Counts a failure of a step's own code, whether or not it is retried.
    func countModuleError(_ kind: ErrorKind, _ module: CompiledModule, node: Int) {
        meter.count(.moduleError(NodePlace(module: module.name, node: module.nodes[node].key.name), kind))
    }

    /// Counts a page's final response.
    package func countResponse(_ record: FetchRecord) { if countsResponses { counters.count(record) } }

    package func warn(_ warning: CrawlWarning) { counters.warnings.add(warning) }

    /// Resets the counters, and returns them for a commit.
    func takeCounters() -> RunCounters {
        defer { counters = RunCounters() }
        return counters
    }

    // MARK: Notices

    func note(url: String, kind: String, _ message: String) {
        guard notices.count < RunNotice.countMax else {
            noticesOmitted += 1
            return
        }
        notices.append(RunNotice(url: url, kind: kind, message: message))
    }

    /// Adds a failure to the run's notices.
    package func alert(_ url: WebURL, _ kind: ErrorKind?, _ message: String) {
        note(url: url.href, kind: kind?.rawValue ?? "status", message)
    }

    /// A seed URL was filtered before its fetch.
    func note(seed url: WebURL, skipped reason: SkipReason) {
        note(url: url.href, kind: reason.rawValue, reason.explanation)
    }

    /// A seed URL, or the target of its redirect, was not admitted to the frontier.
    func note(seed candidate: FrontierCandidate<PendingRequest>, filtered reason: SkipReason) {
        guard reason == .scope, let from = candidate.payload.redirectChain.last else {
            return note(seed: candidate.url, skipped: reason)
        }
        note(seed: from, leavesScopeFor: candidate.url)
    }

    package func note(seed url: WebURL, leavesScopeFor target: WebURL) {
        note(
            url: url.href, kind: SkipReason.scope.rawValue,
            "it redirects to \(target.href), whose host is out of scope: use that URL as the seed,"
                + " or allow the host \(target.host)")
    }

    // MARK: Reports

    /// Complexity: O(hosts).
    func progress(_ frontier: LaneFrontier, _ context: RunContext) -> RunProgress {
        var progress = RunProgress()
        progress.counters = counters
        progress.ledger = frontier.ledger
        progress.skips = frontier.skips.merging(counters.skips) { $0 + $1 }
        progress.inFlight = inFlight
        progress.outOfScope = outOfScope
        meter.report(to: &progress, context)
        progress.trouble = trouble
        progress.hosts = frontier.hosts.createdCount
        surveyHosts(frontier)
        progress.longestHostMs = hostSurvey.longestMs
        progress.blocked = min(hostSurvey.blocked, progress.ledger.queued)
        progress.notices = notices
        progress.noticesLeftOut = noticesOmitted
        progress.slowestHosts = hostTimings.slowest { frontier.hosts[$0].name }
        return progress
    }

    private func surveyHosts(_ frontier: LaneFrontier) {
        let now = LoopInstant.now()
        guard now >= hostSurvey.validUntil else { return }
        hostSurvey = (0, 0, now.advanced(byMs: Self.hostSurveyIntervalMs))
        for index in frontier.hosts.indices {
            hostSurvey.longestMs = max(hostSurvey.longestMs, frontier.hosts[index].waitMs)
            if frontier.hosts[index].politeness.isBlocked(at: now) {
                hostSurvey.blocked += frontier.hosts[index].waitingCount
            }
        }
    }
}
