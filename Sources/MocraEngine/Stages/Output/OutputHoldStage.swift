import MocraFastPath

/// Releases a run's `OutputHold` at its first success, and bounds what waits until then.
final class OutputHoldStage: Feature, VerdictStage {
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

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard hold.isHolding, case .commit = verdict else { return verdict }
        if attempt.isSuccess(in: modules[attempt.module]) {
            hold.release()
            return verdict
        }
        let stored = outbox?.progress.map(\.waitingBytes).max() ?? 0
        guard stored + hold.postponedBytes > Self.heldBytesMax else { return verdict }
        let reason =
            "it has earlier output, and the first \(HumanText.bytes(Self.heldBytesMax)) of this crawl are all"
            + " failures; move the file away, or choose another output"
        return .failRun(.sink(.cannotWrite(path: hold.files[0], reason: reason)))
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
