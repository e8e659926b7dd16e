import MocraFastPath
import Synchronization

/// Opens and closes the `ExternalNode`s of a run.
final class ExternalSteps: Feature {
    private let context: RunContext
    private let steps: [any ExternalNode]
    private let warnings = Mutex<[CrawlWarning]>([])

    init?(_ context: RunContext) {
        steps = context.modules.compactMap(\.external)
        guard !steps.isEmpty else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        let stage = ExternalStage(context)
        pipeline.beforeFetch.append(stage)
        pipeline.decision.append(stage)
        pipeline.verdict.append(stage)
    }

    func start(_ lanes: [CrawlLane], _ context: RunContext) {
        for module in context.modules {
            module.external?.open(
                ExternalRun(
                    id: context.run, isResumed: context.politeness.restartedAt != nil,
                    timeoutMs: context.limits.moduleTimeoutMs, tracksChanges: module.changes != nil))
        }
    }

    func stop() async {
        let ending: ExternalRun.Ending =
            switch await context.coordinator.waitForEnd() {
            case .completed: .finished
            case .drained: .shutdown
            case .cancelled, .failed: .cancelled
            }
        _ = collectWarnings()
        for step in steps {
            let added = await step.close(context.run, ending)
            warnings.withLock { $0 += added }
        }
    }

    func report(to progress: inout RunProgress) {
        progress.counters.warnings.add(contentsOf: collectWarnings())
    }

    private func collectWarnings() -> [CrawlWarning] {
        let added = steps.flatMap { $0.takeWarnings(of: context.run) }
        return warnings.withLock { warnings in
            warnings += added
            return warnings
        }
    }
}

/// Prepares a response to wait for an external step, and slows the lane down while too many do.
///
/// Isolation: the lane that owns it.
private final class ExternalStage: FetchStage, ResponseStage, VerdictStage {
    /// A `meta` refresh counts only within this many bytes, which saves parsing every page.
    private static let headBytes: Int = 4_096

    private let context: RunContext
    private let capacity: Int
    private var waiting: Set<RequestID> = []

    init(_ context: RunContext) {
        self.context = context
        capacity = context.modules.reduce(0) { $0 + ($1.external?.capacity ?? 0) }
    }

    func prepare(_ attempt: Attempt) -> StageResult {
        guard let step = context.modules[attempt.module].external else { return .next }
        if let failure = CallbackFailure(storedIn: attempt.page) {
            return .end(.deadLetter(.parse, failure.description))
        }
        // A redirect has its request's `meta`, and must not replace what the response has just set.
        guard attempt.page.redirectChain.isEmpty, case let cookies = step.cookies(of: attempt.page.request),
            !cookies.isEmpty, let changes = context.sessions.store(cookies, of: attempt.page, after: nil)
        else { return .next }
        attempt.services.save(changes)
        return .next
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let step = context.modules[attempt.module].external else { return .next }
        let request = attempt.page.request
        switch attempt.decision {
        case .redirect where step.takes(status: response.status, of: request):
            attempt.decision = .status(isDeadLetter: false)
        case .parse where Self.mayRefresh(response) && !step.takesRefresh(of: request):
            PageRefresh.follow(response, attempt, redirectsMax: context.classifier.maxRedirects)
        case .status(isDeadLetter: true) where response.status == 429 || response.status == 503:
            if step.takes(status: response.status, of: request) || step.handlesFailure(of: request) {
                attempt.decision = .status(isDeadLetter: false)
            }
        default: break
        }
        switch attempt.decision {
        case .parse, .status: return .wait
        default: return .next
        }
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        // The receive buffers are too few to hold while another process works.
        let answer = response.download.owned()
        response = Response(answer, pending: attempt.page, replacing: response)
        if waiting.insert(attempt.id).inserted, waiting.count == capacity {
            attempt.services.setSaturated(true)
        }
        return nil
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        if waiting.remove(attempt.id) != nil, waiting.count == capacity - 1 {
            attempt.services.setSaturated(false)
        }
        return verdict
    }

    private static func mayRefresh(_ response: borrowing Response) -> Bool {
        let head = response.withBody { body in
            unsafe body.withUnsafeBytes { unsafe Array($0.prefix(headBytes)) }
        }
        return head.span.contains(ignoringCase: "refresh")
    }
}
