import MocraFastPath

/// Tells a shard about a seed that has moved to one of its hosts. Only the shard of the old domain has seen
/// the redirect, and it would have refused a target beyond the scope.
final class MovedSeedStage: Feature, FetchStage {
    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        guard context.isShard else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) { pipeline.beforeFetch.append(self) }

    func prepare(_ attempt: Attempt) -> StageResult {
        guard attempt.page.isStart, attempt.rules?.reach ?? .scope == .scope else { return .next }
        context.redirects.followMove(to: attempt.page)
        return .next
    }
}
