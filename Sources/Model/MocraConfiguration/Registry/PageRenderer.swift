package import MocraFastPath

/// A registered downloader that renders documents which the engine has already fetched.
package protocol PageRenderer: NamedDownloader {
    /// How many pages it renders at once.
    var capacity: Int { get }
    /// Whether the configuration has any of its keys.
    var isConfigured: Bool { get }
    /// Why it cannot work, as far as that is known without starting it.
    var missingRequirement: String? { get }

    /// Returns only after the last call of `job.fetch` has returned.
    func render(_ job: RenderJob) async throws(RenderFailure) -> RenderedPage
}

/// A document to render, and the only way for its scripts to reach the network.
package struct RenderJob: Sendable {
    package enum RequestKind: Sendable {
        /// A new document for the main frame.
        case navigation
        /// A script or a style sheet, which pages may share.
        case code
        case other
    }

    package typealias Fetch = @Sendable (FetchRequest, RequestKind) async throws(FetchError) -> OwnedAnswer

    /// The renderer's name among the downloaders.
    package static let rendererName: String = "browser"
    package static let noRenderer: String =
        "this program has no browser: use the full mocra command, or register DownloaderType.browser"

    /// The document's request as it was sent, including its credentials.
    package let request: FetchRequest
    package let document: OwnedAnswer
    package let options: RenderOptions
    package let userAgent: String
    package let bodyBytesMax: Int
    package let fetch: Fetch
    /// The session's cookies for the document's site. Nil without a session.
    package var cookies: [Cookie]?
    /// Called once a browser is free for the job. Returning false cancels the job.
    package var isWanted: @Sendable () async -> Bool = { true }
    /// Whether the content of a frame with this URL belongs to the page.
    package var isInScope: @Sendable (WebURL) -> Bool = { _ in true }
    /// Whether the caller would follow a redirect to this URL. Otherwise the browser goes there itself.
    package var mayRedirect: @Sendable (WebURL) -> Bool = { _ in false }
    /// Whether the document has next to no text.
    package var isStub: Bool = false

    package init(
        _ request: FetchRequest, document: OwnedAnswer, options: RenderOptions, userAgent: String,
        bodyBytesMax: Int, fetch: @escaping Fetch
    ) {
        self.request = request
        self.document = document
        self.options = options
        self.userAgent = userAgent
        self.bodyBytesMax = bodyBytesMax
        self.fetch = fetch
    }
}

package struct RenderedPage: Sendable {
    /// The page's final URL, after navigations and History API changes.
    package var url: WebURL
    /// The DOM as UTF-8, with the status and headers of the last document.
    package var answer: OwnedAnswer
    package var result: RenderResult
    /// The cookies that the page added or changed. A deleted cookie appears as expired.
    package var cookies: [Cookie] = []
    package var warnings: [CrawlWarning] = []
    /// Describes a retryable failure of a request to the page's own site, or a 429 or 5xx response to a data
    /// request. Nil if there was none.
    package var transientFailure: String?
    /// Whether a failed request may have had some of the page's content.
    package var lacksData: Bool = false
    /// Where a script sent the browser while the page loaded. `answer` is then a redirect to this URL.
    package private(set) var redirect: WebURL?

    package init(url: WebURL, answer: OwnedAnswer, result: RenderResult) {
        self.url = url
        self.answer = answer
        self.result = result
    }

    package init(_ job: RenderJob, redirectingTo target: WebURL) {
        self.init(url: job.request.url, answer: job.document, result: RenderResult())
        answer.status = 302
        answer.headers.removeAll { ["location", "refresh"].contains($0.name.lowercased()) }
        answer.headers.append(HeaderField("Location", target.href))
        redirect = target
    }
}

package struct RenderFailure: Error, Sendable {
    package enum Cause: Sendable {
        /// No browser can start, so every page would fail.
        case unavailable
        /// The browser ended, which may not be the page's fault.
        case browserLost
        case hang
        /// The page crashed or used too much memory, or an action failed.
        case page
        case cancelled
    }

    package let cause: Cause
    package let message: String

    package init(_ cause: Cause, _ message: String) { (self.cause, self.message) = (cause, message) }

    package static let cancelled = RenderFailure(.cancelled, "rendering was cancelled")
}
