import MocraFastPath

/// Fetches a finished page once more, outside the frontier, with retries. Its module's limits and its host's
/// robots.txt, delay and blocks apply.
struct RefetchClient: Sendable {
    enum Outcome: Equatable {
        case fetched
        /// The host has responded, or was not asked. The text is the reason.
        case refused(String)
        case failed(String)
        /// The engine is ending.
        case interrupted
    }

    /// The pauses between the attempts at one page.
    private static let retryPausesMs: [Int] = [1_000, 5_000, 25_000]
    /// The longest Retry-After or backoff of a host that an attempt waits for.
    private static let blockMsMax: Int = 600_000

    let context: RunContext
    let page: PendingRequest
    /// Accepted besides a success.
    let earlierStatus: Int
    let recorder: Subrequest.Recorder
    /// Runs on the lane before each attempt. A result fails the attempt, and says why.
    let prepare: @Sendable (StageServices) async -> String?

    func fetch(on lane: isolated CrawlLane) async -> Outcome {
        var pausesMs = Self.retryPausesMs[...]
        while await enterModuleLimits(page.moduleIndex, on: lane) {
            let outcome = await send(on: lane)
            context.modules[page.moduleIndex].places?.leave()
            guard case .failed = outcome else { return outcome }
            if lane.isStopping { break }
            // An outage of our own network costs no attempt.
            guard let pauseMs = lane.reachability.outage == nil ? pausesMs.popFirst() : 1_000 else {
                return outcome
            }
            let host = lane.frontier.hostIndex(of: page.request.url)
            let blockMs = LoopInstant.now().milliseconds(to: lane.frontier.hosts[host].politeness.blockEnd)
            let waitMs = blockMs <= Self.blockMsMax ? max(pauseMs, blockMs) : pauseMs
            // A cancelled task has a lane that is stopping, which ends the loop.
            try? await Task.sleep(for: .milliseconds(waitMs))
        }
        return .interrupted
    }

    /// Waits for the module's rate limit and concurrency limit. False if the lane stops meanwhile.
    private func enterModuleLimits(_ module: Int, on lane: isolated CrawlLane) async -> Bool {
        var hasTurn = false
        while !hasTurn, !lane.isStopping {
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
        guard !lane.isStopping else { return false }
        return await context.modules[module].places?.take() ?? true
    }

    private func send(on lane: isolated CrawlLane) async -> Outcome {
        if let problem = await prepare(StageServices(lane)) { return .failed(problem) }
        // A recrawl makes no request conditional that has no place in the frontier.
        var subrequest = Subrequest(
            lane.requestBuilder.request(for: page, isPaced: true), for: page.request, of: page.moduleIndex,
            .navigation)
        subrequest.obeysRobots = context.politeness.obeysRobots(page)
        subrequest.recorder = recorder
        do throws(FetchError) {
            let answer = try await SubrequestClient.fetch(subrequest, from: lane)
            // Behind proxies all hosts would seem to be at one address.
            if context.network.router.proxies(of: page.moduleIndex) == nil {
                lane.frontier.found(lane.frontier.hostIndex(of: page.request.url), at: answer.remoteAddress)
            }
            if answer.status == earlierStatus || 200..<300 ~= answer.status { return .fetched }
            let reason = "it now has status \(answer.status)"
            return ErrorKind(status: answer.status)?.isTransient == true ? .failed(reason) : .refused(reason)
        } catch {
            if error.kind == .cancelled { return .interrupted }
            return error.isRetryable ? .failed(error.message) : .refused(error.message)
        }
    }
}
