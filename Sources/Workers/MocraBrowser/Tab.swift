import MocraConfiguration
import MocraFastPath

/// Renders one job in a context of its own, which shares no cookies, storage or workers with any other.
struct Tab: Sendable {
    /// Chromium cannot capture a taller image in one piece.
    private static let screenshotPixelsMax: Double = 16_384

    private let process: BrowserProcess
    private let job: RenderJob
    private let settings: BrowserSettings
    private let watchdog: Watchdog
    private let interruptions: PageInterruptions = PageInterruptions()

    init(_ process: BrowserProcess, _ job: RenderJob, _ settings: BrowserSettings) {
        self.process = process
        self.job = job
        self.settings = settings
        watchdog = Watchdog(process, settings)
    }

    /// Whether the page has redirected to one that may need its web storage, which ended with the context.
    var hasLostStorage: Bool { get async { await interruptions.hasLostStorage } }

    /// Renders the page. Afterwards, either the page's context is disposed of or the browser has ended.
    func render() async throws(RenderFailure) -> RenderedPage {
        let watch = Task { await watchdog.run() }
        defer { watch.cancel() }
        return try await withTaskCancellationHandler {
            await renderInContext()
        } onCancel: {
            process.end(.cancelled)
        }.get()
    }

    private func renderInContext() async -> Result<RenderedPage, RenderFailure> {
        let events = process.beginPage()
        defer { process.endPage() }
        var context: String?
        var result: Result<RenderedPage, RenderFailure>
        do throws(RenderFailure) {
            let id = try await process.call("Target.createBrowserContext")["browserContextId"]?.text ?? ""
            context = id
            result = .success(try await render(in: id, events))
        } catch {
            result = .failure(error)
        }
        do throws(RenderFailure) {
            guard let context else { throw RenderFailure.cancelled }
            try await process.call("Target.disposeBrowserContext") { $0.field("browserContextId", context) }
        } catch {
            process.end(error)
        }
        return result
    }

    private func render(in context: String, _ events: AsyncStream<BrowserProcess.Event>)
        async throws(RenderFailure) -> RenderedPage
    {
        var cookies: ContextCookies?
        if let jar = job.cookies { cookies = try await ContextCookies(jar, in: context, of: process) }
        let (frame, session) = try await open(in: context)
        let network = try PageNetwork(process, job, mainFrame: frame)
        await watchdog.follow(network)
        let listener = Task { await listen(to: events, session: session, network) }
        defer { listener.cancel() }
        var driver = PageDriver(
            process, session: session, frame: frame, network, interruptions, watchdog, settings)
        var page: RenderedPage
        do throws(RenderFailure) {
            page = try await render(with: &driver, session: session, network)
        } catch {
            await network.close()
            throw await network.wasInterrupted ? .cancelled : error
        }
        await network.close()
        if await network.wasInterrupted { throw .cancelled }
        await network.report(to: &page)
        page.cookies = try await cookies?.changes() ?? []
        return page
    }

    private func open(in context: String) async throws(RenderFailure) -> (frame: String, session: String) {
        try await process.call("Browser.setDownloadBehavior") { message in
            message.field("behavior", "deny")
            message.field("browserContextId", context)
        }
        let target = try await process.call("Target.createTarget") { message in
            message.field("url", "about:blank")
            message.field("browserContextId", context)
        }
        let frame = target["targetId"]?.text ?? ""
        let attached = try await process.call("Target.attachToTarget") { message in
            message.field("targetId", frame)
            message.field("flatten", true)
        }
        let session = attached["sessionId"]?.text ?? ""
        // The log reports failed WebSockets, at much less cost than the Network domain.
        for domain in ["Page", "Log"] { try await process.call("\(domain).enable", session: session) }
        try await process.call("Emulation.setUserAgentOverride", session: session) {
            $0.field("userAgent", job.userAgent)
        }
        if let viewport = job.options.viewport {
            try await process.call("Emulation.setDeviceMetricsOverride", session: session) { message in
                message.field("width", viewport.width)
                message.field("height", viewport.height)
                message.field("deviceScaleFactor", 1)
                message.field("mobile", false)
            }
        }
        if settings.timerMs > 0 {
            try await process.call("Page.addScriptToEvaluateOnNewDocument", session: session) {
                $0.field("source", PageScripts.recordTimers(upToMs: settings.timerMs))
            }
        }
        return (frame, session)
    }

    private func listen(to events: AsyncStream<BrowserProcess.Event>, session: String, _ network: PageNetwork)
        async
    {
        for await event in events {
            switch event.method {
            case "Fetch.requestPaused": await network.serve(PausedRequest(event.parameters))
            case "Inspector.targetCrashed": process.end(RenderFailure(.page, "the page crashed"))
            case "Log.entryAdded":
                guard event.parameters["entry"]?["text"]?.text.hasPrefix("WebSocket connection") == true
                else { continue }
                await network.noteBlockedStream()
            case "Page.javascriptDialogOpening":
                let accepts = await interruptions.accepts(dialog: event.parameters["type"]?.text ?? "")
                // The dialog may be gone already.
                _ = try? await process.send("Page.handleJavaScriptDialog", session: session) {
                    $0.field("accept", accepts)
                }
            case "Page.windowOpen":
                // mocra's clicks and keys activate the page, and none of its frames of another origin.
                let hasGesture = event.parameters["userGesture"]?.bool == true
                await interruptions.noteNewTab(
                    event.parameters["url"]?.text ?? "", isFromPage: hasGesture)
            default: continue
            }
        }
    }

    private func render(with driver: inout PageDriver, session: String, _ network: PageNetwork)
        async throws(RenderFailure) -> RenderedPage
    {
        let start = try await process.call("Page.navigate", session: session) {
            $0.field("url", job.request.url.href)
        }
        if let reason = start["errorText"]?.text, !reason.isEmpty {
            throw RenderFailure(.page, "the browser did not load the page: \(reason)")
        }
        try await driver.settle()
        if let target = await network.finishLoading(at: try await driver.location()) {
            if target.origin == job.request.url.origin,
                target.canonicalized() != job.request.url.canonicalized(),
                try await driver.hasStorage()
            {
                await interruptions.noteStorageBeforeRedirect()
            }
            return RenderedPage(job, redirectingTo: target)
        }
        for action in job.options.actions { try await driver.perform(action) }
        var result = driver.result
        await network.cancelNavigation()
        if job.options.takesScreenshot { result.screenshot = try await screenshot(session) }
        let snapshot = try await driver.snapshot(of: job)
        let document = await network.document
        guard document.status < 400 else {
            throw RenderFailure(
                .page,
                "the page went to \(document.url.origin)\(document.url.path): status \(document.status)")
        }
        // The page may have navigated to a URL such as about:blank.
        guard let url = try? WebURL(snapshot["url"]?.text ?? "") else {
            throw RenderFailure(.page, "the page went to a URL that is not http or https")
        }
        var answer = OwnedAnswer(
            status: document.status, headers: Self.headers(document.headers),
            body: Array((snapshot["html"]?.text ?? "").utf8))
        answer.isTruncated = job.document.isTruncated || snapshot["truncated"]?.bool == true
        (answer.wireBytes, answer.timing) = (job.document.wireBytes, job.document.timing)
        (answer.remoteAddress, answer.origin) = (job.document.remoteAddress, job.document.origin)
        var page = RenderedPage(url: url.canonicalView, answer: answer, result: result)
        var gaps = await driver.gaps + interruptions.gaps
        if !job.options.capture.isEmpty { gaps.removeAll { $0 == .replaced } }
        if await network.hasLateDownload { gaps.append(.download) }
        if let frame = try? WebURL(snapshot["omittedFrame"]?.text ?? "") {
            gaps.append(.omittedFrame(host: String(frame.host)))
        }
        if !job.options.needsBrowser, snapshot["isBlank"]?.bool == true { gaps.append(.blank) }
        page.warnings = gaps.map { $0.warning(at: job.request.url) }
        return page
    }

    private func screenshot(_ session: String) async throws(RenderFailure) -> [UInt8]? {
        let size = try await process.call("Page.getLayoutMetrics", session: session)["cssContentSize"]
        let image = try await process.call("Page.captureScreenshot", session: session) { message in
            guard job.options.viewport?.clipsScreenshot != true else { return }
            message.field("captureBeyondViewport", true)
            message.key("clip")
            message.beginObject()
            for origin in ["x", "y"] { message.field(origin, 0) }
            message.field("width", min(max(1, size?["width"]?.double ?? 1), Self.screenshotPixelsMax / 4))
            message.field("height", min(max(1, size?["height"]?.double ?? 1), Self.screenshotPixelsMax))
            message.field("scale", 1)
            message.endObject()
        }
        return image["data"].flatMap { Base64.decode($0.text) }
    }

    /// The headers for the rendered HTML: those about the original body are dropped, and the type is UTF-8.
    private static func headers(_ fields: [HeaderField]) -> [HeaderField] {
        let outdated: Set<String> = [
            "content-type", "content-length", "content-encoding", "transfer-encoding",
        ]
        return fields.filter { !outdated.contains($0.name.lowercased()) }
            + [HeaderField("Content-Type", "text/html; charset=utf-8")]
    }
}
