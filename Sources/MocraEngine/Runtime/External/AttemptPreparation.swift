import MocraFastPath

/// The call of an `ExternalNode` before a fetch.
enum AttemptPreparation {
    /// Calls the step. The verdict is nil if the page is to be fetched.
    static func ask(_ step: any ExternalNode, _ attempt: Attempt, on lane: isolated CrawlLane) async -> (
        Verdict?, FetchProxy?
    ) {
        let context = lane.context
        // The call may be queued behind one that awaits a fetch from the same host.
        let loan = lane.subrequests.lendSlot(at: attempt.url, on: lane)
        let result: ExternalAttempt
        do {
            result = try await step.prepare(
                attempt.page.request, lane.parseContext(attempt.id, at: .now(), fetchMs: 0))
        } catch {
            lane.subrequests.end(loan)
            if lane.isClosing || error is CancellationError { return (.putBack(), nil) }
            return (await lane.failures.moduleFailed(attempt, error, on: lane), nil)
        }
        switch result {
        case .send(let request, let proxy):
            guard await lane.subrequests.reclaim(loan, on: lane) else { return (.putBack(), nil) }
            if proxy != nil, context.urlRules.renders(request, in: context.modules[attempt.module].nodes[0]) {
                return (.deadLetter(.parse, "a browser cannot use the spider's proxy: use --proxy"), nil)
            }
            attempt.page.request = request
            return (nil, proxy)
        case .end(let output, let status):
            lane.subrequests.end(loan)
            guard !lane.isAborted else { return (.putBack(), nil) }
            if let status {
                // The step may have fetched it by its own means, so the host's delay follows.
                attempt.record.status = status
                lane.countResponse(attempt.record)
            } else if !lane.subrequests.mayHaveUsed(loan) {
                lane.frontier.spared(attempt.id)
            }
            return (StepRunner(context: context).commit(output, attempt), nil)
        }
    }
}
