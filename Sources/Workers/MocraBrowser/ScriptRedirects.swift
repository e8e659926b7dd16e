import MocraConfiguration
import MocraFastPath

/// Decides whether a page that leaves while it loads has redirected. The crawl then fetches the target as it
/// would after status 302, so that the target is deduplicated and can be of any type.
struct ScriptRedirects {
    private let job: RenderJob
    /// False once the page has loaded, or has begun a navigation that depends on the browser.
    private var isPossible: Bool
    private var hasRequestedData: Bool = false
    private(set) var target: WebURL?

    init(_ job: RenderJob) {
        self.job = job
        // A page with capture patterns never redirects, since its captured responses would be lost.
        isPossible = job.options.capture.isEmpty
    }

    mutating func noteDataRequest() { hasRequestedData = true }

    /// Called when a navigation begins. A stub page that has requested no data redirects at once.
    mutating func begin(_ request: PausedRequest, to url: WebURL) {
        // Without a session, cookies end with the browser's context. With one, SameSite must apply.
        let needsBrowser =
            job.cookies == nil
            ? request.header("cookie") != nil : CookieJar.site(of: url) != CookieJar.site(of: job.request.url)
        let view = request.view(of: url)
        if request.method != "GET" || needsBrowser || !job.mayRedirect(view) { isPossible = false }
        if isPossible, job.isStub, !hasRequestedData { target = view }
    }

    /// Called when a navigation's response is a document. Pages other than stubs redirect only now, so that
    /// they are kept if the navigation fails or is a download.
    mutating func arrive(_ request: PausedRequest, at url: WebURL, _ answer: OwnedAnswer) {
        // A URL that sets a cookie may work only once, so the crawl must not fetch it again.
        if answer.headers.contains(where: { $0.name.lowercased() == "set-cookie" }) { isPossible = false }
        if isPossible { target = request.view(of: url) }
    }

    /// Called when the page has loaded. A change to another route after `#` counts as a redirect.
    mutating func finish(at location: WebURL?) {
        defer { isPossible = false }
        guard isPossible, target == nil, let view = location?.canonicalView,
            view.canonicalized() == job.request.url.canonicalized(),
            Self.path(of: view) != Self.path(of: job.request.url), job.mayRedirect(view)
        else { return }
        target = view
    }

    /// The route's path, without its query, where some routers put a random key.
    private static func path(of view: WebURL) -> Substring {
        (view.route ?? "").prefix { $0 != "?" }.drop { $0 == "/" || $0 == "!" }
    }
}
