import MocraFastPath

/// Warns if a directory of Markdown or saved files is removed after the run has written to it.
final class LostDirectories: Feature {
    private let watches: [DirectoryWatch]

    init?(_ context: FeatureContext, _ options: RunOptions) {
        let saved: [String] = context.modules.flatMap(\.nodes).compactMap { $0.rules?.saving?.directory }
        let directories = Set<String>(saved + options.outputDirectories)
        guard !directories.isEmpty else { return nil }
        watches = directories.map { DirectoryWatch($0) }
    }

    func addStages(to pipeline: Pipeline) {}

    func stop() async {
        for watch in watches { DirectoryWatch.check(watch.directory) }
    }

    func report(to progress: inout RunProgress) {
        let warnings: [CrawlWarning] = watches.filter(\.hasLostFiles).map {
            CrawlWarning(
                code: CrawlWarning.outputIncompleteCode, subject: $0.directory,
                cause: "it was moved or deleted during the crawl, and lacks the files from before that",
                remedy: "restore those files, or crawl again")
        }
        progress.counters.warnings.add(contentsOf: warnings)
    }
}
