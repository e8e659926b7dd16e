/// Adds the `RunVerdict` to a run's summary.
final class RunJudge: Feature {
    /// The coordinator judges the sum of a run's shards.
    init?(_ context: FeatureContext) {
        guard !context.isShard, !context.plan.isStanding else { return nil }
    }

    func addStages(to pipeline: Pipeline) {}

    func judge(_ summary: inout RunSummary) {
        let verdict: RunVerdict = RunVerdict(summary)
        summary.progress.counters.warnings.add(contentsOf: verdict.warnings)
        summary.progress.notices += verdict.notices
    }
}
