import MocraConfiguration
import MocraFastPath

/// Serves the requests of one page through mocra's client, and records what went wrong.
actor PageNetwork {
    struct Activity: Sendable {
        var inFlight = 0
        var isNavigating = false
        var lastAt = LoopInstant.now()
        var hasRedirected = false
    }

    private static let requestsMax: Int = 5_000
    /// All of a page's requests and responses together may have this many bytes.
    private static let bytesMax: Int = 256 << 20
    private static let unneededTypes: Set<String> = ["Media", "Ping", "CSPViolationReport", "Prefetch"]
    private static let framesMax: Int = 32

    private let process: BrowserProcess
    private let job: RenderJob
    private let mainFrame: String
    private let patterns: [TextPattern]
    private var fetches: [Int: Task<Void, Never>] = [:]
    private var navigation: Int?
    private var lastAt = LoopInstant.now()
    private var (requestCount, byteCount) = (0, 0)
    private var (hasDocument, isClosed) = (false, false)
    /// Set once the main frame has navigated to another origin. It is never reset, because a navigation back
    /// may not commit, so `document` no longer proves whose scripts run.
    private var hasLeftOrigin = false
    private var captured: [(number: Int, response: RenderResult.Captured)] = []
    private var warnings: [CrawlWarning] = []
    private var lacksData: Bool = false
    private var transientFailure: String?
    private var redirects: ScriptRedirects
    private var isLoading: Bool = true
    /// The frames of the main document that have loaded another origin, with their last URL.
    private(set) var foreignFrames: [String: WebURL] = [:]
    /// The files to which the page has navigated with GET. The browser does not get them.
    private(set) var files: [WebURL] = []
    /// Whether the page has navigated to a file since it loaded.
    private(set) var hasLateDownload: Bool = false
    /// Whether the run cancelled a request, so that the page is incomplete.
    private(set) var wasInterrupted = false
    /// The main frame's last document, without its body.
    private(set) var document: (url: WebURL, status: Int, headers: [HeaderField])

    init(_ process: BrowserProcess, _ job: RenderJob, mainFrame: String) throws(RenderFailure) {
        self.process = process
        self.job = job
        self.mainFrame = mainFrame
        document = (job.request.url, job.document.status, job.document.headers)
        redirects = ScriptRedirects(job)
        do {
            patterns = try job.options.capture.map { try TextPattern($0) }
        } catch {
            throw RenderFailure(.page, "capture: \(error)")
        }
    }

    var activity: Activity {
        Activity(
            inFlight: fetches.count, isNavigating: navigation != nil, lastAt: lastAt,
            hasRedirected: redirects.target != nil)
    }

    /// Ends the loading phase, and returns the page's redirect target, if any. Later navigations are not
    /// treated as redirects.
    func finishLoading(at location: WebURL?) -> WebURL? {
        isLoading = false
        redirects.finish(at: location)
        return redirects.target
    }

    func serve(_ request: PausedRequest) {
        guard !isClosed else { return }
        requestCount += 1
        let number = requestCount
        let isNavigation = request.type == "Document" && request.frame == mainFrame
        if isNavigation {
            cancelNavigation()
            navigation = number
        }
        fetches[number] = Task {
            let answer = await answer(request, number: number, isNavigation: isNavigation)
            await reply(to: request, with: answer)
            fetches[number] = nil
            if navigation == number { navigation = nil }
            lastAt = .now()
        }
    }

    /// Cancels the main frame's pending navigation, which would block commands for the page.
    func cancelNavigation() { if let navigation { fetches[navigation]?.cancel() } }

    /// Cancels all fetches, and waits for them to end.
    func close() async {
        isClosed = true
        for fetch in fetches.values { fetch.cancel() }
        for fetch in fetches.values { await fetch.value }
    }

    func report(to page: inout RenderedPage) {
        page.result.captured = captured.sorted { $0.number < $1.number }.map(\.response)
        page.warnings += warnings
        (page.transientFailure, page.lacksData) = (transientFailure, lacksData)
    }

    func noteBlockedStream() {
        warn(
            "render_request_failed", at: document.url,
            "the page tried a WebSocket or an event stream, which is blocked",
            remedy: "if content is missing, request the site's API directly")
    }

    /// The response to give the browser, or nil to fail the request.
    private func answer(_ paused: PausedRequest, number: Int, isNavigation: Bool) async -> OwnedAnswer? {
        if isNavigation, !hasDocument {
            hasDocument = true
            var first = job.document
            first.headers.removeAll { $0.name.lowercased() == "content-disposition" }
            return Self.withCharset(first)
        }
        guard let url = paused.url, hasDocument, !Self.unneededTypes.contains(paused.type) else { return nil }
        if paused.type == "Image", !job.options.takesScreenshot { return StandIns.image }
        if paused.type == "Font", !job.options.takesScreenshot { return StandIns.font }
        if paused.isForData { redirects.noteDataRequest() }
        if isNavigation, redirects.target == nil { redirects.begin(paused, to: url) }
        guard redirects.target == nil else { return nil }
        if paused.method == "GET", paused.header("accept") == "text/event-stream" {
            noteBlockedStream()
            return nil
        }
        guard let body = paused.body else {
            return refuse(paused, url, "a streamed request body is not supported")
        }
        byteCount += body.count
        guard number <= Self.requestsMax, byteCount <= Self.bytesMax else {
            return refuse(paused, url, "the page exceeded 5,000 requests or 256 MiB")
        }
        let isSameOrigin = paused.isSameOrigin(
            mainFrame: hasLeftOrigin ? nil : mainFrame, pageOrigin: document.url.origin)
        let isCode = paused.type == "Script" || paused.type == "Stylesheet"
        let answer: OwnedAnswer
        do throws(FetchError) {
            answer = try await job.fetch(
                paused.fetchRequest(to: url, for: job, isSameOrigin: isSameOrigin),
                isNavigation ? .navigation : isCode ? .code : .other)
        } catch {
            if Task.isCancelled { return nil }
            if error.kind == .cancelled { wasInterrupted = true }
            return refuse(
                paused, url, error.message, isTransient: error.isRetryable && isOwnSite(url),
                isByPolicy: error.kind == .blocked)
        }
        byteCount += answer.body.count
        if Task.isCancelled { return nil }
        guard !answer.isTruncated, byteCount <= Self.bytesMax else {
            return refuse(paused, url, "the response is truncated or too large")
        }
        capture(answer, of: paused, from: url, number: number)
        guard !isNavigation || navigate(to: answer, of: paused, at: url) else { return nil }
        review(answer.status, of: paused, at: url)
        guard paused.type == "Document" else { return answer }
        if !isNavigation { noteFrame(paused.frame, at: url) }
        return Self.withCharset(answer)
    }

    /// Accounts for the response to a navigation. False if the browser must not get it.
    private func navigate(to answer: OwnedAnswer, of request: PausedRequest, at url: WebURL) -> Bool {
        if answer.status == 204 || answer.status == 205 || (300..<400).contains(answer.status) { return true }
        if isFile(answer) {
            if request.method == "GET", files.count < 32, !files.contains(url) { files.append(url) }
            if !isLoading || request.method != "GET" { hasLateDownload = true }
            return false
        }
        redirects.arrive(request, at: url, answer)
        guard redirects.target == nil else { return false }
        (document, foreignFrames) = ((url, answer.status, answer.headers), [:])
        if url.origin != job.request.url.origin { hasLeftOrigin = true }
        return true
    }

    /// Whether the browser would download the response instead of showing it.
    private func isFile(_ answer: OwnedAnswer) -> Bool {
        func header(_ name: String) -> String? {
            answer.headers.first { $0.name.lowercased() == name }?.value
        }
        guard answer.status < 300 else { return false }
        if header("content-disposition")?.lowercased().hasPrefix("attachment") == true { return true }
        guard let type = header("content-type").flatMap(ContentType.parse) else { return false }
        return !type.isHTML && (!type.isText || type.essence == "text/csv")
    }

    private func noteFrame(_ frame: String, at url: WebURL) {
        // A known frame stays listed even if it navigates back to the page's origin, since that may fail.
        let isKnown = foreignFrames[frame] != nil
        guard isKnown || url.origin != document.url.origin && foreignFrames.count < Self.framesMax else {
            return
        }
        foreignFrames[frame] = url
    }

    private func review(_ status: Int, of request: PausedRequest, at url: WebURL) {
        let isTransient = status == 429 || status >= 500
        guard isTransient || status >= 400 && (request.isForData || request.type == "Script") else { return }
        _ = refuse(
            request, url, "the server returned status \(status)",
            isTransient: isTransient && (request.isForData || isOwnSite(url)))
    }

    private func isOwnSite(_ url: WebURL) -> Bool {
        CookieJar.site(of: url) == CookieJar.site(of: document.url)
    }

    /// Declares the charset of undeclared UTF-8 HTML, which Chromium would read as windows-1252.
    private static func withCharset(_ answer: OwnedAnswer) -> OwnedAnswer {
        let isType = { (field: HeaderField) in field.name.lowercased() == "content-type" }
        let type = answer.headers.first(where: isType).flatMap { ContentType.parse($0.value) }
        let body = answer.body
        guard type?.charset == nil, type?.essence ?? "text/html" == "text/html",
            body.contains(where: { $0 >= 0x80 }),
            unsafe HTMLText.decoded(body.span.bytes, charset: nil, isMarkup: true) == body
        else { return answer }
        var answer = answer
        answer.headers.removeAll(where: isType)
        answer.headers.append(HeaderField("Content-Type", "text/html; charset=utf-8"))
        return answer
    }

    private func capture(_ answer: OwnedAnswer, of request: PausedRequest, from url: WebURL, number: Int) {
        guard patterns.contains(where: { $0.firstMatch(in: url.href) != nil }) else { return }
        guard let json = try? JSONDocument(String(decoding: answer.body, as: UTF8.self)) else {
            // A pattern may also match scripts and preflights.
            guard request.isForData, (200..<300).contains(answer.status), !answer.body.isEmpty else { return }
            return warn(
                "render_capture", at: url, "a response was not captured, because it is not JSON",
                remedy: "narrow the pattern, or request the URL in a step")
        }
        captured.append((number, RenderResult.Captured(url: url, status: answer.status, body: json.root)))
    }

    private func refuse(
        _ request: PausedRequest, _ url: WebURL, _ reason: String, isTransient: Bool = false,
        isByPolicy: Bool = false
    ) -> OwnedAnswer? {
        // A blocked request to another site does not count as missing data, since trackers always are
        // blocked.
        let mayHaveContent = request.isForData || request.type == "Script" || request.type == "Document"
        let isNeeded = mayHaveContent && (isOwnSite(url) || !isByPolicy)
        if isNeeded { lacksData = true }
        if isTransient { transientFailure = "\(url.origin)\(url.path): \(reason)" }
        warn(
            "render_request_failed", at: url, "a request of a rendered page failed: \(reason)",
            remedy: "check whether the page needs it", isPerPath: isNeeded)
        return nil
    }

    /// Adds a warning, unless it is a duplicate. Its example URL omits the query, which may hold a token.
    ///
    /// - Parameter isPerPath: If false, a host gets one warning of the code. A recrawl tells a new failure
    ///   from a usual one by its path.
    private func warn(
        _ code: String, at url: WebURL, _ cause: String, remedy: String, isPerPath: Bool = false
    ) {
        let (host, example) = (String(url.host), url.origin + url.path)
        guard warnings.count < (isPerPath ? 256 : 16),
            !warnings.contains(where: {
                $0.code == code && (isPerPath ? $0.example == example : $0.subject == host)
            })
        else { return }
        warnings.append(
            CrawlWarning(code, subject: host, example: example, cause: cause, remedy: remedy))
    }

    /// Errors are ignored: the page may have dropped the request, and the tab notices a lost browser.
    private func reply(to request: PausedRequest, with answer: OwnedAnswer?) async {
        if let answer {
            let reply = try? await process.send("Fetch.fulfillRequest") { message in
                message.field("requestId", request.id)
                message.field("responseCode", answer.status)
                // Without a phrase, an unusual status is rejected.
                message.field("responsePhrase", "Status")
                let head = answer.headers.map { "\($0.name): \($0.value)" }.joined(separator: "\0")
                message.field("binaryResponseHeaders", Base64.encode(Array(head.utf8)))
                message.field("body", Base64.encode(answer.body))
            }
            guard case .rejected? = reply else { return }
        }
        // Any other reason would replace the document with an error page.
        _ = try? await process.send("Fetch.failRequest") { message in
            message.field("requestId", request.id)
            message.field("errorReason", request.type == "Document" ? "Aborted" : "BlockedByClient")
        }
    }
}
