import MocraFastPath
import Synchronization

/// Replaces a redirect's target that seems to have expired with its source, as `DownloadMachine` decides. The
/// bytes of a download wait here for its new URL, which belongs to the same host and so to the same lane.
///
/// Isolation: the lane that owns it.
final class RenewalStage: FetchStage, ResponseStage {
    /// Turns the refusal of a target that got no renewal into a failure that a retry of the run's failures
    /// takes up.
    final class Decision: ResponseStage {
        fileprivate var exhausted: PageNotes<Bool> = PageNotes()

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            guard case .status(let isDeadLetter) = attempt.decision, exhausted[attempt.id].take() != nil
            else {
                return .next
            }
            attempt.decision = .fail(.unrenewed(status: response.status), isDeadLetter: isDeadLetter)
            attempt.record.isTransient = true
            return .next
        }
    }

    private struct Interrupted {
        let module: Int
        let source: WebURL
        let transfer: BodyTransfer
        let expiresAt: LoopInstant
    }

    /// A target is prompt if it is fetched within its host's delay and this time.
    private static let promptMs: Int = 500
    private static let hostsMax: Int = 4_096
    /// Each holds a descriptor and disk space, and its source may never redirect again.
    private static let interruptedMax: Int = 32
    private static let interruptedMs: Int = 3_600_000

    let decision: Decision = Decision()
    private let context: FeatureContext
    private let startedAt: WallClockInstant = .now()
    private var refusalScores: [String: Int] = [:]
    /// Oldest first.
    private var interrupted: [Interrupted] = []

    init(_ context: FeatureContext) { self.context = context }

    func prepare(_ attempt: Attempt) -> StageResult {
        if let oldest = interrupted.first, oldest.expiresAt < .now() { interrupted.removeFirst() }
        guard !attempt.page.redirectChain.isEmpty, let source = RedirectSource(of: attempt.page) else {
            return .next
        }
        context.politeness.redirects.started(attempt.url, isInOrder: source.renewals == 0, at: .now())
        // The higher level was only for the queue.
        attempt.page.request.work?.level = source.level
        guard source.hasLed(to: attempt.page), let saver = attempt.saver else { return .next }
        let index = interrupted.firstIndex {
            $0.module == attempt.module && $0.source == source.row.request.url
                && $0.transfer.machine.mayContinue(at: attempt.page.request.sentURL)
        }
        let transfer = index.map { interrupted.remove(at: $0).transfer }
        saver.notes.withLock { $0 = BodySaver.Notes(isSigned: true, interrupted: transfer) }
        return .next
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        let page = attempt.entry.payload
        guard !page.redirectChain.isEmpty, let source = RedirectSource(of: page), source.hasLed(to: page)
        else { return .next }
        let (host, module) = (String(attempt.url.host), context.modules[attempt.module])
        if response.isSuccess { refusalScores[host] = nil }
        // A spider may expect the status.
        guard DownloadMachine.expiryStatuses.contains(response.status),
            module.external?.takes(status: response.status, of: page.request) != true
        else { return .next }
        if refusalScores.count >= Self.hostsMax { refusalScores = [:] }
        let transfer = attempt.saver?.notes.withLock { $0.interrupted.take() }
        let refusal = refusal(response, of: source, attempt)
        switch DownloadMachine.renewal(
            after: refusal, of: transfer?.machine, refusalScore: &refusalScores[host, default: 0])
        {
        case .unneeded: return .next
        case .exhausted:
            decision.exhausted[attempt.id] = true
            return .next
        case .ask(let spent):
            if let transfer { keep(transfer, of: source, attempt) }
            attempt.next = source.renewal(of: page, renewals: spent)
            return .end(.commit)
        }
    }

    private func refusal(_ response: borrowing Response, of source: RedirectSource, _ attempt: Attempt)
        -> DownloadMachine.Refusal
    {
        let waitedMs =
            response.fetchedAt.milliseconds - source.redirectedAt.milliseconds - Int64(response.fetchMs)
        let delayMs = attempt.host.update { $0.politeness.distanceMs }
        // A resume starts afresh, so that a retry of the failures can renew any target.
        let isOld = source.redirectedAt.milliseconds < startedAt.milliseconds
        return DownloadMachine.Refusal(
            spent: isOld ? 0 : source.renewals, wasPrompt: !isOld && waitedMs <= delayMs + Self.promptMs,
            isRetry: attempt.entry.starts > 1 || attempt.saver?.notes.withLock { $0.wasServed } == true)
    }

    private func keep(_ transfer: BodyTransfer, of source: RedirectSource, _ attempt: Attempt) {
        if interrupted.count == Self.interruptedMax { interrupted.removeFirst() }
        interrupted.append(
            Interrupted(
                module: attempt.module, source: source.row.request.url, transfer: transfer,
                expiresAt: LoopInstant.now().advanced(byMs: Self.interruptedMs)))
    }
}

extension FetchFailure {
    /// The refusal of a signed URL that gets no further renewal.
    static func unrenewed(status: Int) -> FetchFailure {
        let message: String =
            "the server returned status \(status) for a signed URL that may have expired; use"
            + " --retry-failed to ask for a new one"
        return FetchFailure(kind: .http4xx, message: message, isRetryable: false)
    }
}
