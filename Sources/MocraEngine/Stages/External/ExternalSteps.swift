import MocraFastPath
import Synchronization

/// Opens and closes the `ExternalNode`s of a run.
final class ExternalSteps: Feature {
    private let context: FeatureContext
    private let steps: [any ExternalNode]
    private let warnings = Mutex<[CrawlWarning]>([])
    private let services = Mutex<[ExternalRunServices]>([])

    init?(_ context: FeatureContext) {
        steps = context.modules.compactMap(\.external)
        guard !steps.isEmpty else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        let stage = ExternalStage(context)
        let attempts = ExternalAttemptStage(context)
        pipeline.beforeFetch.append(attempts)
        pipeline.send.append(attempts)
        pipeline.decision.append(stage)
        pipeline.verdict.append(stage)
    }

    func start(_ run: RunServices) {
        let configuration = context.plan.configuration
        let isStandalone = !context.isShard && !context.plan.isStanding
        let folder = configuration.node.dataDirectory + "/" + ExternalRun.folderName
        let keepsFiles = isStandalone && context.store != nil && DataKeys.key(for: folder) == nil
        for (index, module) in context.modules.enumerated() {
            guard let step = module.external else { continue }
            let own = run.external(module: index)
            services.withLock { $0.append(own) }
            step.open(
                ExternalRun(
                    id: context.run, isResumed: context.politeness.restartedAt != nil,
                    timeoutMs: context.limits.moduleTimeoutMs, tracksChanges: module.changes != nil,
                    isStandalone: isStandalone, directory: keepsFiles ? "\(folder)/\(module.name)" : nil,
                    userAgent: configuration.download.effectiveUserAgent, services: own))
        }
    }

    func stop() async {
        let ending: ExternalRun.Ending =
            switch await context.end() {
            case .completed: .finished
            case .drained: .shutdown
            case .cancelled, .failed: .cancelled
            }
        for own in services.withLock({ $0 }) { own.close() }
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
private final class ExternalStage: ResponseStage, VerdictStage {
    /// A `meta` refresh counts only within this many bytes, which saves parsing every page.
    private static let headBytes: Int = 4_096

    private let context: FeatureContext
    private let capacity: Int
    private var waiting: Set<RequestID> = []

    init(_ context: FeatureContext) {
        self.context = context
        capacity = context.modules.reduce(0) { $0 + ($1.external?.capacity ?? 0) }
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let step = context.modules[attempt.module].external else { return .next }
        let request = attempt.page.request
        switch attempt.decision {
        case .redirect where step.takes(status: response.status, of: request):
            attempt.decision = .status(isDeadLetter: false)
        case .parse where Self.mayRefresh(response) && !step.takesRefresh(of: request):
            followRefresh(of: response, attempt)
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

    /// Follows a refresh as Scrapy does: in any page, and after the spider's own handling of redirects.
    private func followRefresh(of response: borrowing Response, _ attempt: Attempt) {
        guard let written = PageForward.refresh(of: response)?.target,
            case let target = written.foldingSpelling,
            target != response.url
        else { return }
        let chain: [WebURL] = response.redirectChain
        if chain.contains(target) || chain.count >= context.retries.classifier.maxRedirects {
            attempt.gaps.add(.redirectLoop(target))
        } else {
            attempt.decision = .redirect(written)
        }
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        // The receive buffers are too few to hold while another process works.
        let answer = response.download.owned()
        var page = attempt.page
        let identity = context.modules[attempt.module].identity(of: attempt.entry.payload)
        page.request.notes[ExternalAttempt.page] = String(identity.high ^ identity.low, radix: 36)
        if let cookies = attempt.sent?.headers.first(where: \.isCookie) {
            page.request.notes[ExternalAttempt.sentCookies] = cookies.value
        }
        response = Response(answer, pending: page, replacing: response)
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
