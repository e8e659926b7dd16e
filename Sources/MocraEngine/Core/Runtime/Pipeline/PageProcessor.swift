import MocraFastPath

/// The path of a leased page, from its fetch to its commit.
///
/// An async function's frame has space for the temporaries of everything that is inlined into it, and a lane
/// has over a thousand workers. The functions between the suspension points are therefore never inlined.
///
/// Isolation: the lane that owns it.
final class PageProcessor {
    private let context: RunContext
    private let store: LaneStore?
    private let pipeline: Pipeline
    private let queue: LaneQueue
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let pageFetcher: PageFetcher
    private let responses: ResponsePolicy
    private let steps: StepRunner
    private let failures: FailureHandler
    private let commitPath: any CommitPath
    private let settler: LeaseSettler

    init(
        _ parts: LaneParts, _ pageFetcher: PageFetcher, _ responses: ResponsePolicy, _ steps: StepRunner,
        _ failures: FailureHandler, _ commitPath: any CommitPath, _ settler: LeaseSettler
    ) {
        context = parts.context
        store = parts.store
        pipeline = parts.pipeline
        queue = parts.queue
        statistics = parts.statistics
        load = parts.load
        self.pageFetcher = pageFetcher
        self.responses = responses
        self.steps = steps
        self.failures = failures
        self.commitPath = commitPath
        self.settler = settler
    }

    /// Fetches a page, and passes its response to its step. The response is released before the commit,
    /// because receive buffers are few and a sink may be slow.
    ///
    /// - Parameter turn: When its module's rate limit lets it begin, which is soon. Nil for now.
    func crawl(_ attempt: Attempt, at turn: LoopInstant?) async -> Verdict {
        if turn != nil || context.modules[attempt.module].places != nil {
            guard await pageFetcher.enterModuleLimits(attempt, at: turn) else { return .putBack() }
        }
        if let verdict = await pipeline.prepare(attempt) {
            pageFetcher.leaveModuleLimits(attempt)
            return verdict
        }
        do throws(FetchError) {
            let response = try await pageFetcher.fetch(attempt)
            return await read(response, attempt)
        } catch {
            return await pageFetcher.failed(attempt, error)
        }
    }

    @inline(never)
    private func read(_ response: consuming Response, _ attempt: Attempt) async -> Verdict {
        var response = consume response
        if let verdict = await pipeline.run(pipeline.response, &response, attempt) {
            responses.intercepted(response, verdict, attempt)
            return verdict
        }
        responses.decide(response, attempt)
        if let verdict = await pipeline.run(pipeline.decision, &response, attempt) { return verdict }
        if let verdict = responses.apply(to: &response, attempt) { return verdict }
        switch attempt.decision {
        case .parse:
            response.expectsTree =
                context.modules[attempt.module].nodes[attempt.page.nodeIndex].traits.contains(.readsTree)
                || pipeline.modulesWithTrees.contains(attempt.module)
            if let verdict = await pipeline.run(pipeline.document, &response, attempt) { return verdict }
            // A stage may find that the document itself redirects.
            guard case .redirect = attempt.decision else { break }
            if let verdict = await pipeline.run(pipeline.redirect, &response, attempt) { return verdict }
        case .redirect:
            if let verdict = await pipeline.run(pipeline.redirect, &response, attempt) { return verdict }
            statistics.countResponse(attempt.record)
        default: break
        }
        do {
            return try await steps.parse(response, attempt)
        } catch {
            return await failures.moduleFailed(attempt, error)
        }
    }

    /// Passes a verdict through the last phase, commits the page if it is done, and ends its lease.
    func finish(_ attempt: Attempt, _ verdict: Verdict) async {
        guard !attempt.isSettled else { return }
        var heldBytes = chargeOutput(of: attempt)
        defer { load.admission.process.outputMemory?.add(-heldBytes) }
        var verdict = settler.review(
            attempt.writes.isEmpty ? verdict : await afterWrites(attempt, verdict), attempt)
        // The verdict phase may have added more.
        if !attempt.writes.isEmpty, case .commit = verdict {
            verdict = await afterWrites(attempt, verdict)
        }
        guard case .commit = verdict else {
            settler.settle(attempt, verdict)
            // The wait bounds the archive's queue. The archive repeats its failure for the next page.
            if !attempt.writes.isEmpty { _ = await failureOfWrites(attempt) }
            return
        }
        statistics.count(attempt.gaps)
        if let failure = await commitPath.commit(attempt) {
            return settler.settle(attempt, failure)
        }
        settler.settle(attempt, .commit)
        // The outbox counts the items from now on.
        load.admission.process.outputMemory?.add(-exchange(&heldBytes, with: 0))
        // The page is committed and its lease has ended, so slow sinks hold up only this worker.
        guard let outbox = store?.durable.outbox, !outbox.hasRoom else { return }
        load.admission.process.beginSinkWait()
        await outbox.waitForRoom()
        load.admission.process.endSinkWait(&queue.frontier.workingSet, at: .now())
    }

    /// Counts a page's items and its archive's copy of the body in the node's budget, and returns their size.
    @inline(never)
    private func chargeOutput(of attempt: Attempt) -> Int {
        guard let memory = load.admission.process.outputMemory else { return 0 }
        let bytes = attempt.output.items.lines.count + (attempt.writes.isEmpty ? 0 : attempt.record.bytes)
        memory.add(bytes)
        return bytes
    }

    @inline(never)
    private func afterWrites(_ attempt: Attempt, _ verdict: Verdict) async -> Verdict {
        // A host's backoff must begin at once, and the page will have another response.
        if case .retry(_, .target, _) = verdict { return verdict }
        return await failureOfWrites(attempt).map { .failRun(.sink($0)) } ?? verdict
    }

    @inline(never)
    private func failureOfWrites(_ attempt: Attempt) async -> SinkError? {
        let bytes = attempt.record.bytes
        load.admission.process.beginSinkWait(bytes: bytes)
        load.admission.process.writeWaits.began(at: .now())
        defer {
            let now = LoopInstant.now()
            load.admission.process.writeWaits.ended(at: now)
            load.admission.process.endSinkWait(bytes: bytes, &queue.frontier.workingSet, at: now)
        }
        for write in exchange(&attempt.writes, with: []) {
            if let error = await write() { return error }
        }
        return nil
    }
}
