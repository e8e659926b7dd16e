package import MocraFastPath
import Synchronization

/// What a feature may read about its run, and may ask of it from any thread.
package final class FeatureContext: Sendable {
    /// Nil for an in-memory run.
    package let store: FeatureStore?
    private let context: RunContext
    private let objects: Mutex<[ObjectIdentifier: any AnyObject & Sendable]> = Mutex([:])

    init(_ context: RunContext) {
        self.context = context
        store = context.durable.map(FeatureStore.init)
    }

    // MARK: What the run is

    package var run: RunIdentifier { context.run }
    /// Empty for a run without an account.
    package var account: String { context.account }
    package var plan: RunPlan { context.plan }
    package var modules: [CompiledModule] { context.modules }
    package var seeds: RunSeeds { context.seeds }
    package var urlRules: URLRules { context.urlRules }
    package var redirects: RedirectRules { RedirectRules(context: context) }
    package var limits: RunLimits { context.limits }
    package var politeness: RunPoliteness { context.politeness }
    package var sessions: RunSessions { context.sessions }
    package var headerScope: HeaderScope { context.headerScope }
    package var credentials: RunCredentials { context.credentials }
    package var retries: RunRetries { context.retries }
    package var outputs: RunOutputs { context.outputs }
    package var marks: RunMarks { context.telemetry.marks }
    package var selectors: SelectorWatch { context.telemetry.selectorWatch }
    package var shard: ShardParts { context.shard }
    package var isShard: Bool { context.lifeCycle.isReplicated }
    /// False for a shard that only delivers its items.
    package var startsWork: Bool { context.lifeCycle.startsWork }

    package func hasStep(where isMatch: (StepRules) -> Bool) -> Bool {
        modules.contains { $0.nodes.contains { $0.rules.map(isMatch) == true } }
    }

    /// Whether a module's hosts and the operator's URL patterns include the URL.
    package func isInScope(_ url: WebURL, module: Int, isSeed: Bool) -> Bool {
        context.isInScope(url, module: module, isSeed: isSeed)
    }

    /// What `CommitEffects.items` needs for the items of a page of a site crawl.
    package func itemSource(page: URLFingerprint, module: Int) -> ItemBatch.Source {
        var source = ItemBatch.Source(run: run, page: page, hasCrawlFields: true)
        source.route = outputs.routing.route(ofStep: 0, in: modules[module])
        return source
    }

    /// Prepares requests for `CommitEffects.found`.
    package func makeCandidateBuilder() -> CandidateBuilder {
        CandidateBuilder(context, filtersOnlyLane: nil)
    }

    // MARK: How it is going

    package var isPaused: Bool { context.isPaused }
    package var stopCause: RunCoordinator.StopCause? { context.coordinator.stopCause }
    package var hasReachedLimit: Bool { [.maxPages, .maxBytes, .maxTime].contains(stopCause) }
    package var hasEnded: Bool { context.coordinator.hasEnded }
    /// Whether the run has work that it cannot do now: approvals, a suspended module or an absent shard.
    package var hasWorkSetAside: Bool {
        context.storage.suspensions.waiting > 0 || context.errorWatch.holdsAny
            || context.durable?.frontier.absent.isEmpty == false
    }

    /// Whether the run or shard has no outstanding work but this many holds.
    package func isIdle(apartFromHolds count: Int) -> Bool {
        // A shard stays open until its coordinator ends it.
        context.coordinator.load.outstanding <= count + (isShard ? 1 : 0)
    }

    /// The weight of a URL's domain, where a seed without a rank has 1. Nil if all hosts are equal.
    package func weight(of url: WebURL) -> Double? {
        politeness.weights.map { Double($0[url.domainKey].weight / DomainWeights.seedWeight) }
    }

    /// How the run has ended. For `Feature.stop` only.
    package func end() async -> RunCoordinator.End { await context.coordinator.waitForEnd() }

    // MARK: Services

    /// The run's one object of a type that several features use. It must not retain this context.
    package func shared<Object: AnyObject & Sendable>(_ make: () -> Object) -> Object {
        objects.withLock { objects in
            let object: Object = objects[ObjectIdentifier(Object.self)] as? Object ?? make()
            objects[ObjectIdentifier(Object.self)] = object
            return object
        }
    }

    package func fail(_ error: EngineError) { context.coordinator.end(.failed(error)) }

    /// Runs background work, and ends the run if the store or an output fails.
    package func failing(on body: () async throws -> Void) async {
        do {
            try await body()
        } catch {
            // The only other error is the cancellation at the end of the run.
            if let error = error as? StoreError { fail(.store(error)) }
            if let error = error as? SinkError { fail(.sink(error)) }
            if case .failRun(let error)? = (error as? OutputFailure)?.verdict { fail(error) }
        }
    }

    /// Keeps the run open. The caller has work outstanding, or the run has not begun.
    package func hold() -> RunHold { RunHold(context.coordinator) }

    /// As `hold`, for any caller. Nil if the run has ended.
    package func holdFromOutside() -> RunHold? { RunHold(fromOutside: context.coordinator) }

    /// Ends a module's streak of errors.
    package func succeeded(module: Int) { context.errorWatch.succeeded(module: module) }

    /// Call it while the feature is created.
    package func changeLinkOrdering(_ change: (inout LinkOrdering) -> Void) {
        context.linkOrdering.withLock { change(&$0) }
    }
}
