// The life of one page from its lease to its end: fetch, verdict, parse, items, links.

import MocraFastPath

extension CrawlLane {
    /// What a page is done with.
    private enum Work {
        case parse
        case handleStatus
    }

    /// Fetches a leased page and does what its answer asks for.
    ///
    /// - Parameter turn: When its module's rate lets it begin, which is soon; nil: now.
    func crawl(_ id: RequestID, at turn: LoopInstant?) async {
        let entry = frontier.entry(id)
        guard var startedAt = entry.startedAt else {
            preconditionFailure("a page without a start is fetched")
        }
        if let turn, turn > startedAt {
            // Cancelled, it does not sleep, and the fetch ends.
            try? await Task.sleep(for: .nanoseconds(turn.nanoseconds - startedAt.nanoseconds))
            startedAt = .now()
        }
        let module = context.modules[entry.payload.moduleIndex]
        if module.places != nil {
            guard await hasPlace(id, module) else { return }
            startedAt = .now()
        }
        var login: LoginTurn?
        if context.sessions.login(for: entry.payload) != nil, !entry.payload.request.has(.login) {
            guard let turn = await signedIn(id) else {
                module.places?.leave()
                return
            }
            startedAt = .now()
            login = turn
        }
        context.telemetry.events.tell(.request(eventPage(id)))
        statistics.counters.requests += 1
        if entry.starts == 1 { statistics.meter.began(module: entry.payload.moduleIndex) }
        statistics.inFlight += 1
        let download: Download
        let pending = requestToSend(id)
        var request = requestBuilder.request(for: pending, isPaced: frontier.isPaced(id))
        module.middleware?.send(&request, module.nodes[entry.payload.nodeIndex].key)
        // The author's code, which may end the process.
        let slot = pending.request.downloader == nil ? nil : await mark(pending)
        do throws(FetchError) {
            defer {
                module.places?.leave()
                if let slot { commitPath.clearMark(slot) }
            }
            download = try await fetchPage(
                request, for: pending, saver: bodySaver(id), requested: departure(of: id))
        } catch {
            _ = releaseSession(pending.request, module: pending.moduleIndex, status: nil)
            return await ended(id, FetchFailure(error), startedAt: startedAt)
        }
        statistics.inFlight -= 1
        let now = LoopInstant.now()
        let penaltyMs = frontier.hosts[entry.host].politeness.penaltyMs
        if download.origin == .cache {
            frontier.spared(id)
        } else {
            frontier.fetchEnded(
                id, sentAt: download.timing.requestLeft(before: now),
                HostReport(download, at: now))
        }
        notePenalty(entry.host, before: penaltyMs)
        // Behind proxies all hosts would seem to be at one address.
        if context.fetchRouter.proxies(of: pending.moduleIndex) == nil {
            frontier.found(entry.host, at: download.remoteAddress)
        }
        if !context.coordinator.takeBytes(download.wireBytes) { stopRun(.maxBytes) }
        pump()
        let fetchMs = fetchMs(download.timing, startedAt: startedAt, at: now)
        statistics.hostTimings.record(entry.host, fetchMs: fetchMs, at: now)
        statistics.meter.fetched(download.timing)
        let response = Response(
            download, pending: pending, depth: entry.depth, fetchMs: fetchMs, fetchedAt: .now(),
            robotsPolicy: context.politeness.pageRobots[pending.moduleIndex])
        await answered(id, response, to: request, login: login, at: now)
    }

    /// What a fetch took. What it waited for another run at the same host is not the host's.
    private func fetchMs(_ timing: DownloadTiming, startedAt: LoopInstant, at now: LoopInstant) -> Int {
        let ms = startedAt.milliseconds(to: now)
        guard context.politeness.sharedHosts != nil, timing.totalUs > 0 else { return ms }
        return min(ms, (timing.totalUs + 500) / 1_000)
    }

    /// A leased page got no answer.
    private func ended(_ id: RequestID, _ failure: FetchFailure, startedAt: LoopInstant) async {
        statistics.inFlight -= 1
        let now = LoopInstant.now()
        let host = frontier.entry(id).host
        let penaltyMs = frontier.hosts[host].politeness.penaltyMs
        if failure.kind == .dns { statistics.meter.count(.lookupFailure) }
        // How far it got is not known, so the delay counts from here.
        frontier.fetchEnded(id, sentAt: now, HostReport(failure, at: now))
        notePenalty(host, before: penaltyMs)
        pump()
        let record = FetchRecord(failure, fetchMs: startedAt.milliseconds(to: now), at: .now())
        await failed(id, failure, record)
    }

    /// Waits for a place among the fetches of a leased page's module. False: the run was stopped meanwhile,
    /// and the page is queued as before.
    private func hasPlace(_ id: RequestID, _ module: CompiledModule) async -> Bool {
        guard let places = module.places else { return true }
        guard await places.take() else {
            putBackUnfetched(id)
            return false
        }
        guard isStopping, context.coordinator.stopCause != .maxPages else { return true }
        places.leave()
        putBackUnfetched(id)
        return false
    }

    /// What the lane is told when the page's request has left; nil where nobody waits for that.
    private func departure(of id: RequestID) -> (@Sendable () -> Void)? {
        guard frontier.isPaced(id) else { return nil }
        return { [weak self] in
            self?.assumeIsolated { lane in
                lane.frontier.requestLeft(id, at: .now())
                lane.pump()
            }
        }
    }

    /// What a page's answer asks for.
    private func answered(
        _ id: RequestID, _ response: consuming Response, to sent: FetchRequest, login: LoginTurn?,
        at now: LoopInstant
    ) async {
        var response = response
        var record = FetchRecord(response)
        let module = frontier.entry(id).payload.moduleIndex
        record.cookies = context.sessions.takeCookies(response, module: module)
        context.telemetry.events.tell(
            .response(eventPage(id), status: record.status, bytes: record.bytes, fetchMs: record.fetchMs))
        let sign = sessionSign(id, response)
        if await endsWithoutStep(id, sign, record, response.request) { return pump() }
        let access = checkAccess(id, record, response, login: login, isLoggedOut: sign.isLoggedOut, at: now)
        if access == .handled { return }
        let retryAfterMs = Self.retryAfterMs(response.status, response.header("retry-after"))
        // The host asked for it, whether or not this URL is tried again.
        if let retryAfterMs { hold(response.url, forMs: retryAfterMs, from: now) }
        var verdict = answers.answered(
            response.status, redirectTarget: response.redirectTarget, retryAfterMs: retryAfterMs,
            progress(id), random: random.next(), at: now)
        verdict.step = adjust(withInputs(verdict.step, id, record), for: access)
        verdict.step = checkHost(id, verdict.step, status: record.status, retryAfterMs: retryAfterMs, at: now)
        if verdict.isAlert { alert(verdict.step, record, response.url) }
        archiver?.add(response, of: id, frontier.entry(id), verdict.step)
        if archiver?.endsWithoutModule(verdict.step) == true, await !isArchived(id) { return }
        meterAnswer(response, id, verdict.step)
        switch verdict.step {
        case .parse:
            statistics.trouble = nil
            let mayRender = context.rendering.isExpected || response.request.render != nil
            if mayRender, await !render(id, &response, sent: sent, &record) { break }
            // A page that is fetched again for its module's sake was counted.
            if frontier.entry(id).moduleRetries == 0 {
                commitPath.countResponse(record, in: &statistics.counters)
            }
            showTrapGuard(id, response)
            if let warning = filters.read(response) { statistics.warn(warning) }
            await process(id, response, .parse, record, redirect: nil)
        case .status(isDeadLetter: true) where policy.keepsDeadLetters:
            record.message = "the server returned status \(record.status)"
            bury(id, record)
        case .status:
            commitPath.countResponse(record, in: &statistics.counters)
            if response.parent == nil, response.status >= 400 {
                alert(response.url, nil, "the server returned status \(response.status)")
            }
            await process(id, response, .handleStatus, record, redirect: nil)
        case .redirect(let target):
            guard let next = redirect(id, response, to: target, sign) else { return repeatAlone(id, record) }
            commitPath.countResponse(record, in: &statistics.counters)
            await process(id, response, .handleStatus, record, redirect: next)
        case .fail(let failure, let isDeadLetter):
            statistics.warn(.tooManyRedirects(response.url, limit: answers.maxRedirects))
            let failed = FetchRecord(failure, of: record)
            if isDeadLetter, policy.keepsDeadLetters { return bury(id, failed) }
            commitPath.countResponse(record, in: &statistics.counters)
            statistics.count(failure.kind)
            if response.parent == nil { alert(response.url, failure.kind, failure.message) }
            response.failure = failure
            await process(id, response, .handleStatus, failed, redirect: nil)
        case .retry(let afterMs, let blocksHost):
            retry(id, record, at: now, afterMs: afterMs, blocksHost: blocksHost)
        case .retryLocally(let afterMs): retry(id, record, at: now, afterMs: afterMs, after: .machine)
        case .skip(let reason): skip(id, reason)
        }
        pump()
    }

    /// Ends a page that its step must not see: a login form in place of the wanted page, or a probe.
    private func endsWithoutStep(
        _ id: RequestID, _ sign: SessionSign, _ record: FetchRecord, _ sent: Request
    ) async -> Bool {
        var again: PendingRequest?
        switch sign {
        case .none, .loggedOut, .probe: return false
        case .duplicate: break
        case .reachedLogin: again = requestBeforeLogin(id)
        }
        _ = releaseSession(sent, module: frontier.entry(id).payload.moduleIndex, status: nil)
        if case .reachedLogin = sign, again == nil {
            buryLoggedOut(id, record)
        } else {
            commitPath.countResponse(record, in: &statistics.counters)
            await deliver(NodeOutput(), id, record, redirect: again)
        }
        return true
    }

    /// Ends a page early if its response shows that the host refuses the crawl.
    private func checkHost(
        _ id: RequestID, _ step: AnswerMachine.Step, status: Int, retryAfterMs: Int?, at now: LoopInstant
    ) -> AnswerMachine.Step {
        if abandonsLimitedHost(id, status: status, retryAfterMs: retryAfterMs, at: now) {
            return .status(isDeadLetter: false)
        }
        guard let block = blockedHosts.check(id, status: status, step, &frontier, at: now) else {
            return step
        }
        backOff(from: frontier.entry(id).url, block, at: now)
        return .status(isDeadLetter: true)
    }

    /// Pauses a host that returns 403 for everything.
    private func backOff(from url: WebURL, _ block: BlockedHostWatch.Block, at now: LoopInstant) {
        statistics.warn(.hostBlocked(url, count: block.pageCount, isPersistent: policy.keepsDeadLetters))
        hold(url, forMs: block.pauseMs, from: now)
        deadLetter(block.committedPages)
    }

    /// Dead-letters pages that were done before their host turned out to be blocked.
    func deadLetter(_ pages: [ForbiddenPage]) {
        guard !pages.isEmpty else { return }
        for page in pages {
            let module = context.modules[page.candidate.payload.moduleIndex].name
            statistics.meter.count(.deadLetter(module: module, .http4xx))
        }
        commitPath.deadLetter(pages)
    }

    /// Records a host's adaptive delay if it has grown from `penaltyMs`, or has returned to zero.
    private func notePenalty(_ host: Int, before penaltyMs: Int) {
        let currentMs = frontier.hosts[host].politeness.penaltyMs
        guard currentMs > penaltyMs || currentMs == 0 && penaltyMs > 0 else { return }
        let name = frontier.hosts[host].name
        commitPath.updateHost(name, &frontier) { $0.penaltyMs = currentMs }
    }

    /// Each page once, with the answer that ends it.
    private func meterAnswer(_ response: borrowing Response, _ id: RequestID, _ step: AnswerMachine.Step) {
        switch step {
        case .retry, .retryLocally, .skip: break
        case .parse, .status, .redirect, .fail:
            let entry = frontier.entry(id)
            if entry.moduleRetries == 0 {
                statistics.meter.answered(response, module: entry.payload.moduleIndex)
            }
        }
    }

    /// Whether inputs were dropped since they would come again with this page. Where it fails they are lost
    /// with it, so it is a dead letter whatever the policy says.
    func isAskedForInputs(_ id: RequestID) -> Bool {
        policy.keepsDeadLetters && frontier.entry(id).payload.fallsBackFor > 0
    }

    private func withInputs(
        _ step: AnswerMachine.Step, _ id: RequestID, _ record: FetchRecord
    ) -> AnswerMachine.Step {
        guard isAskedForInputs(id) else { return step }
        return switch step {
        case .status where record.error != nil: .status(isDeadLetter: true)
        case .fail(let failure, _): .fail(failure, isDeadLetter: true)
        default: step
        }
    }

    /// What a failed fetch asks for.
    private func failed(_ id: RequestID, _ failure: FetchFailure, _ record: FetchRecord) async {
        if failure.kind == .cancelled {
            // The run is being broken off: the page stays in the frontier as if it had not been begun.
            return frontier.putBack(id)
        }
        let now = LoopInstant.now()
        let verdict = answers.failed(failure, progress(id), random: random.next(), at: now)
        if verdict.isAlert { alert(frontier.entry(id).url, failure.kind, failure.message) }
        switch verdict.step {
        case .retry(let afterMs, let blocksHost):
            retry(id, record, at: now, afterMs: afterMs, blocksHost: blocksHost)
        case .retryLocally(let afterMs):
            retry(id, record, at: now, afterMs: afterMs, after: .machine)
        case .fail(_, let isDeadLetter)
        where policy.keepsDeadLetters && (isDeadLetter || isAskedForInputs(id)):
            bury(id, record)
        case .fail, .skip, .parse, .status, .redirect:
            await end(id, failure, record)
        }
        pump()
    }

    /// Ends a leased page that was not fetched, since its host or its robots.txt failed. One for which
    /// nothing was tried can be asked for again, as a dead letter.
    func giveUp(_ id: RequestID, _ failure: FetchFailure, wasTried: Bool) async {
        let record = FetchRecord(failure, fetchMs: 0, at: .now())
        let isLost = failure.kind != .blocked && !wasTried
        let isLetter = isLost || isAskedForInputs(id) || answers.isDeadLetter(failure, progress(id))
        guard policy.keepsDeadLetters, isLetter else {
            return await end(id, failure, record)
        }
        bury(id, record)
        pump()
    }

    private func alert(_ step: AnswerMachine.Step, _ record: FetchRecord, _ url: WebURL) {
        guard case .fail(let failure, _) = step else {
            return alert(url, record.error, "the server returned status \(record.status)")
        }
        alert(url, failure.kind, failure.message)
    }

    /// Tells the operator of a failure of which the policy says so.
    func alert(_ url: WebURL, _ kind: ErrorKind?, _ message: String) {
        statistics.note(url: url.href, kind: kind?.rawValue ?? "status", message)
    }

    /// Dead-letters a leased page. Only if the policy keeps dead letters.
    private func bury(_ id: RequestID, _ record: FetchRecord) {
        guard policy.keepsDeadLetters, let kind = record.error else {
            preconditionFailure("a dead letter without a place or an error")
        }
        let pending = frontier.entry(id).payload
        context.telemetry.events.tell(.failure(eventPage(id), kind, message: record.message))
        statistics.count(kind)
        checkErrorLimits(kind, module: pending.moduleIndex)
        if pending.isStart {
            statistics.note(url: pending.request.url.href, kind: kind.rawValue, record.message)
        }
        reviewFailure(id, record, isRecorded: true)
        commitPath.fail(id, kind, record, on: self)
    }

    /// Puts a leased page back for another try.
    func retry(
        _ id: RequestID, _ record: FetchRecord, at now: LoopInstant, afterMs: Int, blocksHost: Bool = false,
        after cause: RetryCause = .target
    ) {
        let notBefore = now.advanced(byMs: afterMs)
        if cause != .machine { statistics.counters.retries += 1 }
        if let kind = record.error { statistics.trouble = "\(frontier.entry(id).url.host): \(kind.rawValue)" }
        if blocksHost { hold(frontier.entry(id).url, forMs: afterMs, from: now) }
        commitPath.recordRetry(id, record, afterMs: afterMs, cause: cause, on: self)
        frontier.retry(id, notBefore: notBefore, after: cause)
        let pending = frontier.entry(id).payload
        let module = context.modules[pending.moduleIndex].name
        statistics.meter.count(.retry(module: module, cause == .module ? .parse : .fetch, record.error))
        guard context.errorWatch.isHeld(pending.moduleIndex) else { return }
        frontier.leave(id)
        setAside(pending)
    }

    /// Refuses a leased page.
    func skip(_ id: RequestID, _ reason: SkipReason) {
        let entry = frontier.entry(id)
        if reason == .robots, entry.payload.request.has(.loginProbe), LoginForm.isLoginURL(entry.url) {
            context.sessions.loginWatch.sawForm(at: entry.url, passwordName: nil, isLogin: true)
            return buryLoggedOut(id, FetchRecord(at: .now()))
        }
        if entry.payload.request.has(.nextPage), reason != .budget {
            statistics.warn(.nextPageFailed(entry.url, reason: reason.explanation))
        } else if entry.payload.request.has([.urgent, .uncached]), reason != .budget {
            statistics.warn(.redirectRefused(entry.url, reason: reason.explanation))
        }
        if entry.payload.isStart { statistics.note(seed: entry.url, skipped: reason) }
        if reason == .trap { statistics.warn(.trap(entry.url, isPersistent: policy.isResumable)) }
        if isAskedForInputs(id) {
            let failure = FetchFailure(kind: .generate, message: reason.explanation, isRetryable: false)
            return bury(id, FetchRecord(failure, fetchMs: 0, at: .now()))
        }
        commitPath.filter(id, reason, on: self)
    }

    // MARK: The module's turn

    /// Lets the node see the response, then delivers what it made of it. The response ends before that, since
    /// its buffers are few and a sink may be slow.
    private func process(
        _ id: RequestID, _ response: consuming Response, _ work: Work, _ record: FetchRecord,
        redirect: PendingRequest?
    ) async {
        let pending = frontier.entry(id).payload
        let parseContext = parseContext(id, at: response.fetchedAt, fetchMs: response.fetchMs)
        // PDFs may have to wait for each other, which is not the module's time.
        if work == .parse, stepRules(id)?.readsPDFs == true, parseContext.isInScope {
            await response.loadPDFText()
        }
        let output: NodeOutput
        let turn = response.bodyBytes < ParserPool.bodyBytesMin ? nil : ParserTurn()
        let slot = await mark(pending)
        deadlines.begin(.page(id, record, mark: slot, turn: turn))
        let begunAt = statistics.meter.parseStart()
        let endSpan = context.telemetry.tracer?.begin(.parse(eventPage(id)))
        do {
            output = try await run(pending, work, response, parseContext, turn)
            statistics.meter.parsed(pending, since: begunAt)
            endSpan?(false)
            guard endCall() else { return }
            if isAborted { return frontier.putBack(id) }
            if work == .parse { context.errorWatch.succeeded(module: pending.moduleIndex) }
        } catch {
            endSpan?(true)
            guard endCall() else { return }
            // It may have heeded its cancellation.
            if isClosing { return frontier.putBack(id) }
            if let failure = error as? OutputFailure { return outputFailed(id, failure) }
            return await moduleFailed(id, error, record)
        }
        if output.repeatsAlone { return repeatAlone(id, record) }
        await deliver(
            pending.fallsBackFor > 0 ? output.dispatchesAlone : output, id, record, redirect: redirect)
    }

    private func run(
        _ pending: PendingRequest, _ work: Work, _ response: consuming Response, _ parseContext: ParseContext,
        _ turn: ParserTurn?
    ) async throws -> NodeOutput {
        let (module, index) = (pending.moduleIndex, pending.nodeIndex)
        let modules = context.modules
        let node = modules[module].nodes[index]
        let body =
            switch work {
            case .parse: node.parse
            case .handleStatus: node.handleStatus
            }
        /// A selector that was wrong or too slow gave nothing: the page is not to pass for one without it.
        @Sendable func parse(_ response: borrowing Response) async throws -> NodeOutput {
            var output = try await body(response, parseContext)
            for warning in response.extractionWarnings { output.warn(warning) }
            if let fault = response.extractionFault { throw fault }
            if work == .parse, !modules[module].listsPages, node.type != ObjectIdentifier(DeclaredNode.self) {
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

    /// Ends a leased page without an answer; the node hears of it.
    func end(_ id: RequestID, _ failure: FetchFailure, _ record: FetchRecord) async {
        if failure.kind == .blocked, stepRules(id)?.reach != .itemFile { return skip(id, .blocked) }
        let pending = frontier.entry(id).payload
        context.telemetry.events.tell(.failure(eventPage(id), failure.kind, message: failure.message))
        statistics.count(failure.kind)
        checkErrorLimits(failure.kind, module: pending.moduleIndex)
        if pending.isStart {
            statistics.note(url: pending.request.url.href, kind: failure.kind.rawValue, failure.message)
        }
        let node = context.modules[pending.moduleIndex].nodes[pending.nodeIndex]
        let slot = await mark(pending)
        deadlines.begin(.failure(id, record, mark: slot))
        do {
            let output = try await node.handleFailure(
                failure, pending.request, parseContext(id, at: record.at, fetchMs: record.fetchMs))
            guard endCall() else { return }
            if isAborted { return frontier.putBack(id) }
            await deliver(output, id, record, redirect: nil)
        } catch {
            guard endCall() else { return }
            if isClosing { return frontier.putBack(id) }
            if let failure = error as? OutputFailure { return outputFailed(id, failure) }
            bury(id, .parse, "\(error)", record)
        }
        pump()
    }

    /// Commits a page, once the archive has its response.
    private func deliver(
        _ output: NodeOutput, _ id: RequestID, _ record: FetchRecord, redirect: PendingRequest?
    ) async {
        if context.archive != nil, await !isArchived(id) { return }
        reviewFailure(id, record, isRecorded: !output.items.isEmpty)
        await commitPath.commit(
            ParsedPage(id: id, output: output, record: record, redirect: redirect), on: self)
    }

    /// Waits until the archive has the page's response. If the write fails, the page stays queued and the run
    /// ends.
    func isArchived(_ id: RequestID) async -> Bool {
        for receipt in archiver?.takeReceipts(of: id) ?? [] {
            guard let failure = await receipt.wait() else { continue }
            frontier.putBack(id)
            context.coordinator.end(.failed(.sink(failure)))
            return false
        }
        return true
    }

    // MARK: Helpers

    private func reviewFailure(_ id: RequestID, _ record: FetchRecord, isRecorded: Bool) {
        guard record.error != nil,
            let warning = reviewer.warning(for: frontier.entry(id).payload, record, isRecorded: isRecorded)
        else { return }
        statistics.warn(warning)
    }

    /// A leased page, as events describe it.
    func eventPage(_ id: RequestID) -> CrawlEvent.Page {
        let entry = frontier.entry(id)
        let module = context.modules[entry.payload.moduleIndex]
        return CrawlEvent.Page(
            url: entry.url, module: module.name, node: module.nodes[entry.payload.nodeIndex].key,
            depth: entry.depth)
    }

    private func progress(_ id: RequestID) -> AnswerMachine.Progress {
        let entry = frontier.entry(id)
        return AnswerMachine.Progress(
            host: entry.url.host, redirects: entry.payload.redirectChain.count, retries: entry.retries,
            localRetries: entry.localRetries, retriesMax: entry.payload.request.maxRetries)
    }

    private func parseContext(_ id: RequestID, at moment: WallClockInstant, fetchMs: Int) -> ParseContext {
        let entry = frontier.entry(id)
        let module = context.modules[entry.payload.moduleIndex]
        return ParseContext(
            run: context.run, module: module.name, node: module.nodes[entry.payload.nodeIndex].key,
            depth: entry.depth, parent: entry.payload.parent, redirectChain: entry.payload.redirectChain,
            at: moment, fetchMs: fetchMs, moduleCache: context.cache,
            fieldWatch: entry.moduleRetries == 0 ? context.telemetry.fieldWatch : nil,
            selectorWatch: context.telemetry.selectorWatch, isInScope: isInScope(id), isCrawling: true)
    }

    /// Retry-After counts with 429 and 503 alone.
    static func retryAfterMs(_ status: Int, _ field: String?) -> Int? {
        guard status == 429 || status == 503, let field else { return nil }
        return RetryAfter.waitMs(field, now: .now())
    }
}
