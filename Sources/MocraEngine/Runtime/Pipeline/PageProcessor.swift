import MocraFastPath

/// Takes a leased page through its fetch, classification and parse, and hands the result to the commit path.
/// `FailureHandler` takes over where one of these fails.
///
/// An async function's frame has space for the temporaries of everything that is inlined into it, and a lane
/// has over a thousand workers. The steps between the suspension points are therefore never inlined.
///
/// Isolation: the lane that owns it.
final class PageProcessor {
    /// One attempt at a page.
    private final class Attempt {
        let id: RequestID
        /// With the session that it uses.
        let pending: PendingRequest
        let start: Start
        var request: FetchRequest
        var record: FetchRecord = FetchRecord(at: WallClockInstant(milliseconds: 0))
        var sign: SessionInspector.Sign = .none
        /// The request that takes the page's place.
        var redirect: PendingRequest?

        /// Whether the run's own client sends it, over the resolver and the proxies that the run has.
        var usesOwnPath: Bool { pending.request.downloader == nil && request.proxy == .asConfigured }

        init(_ id: RequestID, _ pending: PendingRequest, _ start: Start, _ request: FetchRequest) {
            (self.id, self.pending, self.start, self.request) = (id, pending, start, request)
        }
    }

    private struct Start {
        var at: LoopInstant
        var login: LoginHandler.Turn?
    }

    /// What becomes of a response.
    private enum Outcome {
        /// The page was queued again or has failed.
        case handled
        /// It is done, although its step must not see it.
        case skipsStep
        case classified(ResponseClassifier.Step)
    }

    /// The function of its step that gets a response.
    private enum Work {
        case parse
        case handleStatus
    }

    /// Many rate limits count the requests of one second.
    private static let rateLimitMs: (hostPause: Int, backoffMax: Int) = (1_000, 3_000)

    private let context: RunContext
    private let archiver: PageArchiver?
    private var filters = FilterWatch()

    init(_ context: RunContext, policy: CommitPolicy) {
        self.context = context
        archiver = PageArchiver(context, keepsDeadLetters: policy.keepsDeadLetters)
    }

    /// Fetches a leased page and acts on its response.
    ///
    /// - Parameter turn: When its module's rate limit lets it begin, which is soon. Nil for now.
    func crawl(_ id: RequestID, at turn: LoopInstant?, on lane: isolated CrawlLane) async {
        guard let start = await waitForStart(id, at: turn, on: lane) else { return }
        let attempt = begin(id, start, on: lane)
        // The response is released before the commit, because receive buffers are few and a sink may be slow.
        if let parsed = await fetchAndParse(attempt, on: lane) { await deliver(consume parsed, on: lane) }
        lane.pump()
    }

    private func fetchAndParse(_ attempt: Attempt, on lane: isolated CrawlLane) async -> ParsedPage? {
        guard var response = await fetch(attempt, on: lane) else { return nil }
        switch inspect(response, attempt, on: lane) {
        case .handled: return nil
        case .skipsStep: return finished(attempt, NodeOutput())
        case .classified(let step):
            if archiver?.endsWithoutModule(step) == true, await !isArchived(attempt.id, on: lane) {
                return nil
            }
            meter(response, of: attempt.id, step, on: lane)
            if case .parse = step {
                lane.statistics.trouble = nil
                if context.rendering.isExpected || response.request.render != nil,
                    await !render(&response, attempt, on: lane)
                {
                    return nil
                }
            }
            guard let work = apply(step, to: &response, attempt, on: lane) else { return nil }
            return await parse(response, work, attempt, on: lane)
        }
    }

    // MARK: Fetching

    /// Waits for the module's rate limit, concurrency limit and login. Nil if the worker has lost the page.
    private func waitForStart(_ id: RequestID, at turn: LoopInstant?, on lane: isolated CrawlLane) async
        -> Start?
    {
        guard var start = lane.frontier.entry(id).startedAt.map({ Start(at: $0) }) else {
            preconditionFailure("a page without a start is fetched")
        }
        if let turn, turn > start.at {
            // A cancelled task does not sleep, and its fetch fails.
            try? await Task.sleep(for: .nanoseconds(turn.nanoseconds - start.at.nanoseconds))
            start.at = .now()
        }
        let page = lane.frontier.entry(id).subject
        let places = context.modules[page.payload.moduleIndex].places
        if let places {
            guard await takeSlot(in: places, for: id, on: lane) else { return nil }
            start.at = .now()
        }
        guard needsLogin(page) else { return start }
        guard let login = await lane.logins.signedIn(id, on: lane) else {
            places?.leave()
            return nil
        }
        return Start(at: .now(), login: login)
    }

    @inline(never)
    private func needsLogin(_ page: RequestSubject<PendingRequest>) -> Bool {
        context.sessions.loginWatch.isWatched[page.payload.moduleIndex]
            && context.sessions.login(for: page.payload) != nil && !page.payload.request.has(.login)
    }

    @inline(never)
    private func begin(_ id: RequestID, _ start: Start, on lane: isolated CrawlLane) -> Attempt {
        let pending = lane.sessions.requestToSend(id, on: lane)
        let module = pending.moduleIndex
        context.telemetry.events.tell(.request(lane.eventPage(id)))
        lane.statistics.counters.requests += 1
        if lane.frontier.entry(id).starts == 1 { lane.statistics.meter.began(module: module) }
        lane.statistics.inFlight += 1
        let request = lane.requestBuilder.request(for: pending, isPaced: lane.frontier.isPaced(id))
        let attempt = Attempt(id, pending, start, request)
        context.modules[module].middleware?.send(
            &attempt.request, context.modules[module].nodes[pending.nodeIndex].key)
        return attempt
    }

    /// Nil after a failure, which has been dealt with.
    @inline(never)
    private func fetch(_ attempt: Attempt, on lane: isolated CrawlLane) async -> Response? {
        let id = attempt.id
        // A named downloader is the author's code, which may end the process.
        let slot = attempt.pending.request.downloader == nil ? nil : await lane.mark(id)
        let download: Download
        do throws(FetchError) {
            defer {
                context.modules[attempt.pending.moduleIndex].places?.leave()
                if let slot { lane.commitPath.clearMark(slot) }
            }
            if attempt.usesOwnPath {
                try lane.reachability.checkAddress(
                    of: attempt.request.url, host: lane.frontier.entry(id).host, on: lane)
            }
            download = try await lane.fetcher.fetchPage(
                attempt.request, for: attempt.pending, saver: bodySaver(id, on: lane),
                requested: departure(of: id, on: lane), on: lane)
        } catch {
            await fetchFailed(attempt, error, on: lane)
            return nil
        }
        return fetched(download, attempt, on: lane)
    }

    /// Frees the host's slot and accounts for a download.
    @inline(never)
    private func fetched(_ download: consuming Download, _ attempt: Attempt, on lane: isolated CrawlLane)
        -> Response
    {
        let (id, now, timing) = (attempt.id, LoopInstant.now(), download.timing)
        let (host, module) = (lane.frontier.entry(id).host, attempt.pending.moduleIndex)
        lane.statistics.inFlight -= 1
        if attempt.usesOwnPath {
            lane.reachability.responded(
                download, attempt.request.url, host: host, module: module, startedAt: attempt.start.at,
                at: now, on: lane)
        }
        let penaltyMs = lane.frontier.hosts[host].politeness.penaltyMs
        if download.origin == .cache {
            lane.frontier.spared(id)
        } else {
            lane.frontier.fetchEnded(
                id, sentAt: timing.requestLeft(before: now), HostReport(download, at: now))
        }
        notePenalty(host, before: penaltyMs, on: lane)
        // Behind proxies all hosts would seem to be at one address.
        if context.fetchRouter.proxies(of: module) == nil {
            lane.frontier.found(host, at: download.remoteAddress)
        }
        if !context.coordinator.takeBytes(download.wireBytes) { lane.stopRun(.maxBytes) }
        lane.pump()
        var fetchMs = attempt.start.at.milliseconds(to: now)
        // The wait for another run at the same host is not the host's time.
        if context.politeness.sharedHosts != nil, timing.totalUs > 0 {
            fetchMs = min(fetchMs, (timing.totalUs + 500) / 1_000)
        }
        lane.statistics.hostTimings.record(host, fetchMs: fetchMs, at: now)
        lane.statistics.meter.fetched(timing)
        return Response(
            download, pending: attempt.pending, depth: lane.frontier.entry(id).depth, fetchMs: fetchMs,
            fetchedAt: .now(), robotsPolicy: context.politeness.pageRobots[module])
    }

    @inline(never)
    private func fetchFailed(_ attempt: Attempt, _ error: FetchError, on lane: isolated CrawlLane) async {
        let (id, pending, failure) = (attempt.id, attempt.pending, FetchFailure(error))
        _ = lane.logins.releaseSession(pending.request, module: pending.moduleIndex, status: nil, on: lane)
        lane.statistics.inFlight -= 1
        let now = LoopInstant.now()
        let host = lane.frontier.entry(id).host
        if failure.kind == .dns { lane.statistics.meter.count(.lookupFailure) }
        // A request with effects may have arrived, so only its retry policy may send it again.
        let mayRepeat =
            pending.request.isSafe || failure.isConnectFailure
            || [.dns, .proxy, .internal].contains(failure.kind)
        if attempt.usesOwnPath, mayRepeat,
            await lane.reachability.isOurFault(
                error, attempt.request.url, host: host, module: pending.moduleIndex,
                startedAt: attempt.start.at, on: lane)
        {
            lane.frontier.fetchEnded(id, sentAt: now)
            return lane.frontier.putBack(id, until: Reachability.retryTime())
        }
        let penaltyMs = lane.frontier.hosts[host].politeness.penaltyMs
        // The request may have left at any time, so the delay counts from now.
        lane.frontier.fetchEnded(id, sentAt: now, HostReport(failure, at: now))
        notePenalty(host, before: penaltyMs, on: lane)
        lane.pump()
        let record = FetchRecord(failure, fetchMs: attempt.start.at.milliseconds(to: now), at: .now())
        await lane.failures.fetchFailed(id, failure, record, on: lane)
    }

    /// Waits until the page is within its module's concurrency limit. Returns false, with the page queued
    /// again, if the run stopped meanwhile.
    @inline(never)
    private func takeSlot(in places: ModulePlaces, for id: RequestID, on lane: isolated CrawlLane) async
        -> Bool
    {
        if await places.take() {
            guard lane.dismissesWaitingPages else { return true }
            places.leave()
        }
        lane.putBackUnfetched(id)
        return false
    }

    /// Tells the frontier when the page's request has left. Nil for a host without a delay.
    @inline(never)
    private func departure(of id: RequestID, on lane: isolated CrawlLane) -> (@Sendable () -> Void)? {
        guard lane.frontier.isPaced(id) else { return nil }
        return { [weak lane] in
            lane?.assumeIsolated { lane in
                lane.frontier.requestLeft(id, at: .now())
                lane.pump()
            }
        }
    }

    /// Nil if the page's step saves no files.
    @inline(never)
    private func bodySaver(_ id: RequestID, on lane: isolated CrawlLane) -> BodySaver? {
        guard let rules = lane.stepRules(id), let saving = rules.saving(for: context.account),
            rules.savesBeyondScope || lane.isInScope(id)
        else { return nil }
        let coordinator = context.coordinator
        return BodySaver(
            saving, keepsBodies: rules.readsSavedBodies || context.archive != nil, context.limits.fetch,
            fileBytesMax: context.plan.configuration.download.maxFileSizeBytes,
            isOvertime: { coordinator.stopCause == .maxTime }, fail: { coordinator.end(.failed(.sink($0))) })
    }

    /// Records a host's adaptive delay if it has grown from `penaltyMs`, or has returned to zero.
    private func notePenalty(_ host: Int, before penaltyMs: Int, on lane: isolated CrawlLane) {
        let currentMs = lane.frontier.hosts[host].politeness.penaltyMs
        guard currentMs > penaltyMs || currentMs == 0 && penaltyMs > 0 else { return }
        let name = lane.frontier.hosts[host].name
        lane.commitPath.updateHost(name, &lane.frontier) { $0.penaltyMs = currentMs }
    }

    // MARK: Classifying

    /// Looks at a response's cookies, session and status.
    @inline(never)
    private func inspect(_ response: borrowing Response, _ attempt: Attempt, on lane: isolated CrawlLane)
        -> Outcome
    {
        let (id, now) = (attempt.id, LoopInstant.now())
        var record = FetchRecord(response)
        record.cookies = context.sessions.takeCookies(response, module: attempt.pending.moduleIndex)
        attempt.record = record
        context.telemetry.events.tell(
            .response(
                lane.eventPage(id), status: record.status, bytes: record.bytes, fetchMs: record.fetchMs))
        let sign = lane.sessions.sign(of: id, response, on: lane)
        attempt.sign = sign
        if let outcome = endWithoutStep(attempt, on: lane) { return outcome }
        let access = lane.logins.checkAccess(
            id, record, response, login: attempt.start.login, isLoggedOut: sign.isLoggedOut, at: now, on: lane
        )
        if access == .handled { return .handled }
        let step = classify(response, of: id, record, access, at: now, on: lane)
        archiver?.add(response, of: id, lane.frontier.entry(id), step)
        return .classified(step)
    }

    /// Returns false if the page has ended or was queued again.
    @inline(never)
    private func render(_ response: inout Response, _ attempt: Attempt, on lane: isolated CrawlLane) async
        -> Bool
    {
        await lane.renderer.render(attempt.id, &response, sent: attempt.request, &attempt.record, on: lane)
    }

    /// Acts on a response's classification. Returns nil if its step does not get it.
    @inline(never)
    private func apply(
        _ step: ResponseClassifier.Step, to response: inout Response, _ attempt: Attempt,
        on lane: isolated CrawlLane
    ) -> Work? {
        let id = attempt.id
        switch step {
        case .parse:
            // A page that is fetched again for its module's sake was counted.
            if lane.frontier.entry(id).moduleRetries == 0 { lane.countResponse(attempt.record) }
            lane.showTrapGuard(id, response)
            if let warning = filters.read(response) { lane.statistics.warn(warning) }
            return .parse
        case .status(isDeadLetter: true) where lane.keepsDeadLetter(id):
            attempt.record.message = "the server returned status \(response.status)"
            lane.failures.deadLetter(id, attempt.record, on: lane)
        case .status:
            lane.countResponse(attempt.record)
            if response.parent == nil, response.status >= 400 {
                lane.alert(response.url, nil, "the server returned status \(response.status)")
            }
            return .handleStatus
        case .redirect(let target):
            attempt.redirect = lane.sessions.redirect(id, response, to: target, attempt.sign, on: lane)
            if attempt.redirect != nil {
                lane.countResponse(attempt.record)
                return .handleStatus
            }
            lane.sessions.repeatAlone(id, attempt.record, on: lane)
        case .fail(let failure, let isDeadLetter):
            lane.statistics.warn(.tooManyRedirects(response.url, limit: lane.classifier.maxRedirects))
            let failed = FetchRecord(failure, of: attempt.record)
            if isDeadLetter, lane.keepsDeadLetter(id) {
                lane.failures.deadLetter(id, failed, on: lane)
                return nil
            }
            lane.countResponse(attempt.record)
            lane.statistics.count(failure.kind)
            if response.parent == nil { lane.alert(response.url, failure.kind, failure.message) }
            (response.failure, attempt.record) = (failure, failed)
            return .handleStatus
        case .retry(let afterMs, let blocksHost):
            lane.failures.retry(
                id, attempt.record, at: .now(), afterMs: afterMs, blocksHost: blocksHost, on: lane)
        case .retryLocally(let afterMs):
            lane.failures.retry(id, attempt.record, at: .now(), afterMs: afterMs, after: .machine, on: lane)
        case .skip(let reason): lane.failures.skip(id, reason, on: lane)
        }
        return nil
    }

    /// The retry policy's decision, unless the page's login, its inputs or its host call for another.
    private func classify(
        _ response: borrowing Response, of id: RequestID, _ record: FetchRecord,
        _ access: LoginHandler.Access, at now: LoopInstant, on lane: isolated CrawlLane
    ) -> ResponseClassifier.Step {
        let retryAfterMs = RetryAfter.waitMs(status: response.status, response.header("retry-after"))
        // The host asked for the pause, whether or not this URL is retried.
        if let retryAfterMs { lane.hold(response.url, forMs: retryAfterMs, from: now) }
        let (progress, random) = (lane.attempts(id), lane.random.next())
        let verdict = lane.classifier.answered(
            response.status, redirectTarget: response.redirectTarget, retryAfterMs: retryAfterMs, progress,
            random: random, at: now)
        var step = verdict.step
        let mustKeep = lane.isRefetchForInputs(id)
        switch step {
        case .status where mustKeep && record.error != nil: step = .status(isDeadLetter: true)
        case .status where access == .undecided && lane.policy.keepsDeadLetters:
            step = .status(isDeadLetter: true)
        case .fail(let failure, _) where mustKeep: step = .fail(failure, isDeadLetter: true)
        case .retry(let afterMs, blocksHost: true)
        where response.status == 429 && retryAfterMs == nil && lane.adaptsToRateLimit(of: id):
            // The host still serves pages and its delay adapts, so neither needs the whole backoff.
            lane.hold(response.url, forMs: Self.rateLimitMs.hostPause, from: now)
            step = .retry(afterMs: min(afterMs, Self.rateLimitMs.backoffMax), blocksHost: false)
        default: break
        }
        step = checkHost(id, step, status: record.status, retryAfterMs: retryAfterMs, at: now, on: lane)
        guard verdict.isAlert else { return step }
        if case .fail(let failure, _) = step {
            lane.alert(response.url, failure.kind, failure.message)
        } else {
            lane.alert(response.url, record.error, "the server returned status \(record.status)")
        }
        return step
    }

    /// Ends a page that its step must not see: a login form in place of the wanted page, or a probe.
    private func endWithoutStep(_ attempt: Attempt, on lane: isolated CrawlLane) -> Outcome? {
        switch attempt.sign {
        case .none, .loggedOut, .probe: return nil
        case .duplicate: break
        case .reachedLogin:
            attempt.redirect = lane.sessions.requestBeforeLogin(lane.frontier.entry(attempt.id).payload)
        }
        let pending = attempt.pending
        _ = lane.logins.releaseSession(pending.request, module: pending.moduleIndex, status: nil, on: lane)
        if case .reachedLogin = attempt.sign, attempt.redirect == nil {
            lane.failures.loggedOut(attempt.id, attempt.record, on: lane)
            return .handled
        }
        lane.countResponse(attempt.record)
        return .skipsStep
    }

    /// Ends a page early if its response shows that the host refuses the crawl.
    private func checkHost(
        _ id: RequestID, _ step: ResponseClassifier.Step, status: Int, retryAfterMs: Int?,
        at now: LoopInstant,
        on lane: isolated CrawlLane
    ) -> ResponseClassifier.Step {
        if abandonsLimitedHost(id, status: status, retryAfterMs: retryAfterMs, at: now, on: lane) {
            return .status(isDeadLetter: false)
        }
        guard let block = lane.blockedHosts.check(id, status: status, step, &lane.frontier, at: now) else {
            return step
        }
        // The host returns 403 for everything.
        let url = lane.frontier.entry(id).url
        lane.statistics.warn(
            .hostBlocked(url, count: block.pageCount, isPersistent: lane.keepsDeadLetter(id)))
        lane.hold(url, forMs: block.pauseMs, from: now)
        lane.deadLetter(block.committedPages)
        return .status(isDeadLetter: true)
    }

    /// In a link check, gives up a host that limits its rate, unless it is the crawled site and the wait is
    /// short. Its URLs are then unverified. Returns whether it did.
    private func abandonsLimitedHost(
        _ id: RequestID, status: Int, retryAfterMs: Int?, at now: LoopInstant, on lane: isolated CrawlLane
    ) -> Bool {
        guard status == 429 || retryAfterMs != nil else { return false }
        let entry = lane.frontier.entry(id)
        guard context.modules[entry.payload.moduleIndex].nodes[0].rules?.reach == .beyondScope,
            retryAfterMs ?? 0 > 60_000 || !lane.isInScope(id)
        else { return false }
        let failure = FetchFailure(kind: .http429, message: "the host limits requests", isRetryable: false)
        lane.frontier.hosts[entry.host].politeness.abandon(failure, at: now)
        lane.frontier.reschedule(entry.host)
        return true
    }

    /// Counts each page once, with its final response.
    @inline(never)
    private func meter(
        _ response: borrowing Response, of id: RequestID, _ step: ResponseClassifier.Step,
        on lane: isolated CrawlLane
    ) {
        switch step {
        case .retry, .retryLocally, .skip: break
        case .parse, .status, .redirect, .fail:
            let entry = lane.frontier.entry(id)
            if entry.moduleRetries == 0 {
                lane.statistics.meter.answered(response, module: entry.payload.moduleIndex)
            }
        }
    }

    // MARK: Parsing

    /// Passes the response to its step. Returns nil if there is nothing to commit.
    @inline(never)
    private func parse(
        _ response: consuming Response, _ work: Work, _ attempt: Attempt, on lane: isolated CrawlLane
    ) async -> ParsedPage? {
        let id = attempt.id
        let call = stepCall(work, response, attempt, on: lane)
        // PDFs may have to wait for each other, which is not the module's time.
        if call.readsPDFs { await response.loadPDFText() }
        let turn = response.bodyBytes < ParserPool.bodyBytesMin ? nil : ParserTurn()
        beginCall(attempt, mark: await lane.mark(id), turn, on: lane)
        let begunAt = lane.statistics.meter.parseStart()
        let endSpan = context.telemetry.tracer?.begin(.parse(lane.eventPage(id)))
        do {
            let output: NodeOutput
            if let turn {
                output = try await context.parserPool.run(response, turn, call)
            } else {
                output = try await call.run(response)
            }
            lane.statistics.meter.parsed(module: call.module, node: call.node, since: begunAt)
            endSpan?(false)
            return stepReturned(output, work, attempt, on: lane)
        } catch {
            endSpan?(true)
            await stepFailed(error, attempt, on: lane)
            return nil
        }
    }

    @inline(never)
    private func stepCall(
        _ work: Work, _ response: borrowing Response, _ attempt: Attempt, on lane: isolated CrawlLane
    ) -> StepCall {
        StepCall(
            module: attempt.pending.moduleIndex, node: attempt.pending.nodeIndex, parses: work == .parse,
            lane.parseContext(attempt.id, at: response.fetchedAt, fetchMs: response.fetchMs), context.modules,
            lane.reviewer)
    }

    @inline(never)
    private func beginCall(_ attempt: Attempt, mark: Int?, _ turn: ParserTurn?, on lane: isolated CrawlLane) {
        lane.deadlines.begin(.page(attempt.id, attempt.record, mark: mark, turn: turn))
    }

    @inline(never)
    private func stepReturned(
        _ output: NodeOutput, _ work: Work, _ attempt: Attempt, on lane: isolated CrawlLane
    )
        -> ParsedPage?
    {
        guard lane.endCall() else { return nil }
        guard !lane.isAborted else {
            lane.frontier.putBack(attempt.id)
            return nil
        }
        if work == .parse { context.errorWatch.succeeded(module: attempt.pending.moduleIndex) }
        guard !output.repeatsAlone else {
            lane.sessions.repeatAlone(attempt.id, attempt.record, on: lane)
            return nil
        }
        if attempt.pending.fallsBackFor > 0 { return finished(attempt, output.dispatchesAlone) }
        return finished(attempt, output)
    }

    @inline(never)
    private func stepFailed(_ error: any Error, _ attempt: Attempt, on lane: isolated CrawlLane) async {
        guard lane.endCall() else { return }
        // The error may be the module's reaction to its cancellation.
        if lane.isClosing { return lane.frontier.putBack(attempt.id) }
        if let failure = error as? OutputFailure {
            return lane.failures.outputFailed(attempt.id, failure, on: lane)
        }
        await lane.failures.moduleFailed(attempt.id, error, attempt.record, on: lane)
    }

    @inline(never)
    private func finished(_ attempt: Attempt, _ output: NodeOutput) -> ParsedPage {
        ParsedPage(attempt.id, output, attempt.record, redirect: attempt.redirect)
    }

    // MARK: Committing

    /// Commits a page, once the archive has its response.
    func deliver(_ page: consuming ParsedPage, on lane: isolated CrawlLane) async {
        let page = consume page
        if archiver != nil, await !isArchived(page.id, on: lane) { return }
        lane.failures.review(page.id, page.record, isRecorded: !page.output.items.isEmpty, on: lane)
        await lane.commitPath.commit(consume page, on: lane)
    }

    /// Waits until the archive has the page's response. If the write fails, the page stays queued and the run
    /// ends.
    @inline(never)
    func isArchived(_ id: RequestID, on lane: isolated CrawlLane) async -> Bool {
        for receipt in archiver?.takeReceipts(of: id) ?? [] {
            guard let failure = await receipt.wait() else { continue }
            lane.frontier.putBack(id)
            context.coordinator.end(.failed(.sink(failure)))
            return false
        }
        return true
    }
}

extension RetryAfter {
    /// The wait that a response asks for. The header counts only with status 429 or 503.
    static func waitMs(status: Int, _ field: String?) -> Int? {
        guard status == 429 || status == 503, let field else { return nil }
        return waitMs(field, now: .now())
    }
}
