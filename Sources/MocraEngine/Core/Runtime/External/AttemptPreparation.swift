import MocraFastPath

/// The call of an `ExternalNode` before a fetch.
///
/// Isolation: the lane that owns it.
final class AttemptPreparation {
    private let context: RunContext
    private let queue: LaneQueue
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let control: LaneControl
    private let slots: HostSlots
    private let steps: StepRunner
    private let failures: FailureHandler

    init(_ parts: LaneParts, _ slots: HostSlots, _ steps: StepRunner, _ failures: FailureHandler) {
        context = parts.context
        queue = parts.queue
        leases = parts.leases
        statistics = parts.statistics
        control = parts.control
        self.slots = slots
        self.steps = steps
        self.failures = failures
    }

    /// Calls the step. The verdict is nil if the page is to be fetched.
    func ask(_ step: any ExternalNode, _ attempt: Attempt) async -> (Verdict?, FetchProxy?) {
        // The call may be queued behind one that awaits a fetch from the same host.
        let loan = slots.lend(at: attempt.url)
        let result: ExternalAttempt
        do {
            result = try await step.prepare(
                attempt.page.request, leases.parseContext(attempt.id, at: .now(), fetchMs: 0))
        } catch {
            slots.end(loan)
            if control.isClosing || error is CancellationError { return (.putBack(), nil) }
            return (await failures.moduleFailed(attempt, error), nil)
        }
        switch result {
        case .send(let request, let proxy):
            guard await slots.reclaim(loan) else { return (.putBack(), nil) }
            if proxy != nil, context.urlRules.renders(request, in: context.modules[attempt.module].nodes[0]) {
                return (.deadLetter(.parse, "a browser cannot use the spider's proxy: use --proxy"), nil)
            }
            attempt.page.request = request
            return (nil, proxy)
        case .end(let output, let status):
            slots.end(loan)
            guard !control.isAborted else { return (.putBack(), nil) }
            if let status {
                // The step may have fetched it by its own means, so the host's delay follows.
                attempt.record.status = status
                statistics.countResponse(attempt.record)
            } else if !slots.mayHaveUsed(loan) {
                queue.frontier.spared(attempt.id)
            }
            return (steps.commit(output, attempt), nil)
        }
    }
}
