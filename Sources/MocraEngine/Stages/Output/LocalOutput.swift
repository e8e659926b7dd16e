import MocraFastPath

/// Keeps a row for each page of a shard whose output is in this node's own files, so that an operator can
/// have the pages of a lost disk fetched again.
///
/// Isolation: any thread.
final class LocalOutput: Feature, VerdictStage {
    private static let batchPages: Int = 1_000

    private let output: PartOutput
    private let store: FeatureStore
    private let context: FeatureContext
    private let hasLocalArchive: Bool

    /// Nil for a stream and a recrawl, whose rows would grow without end. A recrawl's next pass repeats the
    /// lost changes instead.
    init?(_ context: FeatureContext, _ output: PartOutput?) {
        guard let output, output.hasLocalFiles, let store = context.store, !context.plan.isStanding,
            context.modules.allSatisfy({ $0.changes == nil })
        else { return nil }
        self.output = output
        self.store = store
        self.context = context
        hasLocalArchive = context.plan.sinks.contains { $0 is WARCSink }
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict,
            !attempt.output.items.isEmpty || hasLocalArchive && attempt.record.status > 0
        else { return verdict }
        // The seen set stops a refetched page's other requests, but these would be sent again.
        let leadsOn =
            !attempt.output.dispatches.isEmpty || attempt.output.listedRequests.contains(where: \.dontFilter)
        let page = output.page(attempt, attempt.entry.payload, mayRepeat: !leadsOn, store.modules)
        attempt.changes.append { [disk = output.disk] batch, _ in
            OutputPages(filesOn: disk).put(page, &batch)
        }
        return verdict
    }

    /// Queues the pages of a lost disk again, and returns their number. Nil if the run has ended.
    func refetch(from disk: String) async throws(StoreError) -> Int? {
        guard let hold = context.holdFromOutside() else { return nil }
        defer { hold.release() }
        let rows = OutputPages(filesOn: disk)
        let batchPages = Self.batchPages
        var count = 0
        var last: OutputPage?
        while case let pages = try rows.read(after: last, limit: batchPages, in: store.rows),
            !pages.isEmpty
        {
            last = pages.last
            count += try await store.queueAgain { [self] batch, effects throws(StoreError) in
                try take(pages, from: rows, &batch, &effects)
            }
        }
        try await store.write { OutputPages.noteRefetch(of: disk, &$0) }
        return count
    }

    /// Removes the pages' rows, and returns the requests that can be repeated.
    private func take(
        _ pages: [OutputPage], from rows: OutputPages, _ batch: inout StoreBatch,
        _ effects: inout CommitEffects
    )
        throws(StoreError) -> [QueueCandidate]
    {
        var candidates: [QueueCandidate] = []
        for page in pages {
            rows.remove(page, &batch)
            guard let candidate = try page.candidate(store.modules, in: store.rows) else {
                output.log("the output of \(page.url) is missing: its request cannot be repeated")
                effects.warnings.append(.outputIncomplete(page))
                continue
            }
            candidates.append(candidate)
        }
        return candidates
    }
}

extension CrawlWarning {
    fileprivate static func outputIncomplete(_ page: OutputPage) -> CrawlWarning {
        CrawlWarning("output_not_refetched", subject: page.node, example: page.url)
    }
}
