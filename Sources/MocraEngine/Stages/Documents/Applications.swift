import MocraFastPath

/// Recognizes the applications on the hosts of a crawl for documents, and remembers them.
///
/// Isolation: any thread.
final class Applications: Feature {
    private let known: SharedRecentTable<[Application]> = SharedRecentTable(generationMax: 1 << 14)

    /// Nil without `frontier.documents`, and without profiles.
    init?(_ context: FeatureContext, _ options: RunOptions) throws(EngineError) {
        guard context.modules.indices.contains(where: context.wantsDocuments),
            context.plan.configuration.frontier.profile != FrontierConfiguration.noProfiles
        else { return nil }
    }

    func addStages(to pipeline: Pipeline) {}

    /// Those that this run or an earlier pass has recognized on a host.
    func on(host: Substring) -> [Application] { known[host.stableHash] ?? [] }
}
