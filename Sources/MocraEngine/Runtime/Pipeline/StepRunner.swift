import MocraFastPath

/// Calls a page's step under the module's deadline, and marks the page in case that crashes the process.
struct StepRunner: Sendable {
    let context: RunContext

    /// Passes a response to the step's `parse` or `handleStatus`.
    @inline(never)
    func parse(_ response: consuming Response, _ attempt: Attempt, on lane: isolated CrawlLane) async
        -> Verdict
    {
        let call = stepCall(attempt, on: lane)
        let turn = response.bodyBytes < ParserPool.bodyBytesMin ? nil : ParserTurn()
        let mark = await lane.mark(attempt.id)
        lane.deadlines.begin(.page(attempt, mark: mark, turn: turn))
        let begunAt = lane.statistics.meter.parseStart()
        let endSpan = context.telemetry.tracer?.begin(.parse(lane.eventPage(attempt.id)))
        do {
            let output: NodeOutput
            if let turn {
                output = try await context.parserPool.run(response, turn, call)
            } else {
                output = try await call.run(response)
            }
            lane.statistics.meter.parsed(module: call.module, node: call.node, since: begunAt)
            endSpan?(false)
            guard lane.endCall(), !lane.isAborted else { return .putBack() }
            if call.parses { context.errorWatch.succeeded(module: call.module) }
            return commit(output, attempt)
        } catch {
            endSpan?(true)
            if let verdict = excuse(error, on: lane) { return verdict }
            return await lane.failures.moduleFailed(attempt, error, on: lane)
        }
    }

    /// Passes a page's final failure to the step's `handleFailure`.
    func handle(_ failure: FetchFailure, _ attempt: Attempt, on lane: isolated CrawlLane) async -> Verdict {
        // An external step gets back what it has made of the attempt.
        let page = context.modules[attempt.module].external == nil ? attempt.entry.payload : attempt.page
        let record = attempt.record
        let mark = await lane.mark(attempt.id)
        (attempt.hasStepSeenFailure, attempt.next) = (true, nil)
        lane.deadlines.begin(.page(attempt, mark: mark, turn: nil))
        do {
            let output = try await context.modules[page.moduleIndex].nodes[page.nodeIndex].handleFailure(
                failure, page.request, lane.parseContext(attempt.id, at: record.at, fetchMs: record.fetchMs))
            guard lane.endCall(), !lane.isAborted else { return .putBack() }
            return commit(output, attempt)
        } catch {
            return excuse(error, on: lane) ?? .deadLetter(.parse, "\(error)")
        }
    }

    @inline(never)
    private func stepCall(_ attempt: Attempt, on lane: isolated CrawlLane) -> StepCall {
        StepCall(
            module: attempt.module, node: attempt.page.nodeIndex, parses: attempt.decision == .parse,
            lane.parseContext(attempt.id, at: attempt.record.at, fetchMs: attempt.record.fetchMs),
            context.modules, lane.pipeline.output)
    }

    @inline(never)
    func commit(_ output: consuming NodeOutput, _ attempt: Attempt) -> Verdict {
        if attempt.page.fallsBackFor > 0, !attempt.hasStepSeenFailure { output = output.dispatchesAlone }
        for warning in output.takeWarnings() { attempt.gaps.add(warning) }
        if let failure = output.failure {
            attempt.next = failure.stored(in: attempt.entry.payload, of: context.modules[attempt.module])
        }
        attempt.output = output
        return .commit
    }

    /// Ends a call that threw. Returns nil if the module is to blame.
    @inline(never)
    private func excuse(_ error: any Error, on lane: isolated CrawlLane) -> Verdict? {
        // The error may be the module's reaction to its cancellation.
        guard lane.endCall(), !lane.isClosing else { return .putBack() }
        if error is CancellationError, context.coordinator.isRoomClosed { return .putBack() }
        return (error as? OutputFailure)?.verdict
    }
}

extension OutputFailure {
    var verdict: Verdict {
        switch self {
        case .file(let error): .failRun(.sink(error))
        case .index(let error): .failRun(.store(error))
        }
    }
}
