import MocraFastPath

/// Learns from the pages of a site crawl or an open crawl which hosts are worth less than others, and reports
/// what a user can do about it.
final class PageValueStage: Feature, ResponseStage {
    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        guard context.politeness.weights != nil || context.modules.contains(where: \.followsAllLinks) else {
            return nil
        }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) { pipeline.document.append(self) }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        // A large page must not be scanned on the loop.
        guard context.modules[attempt.module].mergesMirrors, context.limits.frontier.maxDepth != 0,
            attempt.participant == nil, response.bodyBytes < ParserPool.bodyBytesMin, response.isHTML
        else { return .next }
        let mirrors = context.urlRules.links.mirrors
        if attempt.url.port == nil, !hasCredentialsForHTTP(attempt),
            let verdict = mirrors?.compareSchemes(response)
        {
            keep(verdict, .mirror("http://\(attempt.url.host)", of: "https://\(attempt.url.host)"), attempt)
        }
        if let (mirror, original, verdict) = mirrors?.compare(response) {
            keep(verdict, .mirror(mirror, of: original), attempt)
        }
        return .next
    }

    /// The module's credentials would not follow its links to HTTPS.
    private func hasCredentialsForHTTP(_ attempt: Attempt) -> Bool {
        context.modules[attempt.module].hasCredentials
            && context.seeds.isStartOrigin("http://\(attempt.url.host)", module: attempt.module)
    }

    private func keep(_ verdict: Mirrors.Verdict, _ warning: CrawlWarning, _ attempt: Attempt) {
        let row = StoredSite.row(verdict, of: attempt.url.host)
        attempt.changes.append { batch, _ in batch.put(.meta, row.key, row.value) }
        attempt.services.count { $0.warn(warning) }
    }

    func report(to progress: inout RunProgress) {
        if let warning = context.politeness.weights?.dominanceWarning {
            progress.counters.warnings.add(warning)
        }
    }
}

extension CrawlWarning {
    fileprivate static func mirror(_ name: String, of original: String) -> CrawlWarning {
        CrawlWarning(
            "mirror", subject: name,
            cause: "the host serves the same pages as \(original), so links to it were followed there")
    }
}
