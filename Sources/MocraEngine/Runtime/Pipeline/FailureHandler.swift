import MocraFastPath

/// Retries, filters or dead-letters the leased pages whose fetch or step has failed.
struct FailureHandler: Sendable {
    let context: RunContext

    // MARK: Fetches

    /// Applies the retry policy to a failed fetch.
    @inline(never)
    func fetchFailed(
        _ id: RequestID, _ failure: FetchFailure, _ record: FetchRecord, on lane: isolated CrawlLane
    ) async {
        // The run is being aborted, and the page stays queued as if it had not begun.
        if failure.kind == .cancelled { return lane.frontier.putBack(id) }
        let (now, progress, random) = (LoopInstant.now(), lane.attempts(id), lane.random.next())
        let verdict = lane.classifier.failed(failure, progress, random: random, at: now)
        if verdict.isAlert { lane.alert(lane.frontier.entry(id).url, failure.kind, failure.message) }
        switch verdict.step {
        case .retry(let afterMs, let blocksHost):
            retry(id, record, at: now, afterMs: afterMs, blocksHost: blocksHost, on: lane)
        case .retryLocally(let afterMs):
            retry(id, record, at: now, afterMs: afterMs, after: .machine, on: lane)
        case .fail(_, let isDeadLetter)
        where lane.keepsDeadLetter(id) && (isDeadLetter || lane.isRefetchForInputs(id)):
            deadLetter(id, record, on: lane)
        case .fail, .skip, .parse, .status, .redirect:
            await passToStep(id, failure, record, on: lane)
        }
        lane.pump()
    }

    /// Ends a page without a fetch, because its host or its robots.txt failed. If nothing was tried for it,
    /// it becomes a dead letter, so that it can be requeued.
    @inline(never)
    func giveUp(_ id: RequestID, _ failure: FetchFailure, wasTried: Bool, on lane: isolated CrawlLane) async {
        if lane.frontier.entry(id).payload.request.has(.unfetched) { return await endUnfetched(id, on: lane) }
        let record = FetchRecord(failure, fetchMs: 0, at: .now())
        let (isLost, progress) = (failure.kind != .blocked && !wasTried, lane.attempts(id))
        let isLetter =
            isLost || lane.isRefetchForInputs(id) || lane.classifier.isDeadLetter(failure, progress)
        guard lane.keepsDeadLetter(id), isLetter else {
            return await passToStep(id, failure, record, on: lane)
        }
        deadLetter(id, record, on: lane)
        lane.pump()
    }

    /// Ends an invalid input of a list with its row, or starts a failed one again from its own URL.
    @inline(never)
    func endUnfetched(_ id: RequestID, on lane: isolated CrawlLane) async {
        let page = lane.frontier.entry(id).payload
        var failure = FetchFailure(
            kind: .config, message: "the module no longer takes the URL", isRetryable: false)
        if let input = ListInput(page.request) {
            if !input.isValid {
                (failure.kind, failure.message) = (.scope, input.problem)
                lane.statistics.warn(.invalidInput(input))
            } else if let next = ListInputs.restart(input, of: page, context.modules[page.moduleIndex]) {
                return await continueInput(id, with: next, FetchRecord(at: .now()), on: lane)
            }
        }
        await callStep(id, failure, FetchRecord(failure, fetchMs: 0, at: .now()), on: lane)
    }

    private func continueInput(
        _ id: RequestID, with next: PendingRequest, _ record: FetchRecord, on lane: isolated CrawlLane
    ) async {
        await lane.pages.deliver(ParsedPage(id, NodeOutput(), record, redirect: next), on: lane)
        lane.pump()
    }

    /// Ends a page that has no response, with whatever its step makes of the failure.
    private func passToStep(
        _ id: RequestID, _ failure: FetchFailure, _ record: FetchRecord, on lane: isolated CrawlLane
    ) async {
        if failure.kind == .blocked, lane.stepRules(id)?.reach.carriesWork != true {
            return skip(id, .blocked, on: lane)
        }
        let pending = lane.frontier.entry(id).payload
        if let next = ListInputs.fallback(for: pending, after: failure) {
            return await continueInput(id, with: next, record, on: lane)
        }
        count(id, failure.kind, failure.message, isNoted: pending.isStart, on: lane)
        await callStep(id, failure, record, on: lane)
    }

    private func callStep(
        _ id: RequestID, _ failure: FetchFailure, _ record: FetchRecord, on lane: isolated CrawlLane
    ) async {
        let pending = lane.frontier.entry(id).payload
        let node = context.modules[pending.moduleIndex].nodes[pending.nodeIndex]
        let slot = await lane.mark(id)
        lane.deadlines.begin(.failure(id, record, mark: slot))
        do {
            let output = try await node.handleFailure(
                failure, pending.request, lane.parseContext(id, at: record.at, fetchMs: record.fetchMs))
            guard lane.endCall() else { return }
            if lane.isAborted { return lane.frontier.putBack(id) }
            await lane.pages.deliver(ParsedPage(id, output, record), on: lane)
        } catch {
            guard lane.endCall() else { return }
            if lane.isClosing { return lane.frontier.putBack(id) }
            if let failure = error as? OutputFailure { return outputFailed(id, failure, on: lane) }
            bury(id, .parse, "\(error)", record, on: lane)
        }
        lane.pump()
    }

    // MARK: Modules

    /// A step threw. The page is fetched once more, and then given up.
    @inline(never)
    func moduleFailed(_ id: RequestID, _ error: any Error, _ record: FetchRecord, on lane: isolated CrawlLane)
        async
    {
        let pending = lane.frontier.entry(id).payload
        lane.statistics.countModuleError(
            .parse, context.modules[pending.moduleIndex], node: pending.nodeIndex)
        if context.archive != nil, await !lane.pages.isArchived(id, on: lane) { return }
        let decision = decideOnModule(id, .parse, at: .now(), on: lane)
        let failure = FetchFailure(kind: .parse, message: "\(error)", isRetryable: false)
        let record = FetchRecord(failure, of: record)
        if decision.alert, decision.step != .end(.deadLetter) {
            lane.alert(lane.frontier.entry(id).url, .parse, failure.message)
        }
        switch decision.step {
        case .retry(let afterMs, _): retry(id, record, at: .now(), afterMs: afterMs, after: .module, on: lane)
        case .end(.item) where !lane.isRefetchForInputs(id): await passToStep(id, failure, record, on: lane)
        case .end, .wait: stepFailed(id, .parse, "\(error)", record, on: lane)
        }
    }

    private func decideOnModule(
        _ id: RequestID, _ kind: ErrorKind, at now: LoopInstant, on lane: isolated CrawlLane
    ) -> ErrorPolicy.Decision {
        let (entry, random) = (lane.frontier.entry(id), lane.random.next())
        var facts = FailureFacts(kind)
        facts.phase = .parse
        facts.host = String(entry.url.host)
        facts.retriesSoFar = entry.moduleRetries
        facts.requestLimit = entry.payload.request.maxRetries
        return lane.classifier.errors.failed(facts, random: random, at: now)
    }

    /// Retries or fails the work of a module call that has missed its deadline.
    func callExpired(_ call: ModuleCall, on lane: isolated CrawlLane) {
        let timeout = HumanText.duration(ms: context.limits.moduleTimeoutMs)
        let message =
            "it did not return within \(timeout): limit what it waits for, or raise crawler.module_locker_ttl"
        switch call {
        case .input(let input, _):
            if lane.isClosing { return }
            lane.generator.inputFailed(input, .hang, message, on: lane)
        case .login(let id): lane.logins.loginFailed(id, message, on: lane)
        case .failure(let id, let record, _):
            if lane.isClosing { return lane.frontier.putBack(id) }
            bury(id, .hang, message, record, on: lane)
        case .page(let id, let record, _, _):
            if lane.isClosing { return lane.frontier.putBack(id) }
            let now = LoopInstant.now()
            let decision = decideOnModule(id, .hang, at: now, on: lane)
            guard case .retry(let afterMs, _) = decision.step else {
                return stepFailed(id, .hang, message, record, on: lane)
            }
            if decision.alert { lane.alert(lane.frontier.entry(id).url, .hang, message) }
            let failure = FetchFailure(kind: .hang, message: message, isRetryable: false)
            retry(id, FetchRecord(failure, of: record), at: now, afterMs: afterMs, after: .module, on: lane)
        }
    }

    // MARK: Outcomes

    /// Queues a page for another attempt.
    func retry(
        _ id: RequestID, _ record: FetchRecord, at now: LoopInstant, afterMs: Int, blocksHost: Bool = false,
        after cause: RetryCause = .target, on lane: isolated CrawlLane
    ) {
        let url = lane.frontier.entry(id).url
        if cause != .machine { lane.statistics.counters.retries += 1 }
        if let kind = record.error { lane.statistics.trouble = "\(url.host): \(kind.rawValue)" }
        if blocksHost { lane.hold(url, forMs: afterMs, from: now) }
        lane.commitPath.recordRetry(id, record, afterMs: afterMs, cause: cause, on: lane)
        lane.frontier.retry(id, notBefore: now.advanced(byMs: afterMs), after: cause)
        let pending = lane.frontier.entry(id).payload
        let module = context.modules[pending.moduleIndex].name
        lane.statistics.meter.count(.retry(module: module, cause == .module ? .parse : .fetch, record.error))
        guard context.errorWatch.isHeld(pending.moduleIndex) else { return }
        lane.frontier.leave(id)
        lane.setAside(pending)
    }

    /// Ends a page that must not be fetched.
    func skip(_ id: RequestID, _ reason: SkipReason, on lane: isolated CrawlLane) {
        let entry = lane.frontier.entry(id)
        if reason == .robots, entry.payload.request.has(.loginProbe), LoginForm.isLoginURL(entry.url) {
            context.sessions.loginWatch.sawForm(at: entry.url, passwordName: nil, isLogin: true)
            return loggedOut(id, FetchRecord(at: .now()), on: lane)
        }
        if entry.payload.request.has(.nextPage), reason != .budget {
            lane.statistics.warn(.nextPageFailed(entry.url, reason: reason.explanation))
        } else if entry.payload.request.has([.urgent, .uncached]), reason != .budget {
            lane.statistics.warn(.redirectRefused(entry.url, reason: reason.explanation))
        }
        if entry.payload.isStart { lane.statistics.note(seed: entry.url, skipped: reason) }
        if reason == .trap { lane.statistics.warn(.trap(entry.url, isPersistent: lane.policy.isResumable)) }
        if lane.isRefetchForInputs(id) {
            let failure = FetchFailure(kind: .generate, message: reason.explanation, isRetryable: false)
            return deadLetter(id, FetchRecord(failure, fetchMs: 0, at: .now()), on: lane)
        }
        lane.commitPath.filter(id, reason, on: lane)
    }

    /// A refusal as a failure, for a step that would otherwise lose an item with it.
    func failure(for reason: SkipReason, of id: RequestID, on lane: isolated CrawlLane) -> FetchFailure? {
        guard lane.stepRules(id)?.reach.carriesWork == true else { return nil }
        return FetchFailure(
            kind: ErrorKind(rawValue: reason.rawValue) ?? .scope, message: reason.explanation,
            isRetryable: reason == .robots && lane.lacksRobots(id))
    }

    /// Dead-letters a page with the error of its record. The commit policy must keep dead letters.
    func deadLetter(_ id: RequestID, _ record: FetchRecord, on lane: isolated CrawlLane) {
        guard lane.policy.keepsDeadLetters, let kind = record.error else {
            preconditionFailure("a dead letter without a place or an error")
        }
        count(id, kind, record.message, isNoted: lane.frontier.entry(id).payload.isStart, on: lane)
        review(id, record, isRecorded: true, on: lane)
        lane.commitPath.fail(id, kind, record, on: lane)
    }

    /// Fails a page that its step could not handle.
    func stepFailed(
        _ id: RequestID, _ kind: ErrorKind, _ reason: String, _ record: FetchRecord,
        on lane: isolated CrawlLane
    ) {
        guard lane.isListInput(id) else { return bury(id, kind, reason, record, on: lane) }
        guard !lane.isStopping else { return lane.frontier.putBack(id) }
        lane.failedInputs.append((id, FetchFailure(kind: kind, message: reason, isRetryable: false)))
        lane.pump()
    }

    /// Fails a page with an error that names its module and step.
    private func bury(
        _ id: RequestID, _ kind: ErrorKind, _ reason: String, _ record: FetchRecord,
        on lane: isolated CrawlLane
    ) {
        let pending = lane.frontier.entry(id).payload
        let module = context.modules[pending.moduleIndex]
        var record = record
        record.error = kind
        record.message =
            "module \"\(module.name)\", step \"\(module.nodes[pending.nodeIndex].key)\": \(reason)"
        count(id, kind, record.message, isNoted: true, on: lane)
        lane.commitPath.fail(id, kind, record, on: lane)
    }

    /// Ends a page that the site sent to its login form. A persistent run keeps it as a dead letter.
    func loggedOut(_ id: RequestID, _ record: FetchRecord, on lane: isolated CrawlLane) {
        let page = lane.frontier.entry(id).payload
        var record = record
        (record.error, record.message) = (.http4xx, "the site sent the page to its login form")
        let url = page.redirectChain.first ?? page.request.url
        lane.statistics.warn(.loginExpired(url, isPersistent: lane.policy.keepsDeadLetters))
        context.telemetry.events.tell(.failure(lane.eventPage(id), .http4xx, message: record.message))
        lane.statistics.count(.http4xx)
        lane.commitPath.fail(id, .http4xx, record, on: lane)
        lane.pump()
    }

    /// Leaves the page queued, and ends the run.
    func outputFailed(_ id: RequestID, _ failure: OutputFailure, on lane: isolated CrawlLane) {
        lane.frontier.putBack(id)
        switch failure {
        case .file(let error): context.coordinator.end(.failed(.sink(error)))
        case .index(let error): context.coordinator.end(.failed(.store(error)))
        }
    }

    /// Adds a warning if the page's failure leaves the result incomplete.
    ///
    /// - Parameter isRecorded: Whether an item or a dead letter shows the failure.
    @inline(never)
    func review(_ id: RequestID, _ record: FetchRecord, isRecorded: Bool, on lane: isolated CrawlLane) {
        guard record.error != nil,
            let warning = lane.reviewer.warning(
                for: lane.frontier.entry(id).payload, record, isRecorded: isRecorded)
        else { return }
        lane.statistics.warn(warning)
    }

    /// Reports a page's final failure, and counts it towards the error limits.
    private func count(
        _ id: RequestID, _ kind: ErrorKind, _ message: String, isNoted: Bool, on lane: isolated CrawlLane
    ) {
        let pending = lane.frontier.entry(id).payload
        context.telemetry.events.tell(.failure(lane.eventPage(id), kind, message: message))
        lane.statistics.count(kind)
        lane.checkErrorLimits(kind, module: pending.moduleIndex)
        if isNoted { lane.alert(pending.request.url, kind, message) }
    }
}
