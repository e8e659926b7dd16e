import MocraFastPath
import Synchronization

/// Signs each request of a run for its own authority, with Web Bot Auth.
final class SigningStage: Feature, SendStage, ResponseStage {
    private let signer: RequestSigner
    private let unsignedCount = Atomic<Int>(0)

    init?(_ context: FeatureContext) throws(EngineError) {
        let identity = context.plan.configuration.identity
        guard identity.applies(to: context.account) else { return nil }
        do throws(IdentityError) {
            guard let signer = try RequestSigner.open(identity) else { return nil }
            self.signer = signer
        } catch {
            throw .fetcher(
                FetchError(
                    kind: .config, code: "IDENTITY", message: "identity.file: \(error)", isRetryable: false))
        }
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.send.append(self)
        pipeline.document.append(self)
    }

    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if !signer.sign(&request) { unsignedCount.add(1, ordering: .relaxed) }
    }

    /// Removes the signature from the sent request. A browser would copy it into its own requests, which an
    /// archive records.
    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard var sent = attempt.sent.take() else { return .next }
        RequestSigner.removeSignature(from: &sent.headers)
        attempt.sent = sent
        return .next
    }

    func report(to progress: inout RunProgress) {
        progress.counters.warnings.add(
            CrawlWarning("identity_expired", count: unsignedCount.load(ordering: .relaxed)))
        guard signer.isStale else { return }
        progress.counters.warnings.add(
            CrawlWarning("identity_unreadable"))
    }
}
