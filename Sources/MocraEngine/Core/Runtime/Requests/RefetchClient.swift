import MocraFastPath

/// Fetches a finished page once more, outside the frontier, with retries. The job's exclusions, its module's
/// limits and its host's robots.txt, delay and blocks apply.
///
/// Isolation: the lane that owns it.
package final class RefetchClient {
    package enum Outcome: Equatable {
        case fetched
        /// The host has responded, or was not asked. The text is the reason.
        case refused(String)
        case failed(String)
        /// The engine is ending.
        case interrupted
    }

    package struct Job: Sendable {
        package let page: PendingRequest
        package let depth: Int
        /// Accepted besides a success.
        package let earlierStatus: Int
        package let recorder: Subrequest.Recorder
        /// Gives the request the limits and the spool that the page had.
        let equip: @Sendable (inout Subrequest, any DownloadHost) -> Void
        /// Runs on the lane before each attempt. A result fails the attempt, and says why.
        let prepare: @Sendable (StageServices) async -> String?

        package init(
            page: PendingRequest, depth: Int, earlierStatus: Int, recorder: Subrequest.Recorder,
            equip: @escaping @Sendable (inout Subrequest, any DownloadHost) -> Void,
            prepare: @escaping @Sendable (StageServices) async -> String?
        ) {
            self.page = page
            self.depth = depth
            self.earlierStatus = earlierStatus
            self.recorder = recorder
            self.equip = equip
            self.prepare = prepare
        }
    }

    /// The pauses between the attempts at one page.
    private static let retryPausesMs: [Int] = [1_000, 5_000, 25_000]
    /// The longest Retry-After or backoff of a host that an attempt waits for.
    private static let blockMsMax: Int = 600_000

    private let context: RunContext
    private let requestBuilder: FetchRequestBuilder
    private let queue: LaneQueue
    private let control: LaneControl
    private let reachability: Reachability
    private let subrequests: SubrequestClient

    init(_ parts: LaneParts, _ reachability: Reachability, _ subrequests: SubrequestClient) {
        context = parts.context
        requestBuilder = parts.requestBuilder
        queue = parts.queue
        control = parts.control
        self.reachability = reachability
        self.subrequests = subrequests
    }

    func fetch(_ job: Job) async -> Outcome {
        let page: PendingRequest = job.page
        var pausesMs = Self.retryPausesMs[...]
        while await enterModuleLimits(page.moduleIndex) {
            let outcome = await send(job)
            context.modules[page.moduleIndex].places?.leave()
            guard case .failed = outcome else { return outcome }
            if control.isStopping { break }
            // An outage of our own network costs no attempt.
            guard let pauseMs = reachability.outage == nil ? pausesMs.popFirst() : 1_000 else {
                return outcome
            }
            let host = queue.frontier.hostIndex(of: page.request.url)
            let blockMs = LoopInstant.now().milliseconds(to: queue.frontier.hosts[host].politeness.blockEnd)
            let waitMs = blockMs <= Self.blockMsMax ? max(pauseMs, blockMs) : pauseMs
            // A cancelled task has a lane that is stopping, which ends the loop.
            try? await Task.sleep(for: .milliseconds(waitMs))
        }
        return .interrupted
    }

    /// Waits for the module's rate limit and concurrency limit. False if the lane stops meanwhile.
    private func enterModuleLimits(_ module: Int) async -> Bool {
        var hasTurn = false
        while !hasTurn, !control.isStopping {
            let now = LoopInstant.now()
            var until = now
            switch context.modules[module].pace?.turn(at: now) {
            case nil: hasTurn = true
            case .begin(let instant):
                until = instant
                hasTurn = true
            case .askAgain(let instant): until = instant
            }
            // A cancelled task has a lane that is stopping.
            if until > now { try? await Task.sleep(for: .nanoseconds(until.nanoseconds - now.nanoseconds)) }
        }
        guard !control.isStopping else { return false }
        return await context.modules[module].places?.take() ?? true
    }

    private func send(_ job: Job) async -> Outcome {
        let page: PendingRequest = job.page
        let subject = RequestGate.Subject.refetch(page, depth: job.depth)
        do throws(FetchError) {
            // Its preparation may send requests too.
            try RequestGate(context, queue).check(subject, to: page.request.url)
        } catch {
            return .refused(error.message)
        }
        if let problem = await job.prepare(control.services) { return .failed(problem) }
        // A recrawl makes no request conditional that has no place in the frontier.
        var subrequest = Subrequest(
            requestBuilder.request(for: page, isPaced: true), for: page.request, of: page.moduleIndex,
            .navigation)
        subrequest.obeysRobots = context.politeness.obeysRobots(page)
        subrequest.subject = subject
        subrequest.recorder = job.recorder
        guard let owner = control.lane(owning: page.request.url) else { return .interrupted }
        job.equip(&subrequest, DownloadTurns(lane: owner, url: page.request.url, subject: subject))
        do throws(FetchError) {
            let answer = try await subrequests.fetch(subrequest)
            // Behind proxies all hosts would seem to be at one address.
            if context.network.router.proxies(of: page.moduleIndex) == nil {
                queue.frontier.found(queue.frontier.hostIndex(of: page.request.url), at: answer.remoteAddress)
            }
            if answer.status == job.earlierStatus || 200..<300 ~= answer.status { return .fetched }
            let reason = "it now has status \(answer.status)"
            return ErrorKind(status: answer.status)?.isTransient == true ? .failed(reason) : .refused(reason)
        } catch {
            if error.kind == .cancelled { return .interrupted }
            return error.isRetryable ? .failed(error.message) : .refused(error.message)
        }
    }
}
