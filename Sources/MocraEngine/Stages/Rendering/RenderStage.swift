import MocraFastPath
import Synchronization

/// Renders a fetched document before its step parses it. The document's host slot is already free.
///
/// Isolation: the lane that owns it.
final class RenderStage {
    private let context: RunContext
    /// The pages that are in a browser or wait for one.
    private var pageCount = 0
    /// Whether the lane must start no further pages for now.
    private(set) var isFull = false

    init(_ context: RunContext) { self.context = context }

    /// Replaces the response with the rendered page, if it is to be rendered.
    ///
    /// - Returns: False if the page was queued again or has ended.
    @inline(never)
    func render(
        _ id: RequestID, _ response: inout Response, sent: FetchRequest, _ record: inout FetchRecord,
        on lane: isolated CrawlLane
    )
        async -> Bool
    {
        var pending = lane.frontier.entry(id).payload
        pending.request = response.request
        let step = context.modules[pending.moduleIndex].nodes[pending.nodeIndex].rendering
        do throws(RenderFailure) {
            let options = try options(of: pending.request, step)
            guard lane.stepRules(id)?.reach != .itemFile, lane.isInScope(id), response.needsRendering(options)
            else {
                return true
            }
            let isOptional = options.mode == .auto && !options.needsBrowser && response.scriptSigns == .likely
            if isOptional, !context.rendering.advisor.withLock({ $0.shouldRender(pending.request.url) }) {
                lane.statistics.warn(.renderSkipped(pending.request.url))
                return true
            }
            let before = isOptional ? PageInventory(response) : nil
            // The receive buffers are too few to hold while a browser works.
            let document = response.download.owned()
            response = Response(document, pending: pending, replacing: response)
            var page = try await run(job(pending, sent: sent, document, options, on: lane), on: lane)
            record.cookies = context.sessions.store(page.cookies, of: pending, after: record.cookies)
            guard await finish(&page, id, pending, step, record, on: lane) else { return false }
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
            await renderFailed(id, error, record, on: lane)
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
        _ page: PendingRequest, sent: FetchRequest, _ document: OwnedAnswer, _ options: RenderOptions,
        on lane: isolated CrawlLane
    )
        -> RenderJob
    {
        // The response may have changed the jar, whose cookies the header must agree with.
        var sent = sent
        sent.headers.removeAll(where: \.isCookie)
        sent.headers += lane.requestBuilder.request(for: page, isPaced: false).headers.filter(\.isCookie)
        var job = RenderJob(
            sent, document: document, options: options, userAgent: context.rendering.userAgent,
            bodyBytesMax: sent.bodyBytesMax ?? context.limits.fetch.maxResponseSizeBytes
        ) { request, kind throws(FetchError) in
            try await Self.fetch(request, kind, forRendered: page, on: lane)
        }
        job.cookies = context.sessions.browserCookies(
            of: page, sites: context.rendering.sites(usedBy: page.request.url))
        job.isWanted = { await !lane.dismissesWaitingPages }
        return job
    }

    private func run(_ job: RenderJob, on lane: isolated CrawlLane) async throws(RenderFailure)
        -> RenderedPage
    {
        guard let renderer = context.rendering.renderer else {
            throw RenderFailure(.unavailable, RenderJob.noRenderer)
        }
        // A few documents wait, so that the browsers stay busy. The other pages stay in the frontier.
        pageCount += 1
        isFull = pageCount >= 2 * renderer.capacity
        lane.statistics.inFlight += 1
        defer {
            lane.statistics.inFlight -= 1
            pageCount -= 1
            isFull = pageCount >= 2 * renderer.capacity
            lane.pump()
        }
        return try await Self.render(job, with: renderer)
    }

    @concurrent
    private static func render(_ job: RenderJob, with renderer: any PageRenderer) async throws(RenderFailure)
        -> RenderedPage
    {
        try await renderer.render(job)
    }

    private static func fetch(
        _ request: FetchRequest, _ kind: RenderJob.RequestKind, forRendered page: PendingRequest,
        on lane: isolated CrawlLane
    )
        async throws(FetchError) -> OwnedAnswer
    {
        let (module, context) = (page.moduleIndex, lane.context)
        if kind == .navigation, request.url.canonicalized() != page.request.url,
            !lane.isInScope(request.url, module: module, isSeed: false)
        {
            throw Subrequest.refusal("the page tried to navigate out of the crawl's scope")
        }
        context.rendering.noteRequest(to: request.url, from: page.request.url)
        let key =
            kind == .code ? RunRendering.CodeKey(request, module: module, session: page.request.session) : nil
        if let key, let answer = context.rendering.cachedCode(key) { return answer }
        let requestedAt = WallClockInstant.now()
        let answer = try await SubrequestClient.fetch(
            Subrequest(request, for: page.request, of: module, kind == .navigation ? .navigation : .resource),
            from: lane)
        if let key { context.rendering.cache(answer, for: key, requestedAt: requestedAt) }
        return answer
    }

    /// Accounts for a rendered page. False if it was queued again.
    private func finish(
        _ page: inout RenderedPage, _ id: RequestID, _ pending: PendingRequest, _ step: StepRendering?,
        _ record: FetchRecord, on lane: isolated CrawlLane
    ) async -> Bool {
        if let reason = page.transientFailure,
            await retryRender(id, RenderFailure(.page, reason), record, on: lane)
        {
            return false
        }
        do throws(SinkError) {
            let salt = pending.request.work?.salt ?? 0
            try await step?.saveScreenshot(
                of: &page, url: pending.request.url, variant: salt == 0 ? nil : salt)
        } catch {
            lane.failures.outputFailed(id, .file(error), on: lane)
            return false
        }
        for warning in page.warnings { lane.statistics.warn(warning) }
        // A persistent run counts the page when it commits.
        if !lane.policy.isResumable { lane.statistics.counters.rendered += 1 }
        lane.statistics.meter.count(.render(page.result.isSettled ? .settled : .unsettled))
        return true
    }

    private func renderFailed(
        _ id: RequestID, _ failure: RenderFailure, _ record: FetchRecord, on lane: isolated CrawlLane
    ) async {
        switch failure.cause {
        case .unavailable, .cancelled:
            guard await lane.pages.isArchived(id, on: lane) else { return }
            if failure.cause == .unavailable {
                context.coordinator.end(.failed(RunRendering.failure(failure.message)))
                lane.stopRun()
            }
            lane.frontier.putBack(id)
        case .browserLost, .hang, .page:
            guard await !retryRender(id, failure, record, on: lane), await lane.pages.isArchived(id, on: lane)
            else { return }
            lane.statistics.meter.count(.render(.failed))
            lane.failures.stepFailed(
                id, failure.cause == .hang ? .hang : .parse, "rendering failed: \(failure.message)", record,
                on: lane)
        }
    }

    /// Queues the page for another attempt, unless it has had them all.
    private func retryRender(
        _ id: RequestID, _ failure: RenderFailure, _ record: FetchRecord, on lane: isolated CrawlLane
    ) async -> Bool {
        let entry = lane.frontier.entry(id)
        let limit = entry.payload.request.maxRetries ?? lane.classifier.errors.policy.requestMaxRetries
        guard entry.moduleRetries < (failure.cause == .browserLost ? limit : min(1, limit)) else {
            return false
        }
        guard await lane.pages.isArchived(id, on: lane) else { return true }
        if entry.moduleRetries == 0 { lane.countResponse(record) }
        lane.statistics.meter.count(.render(.failed))
        let failed = FetchFailure(
            kind: failure.cause == .hang ? .hang : .parse, message: failure.message, isRetryable: true)
        lane.failures.retry(
            id, FetchRecord(failed, of: record), at: .now(), afterMs: 2_000 << min(entry.moduleRetries, 6),
            after: .module, on: lane)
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
