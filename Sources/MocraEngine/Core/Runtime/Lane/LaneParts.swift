import MocraFastPath

/// The state of a lane. Each helper takes the parts that it needs from here, and does not keep the rest.
///
/// The mutable parts are not `Sendable`, so the compiler keeps them, and the helpers that hold them, on the
/// lane's thread. A helper's async functions run on their caller's actor.
final class LaneParts {
    let context: RunContext
    let index: Int
    let lane: any DownloadLane
    let policy: CommitPolicy
    /// Nil for an in-memory run.
    let store: LaneStore?
    let pipeline: Pipeline
    let requestBuilder: FetchRequestBuilder
    let queue: LaneQueue
    let leases: LeasedPages
    let statistics: LaneStatistics
    let load: LaneLoad
    let control: LaneControl
    let calls: ModuleCalls
    let retries: LaneRetries

    init(
        _ lane: any DownloadLane, index: Int, _ context: RunContext, _ features: [any Feature],
        _ pulse: LanePulse
    ) {
        self.context = context
        self.index = index
        self.lane = lane
        switch context.storage {
        case .inMemory: store = nil
        case .persistent(let durable, let board): store = LaneStore(durable, board, lane: index, context)
        }
        policy = store == nil ? .inMemory : .persistent
        pipeline = Pipeline(features)
        queue = LaneQueue(context, lane: index, policy, stored: store?.queue)
        leases = LeasedPages(context, policy, queue)
        statistics = LaneStatistics(context)
        requestBuilder = FetchRequestBuilder(context, statistics, stages: pipeline.headers)
        load = LaneLoad(context, lane)
        control = LaneControl(context.coordinator, index: index, policy)
        calls = ModuleCalls(
            ModuleDeadlines(lane, timeoutMs: context.limits.moduleTimeoutMs, pulse: pulse), store?.marks,
            context, queue)
        retries = LaneRetries(context.retries, lane: index)
    }
}

/// A lane's retry policy, and the random numbers for its jitter.
final class LaneRetries {
    var classifier: ResponseClassifier
    var random: RandomSource

    init(_ retries: RunRetries, lane: Int) {
        classifier = retries.classifier
        random = RandomSource(seed: retries.seed &+ UInt64(lane))
    }
}
