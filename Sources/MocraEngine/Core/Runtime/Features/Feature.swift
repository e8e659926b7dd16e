/// An optional capability of a run. It holds what the lanes share, and adds its stages to each of them.
///
/// Isolation: any thread.
package protocol Feature: AnyObject, Sendable {
    /// Called once per lane. A stage without state of its own can be the feature itself.
    func addStages(to pipeline: Pipeline)

    /// Starts background work, before the run has any pages.
    func start(_ services: RunServices)
    /// Called when a persistent run has no work left. Returns true if the feature has added some.
    func continueRun() -> Bool
    /// Drops the cookies that earlier pages have left. Called between the rounds of a `StandingEngine`.
    func forgetCookies()
    /// Ends the background work, after the lanes have closed.
    func stop() async
    /// Runs beside the delivery of a persistent run's items, and is awaited and cancelled with it. It must
    /// return once `stop` was called and the feature's own output is delivered.
    func deliver() async throws(EngineError)
    /// Called once the sinks have all items of the run.
    func itemsDelivered(wasInterrupted: Bool) async
    func report(to progress: inout RunProgress)
    /// Adds what follows from the whole summary of a run that has ended.
    func judge(_ summary: inout RunSummary)
}

extension Feature {
    package func start(_ services: RunServices) {}
    package func continueRun() -> Bool { false }
    package func forgetCookies() {}
    package func stop() async {}
    package func deliver() async throws(EngineError) {}
    package func itemsDelivered(wasInterrupted: Bool) async {}
    package func report(to progress: inout RunProgress) {}
    package func judge(_ summary: inout RunSummary) {}
}

/// Gives the core the features of a run, which it cannot name itself.
package protocol FeatureList: Sendable {
    /// It is needed while the store opens, before any feature exists.
    var recovery: any RecoveryStage { get }

    func open(_ context: FeatureContext, _ options: RunOptions) async throws(EngineError) -> [any Feature]
}
