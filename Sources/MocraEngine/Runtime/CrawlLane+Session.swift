import MocraFastPath

/// What a response says about the server's session: that it has expired, or that it now holds a search.
extension CrawlLane {
    enum SessionSign {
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

    /// The request to send for a leased page, with its pooled session and the work for its redirect.
    func requestToSend(_ id: RequestID) -> PendingRequest {
        var pending = context.sessions.acquire(for: frontier.entry(id).payload)
        let isExclusive = frontier.entry(id).holdsSession
        guard frontier.entry(id).sessionUse != .shared || !pending.request.isSafe else { return pending }
        pending.request = context.urlRules.ownership.sent(
            pending, isExclusive: isExclusive, isLogin: context.sessions.loginWatch.isLogin(pending.request))
        return pending
    }

    /// Fetches a page. A cached response cannot give the session the cookie that came with it.
    func fetchPage(
        _ request: FetchRequest, for pending: PendingRequest, saver: BodySaver?,
        requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        // A downloader's own requests would otherwise wait for the slot that their page holds.
        let lendsSlot = pending.request.downloader != nil
        if lendsSlot { subrequests.use(-1, of: pending.request.url.host) }
        defer { if lendsSlot { subrequests.use(1, of: pending.request.url.host) } }
        let module = pending.moduleIndex
        let download = try await fetch(
            request, for: pending.request, of: module, saver: saver, requested: requested)
        guard download.origin == .cache, download.header(CacheRules.cookieMark) != nil,
            context.sessions.cookies?.applies(to: request.url, module: module) == true
        else { return download }
        var page = pending.request
        page.responseCache = .never
        return try await fetch(request, for: page, of: module, saver: saver, requested: requested)
    }

    /// Looks for signs that the page's login has expired.
    func sessionSign(_ id: RequestID, _ response: borrowing Response) -> SessionSign {
        let watch = context.sessions.loginWatch
        guard watch.isWatched[frontier.entry(id).payload.moduleIndex] else { return .none }
        let page = frontier.entry(id).payload
        if response.request.has(.login), !page.request.isSafe {
            let isRejected = LoginForm.passwordField(of: response) != nil
            if isRejected { statistics.warn(.loginRejected(response.url)) } else { adoptLogin(page) }
            return .none
        }
        guard let target = response.redirectTarget else { return sign(of: response, page) }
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

    private func sign(of response: borrowing Response, _ page: PendingRequest) -> SessionSign {
        let watch = context.sessions.loginWatch
        let field = LoginForm.passwordField(of: response)
        let wasRedirected = !page.redirectChain.isEmpty && page.redirectChain[0] != response.url
        if field != nil, page.request.has(.login) { statistics.warn(.loginRejected(response.url)) }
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
    func requestBeforeLogin(_ id: RequestID) -> PendingRequest? {
        var page = frontier.entry(id).payload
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

    /// Ends a page that the site sent to its login form. A run with a store keeps it as a dead letter.
    func buryLoggedOut(_ id: RequestID, _ record: FetchRecord) {
        let page = frontier.entry(id).payload
        var record = record
        (record.error, record.message) = (.http4xx, "the site sent the page to its login form")
        statistics.warn(
            .loginExpired(page.redirectChain.first ?? page.request.url, isPersistent: policy.keepsDeadLetters)
        )
        context.telemetry.events.tell(.failure(eventPage(id), .http4xx, message: record.message))
        statistics.count(.http4xx)
        commitPath.fail(id, .http4xx, record, on: self)
        pump()
    }

    /// Fetches a search again while nothing else uses the session. Another search may have replaced it.
    func repeatAlone(_ id: RequestID, _ record: FetchRecord) {
        frontier.hosts[frontier.entry(id).host].session.keepsSearches = true
        retry(id, record, at: .now(), afterMs: 0, after: .machine)
        pump()
    }

    /// Warns about redirects that may stand for lost results.
    private func review(redirectOf entry: RequestEntry<PendingRequest>, status: Int, to target: WebURL) {
        let page = entry.payload
        guard context.urlRules.ownership.usesSession(page) else { return }
        if entry.sessionUse == .shared {
            guard ListURL.namesResult(target),
                RequestOwnership.dropsSearch(from: entry.url, status: status, to: target),
                sharedRedirects.add(entry.url, to: target)
            else { return }
            statistics.warn(.sharedRedirect(entry.url))
        } else if !page.request.isSafe, target == page.parent || target.requestTarget == "/",
            context.sessions.logins.isRenewed(page.moduleIndex),
            !context.sessions.loginWatch.isLogin(page.request)
        {
            statistics.warn(.staleForm(entry.url))
        }
    }

    /// The request that a leased page's redirect leads to. Nil if the page must be fetched again first.
    func redirect(
        _ id: RequestID, _ response: borrowing Response, to target: WebURL, _ sign: SessionSign
    ) -> PendingRequest? {
        let (entry, ownership) = (frontier.entry(id), context.urlRules.ownership)
        var request = response.request
        if !sign.isLoginProbe { review(redirectOf: entry, status: response.status, to: target) }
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
        return reviewer.redirect(
            entry.payload, sent: request, status: response.status, to: target, &statistics)
    }
}

extension CrawlLane.SessionSign {
    var isLoggedOut: Bool { if case .loggedOut = self { true } else { false } }

    fileprivate var isLoginProbe: Bool {
        if case .probe(let traits) = self { traits == .loginProbe } else { false }
    }
}
