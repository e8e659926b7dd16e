import MocraFastPath

/// Finds out whether a page redirects to the login form, before the page commits.
///
/// A site crawl writes an item for each redirect. A probe that follows the commit would leave such an item
/// for a page that becomes a dead letter.
struct LoginLookahead {
    private static let hopsMax: Int = 4
    private static let bodyBytesMax: Int = 1 << 20

    private let watch: LoginWatch
    private let context: FeatureContext
    private let attempt: Attempt

    init(_ logins: Logins, _ attempt: Attempt) {
        watch = logins.watch
        context = logins.context
        self.attempt = attempt
    }

    /// Whether to fetch the redirect's target ahead. This is true for few redirects, because a target that is
    /// no login form is then fetched twice.
    ///
    /// - Parameter traits: Those of the probe that the redirect would get.
    func isWorthwhile(for response: borrowing Response, _ traits: RequestWork.Traits) -> Bool {
        let page = attempt.page
        guard context.modules[attempt.module].has(.writesRedirects), page.request.method == "GET",
            !page.request.has(.loginProbe), let target = response.redirectTarget
        else { return false }
        let isSuspect = traits.contains(.loginProbe)
        // Any other query may be a token that works only once.
        let isPlain = target.query.map { PercentEncoding.decoded($0).contains(page.request.url.path) } ?? true
        guard isPlain, isSuspect || page.parent != nil && target.origin == page.request.url.origin else {
            return false
        }
        return watch.mayLookAhead(to: target, isSuspect: isSuspect)
    }

    /// Follows the redirect, and returns whether it ends at the login form. False if in doubt, so that the
    /// redirect gets its usual probe.
    func findsForm(at target: WebURL, status: Int) async -> Bool {
        let actions: ActionLinks = context.actionLinks
        guard actions.evidence(againstRedirectOf: attempt.page, to: target) == nil else { return false }
        var page = Redirects.follow(attempt.page, status: status, to: target)
        // Without a place, the request is not conditional.
        (page.place, page.request.work) = (nil, RequestWork([.loginProbe, .urgent]))
        let scope = context.modules[attempt.module].scope
        for _ in 0..<Self.hopsMax {
            let url = page.request.url
            guard !page.redirectChain.contains(url),
                context.isInScope(url, module: attempt.module, isSeed: false)
            else { break }
            var request = attempt.services.request(for: page)
            request.bodyBytesMax = Self.bodyBytesMax
            let answer: OwnedAnswer
            do throws(FetchError) {
                answer = try await attempt.services.fetch(
                    Subrequest(request, for: page.request, of: attempt.module, .navigation))
            } catch {
                // A login page that robots.txt disallows is known by its URL.
                guard error.code == Subrequest.refusalCode, LoginForm.isLoginURL(url) else { break }
                watch.sawForm(at: url, passwordName: nil, isLogin: true)
                return true
            }
            let response = Response(Download(answer), pending: page, depth: 0, fetchMs: 0, fetchedAt: .now())
            let sign = SessionInspector(watch: watch, page: page, scope: scope, login: nil).sign(of: response)
            if sign == .reachedLogin || sign == .loggedOut { return true }
            guard let next = response.writtenRedirectTarget,
                actions.evidence(againstRedirectOf: page, to: next) == nil
            else { break }
            // The hop may have renewed the session, and the probe must not send the old cookies.
            _ = context.takeCookies(response, module: attempt.module)
            page = Redirects.follow(page, status: response.status, to: next)
        }
        watch.lookedInVain(at: target)
        return false
    }
}
