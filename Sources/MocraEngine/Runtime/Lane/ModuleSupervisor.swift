import MocraFastPath

/// Acts on a lane's modules that hang or keep failing: it abandons their calls, and suspends them or stops
/// the run.
struct ModuleSupervisor: Sendable {
    let context: RunContext

    // MARK: Deadlines

    func abandonHungCalls(on lane: isolated CrawlLane) {
        for (worker, call) in lane.deadlines.takeExpired(context.modules) {
            var module: Int?
            if case .page(let page, _, let turn?) = call, !lane.isClosing {
                turn.leaveThread()
                module = page.module
            }
            lane.workers.abandon(worker, parserThreadOf: module)
            if let module, let stop = context.errorWatch.keepsThread(module: module) {
                enforce(stop, on: lane)
            }
            if let slot = call.mark { lane.store?.marks.clear(slot) }
            expire(call, on: lane)
            context.coordinator.ended()
        }
        lane.pump()
    }

    /// Retries or fails the work of a module call that has missed its deadline.
    private func expire(_ call: ModuleCall, on lane: isolated CrawlLane) {
        let timeout = HumanText.duration(ms: context.limits.moduleTimeoutMs)
        let message =
            "it did not return within \(timeout): limit what it waits for, or raise crawler.module_locker_ttl"
        switch call {
        case .input(let input, _):
            if lane.generator.endStream(of: input) { lane.pump() }
            if !lane.isClosing { lane.generator.inputFailed(input, .hang, message, on: lane) }
        case .page(let page, _, _): lane.end(page, lane.failures.moduleHung(page, message, on: lane))
        case .stage(let page, _, let onExpiry): lane.end(page, onExpiry(message))
        }
    }

    // MARK: Error limits

    /// Counts a failure that may not be the site's fault. Too many in a row stop the run, or suspend the
    /// module if the run has others.
    func checkErrorLimits(
        _ kind: ErrorKind, module: Int, host: Substring? = nil, on lane: isolated CrawlLane
    ) {
        if let stop = context.errorWatch.failed(kind, module: module, host: host) { enforce(stop, on: lane) }
    }

    private func enforce(_ stop: ErrorThresholdMachine.Stop, on lane: isolated CrawlLane) {
        guard stop.module != nil, context.modules.count > 1 else { return lane.stopRun(.errors(stop)) }
        guard context.errorWatch.hold(stop) else { return }
        for peer in lane.peers { peer.post(.moduleSuspended) }
    }

    /// Drops all queued pages of suspended modules, so that the run does not wait for their hosts.
    func setAsideSuspended(on lane: isolated CrawlLane) {
        for pending in lane.frontier.setAside(where: { context.errorWatch.isHeld($0.moduleIndex) }) {
            lane.setAside(pending)
        }
        lane.pump()
    }
}
