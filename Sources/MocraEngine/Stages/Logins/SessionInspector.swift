import MocraFastPath

/// Reads what a response says about its page's session.
struct SessionInspector {
    enum Sign: Equatable {
        case ordinary
        /// The request has submitted a password, and the site has taken it.
        case signedIn
        /// The site has shown its login form again instead.
        case rejected
        /// The page was sent to the login form, or shows it in place of its content.
        case loggedOut
        /// This is the login form, to which an earlier URL of the chain was sent.
        case reachedLogin
        /// The page redirects, and the target is fetched to see whether it is the login form.
        case probe(RequestWork.Traits)
        /// The page was fetched only as a probe.
        case duplicate
    }

    let watch: LoginWatch
    /// As it was queued.
    let page: PendingRequest
    let scope: CrawlScope
    let login: (any Login)?

    func sign(of response: borrowing Response) -> Sign {
        if response.request.has(.login), !page.request.isSafe {
            return LoginForm.passwordField(of: response) == nil ? .signedIn : .rejected
        }
        guard let target = response.redirectTarget else { return sign(ofDocument: response) }
        let isPermanent = response.status == 301 || response.status == 308
        guard !isPermanent || LoginForm.isLoginURL(target), watch.expectsLogin(page) else { return .ordinary }
        switch watch.classify(target, from: response.url) {
        case .login: return page.request.has(.loginProbe) ? .reachedLogin : .loggedOut
        case .suspect where LoginWatch.repeatsWayToLogin(page, to: target),
            .shared where LoginWatch.repeatsWayToLogin(page, to: target):
            return .loggedOut
        case .suspect: return scope.allows(target.host) ? .probe(.loginProbe) : .loggedOut
        case .shared:
            return (page.request.work?.salt ?? 0) == 0 ? .probe([.loginProbe, .duplicate]) : .ordinary
        case .new: return .probe([])
        case .ordinary: return .ordinary
        }
    }

    private func sign(ofDocument response: borrowing Response) -> Sign {
        let field = LoginForm.passwordField(of: response)
        let wasRedirected = !page.redirectChain.isEmpty && page.redirectChain[0] != response.url
        if watch.expectsLogin(page) {
            if wasRedirected, field != nil || isForGuests(response) {
                watch.sawForm(at: response.url, passwordName: field?["name"], isLogin: true)
                return .reachedLogin
            }
            // A login page under another name posts to itself.
            if let field, !response.isSuccess || Self.postsElsewhere(field, from: response.url) {
                return .loggedOut
            }
            if LoginForm.refreshesToLogin(response) { return .loggedOut }
        }
        if let field {
            watch.sawExpectedForm(field, at: response.url)
            return page.request.has(.login) ? .rejected : .ordinary
        }
        for url in page.redirectChain.dropFirst() + [response.url] { watch.sawOrdinary(url) }
        return page.request.has(.duplicate) && wasRedirected ? .duplicate : .ordinary
    }

    /// Whether a redirect's target asks for a login, although it is not an ordinary login form.
    private func isForGuests(_ response: borrowing Response) -> Bool {
        guard response.isSuccess else { return false }
        // It may ask for the user name first.
        if LoginForm.isLoginURL(response.url) {
            return response.isHTML && !response.document.css("form").isEmpty
        }
        guard let login else { return false }
        return login.isNeeded(after: response) || page.request.has(.urgent) && LoginForm.hasLoginBox(response)
    }

    static func postsElsewhere(_ field: HTMLNode, from url: WebURL) -> Bool {
        let form = field.document.css("form[action]").first(where: field.isWithin)
        return form?["action"].flatMap { field.document.resolve($0) }.map { $0.path != url.path } ?? false
    }
}
