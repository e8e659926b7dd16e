import MocraFastPath

/// Reads what a response says about the server's session: that it has expired, or that it now holds a search.
///
/// Isolation: the lane that owns it.
final class SessionInspector {
    enum Sign {
        case none
        /// The page was sent to the login form, or shows it in place of its content.
        case loggedOut
        /// This is the login form, to which an earlier URL of the chain was sent.
        case reachedLogin
        /// The page redirects, and the target is fetched to see whether it is the login form.
        case probe(RequestWork.Traits)
        /// The page was fetched only as a probe.
        case duplicate
    }

    private let context: RunContext
    private var sharedRedirects = SharedRedirects()

    init(_ context: RunContext) { self.context = context }

    /// The request to send for a leased page, with its pooled session and the work for its redirect.
    func requestToSend(_ id: RequestID, on lane: isolated CrawlLane) -> PendingRequest {
        var pending = context.sessions.acquire(for: lane.frontier.entry(id).payload)
        let isExclusive = lane.frontier.entry(id).holdsSession
        guard lane.frontier.entry(id).sessionUse != .shared || !pending.request.isSafe else { return pending }
        pending.request = context.urlRules.ownership.sent(
            pending, isExclusive: isExclusive, isLogin: context.sessions.loginWatch.isLogin(pending.request))
        return pending
    }

    /// Looks for signs that the page's login has expired.
    func sign(of id: RequestID, _ response: borrowing Response, on lane: isolated CrawlLane) -> Sign {
        let watch = context.sessions.loginWatch
        guard watch.isWatched[lane.frontier.entry(id).payload.moduleIndex] else { return .none }
        let page = lane.frontier.entry(id).payload
        if response.request.has(.login), !page.request.isSafe {
            let isRejected = LoginForm.passwordField(of: response) != nil
            if isRejected { lane.statistics.warn(.loginRejected(response.url)) } else { adoptLogin(page) }
            return .none
        }
        guard let target = response.redirectTarget else { return sign(of: response, page: page, on: lane) }
        let isPermanent = response.status == 301 || response.status == 308
        guard !isPermanent || LoginForm.isLoginURL(target), watch.expectsLogin(page) else { return .none }
        switch watch.classify(target, from: response.url) {
        case .login: return page.request.has(.loginProbe) ? .reachedLogin : .loggedOut
        case .suspect:
            let isInScope = context.modules[page.moduleIndex].scope.allows(target.host)
            return isInScope ? .probe(.loginProbe) : .loggedOut
        case .shared: return (page.request.work?.salt ?? 0) == 0 ? .probe([.loginProbe, .duplicate]) : .none
        case .new: return .probe([])
        case .ordinary: return .none
        }
    }

    private func sign(of response: borrowing Response, page: PendingRequest, on lane: isolated CrawlLane)
        -> Sign
    {
        let watch = context.sessions.loginWatch
        let field = LoginForm.passwordField(of: response)
        let wasRedirected = !page.redirectChain.isEmpty && page.redirectChain[0] != response.url
        if field != nil, page.request.has(.login) { lane.statistics.warn(.loginRejected(response.url)) }
        if watch.expectsLogin(page) {
            if wasRedirected, field != nil || isForGuests(response, page) {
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
            note(field, on: response.url)
            return .none
        }
        for url in page.redirectChain.dropFirst() + [response.url] { watch.sawOrdinary(url) }
        return page.request.has(.duplicate) && wasRedirected ? .duplicate : .none
    }

    /// Whether a redirect's target asks for a login, although it is not an ordinary login form.
    private func isForGuests(_ response: borrowing Response, _ page: PendingRequest) -> Bool {
        guard response.isSuccess else { return false }
        // It may ask for the user name first.
        if LoginForm.isLoginURL(response.url) {
            return response.isHTML && !response.document.css("form").isEmpty
        }
        guard let login = context.sessions.login(for: page) else { return false }
        return login.isNeeded(after: response) || page.request.has(.urgent) && LoginForm.hasLoginBox(response)
    }

    /// Records a login form that was expected there.
    func note(_ passwordField: HTMLNode, on url: WebURL) {
        context.sessions.loginWatch.sawForm(
            at: url, passwordName: passwordField["name"], isLogin: LoginForm.isLoginURL(url))
    }

    private static func postsElsewhere(_ field: HTMLNode, from url: WebURL) -> Bool {
        let form = field.document.css("form[action]").first(where: field.isWithin)
        return form?["action"].flatMap { field.document.resolve($0) }.map { $0.path != url.path } ?? false
    }

    private func adoptLogin(_ page: PendingRequest) {
        context.sessions.loginWatch.signedIn(by: page)
        // Shards agree only on logins that every one of them knows.
        guard context.modules[page.moduleIndex].login == nil, page.request.session == nil,
            context.modules[page.moduleIndex].sessionPool == nil, context.part == nil
        else { return }
        context.sessions.logins.adopt(
            RepeatedLogin(formPage: page.parent, submission: page.request), page.moduleIndex)
    }

    /// The request that was sent to the login form. Its next attempt logs in, or becomes its dead letter.
    /// Nil if it belongs to a search that the expired session held.
    func requestBeforeLogin(_ page: PendingRequest) -> PendingRequest? {
        var page = page
        let identity = context.modules[page.moduleIndex].identity(of: page)
        guard !page.request.has([.holdsSession, .nextPage]) else { return nil }
        var request = page.request.restart ?? page.request
        if page.request.restart == nil { request.url = page.redirectChain[0] }
        request.work?.traits.subtract([.loginProbe, .duplicate])
        request.dontFilter = true
        page.redirectChain.append(page.request.url)
        (page.request, page.lineage) = (request, .input(0, of: identity))
        return page
    }

    /// Fetches a search again while nothing else uses the session. Another search may have replaced it.
    func repeatAlone(_ id: RequestID, _ record: FetchRecord, on lane: isolated CrawlLane) {
        let host = lane.frontier.entry(id).host
        lane.frontier.hosts[host].session.keepsSearches = true
        lane.failures.retry(id, record, at: .now(), afterMs: 0, after: .machine, on: lane)
        lane.pump()
    }

    /// Warns about redirects that may stand for lost results.
    private func review(
        redirectOf entry: RequestEntry<PendingRequest>, status: Int, to target: WebURL,
        on lane: isolated CrawlLane
    ) {
        let page = entry.payload
        guard context.urlRules.ownership.usesSession(page) else { return }
        if entry.sessionUse == .shared {
            guard ListURL.namesResult(target),
                RequestOwnership.dropsSearch(from: entry.url, status: status, to: target),
                sharedRedirects.add(entry.url, to: target)
            else { return }
            lane.statistics.warn(.sharedRedirect(entry.url))
        } else if !page.request.isSafe, target == page.parent || target.requestTarget == "/",
            context.sessions.logins.isRenewed(page.moduleIndex),
            !context.sessions.loginWatch.isLogin(page.request)
        {
            lane.statistics.warn(.staleForm(entry.url))
        }
    }

    /// The request that a leased page's redirect leads to. Nil if the page must be fetched again first.
    func redirect(
        _ id: RequestID, _ response: borrowing Response, to target: WebURL, _ sign: Sign,
        on lane: isolated CrawlLane
    ) -> PendingRequest? {
        let (entry, ownership) = (lane.frontier.entry(id), context.urlRules.ownership)
        var request = response.request
        if !sign.isLoginProbe { review(redirectOf: entry, status: response.status, to: target, on: lane) }
        if entry.sessionUse == .search, !entry.payload.request.has(.loginProbe), !sign.isLoginProbe,
            RequestOwnership.dropsSearch(from: request.url, status: response.status, to: target)
        {
            guard entry.holdsSession else { return nil }
            var page = entry.payload
            page.request.session = request.session
            request.work = ownership.opening(page, holdsSession: true)
        } else if case .probe(let traits) = sign, !request.has(.holdsSession) {
            var work = request.work ?? RequestWork()
            work.traits.formUnion(traits.union(.urgent))
            if !traits.isEmpty {
                work.salt = context.modules[entry.payload.moduleIndex].identity(of: entry.payload).low
                if work.restart.isEmpty { work.restart = entry.payload.request.restartBytes }
            }
            request.work = work
        }
        return lane.reviewer.redirect(
            entry.payload, sent: request, status: response.status, to: target, &lane.statistics)
    }
}

extension SessionInspector.Sign {
    var isLoggedOut: Bool { if case .loggedOut = self { true } else { false } }

    fileprivate var isLoginProbe: Bool {
        if case .probe(let traits) = self { traits == .loginProbe } else { false }
    }
}
