import MocraFastPath

/// How a run reaches the network, and how it waits while that is down.
package struct RunNetwork: Sendable {
    let router: FetchRouter
    /// By lane. Empty if the run has not borrowed its loops.
    let slots: [FetchSlots]
    /// Nil if the run has not borrowed its loops.
    package let loopSettings: LoopPool.Settings?
    /// The shared runtime's outage watch, or else the run's own.
    package let outages: OutageWatch
    let waitsForOutages: Bool
    /// How long the run waits for the end of an outage. Nil for no limit.
    let outageMaxMs: Int?
    let confirmation: ConfirmationRecord = ConfirmationRecord()

    init(_ plan: RunPlan, _ options: RunOptions, _ loops: PooledDownloader?) {
        router = plan.fetchRouter
        slots = loops?.slots ?? []
        loopSettings = loops?.settings
        outages = options.runtime?.outages ?? OutageWatch()
        waitsForOutages = options.waitsForOutages
        let limitMs: Int = plan.configuration.crawler.outageMaxMs
        outageMaxMs = options.runtime == nil && limitMs > 0 ? limitMs : nil
    }
}

/// A run's retry policies.
package struct RunRetries: Sendable {
    /// Limits a lane's retries relative to its pages. It is generous, because delays and breakers already
    /// protect hosts; it matters only when everything fails at once.
    static let budget: RetryBudget.Configuration = RetryBudget.Configuration(ratio: 0.5, perSecondMin: 10)

    /// The policy for pages, of which each lane takes a copy.
    package let classifier: ResponseClassifier
    /// The policy for robots.txt. The operator's overrides are for pages.
    let robotsPolicy: ErrorPolicy
    /// The seed of the jitter.
    let seed: UInt64

    init(_ configuration: EngineConfiguration, defaults: [PolicyOverride], seed: UInt64) {
        let retriesMax: Int = configuration.crawler.requestMaxRetries
        let policy = ErrorPolicy(
            requestMaxRetries: retriesMax, overrides: defaults + configuration.policy.overrides)
        classifier = ResponseClassifier(
            errors: ErrorPolicyMachine(policy, budget: Self.budget),
            maxRedirects: configuration.download.maxRedirects)
        robotsPolicy = ErrorPolicy(requestMaxRetries: retriesMax, overrides: defaults)
        self.seed = seed
    }
}

/// Where a run's items go.
package struct RunOutputs: Sendable {
    /// The sinks that take items.
    package let sinks: [any Sink]
    package let routing: SinkRouting
    /// Nil unless the sinks would replace earlier output.
    package let hold: OutputHold?
    /// Nil for an in-memory run.
    package let patience: UploadPatience?

    init(_ plan: RunPlan, _ options: RunOptions, _ state: RunState?) {
        sinks = plan.itemSinks
        routing = plan.routing
        hold = OutputHold(files: options.replacedFiles)
        patience = state.map { .init(isNewRun: $0.opening.isNew, reportTrouble: options.onUploadTrouble) }
    }
}

/// What only a shard of a run has.
package struct ShardParts: Sendable {
    /// Set if the run has a page budget.
    let allowance: PageAllowance?
    /// Set if the run has module code.
    package let crashWatch: CrashWatch?
    /// Set for every shard.
    package let calls: ShardCalls?
}

/// Where a run reports what it does.
struct RunTelemetry: Sendable {
    let events: EventBus
    let marks: RunMarks
    let storeStalls: StoreStalls = StoreStalls()
    let fieldWatch: FieldWatch
    let selectorWatch: SelectorWatch
    /// Whether pages are timed and counted for metrics.
    let isMetered: Bool
    let tracer: (any StageTracer)?
}
