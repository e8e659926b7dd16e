import MocraFastPath

/// Keeps a row for each page of a shard whose output is in this node's own files, so that an operator can
/// have the pages of a lost disk fetched again.
///
/// Isolation: any thread.
final class LocalOutput: Feature, VerdictStage {
    private static let batchPages: Int = 1_000

    private let output: PartOutput
    private let durable: DurableRun
    private let coordinator: RunCoordinator
    private let hasLocalArchive: Bool

    /// Nil for a stream and a recrawl, whose rows would grow without end. A recrawl's next pass repeats the
    /// lost changes instead.
    init?(_ context: RunContext, _ output: PartOutput?) {
        guard let output, output.hasLocalFiles, let durable = context.durable, !context.plan.isStanding,
            context.modules.allSatisfy({ $0.changes == nil })
        else { return nil }
        self.output = output
        self.durable = durable
        coordinator = context.coordinator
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
        let page = output.page(attempt, attempt.entry.payload, mayRepeat: !leadsOn, durable.frontier.modules)
        attempt.changes.append { [disk = output.disk] _, batch, _ in
            OutputPages(filesOn: disk).put(page, &batch)
        }
        return verdict
    }

    /// Queues the pages of a lost disk again, and returns their number. Nil if the run has ended.
    func refetch(from disk: String) async throws(StoreError) -> Int? {
        guard let hold = RunHold(fromOutside: coordinator) else { return nil }
        defer { hold.release() }
        let rows = OutputPages(filesOn: disk)
        let batchPages = Self.batchPages
        var count = 0
        var last: OutputPage?
        while case let pages = try rows.read(after: last, limit: batchPages, in: durable.frontier.store),
            !pages.isEmpty
        {
            last = pages.last
            count += try await durable.admit(to: 0, on: nil) { [self] frontier, batch throws(StoreError) in
                try queue(pages, of: rows, in: frontier, &batch)
            }.newCount
        }
        try await durable.writer.commit { OutputPages.noteRefetch(of: disk, &$0) }
        return count
    }

    private func queue(
        _ pages: [OutputPage], of rows: OutputPages, in frontier: FrontierStore, _ batch: inout StoreBatch
    ) throws(StoreError) -> FrontierStore.Admission {
        var candidates: [FrontierStore.Candidate] = []
        for page in pages {
            rows.remove(page, &batch)
            guard let candidate = try page.candidate(in: frontier) else {
                output.log("the output of \(page.url) is missing: its request cannot be repeated")
                frontier.warn(.outputIncomplete(page), &batch)
                continue
            }
            candidates.append(candidate)
        }
        let unfiltered: [FrontierStore.Found] = candidates.filter { $0.identity == nil }.map { ($0, nil) }
        var admission = try frontier.admit(unfiltered, parentLog: 0, &batch)
        for candidate in candidates where candidate.identity != nil {
            _ = try frontier.admitAgain(candidate, nil, &batch, &admission)
        }
        frontier.count(RunCounters(), &batch)
        return admission
    }
}

extension CrawlWarning {
    fileprivate static func outputIncomplete(_ page: OutputPage) -> CrawlWarning {
        CrawlWarning(
            code: "output_not_refetched", subject: page.node, example: page.url,
            cause: "the node's files have the output of these pages, whose requests cannot be repeated",
            remedy: "start the node with its data directory, or see the other nodes' logs for the URLs")
    }
}
