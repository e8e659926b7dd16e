import MocraFastPath

/// The path of a leased page, from its fetch to its commit.
///
/// An async function's frame has space for the temporaries of everything that is inlined into it, and a lane
/// has over a thousand workers. The functions between the suspension points are therefore never inlined.
struct PageProcessor: Sendable {
    let context: RunContext

    private var fetcher: PageFetcher { PageFetcher(context: context) }
    private var policy: ResponsePolicy { ResponsePolicy(context: context) }
    private var steps: StepRunner { StepRunner(context: context) }

    /// Fetches a page, and passes its response to its step. The response is released before the commit,
    /// because receive buffers are few and a sink may be slow.
    ///
    /// - Parameter turn: When its module's rate limit lets it begin, which is soon. Nil for now.
    func crawl(_ attempt: Attempt, at turn: LoopInstant?, on lane: isolated CrawlLane) async -> Verdict {
        guard await fetcher.enterModuleLimits(attempt, at: turn, on: lane) else { return .putBack() }
        if let verdict = await lane.pipeline.prepare(attempt) {
            fetcher.leaveModuleLimits(attempt)
            return verdict
        }
        do throws(FetchError) {
            let response = try await fetcher.fetch(attempt, on: lane)
            return await read(response, attempt, on: lane)
        } catch {
            return await fetcher.failed(attempt, error, on: lane)
        }
    }

    @inline(never)
    private func read(_ response: consuming Response, _ attempt: Attempt, on lane: isolated CrawlLane) async
        -> Verdict
    {
        let stages = lane.pipeline
        var response = consume response
        if let verdict = await stages.run(stages.response, &response, attempt) {
            policy.intercepted(response, verdict, attempt, on: lane)
            return verdict
        }
        policy.decide(response, attempt, on: lane)
        if let verdict = await stages.run(stages.decision, &response, attempt) { return verdict }
        if let verdict = policy.apply(to: &response, attempt, on: lane) { return verdict }
        switch attempt.decision {
        case .parse:
            response.expectsTree = context.modules[attempt.module].nodes[attempt.page.nodeIndex].readsTree
            if let verdict = await stages.run(stages.document, &response, attempt) { return verdict }
            // A stage may find that the document itself redirects.
            guard case .redirect = attempt.decision else { break }
            if let verdict = await stages.run(stages.redirect, &response, attempt) { return verdict }
        case .redirect:
            if let verdict = await stages.run(stages.redirect, &response, attempt) { return verdict }
            lane.countResponse(attempt.record)
        default: break
        }
        return await steps.parse(response, attempt, on: lane)
    }

    /// Passes a verdict through the last phase, commits the page if it is done, and ends its lease.
    func finish(_ attempt: Attempt, _ verdict: Verdict, on lane: isolated CrawlLane) async {
        guard !attempt.isSettled else { return }
        var verdict = lane.review(
            attempt.writes.isEmpty ? verdict : await afterWrites(attempt, verdict, on: lane), attempt)
        // The verdict phase may have added more.
        if !attempt.writes.isEmpty, case .commit = verdict {
            verdict = await afterWrites(attempt, verdict, on: lane)
        }
        guard case .commit = verdict else {
            lane.settle(attempt, verdict)
            // The wait bounds the archive's queue. The archive repeats its failure for the next page.
            if !attempt.writes.isEmpty { _ = await failureOfWrites(attempt, on: lane) }
            return
        }
        lane.statistics.count(attempt.gaps)
        if let failure = await lane.commitPath.commit(attempt, on: lane) {
            return lane.settle(attempt, failure)
        }
        lane.settle(attempt, .commit)
        // The page is committed and its lease has ended, so slow sinks hold up only this worker.
        guard let outbox = lane.store?.durable.outbox, !outbox.hasRoom else { return }
        lane.admission.process.beginSinkWait()
        await outbox.waitForRoom()
        lane.admission.process.endSinkWait(&lane.frontier.workingSet, at: .now())
    }

    @inline(never)
    private func afterWrites(_ attempt: Attempt, _ verdict: Verdict, on lane: isolated CrawlLane) async
        -> Verdict
    {
        // A host's backoff must begin at once, and the page will have another response.
        if case .retry(_, .target, _) = verdict { return verdict }
        return await failureOfWrites(attempt, on: lane).map { .failRun(.sink($0)) } ?? verdict
    }

    @inline(never)
    private func failureOfWrites(_ attempt: Attempt, on lane: isolated CrawlLane) async -> SinkError? {
        let bytes = attempt.record.bytes
        lane.admission.process.beginSinkWait(bytes: bytes)
        defer { lane.admission.process.endSinkWait(bytes: bytes, &lane.frontier.workingSet, at: .now()) }
        for write in exchange(&attempt.writes, with: []) {
            if let error = await write() { return error }
        }
        return nil
    }
}
