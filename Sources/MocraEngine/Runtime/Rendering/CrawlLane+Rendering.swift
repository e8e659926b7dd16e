import MocraFastPath
import Synchronization

/// Renders a fetched document before its step parses it. The document's host slot is already free.
extension CrawlLane {
    /// Replaces the response with the rendered page, if it is to be rendered.
    ///
    /// - Returns: False if the page was queued again or has ended.
    func render(_ id: RequestID, _ response: inout Response, sent: FetchRequest, _ record: inout FetchRecord)
        async -> Bool
    {
        var pending = frontier.entry(id).payload
        pending.request = response.request
        let step = context.modules[pending.moduleIndex].nodes[pending.nodeIndex].rendering
        do throws(RenderFailure) {
            let options = try options(of: pending.request, step)
            guard stepRules(id)?.reach != .itemFile, isInScope(id), response.needsRendering(options) else {
                return true
            }
            let isOptional = options.mode == .auto && !options.needsBrowser && response.scriptSigns == .likely
            if isOptional, !context.rendering.advisor.withLock({ $0.shouldRender(pending.request.url) }) {
                statistics.warn(.renderSkipped(pending.request.url))
                return true
            }
            let before = isOptional ? PageInventory(response) : nil
            // The receive buffers are too few to hold while a browser works.
            let document = response.download.owned()
            response = Response(document, pending: pending, replacing: response)
            var page = try await run(job(pending, sent: sent, document, options))
            record.cookies = context.sessions.store(page.cookies, of: pending, after: record.cookies)
            guard await finish(&page, id, pending, step, record) else { return false }
            record.isRendered = true
            let url = pending.request.url
            if page.url != url {
                (pending.request.url, pending.redirectChain) = (page.url, pending.redirectChain + [url])
            }
            (page.answer.rendering, page.answer.savedFile) = (page.result, document.savedFile)
            response = Response(page.answer, pending: pending, replacing: response)
            if let before {
                let adds = PageInventory(response).adds(to: before)
                context.rendering.advisor.withLock { $0.rendered(url, addedContent: adds) }
            }
            return true
        } catch {
            await renderFailed(id, error, record)
            return false
        }
    }

    private func options(of request: Request, _ step: StepRendering?) throws(RenderFailure) -> RenderOptions {
        do {
            return try request.render ?? step?.options(request) ?? RenderOptions(context.rendering.mode)
        } catch {
            throw RenderFailure(.page, "\(error)")
        }
    }

    private func job(
        _ page: PendingRequest, sent: FetchRequest, _ document: OwnedAnswer, _ options: RenderOptions
    )
        -> RenderJob
    {
        // The response may have changed the jar, whose cookies the header must agree with.
        var sent = sent
        sent.headers.removeAll(where: \.isCookie)
        sent.headers += requestBuilder.request(for: page, isPaced: false).headers.filter(\.isCookie)
        var job = RenderJob(
            sent, document: document, options: options, userAgent: context.rendering.userAgent,
            bodyBytesMax: sent.bodyBytesMax ?? context.limits.fetch.maxResponseSizeBytes
        ) { [self] request, kind throws(FetchError) in try await fetch(request, kind, forRendered: page) }
        job.cookies = context.sessions.browserCookies(
            of: page, sites: context.rendering.sites(usedBy: page.request.url))
        job.isWanted = { [self] in await !dismissesWaitingPages }
        return job
    }

    private func run(_ job: RenderJob) async throws(RenderFailure) -> RenderedPage {
        guard let renderer = context.rendering.renderer else {
            throw RenderFailure(.unavailable, RenderJob.noRenderer)
        }
        // A few documents wait, so that the browsers stay busy. The other pages stay in the frontier.
        renderCount += 1
        isRenderQueueFull = renderCount >= 2 * renderer.capacity
        statistics.inFlight += 1
        defer {
            statistics.inFlight -= 1
            renderCount -= 1
            isRenderQueueFull = renderCount >= 2 * renderer.capacity
            pump()
        }
        return try await Self.render(job, with: renderer)
    }

    @concurrent
    private static func render(_ job: RenderJob, with renderer: any PageRenderer) async throws(RenderFailure)
        -> RenderedPage
    {
        try await renderer.render(job)
    }

    private func fetch(
        _ request: FetchRequest, _ kind: RenderJob.RequestKind, forRendered page: PendingRequest
    )
        async throws(FetchError) -> OwnedAnswer
    {
        let module = page.moduleIndex
        if kind == .navigation, request.url.canonicalized() != page.request.url,
            !isInScope(request.url, module: module, isSeed: false)
        {
            throw Subrequest.refusal("the page tried to navigate out of the crawl's scope")
        }
        context.rendering.noteRequest(to: request.url, from: page.request.url)
        let key =
            kind == .code ? RunRendering.CodeKey(request, module: module, session: page.request.session) : nil
        if let key, let answer = context.rendering.cachedCode(key) { return answer }
        let requestedAt = WallClockInstant.now()
        let answer = try await fetch(
            Subrequest(request, for: page.request, of: module, kind == .navigation ? .navigation : .resource))
        if let key { context.rendering.cache(answer, for: key, requestedAt: requestedAt) }
        return answer
    }

    /// Accounts for a rendered page. False if it was queued again.
    private func finish(
        _ page: inout RenderedPage, _ id: RequestID, _ pending: PendingRequest, _ step: StepRendering?,
        _ record: FetchRecord
    ) async -> Bool {
        if let reason = page.transientFailure, await retryRender(id, RenderFailure(.page, reason), record) {
            return false
        }
        do throws(SinkError) {
            let salt = pending.request.work?.salt ?? 0
            try await step?.saveScreenshot(
                of: &page, url: pending.request.url, variant: salt == 0 ? nil : salt)
        } catch {
            outputFailed(id, .file(error))
            return false
        }
        for warning in page.warnings { statistics.warn(warning) }
        // A persistent run counts the page when it commits.
        if !policy.isResumable { statistics.counters.rendered += 1 }
        statistics.meter.count(.render(page.result.isSettled ? .settled : .unsettled))
        return true
    }

    private func renderFailed(_ id: RequestID, _ failure: RenderFailure, _ record: FetchRecord) async {
        switch failure.cause {
        case .unavailable, .cancelled:
            guard await isArchived(id) else { return }
            if failure.cause == .unavailable {
                context.coordinator.end(.failed(RunRendering.failure(failure.message)))
                stopRun()
            }
            frontier.putBack(id)
        case .browserLost, .hang, .page:
            guard await !retryRender(id, failure, record), await isArchived(id) else { return }
            statistics.meter.count(.render(.failed))
            bury(id, failure.cause == .hang ? .hang : .parse, "rendering failed: \(failure.message)", record)
        }
    }

    /// Queues the page for another attempt, unless it has had them all.
    private func retryRender(_ id: RequestID, _ failure: RenderFailure, _ record: FetchRecord) async -> Bool {
        let entry = frontier.entry(id)
        let limit = entry.payload.request.maxRetries ?? answers.errors.policy.requestMaxRetries
        guard entry.moduleRetries < (failure.cause == .browserLost ? limit : min(1, limit)) else {
            return false
        }
        guard await isArchived(id) else { return true }
        if entry.moduleRetries == 0 { commitPath.countResponse(record, in: &statistics.counters) }
        statistics.meter.count(.render(.failed))
        let failed = FetchFailure(
            kind: failure.cause == .hang ? .hang : .parse, message: failure.message, isRetryable: true)
        retry(
            id, FetchRecord(failed, of: record), at: .now(), afterMs: 2_000 << min(entry.moduleRetries, 6),
            after: .module)
        return true
    }
}

extension CrawlWarning {
    fileprivate static func renderSkipped(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            code: "render_skipped", subject: String(url.host), example: url.href,
            cause: "pages with scripts were not rendered, because that added nothing to similar pages",
            remedy: "if content is missing, use --render always")
    }
}
