import MocraFastPath

/// Releases a run's `OutputHold` at its first success, and bounds what waits until then.
final class OutputHoldStage: Feature, ResponseStage, VerdictStage {
    private static let heldBytesMax: Int = 64 << 20

    private let hold: OutputHold
    private let modules: [CompiledModule]
    private let outbox: Outbox?

    init?(_ context: FeatureContext) {
        guard let hold = context.outputs.hold else { return nil }
        self.hold = hold
        modules = context.modules
        outbox = context.store?.outbox
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.response.append(self)
        pipeline.verdict.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        // The next pass of a recrawl does not report these again.
        if hold.isHolding, modules[attempt.module].changes != nil, [304, 404, 410].contains(response.status),
            !readsSitemaps(attempt)
        {
            hold.release()
        }
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard hold.isHolding, case .commit = verdict else { return verdict }
        if isSuccess(attempt) {
            hold.release()
            return verdict
        }
        if 200..<300 ~= attempt.record.status { attempt.ruleCounts.append(RuleCount(.notPages)) }
        let stored = outbox?.progress.map(\.waitingBytes).max() ?? 0
        guard stored + hold.postponedBytes > Self.heldBytesMax else { return verdict }
        let reason =
            "it has earlier output, and the first \(HumanText.bytes(Self.heldBytesMax)) of this crawl are all"
            + " failures; move the file away, or choose another output"
        return .failRun(.sink(.cannotWrite(path: hold.files[0], reason: reason)))
    }

    private func isSuccess(_ attempt: Attempt) -> Bool {
        let module: CompiledModule = modules[attempt.module]
        // A module that makes an item of a failure means it as data.
        if !attempt.output.items.isEmpty, !module.listsPages { return true }
        guard attempt.notes[.standIn] == nil, !readsSitemaps(attempt) else { return false }
        // Any final status is a result for a list.
        if module.isList { return attempt.record.status != 0 && attempt.next == nil }
        if case .redirect = attempt.decision { return false }
        return 200..<300 ~= attempt.record.status
    }

    private func readsSitemaps(_ attempt: Attempt) -> Bool {
        let type: ObjectIdentifier = modules[attempt.module].nodes[attempt.page.nodeIndex].type
        return type == ObjectIdentifier(SiteRobots.self) || type == ObjectIdentifier(SiteSitemap.self)
            || type == ObjectIdentifier(DeclaredSitemap.self)
    }

    func report(to progress: inout RunProgress) {
        guard hold.keepsFiles else { return }
        let remedy = outbox == nil ? "crawl again" : "resume it"
        progress.counters.warnings.add(
            CrawlWarning(
                "output_kept", count: hold.files.count, example: hold.files[0],
                remedy: "for this crawl's failures, \(remedy) with another -o"))
    }
}
