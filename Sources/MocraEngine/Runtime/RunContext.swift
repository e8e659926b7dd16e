import MocraFastPath

/// The parts of a run that all its lanes use. Whatever changes in them is thread-safe.
struct RunContext: Sendable {
    let run: RunIdentifier
    let modules: [CompiledModule]
    let steps: StepNumbering
    let coordinator: RunCoordinator
    let storage: RunStorage
    let limits: RunLimits
    let politeness: RunPoliteness
    let urlRules: URLRules
    let sessions: RunSessions
    let fetchRouter: FetchRouter
    let rendering: RunRendering
    /// By lane. Empty if the run has not borrowed its loops.
    let fetchSlots: [FetchSlots]
    let telemetry: RunTelemetry

    /// The retry policy, of which each lane takes a copy.
    let answers: AnswerMachine
    let seed: UInt64
    /// Nil for a run without a cluster lease.
    let fence: RunFence?

    /// The sinks that take items.
    let sinks: [any Sink]
    let routing: SinkRouting
    /// The sinks that take raw responses. Nil in most runs.
    let archive: RunArchive?

    let parserPool: ParserPool
    let cache: ModuleCache
    let errorWatch: ErrorWatch
    let laneWatch = LaneWatch()
    /// Whether the run stays open until every approval is decided.
    let waitsForDecisions: Bool
    /// Nil unless the engine crawls one shard of the run.
    let part: RunPart?
    /// Set for a shard of a run that has a page budget.
    let allowance: PageAllowance?
    /// Set for a shard of a run with module code.
    let crashWatch: CrashWatch?
    /// Set with `part`.
    let shardCalls: ShardCalls?

    /// Whether lanes must start no new work for now.
    var isPaused: Bool {
        storage.isPaused || allowance?.usage.isBlocked == true || part?.onlyDelivers == true
    }

    /// The store of a persistent run, for the engine. Lanes use their `CommitPath`.
    var durable: DurableRun? {
        if case .persistent(let durable, _) = storage { durable } else { nil }
    }

    func itemSource(_ page: PendingRequest, _ output: NodeOutput) -> ItemBatch.Source {
        let module = modules[page.moduleIndex]
        var source = ItemBatch.Source(
            run: run, page: module.identity(of: page), hasCrawlFields: module.listsPages)
        source.route = routing.route(
            ofStep: output.itemStep.flatMap(module.nodeIndex) ?? page.nodeIndex, in: module)
        return source
    }

    /// A worker holds a page from its request to its commit. This many serve 6,000 pages/s at 250 ms each;
    /// more would only lengthen the queues of a saturated lane.
    static let workersLimit = 1_536
    /// What a queued URL takes in memory, with its place in the queue. Units: bytes.
    static let heldBytes = 1_024
    /// Retries of a lane beside its pages. Far more than a crawl needs that goes well: hosts are spared by
    /// their delays and breakers, and this is for the moment when everything fails at once.
    static let retryBudget = RetryBudget.Configuration(ratio: 0.5, perSecondMin: 10)
    /// A worker gives a module one thing at a time.
    static let leaseSlots = workersLimit

    /// The part of a user agent that robots.txt groups name: `mocra` of `mocra/0.1.0 (+https://example.org)`.
    static func productToken(of userAgent: String) -> String {
        let token = userAgent.prefix { $0 != "/" && $0 != " " && $0 != "(" }
        return token.isEmpty ? DownloadConfiguration.productToken : String(token)
    }

    /// The lane of a host: the same in every run, so that a host has one owner.
    static func lane(of url: WebURL, count: Int) -> Int { KeyLayout.lane(ofHost: url.host, count: count) }
}

/// The run-wide rules for the URLs that pages lead to.
struct URLRules: Sendable {
    /// What makes two links one URL. It does not apply to redirects: `/a` may really redirect to `/a/`.
    let canonicalization: URLCanonicalization
    /// Nil for a run with legacy defaults.
    let seedScope: SeedScope?
    let review: PageReview
    let ownership: RequestOwnership
}

/// Where a run reports what it does.
struct RunTelemetry: Sendable {
    let events: EventBus
    let fieldWatch: FieldWatch
    let selectorWatch: SelectorWatch
    /// Whether pages are timed and counted for metrics.
    let isMetered: Bool
    let tracer: (any StageTracer)?
}
