import MocraFastPath
import Synchronization

/// Renders a fetched document before its step parses it. The document's host slot is already free.
///
/// Isolation: the lane that owns it.
final class RenderStage: ResponseStage, VerdictStage {
    private static let doubtfulCodes: Set<String> = [
        "render_blank", "render_capture", "render_no_button", "render_unsettled",
    ]

    private let rendering: RunRendering
    /// The pages that are in a browser or wait for one.
    private var pageCount: Int = 0

    private var context: FeatureContext { rendering.context }

    init(_ rendering: RunRendering) { self.rendering = rendering }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        // A browser would send further requests for a reserved page, and may save a screenshot.
        if rendering.usage?.isReserved(attempt) == true { return .next }
        return rendering.isExpected || attempt.page.request.render != nil ? .wait : .next
    }

    /// Replaces the response with the rendered page, if it is to be rendered.
    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        let (url, step) = (
            attempt.url, context.modules[attempt.module].nodes[attempt.page.nodeIndex].rendering
        )
        // Set if the step can do without the browser.
        var plain: PageInventory?
        do throws(RenderFailure) {
            let options = try options(of: attempt.page.request, step)
            guard attempt.rules?.reach != .itemFile, attempt.isInScope, response.needsRendering(options)
            else { return nil }
            if response.isRenderingOptional(options) {
                guard rendering.advisor.withLock({ $0.shouldRender(url) }) else {
                    attempt.gaps.add(.renderSkipped(url))
                    return nil
                }
                plain = PageInventory(response)
            }
            // The receive buffers are too few to hold while a browser works.
            let document = response.download.owned()
            response = Response(document, pending: attempt.page, replacing: response)
            var job = job(attempt, document, options)
            job.isStub = response.isStub
            var page = try await run(job, attempt.services)
            attempt.record.cookies = context.sessions.store(
                page.cookies, of: attempt.page, after: attempt.record.cookies)
            if let verdict = await accept(&page, attempt, step) { return verdict }
            (page.answer.rendering, page.answer.savedFile) = (page.result, document.savedFile)
            replace(&response, with: page, unlessLessThan: plain, attempt)
            return nil
        } catch {
            let verdict = verdict(after: error, attempt)
            guard plain != nil, case .deadLetter = verdict else { return verdict }
            attempt.gaps.add(.renderFailed(url, reason: error.message), mayLackContent: true)
            // A recrawl must try the browser again, even if the HTML is unchanged.
            attempt.notes[flag: .isBodyReplaced] = true
            return nil
        }
    }

    private func replace(
        _ response: inout Response, with page: RenderedPage, unlessLessThan plain: PageInventory?,
        _ attempt: Attempt
    ) {
        var pending = attempt.page
        let url = attempt.url
        if page.redirect == nil, page.url != url {
            (pending.request.url, pending.redirectChain) = (page.url, pending.redirectChain + [url])
        }
        let rendered = Response(page.answer, pending: pending, replacing: response)
        var addsContent = true
        if let target = page.redirect {
            attempt.decision = .redirect(target)
            attempt.next = context.redirects.follow(
                attempt.page, status: page.answer.status, to: target, &attempt.gaps)
        } else if let plain {
            let inventory = PageInventory(rendered)
            addsContent = inventory.adds(to: plain)
            if page.url.canonicalized() == url, inventory.isLess(than: plain) {
                if addsContent { attempt.gaps.add(.renderDiscarded(url)) }
                return rendering.advisor.withLock { $0.rendered(url, addedContent: false) }
            }
        }
        if plain != nil { rendering.advisor.withLock { $0.rendered(url, addedContent: addsContent) } }
        response = rendered
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        if attempt.notes[flag: .isBodyReplaced], case .commit = verdict,
            !attempt.gaps.warnings.contains(where: { $0.code == "render_failed" })
        {
            attempt.services.count { $0.counters.rendered += 1 }
        }
        return verdict
    }

    private func options(of request: Request, _ step: StepRendering?) throws(RenderFailure) -> RenderOptions {
        do {
            return try request.render ?? step?.options(request) ?? RenderOptions(rendering.mode)
        } catch {
            throw RenderFailure(.page, "\(error)")
        }
    }

    private func job(_ attempt: Attempt, _ document: OwnedAnswer, _ options: RenderOptions) -> RenderJob {
        let page = attempt.page
        let services = attempt.services
        let rendering = rendering
        // The response may have changed the jar, whose cookies the header must agree with.
        let current = services.request(for: page)
        var sent = attempt.sent ?? current
        // The browser is given the document, and must report it under the URL that the crawl knows.
        sent.url = page.request.url
        sent.headers.removeAll(where: \.isCookie)
        sent.headers += current.headers.filter(\.isCookie)
        var job = RenderJob(
            sent, document: document, options: options, userAgent: rendering.userAgent,
            bodyBytesMax: sent.bodyBytesMax ?? context.limits.fetch.maxResponseSizeBytes
        ) { request, kind throws(FetchError) in
            try await rendering.fetch(request, kind, for: page, services)
        }
        job.cookies = context.sessions.browserCookies(
            of: page, sites: rendering.sites(usedBy: page.request.url))
        job.isWanted = { await !services.dismissesWaitingPages() }
        // URL patterns choose pages, and not their parts.
        job.isInScope = { rendering.context.isInScope($0, module: page.moduleIndex, isSeed: true) }
        // A page that sends the browser back may be setting something up, which a new context would lack.
        let visited = page.redirectChain + [page.request.url]
        if visited.count <= context.retries.classifier.maxRedirects {
            job.mayRedirect = { [keepsRoutes = context.urlRules.keepsRoutes] target in
                !visited.contains(target) && (keepsRoutes || target.route == nil)
            }
        }
        return job
    }

    private func run(_ job: RenderJob, _ services: StageServices) async throws(RenderFailure) -> RenderedPage
    {
        guard let renderer = rendering.renderer else {
            throw RenderFailure(.unavailable, RenderJob.noRenderer)
        }
        // A few documents wait, so that the browsers stay busy. The other pages stay in the frontier.
        let pagesMax = 2 * renderer.capacity
        pageCount += 1
        if pageCount == pagesMax { services.setSaturated(true) }
        services.count { $0.inFlight += 1 }
        defer {
            services.count { $0.inFlight -= 1 }
            if pageCount == pagesMax { services.setSaturated(false) }
            pageCount -= 1
        }
        return try await Self.render(job, with: renderer)
    }

    @concurrent
    private static func render(_ job: RenderJob, with renderer: any PageRenderer) async throws(RenderFailure)
        -> RenderedPage
    {
        try await renderer.render(job)
    }

    /// Accounts for a rendered page. Nil if its step gets it.
    private func accept(_ page: inout RenderedPage, _ attempt: Attempt, _ step: StepRendering?) async
        -> Verdict?
    {
        if let reason = page.transientFailure,
            let verdict = retry(after: RenderFailure(.page, reason), attempt)
        {
            attempt.services.count { $0.meter.count(.render(.failed)) }
            return verdict
        }
        do throws(SinkError) {
            let salt = attempt.page.request.work?.salt ?? 0
            try await step?.saveScreenshot(
                of: &page, url: attempt.url, variant: salt == 0 ? nil : salt,
                patience: context.outputs.patience)
        } catch {
            return .failRun(.sink(error))
        }
        for warning in page.warnings {
            attempt.gaps.add(
                warning, mayLackContent: page.lacksData || Self.doubtfulCodes.contains(warning.code))
        }
        attempt.notes[flag: .isBodyReplaced] = true
        let isSettled = page.result.isSettled
        attempt.services.count { $0.meter.count(.render(isSettled ? .settled : .unsettled)) }
        return nil
    }

    private func verdict(after failure: RenderFailure, _ attempt: Attempt) -> Verdict {
        switch failure.cause {
        case .unavailable: return .failRun(RunRendering.failure(failure.message))
        case .cancelled: return .putBack()
        case .browserLost, .hang, .page:
            attempt.services.count { $0.meter.count(.render(.failed)) }
            return retry(after: failure, attempt)
                ?? .deadLetter(
                    failure.cause == .hang ? .hang : .parse, "rendering failed: \(failure.message)")
        }
    }

    /// The retry verdict for a failed rendering. Nil if the page has had all its attempts.
    private func retry(after failure: RenderFailure, _ attempt: Attempt) -> Verdict? {
        let retries = attempt.entry.moduleRetries
        let limit =
            attempt.page.request.maxRetries ?? context.retries.classifier.errors.policy.requestMaxRetries
        guard retries < (failure.cause == .browserLost ? limit : min(1, limit)) else { return nil }
        (attempt.record.error, attempt.record.message) = (
            failure.cause == .hang ? .hang : .parse, failure.message
        )
        return .retry(afterMs: 2_000 << min(retries, 6), cause: .module)
    }
}

extension CrawlWarning {
    fileprivate static func renderFailed(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "render_failed", subject: String(url.host), example: url.href,
            cause: "pages were read without their scripts, because rendering failed: \(reason)")
    }

    fileprivate static func renderSkipped(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("render_skipped", subject: String(url.host), example: url.href)
    }
}

extension Note<Bool> {
    /// Whether the step reads more than the server's response, so that a 304 says nothing about its output.
    static let isBodyReplaced: Note = Note()
}
