import MocraFastPath

/// Calls a page's step under the module's deadline, and marks the page in case that crashes the process.
///
/// Isolation: the lane that owns it.
final class StepRunner {
    private let context: RunContext
    private let pipeline: Pipeline
    private let leases: LeasedPages
    private let statistics: LaneStatistics
    private let control: LaneControl
    private let calls: ModuleCalls

    init(_ parts: LaneParts) {
        context = parts.context
        pipeline = parts.pipeline
        leases = parts.leases
        statistics = parts.statistics
        control = parts.control
        calls = parts.calls
    }

    /// Passes a response to the step's `parse` or `handleStatus`. Throws the step's error if the module is
    /// to blame for it.
    @inline(never)
    func parse(_ response: consuming Response, _ attempt: Attempt) async throws -> Verdict {
        let call = stepCall(attempt)
        let turn = response.bodyBytes < ParserPool.bodyBytesMin ? nil : ParserTurn()
        let mark = await calls.mark(attempt.id)
        calls.deadlines.begin(.page(attempt, mark: mark, turn: turn))
        let begunAt = statistics.meter.parseStart()
        let endSpan = context.telemetry.tracer?.begin(.parse(leases.eventPage(attempt.id)))
        do {
            let output: NodeOutput
            if let turn {
                output = try await context.parserPool.run(response, turn, call)
            } else {
                output = try await call.run(response)
            }
            statistics.meter.parsed(module: call.module, node: call.node, since: begunAt)
            endSpan?(false)
            guard calls.end(), !control.isAborted else { return .putBack() }
            if call.parses { context.errorWatch.succeeded(module: call.module) }
            return commit(output, attempt)
        } catch {
            endSpan?(true)
            guard let verdict = excuse(error) else { throw error }
            return verdict
        }
    }

    /// Passes a page's final failure to the step's `handleFailure`.
    func handle(_ failure: FetchFailure, _ attempt: Attempt) async -> Verdict {
        // An external step gets back what it has made of the attempt.
        let page = context.modules[attempt.module].external == nil ? attempt.entry.payload : attempt.page
        let record = attempt.record
        let mark = await calls.mark(attempt.id)
        (attempt.hasStepSeenFailure, attempt.next) = (true, nil)
        calls.deadlines.begin(.page(attempt, mark: mark, turn: nil))
        do {
            let output = try await context.modules[page.moduleIndex].nodes[page.nodeIndex].handleFailure(
                failure, page.request, leases.parseContext(attempt.id, at: record.at, fetchMs: record.fetchMs)
            )
            guard calls.end(), !control.isAborted else { return .putBack() }
            return commit(output, attempt)
        } catch {
            return excuse(error) ?? .deadLetter(.parse, "\(error)")
        }
    }

    @inline(never)
    private func stepCall(_ attempt: Attempt) -> StepCall {
        var place = leases.parseContext(attempt.id, at: attempt.record.at, fetchMs: attempt.record.fetchMs)
        place.notes = attempt.notes
        return StepCall(
            module: attempt.module, node: attempt.page.nodeIndex, parses: attempt.decision == .parse, place,
            context.modules, pipeline.output)
    }

    @inline(never)
    func commit(_ output: consuming NodeOutput, _ attempt: Attempt) -> Verdict {
        if attempt.page.fallsBackFor > 0, !attempt.hasStepSeenFailure { output = output.dispatchesAlone }
        for warning in output.takeWarnings() { attempt.gaps.add(warning) }
        if let failure = output.failure {
            attempt.next = failure.stored(in: attempt.entry.payload, of: context.modules[attempt.module])
        }
        attempt.output = consume output
        return .commit
    }

    /// Ends a call that threw. Returns nil if the module is to blame.
    @inline(never)
    private func excuse(_ error: any Error) -> Verdict? {
        // The error may be the module's reaction to its cancellation.
        guard calls.end(), !control.isClosing else { return .putBack() }
        if error is CancellationError, context.coordinator.isRoomClosed { return .putBack() }
        return (error as? OutputFailure)?.verdict
    }
}

extension OutputFailure {
    package var verdict: Verdict {
        switch self {
        case .file(let error): .failRun(.sink(error))
        case .index(let error): .failRun(.store(error))
        }
    }
}
