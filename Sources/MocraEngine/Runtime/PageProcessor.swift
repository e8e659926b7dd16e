import MocraFastPath

/// Takes a leased page through its fetch, classification and parse, and hands the result to the commit path.
/// `FailureHandler` takes over where one of these fails.
///
/// Isolation: the lane that owns it.
final class PageProcessor {
    /// The function of its step that gets a response.
    private enum Work {
        case parse
        case handleStatus
    }

    private let context: RunContext
    private var filters = FilterWatch()
    private var archiver: PageArchiver?

    init(_ context: RunContext, policy: CommitPolicy) {
        self.context = context
        archiver = PageArchiver(context, keepsDeadLetters: policy.keepsDeadLetters)
    }

    // MARK: Fetching

    /// Fetches a leased page and acts on its response.
    ///
    /// - Parameter turn: When its module's rate limit lets it begin, which is soon. Nil for now.
    func crawl(_ id: RequestID, at turn: LoopInstant?, on lane: isolated CrawlLane) async {
        let entry = lane.frontier.entry(id)
        guard var startedAt = entry.startedAt else {
            preconditionFailure("a page without a start is fetched")
        }
        if let turn, turn > startedAt {
            // A cancelled task does not sleep, and its fetch fails.
            try? await Task.sleep(for: .nanoseconds(turn.nanoseconds - startedAt.nanoseconds))
            startedAt = .now()
        }
        let module = entry.subject.payload.moduleIndex
        let places = context.modules[module].places
        if let places {
            guard await takeSlot(in: places, for: id, on: lane) else { return }
            startedAt = .now()
        }
        var login: LoginHandler.Turn?
        if context.sessions.login(for: entry.payload) != nil, !entry.payload.request.has(.login) {
            guard let turn = await lane.logins.signedIn(id, on: lane) else {
                places?.leave()
                return
            }
            startedAt = .now()
            login = turn
        }
        context.telemetry.events.tell(.request(lane.eventPage(id)))
        lane.statistics.counters.requests += 1
        if entry.starts == 1 { lane.statistics.meter.began(module: entry.payload.moduleIndex) }
        lane.statistics.inFlight += 1
        let download: Download
        let pending = lane.sessions.requestToSend(id, on: lane)
        var request = lane.requestBuilder.request(for: pending, isPaced: lane.frontier.isPaced(id))
        context.modules[module].middleware?.send(
            &request, context.modules[module].nodes[pending.nodeIndex].key)
        // A named downloader is the author's code, which may end the process.
        let slot = pending.request.downloader == nil ? nil : await lane.mark(pending)
        do throws(FetchError) {
            defer {
                places?.leave()
                if let slot { lane.commitPath.clearMark(slot) }
            }
            download = try await lane.fetcher.fetchPage(
                request, for: pending, saver: bodySaver(id, on: lane), requested: departure(of: id, on: lane),
                on: lane)
        } catch {
            _ = lane.logins.releaseSession(
                pending.request, module: pending.moduleIndex, status: nil, on: lane)
            return await fetchFailed(id, FetchFailure(error), startedAt: startedAt, on: lane)
        }
        let now = LoopInstant.now()
        let fetchMs = fetched(id, download, startedAt: startedAt, at: now, on: lane)
        let response = Response(
            download, pending: pending, depth: entry.depth, fetchMs: fetchMs, fetchedAt: .now(),
            robotsPolicy: context.politeness.pageRobots[pending.moduleIndex])
        await handle(response, of: id, sent: request, login: login, at: now, on: lane)
    }

    /// Frees the host's slot and accounts for a download. Returns the milliseconds that the fetch took.
    private func fetched(
        _ id: RequestID, _ download: borrowing Download, startedAt: LoopInstant, at now: LoopInstant,
        on lane: isolated CrawlLane
    ) -> Int {
        let (host, timing) = (lane.frontier.entry(id).host, download.timing)
        let module = lane.frontier.entry(id).payload.moduleIndex
        lane.statistics.inFlight -= 1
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
        var fetchMs = startedAt.milliseconds(to: now)
        // The wait for another run at the same host is not the host's time.
        if context.politeness.sharedHosts != nil, timing.totalUs > 0 {
            fetchMs = min(fetchMs, (timing.totalUs + 500) / 1_000)
        }
        lane.statistics.hostTimings.record(host, fetchMs: fetchMs, at: now)
        lane.statistics.meter.fetched(timing)
        return fetchMs
    }

    private func fetchFailed(
        _ id: RequestID, _ failure: FetchFailure, startedAt: LoopInstant, on lane: isolated CrawlLane
    ) async {
        lane.statistics.inFlight -= 1
        let now = LoopInstant.now()
        let host = lane.frontier.entry(id).host
        let penaltyMs = lane.frontier.hosts[host].politeness.penaltyMs
        if failure.kind == .dns { lane.statistics.meter.count(.lookupFailure) }
        // The request may have left at any time, so the delay counts from now.
        lane.frontier.fetchEnded(id, sentAt: now, HostReport(failure, at: now))
        notePenalty(host, before: penaltyMs, on: lane)
        lane.pump()
        let record = FetchRecord(failure, fetchMs: startedAt.milliseconds(to: now), at: .now())
        await lane.failures.fetchFailed(id, failure, record, on: lane)
    }

    /// Waits until the page is within its module's concurrency limit. Returns false, with the page queued
    /// again, if the run stopped meanwhile.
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
    private func bodySaver(_ id: RequestID, on lane: isolated CrawlLane) -> BodySaver? {
        guard let rules = lane.stepRules(id), let saving = rules.saving,
            rules.savesBeyondScope || lane.isInScope(id)
        else { return nil }
        return BodySaver(
            saving, keepsBodies: rules.readsSavedBodies || context.archive != nil, context.limits.fetch
        ) { [coordinator = context.coordinator] in coordinator.end(.failed(.sink($0))) }
    }

    /// Records a host's adaptive delay if it has grown from `penaltyMs`, or has returned to zero.
    private func notePenalty(_ host: Int, before penaltyMs: Int, on lane: isolated CrawlLane) {
        let currentMs = lane.frontier.hosts[host].politeness.penaltyMs
        guard currentMs > penaltyMs || currentMs == 0 && penaltyMs > 0 else { return }
        let name = lane.frontier.hosts[host].name
        lane.commitPath.updateHost(name, &lane.frontier) { $0.penaltyMs = currentMs }
    }

    // MARK: Classifying

    /// Decides whether a response is parsed, followed, retried or failed, and does that.
    private func handle(
        _ response: consuming Response, of id: RequestID, sent: FetchRequest, login: LoginHandler.Turn?,
        at now: LoopInstant, on lane: isolated CrawlLane
    ) async {
        var response = response
        var record = FetchRecord(response)
        let module = lane.frontier.entry(id).payload.moduleIndex
        record.cookies = context.sessions.takeCookies(response, module: module)
        context.telemetry.events.tell(
            .response(
                lane.eventPage(id), status: record.status, bytes: record.bytes, fetchMs: record.fetchMs))
        let sign = lane.sessions.sign(of: id, response, on: lane)
        if await endsWithoutStep(id, sign, record, response.request, on: lane) { return lane.pump() }
        let access = lane.logins.checkAccess(
            id, record, response, login: login, isLoggedOut: sign.isLoggedOut, at: now, on: lane)
        if access == .handled { return }
        let step = classify(response, of: id, record, access, at: now, on: lane)
        archiver?.add(response, of: id, lane.frontier.entry(id), step)
        if archiver?.endsWithoutModule(step) == true, await !isArchived(id, on: lane) { return }
        meter(response, of: id, step, on: lane)
        switch step {
        case .parse:
            lane.statistics.trouble = nil
            if context.rendering.isExpected || response.request.render != nil,
                await !lane.renderer.render(id, &response, sent: sent, &record, on: lane)
            {
                break
            }
            // A page that is fetched again for its module's sake was counted.
            if lane.frontier.entry(id).moduleRetries == 0 { lane.countResponse(record) }
            lane.showTrapGuard(id, response)
            if let warning = filters.read(response) { lane.statistics.warn(warning) }
            await process(id, response, .parse, record, redirect: nil, on: lane)
        case .status(isDeadLetter: true) where lane.policy.keepsDeadLetters:
            record.message = "the server returned status \(record.status)"
            lane.failures.deadLetter(id, record, on: lane)
        case .status:
            lane.countResponse(record)
            if response.parent == nil, response.status >= 400 {
                lane.alert(response.url, nil, "the server returned status \(response.status)")
            }
            await process(id, response, .handleStatus, record, redirect: nil, on: lane)
        case .redirect(let target):
            guard let next = lane.sessions.redirect(id, response, to: target, sign, on: lane) else {
                return lane.sessions.repeatAlone(id, record, on: lane)
            }
            lane.countResponse(record)
            await process(id, response, .handleStatus, record, redirect: next, on: lane)
        case .fail(let failure, let isDeadLetter):
            lane.statistics.warn(.tooManyRedirects(response.url, limit: lane.classifier.maxRedirects))
            let failed = FetchRecord(failure, of: record)
            if isDeadLetter, lane.policy.keepsDeadLetters {
                return lane.failures.deadLetter(id, failed, on: lane)
            }
            lane.countResponse(record)
            lane.statistics.count(failure.kind)
            if response.parent == nil { lane.alert(response.url, failure.kind, failure.message) }
            response.failure = failure
            await process(id, response, .handleStatus, failed, redirect: nil, on: lane)
        case .retry(let afterMs, let blocksHost):
            lane.failures.retry(id, record, at: now, afterMs: afterMs, blocksHost: blocksHost, on: lane)
        case .retryLocally(let afterMs):
            lane.failures.retry(id, record, at: now, afterMs: afterMs, after: .machine, on: lane)
        case .skip(let reason): lane.failures.skip(id, reason, on: lane)
        }
        lane.pump()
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
    private func endsWithoutStep(
        _ id: RequestID, _ sign: SessionInspector.Sign, _ record: FetchRecord, _ sent: Request,
        on lane: isolated CrawlLane
    ) async -> Bool {
        var again: PendingRequest?
        switch sign {
        case .none, .loggedOut, .probe: return false
        case .duplicate: break
        case .reachedLogin: again = lane.sessions.requestBeforeLogin(lane.frontier.entry(id).payload)
        }
        let module = lane.frontier.entry(id).payload.moduleIndex
        _ = lane.logins.releaseSession(sent, module: module, status: nil, on: lane)
        if case .reachedLogin = sign, again == nil {
            lane.failures.loggedOut(id, record, on: lane)
        } else {
            lane.countResponse(record)
            await deliver(NodeOutput(), id, record, redirect: again, on: lane)
        }
        return true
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
            .hostBlocked(url, count: block.pageCount, isPersistent: lane.policy.keepsDeadLetters))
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

    /// Passes the response to its step, and commits the output. The response is released in between, because
    /// receive buffers are few and a sink may be slow.
    private func process(
        _ id: RequestID, _ response: consuming Response, _ work: Work, _ record: FetchRecord,
        redirect: PendingRequest?, on lane: isolated CrawlLane
    ) async {
        let pending = lane.frontier.entry(id).payload
        let parseContext = lane.parseContext(id, at: response.fetchedAt, fetchMs: response.fetchMs)
        // PDFs may have to wait for each other, which is not the module's time.
        if work == .parse, lane.stepRules(id)?.readsPDFs == true, parseContext.isInScope {
            await response.loadPDFText()
        }
        var output: NodeOutput
        let turn = response.bodyBytes < ParserPool.bodyBytesMin ? nil : ParserTurn()
        let slot = await lane.mark(pending)
        lane.deadlines.begin(.page(id, record, mark: slot, turn: turn))
        let begunAt = lane.statistics.meter.parseStart()
        let endSpan = context.telemetry.tracer?.begin(.parse(lane.eventPage(id)))
        do {
            output = try await run(pending, work, response, parseContext, turn, on: lane)
            lane.statistics.meter.parsed(pending, since: begunAt)
            endSpan?(false)
            guard lane.endCall() else { return }
            if lane.isAborted { return lane.frontier.putBack(id) }
            if work == .parse { context.errorWatch.succeeded(module: pending.moduleIndex) }
        } catch {
            endSpan?(true)
            guard lane.endCall() else { return }
            // The error may be the module's reaction to its cancellation.
            if lane.isClosing { return lane.frontier.putBack(id) }
            if let failure = error as? OutputFailure {
                return lane.failures.outputFailed(id, failure, on: lane)
            }
            return await lane.failures.moduleFailed(id, error, record, on: lane)
        }
        if output.repeatsAlone { return lane.sessions.repeatAlone(id, record, on: lane) }
        if pending.fallsBackFor > 0 { output = output.dispatchesAlone }
        await deliver(consume output, id, record, redirect: redirect, on: lane)
    }

    private func run(
        _ pending: PendingRequest, _ work: Work, _ response: consuming Response, _ parseContext: ParseContext,
        _ turn: ParserTurn?, on lane: isolated CrawlLane
    ) async throws -> NodeOutput {
        let (module, index) = (pending.moduleIndex, pending.nodeIndex)
        let (modules, reviewer) = (context.modules, lane.reviewer)
        let isDeclared = modules[module].nodes[index].type == ObjectIdentifier(DeclaredNode.self)
        let body =
            switch work {
            case .parse: modules[module].nodes[index].parse
            case .handleStatus: modules[module].nodes[index].handleStatus
            }
        @Sendable func parse(_ response: borrowing Response) async throws -> NodeOutput {
            var output = try await body(response, parseContext)
            for warning in response.extractionWarnings { output.warn(warning) }
            // An invalid or slow selector matched nothing, which must not pass for a page without matches.
            if let fault = response.extractionFault { throw fault }
            if work == .parse, !modules[module].listsPages, !isDeclared {
                parseContext.saw(response.selectorResults, on: response.url)
            }
            if response.request.has(.holdsSession), response.isSuccess {
                await reviewer.flow.startSteps(
                    after: response, &output, module: module, node: index, parseContext)
            }
            reviewer.review(&output, of: response, module: module, node: index)
            return output
        }
        guard let turn else { return try await parse(response) }
        return try await context.parserPool.run(response, turn, parse)
    }

    // MARK: Committing

    /// Commits a page, once the archive has its response.
    func deliver(
        _ output: consuming NodeOutput, _ id: RequestID, _ record: FetchRecord, redirect: PendingRequest?,
        on lane: isolated CrawlLane
    ) async {
        if context.archive != nil, await !isArchived(id, on: lane) { return }
        lane.failures.review(id, record, isRecorded: !output.items.isEmpty, on: lane)
        await lane.commitPath.commit(
            ParsedPage(id: id, output: consume output, record: record, redirect: redirect), on: lane)
    }

    /// Waits until the archive has the page's response. If the write fails, the page stays queued and the run
    /// ends.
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
