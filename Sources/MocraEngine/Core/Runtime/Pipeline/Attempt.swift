package import MocraFastPath

/// One attempt at a leased page: everything that its stages read and write.
///
/// Guard of `@unchecked Sendable`: only the thread of the page's lane uses it.
package final class Attempt: @unchecked Sendable {
    /// Waits for a write outside the store, and returns its error.
    package typealias Write = @Sendable () async -> SinkError?

    package let id: RequestID
    /// The page as it was leased, with its depth and its retries so far.
    package let entry: RequestEntry<PendingRequest>
    /// The rules of the page's step.
    package let rules: StepRules?
    package let services: StageServices
    /// What features know about the page. Its step gets a copy, as `ParseContext.notes`.
    package var notes: Notes = Notes()

    // MARK: Request

    /// The request to fetch. Changes before the fetch apply to this attempt and to its redirect.
    package var page: PendingRequest
    /// Streams the body instead of buffering it.
    package var saver: BodySaver?
    /// The request as it was sent. Nil before the fetch.
    package var sent: FetchRequest?
    package var startedAt: LoopInstant

    // MARK: Response

    /// What the crawl log will say.
    package var record: FetchRecord = FetchRecord(at: WallClockInstant(milliseconds: 0))
    /// What the retry policy makes of the response. Stages of the decision phase may change it.
    package var decision: ResponseClassifier.Step = .parse

    // MARK: Result

    package var output: NodeOutput = NodeOutput()
    /// The request that takes the page's place, such as the target of its redirect.
    package var next: PendingRequest?
    /// Earlier pages that its commit queues again.
    package var requeued: [(page: PendingRequest, depth: Int)] = []
    /// Warnings about what the page's output lacks. They are dropped if the attempt leaves the page queued.
    package var gaps: PageGaps = PageGaps()
    /// What the user's rules have made of the page. Like `gaps`, they count once the page has ended.
    package var ruleCounts: [RuleCount] = []
    /// Rows for the commit that ends the page as done, skipped or failed. An in-memory run ignores them.
    package var changes: [FeatureChange<Void>] = []
    /// Decides which of the page's links are new, in place of the run's seen set. It needs a persistent run.
    package var participant: (any CommitParticipant)?
    /// The page ends only after these. If one fails, so does the run.
    package var writes: [Write] = []
    /// Whether `--retry-failed` may queue the page again after a transient failure.
    package var mayRetryLater: Bool = true
    /// Called after the commit, with the URLs to which this page was the first to link.
    package var onDiscovery: (([WebURL]) -> Void)?

    /// Whether the step's `handleFailure` was called.
    package var hasStepSeenFailure: Bool = false
    /// Set by `LeaseSettler.settle`. A worker whose module has missed its deadline finds it set.
    var isSettled: Bool = false
    /// As `PageCommit.hold`.
    var hold: RunHold?

    init(
        _ id: RequestID, _ entry: RequestEntry<PendingRequest>, _ rules: StepRules?, _ services: StageServices
    ) {
        self.id = id
        self.entry = entry
        self.rules = rules
        self.services = services
        page = entry.payload
        startedAt = entry.startedAt ?? LoopInstant(nanoseconds: 0)
    }

    package var url: WebURL { entry.url }
    /// The index of the page's module in the run's modules.
    package var module: Int { page.moduleIndex }
    package var canRetryLater: Bool { mayRetryLater && entry.payload.isRepeatable }
    package var host: HostControl { services.host(of: id) }
    /// False only for a step that reaches beyond its module's scope.
    package var isInScope: Bool { rules?.reach != .beyondScope || services.isInScope(id) }
}
