// What a lane does for requests that have a session: cookies go out with them, and come in with answers.
// Must not know the rules of cookies.

import MocraFastPath

extension CrawlLane {
    /// Adds the session's cookies to the header fields of a request. One of the same name that the request
    /// or its module brings wins.
    func addCookies(to headers: inout [HeaderField], of pending: PendingRequest) {
        guard let sessions = context.sessions,
            sessions.applies(to: pending.request.url, module: pending.moduleIndex),
            let cookies = sessions.field(
                for: pending.request.url, of: Self.session(of: pending.request, pending.moduleIndex),
                at: .now())
        else { return }
        guard let index = headers.firstIndex(where: { $0.name.lowercased() == "cookie" }) else {
            return headers.append(HeaderField("Cookie", cookies))
        }
        func name(_ pair: Substring) -> Substring { pair.drop { $0 == " " }.prefix { $0 != "=" } }
        let given = Set(headers[index].value.split(separator: ";").map(name))
        for pair in cookies.split(separator: ";") where !given.contains(name(pair)) {
            headers[index].value += ";" + (pair.hasPrefix(" ") ? pair : " " + pair)
        }
    }

    /// Takes the cookies that an answer sets; nil when it changes none.
    func takeCookies(_ response: borrowing Response, module: Int) -> CookieChanges? {
        guard let sessions = context.sessions else { return nil }
        if let target = response.redirectTarget, let gates = sessions.gates[module] {
            gates.redirected(
                response.url, after: response.redirectChain, to: target,
                setsCookie: response.header("set-cookie") != nil)
        }
        guard sessions.applies(to: response.url, module: module), response.header("set-cookie") != nil
        else { return nil }
        var fields: [String] = []
        response.forEachHeader { name, value in
            if name.lowercased() == "set-cookie" { fields.append(value) }
        }
        return sessions.take(
            fields, from: response.url, of: Self.session(of: response.request, module),
            at: response.fetchedAt)
    }

    private static func session(of request: Request, _ module: Int) -> SessionCookies.Session {
        SessionCookies.Session(module: module, name: request.session ?? "")
    }

    // MARK: A pool of sessions

    /// The leased page with the session that its module's pool gives it.
    func withSession(_ pending: PendingRequest) -> PendingRequest {
        guard let pool = context.sessionPools[pending.moduleIndex],
            let name = pool.take(for: pending.request.session)
        else { return pending }
        var pending = pending
        pending.request.session = name
        let module = context.modules[pending.moduleIndex]
        context.sessions?.begin(
            SessionCookies.Session(module: pending.moduleIndex, name: name), with: module.cookies, at: .now())
        return pending
    }

    /// The fetch of a page is over; `response`: its status, nil where there was none. True: the site has
    /// turned its session away, and the page is to be fetched by another one.
    func sessionEnded(_ request: Request, module: Int, status: Int?) -> Bool {
        guard let pool = context.sessionPools[module], let name = request.session,
            let (isRefused, isOver) = pool.ended(name, status: status)
        else { return false }
        if isOver {
            let changes = context.sessions?.forget(SessionCookies.Session(module: module, name: name))
            if let changes { context.durable?.note(changes) }
        }
        return isRefused
    }

    /// Whether the page is fetched again for its session's sake: as often as a login may fail it.
    func turnedAway(_ id: RequestID, _ record: FetchRecord, _ request: Request, at now: LoopInstant) -> Bool {
        let module = frontier.entry(id).payload.moduleIndex
        guard sessionEnded(request, module: module, status: record.status) else { return false }
        let count = refusals.removeValue(forKey: id) ?? 0
        guard count < Self.refusalsMax else { return false }
        refusals[id] = count + 1
        // At no cost: the page is not to blame.
        retry(id, record, at: now, afterMs: 0, after: .machine)
        pump()
        return true
    }

    /// The request that a redirect leads to.
    ///
    /// With cookies a page may lead back to itself, or to where it came from, and then be another one: it is
    /// asked again, as often as `max_redirects` allows.
    ///
    /// - Parameter request: As it was asked, with its session: what set a cookie and leads on expects it.
    func redirect(
        _ pending: PendingRequest, asked request: Request, status: Int, to target: WebURL
    ) -> PendingRequest {
        var pending = pending
        pending.request = request
        var next = Redirects.follow(pending, status: status, to: target)
        let module = pending.moduleIndex
        if context.sessions?.applies(to: target, module: module) == true {
            if next.redirectChain.contains(target) { next.request.dontFilter = true }
        } else if next.redirectChain.contains(target) {
            // After a POST the same URL is another request.
            if request.method == next.request.method { counters.warnings.add(.redirectLoop(target)) }
        } else if PageReview.isCookieNotice(target),
            context.sessions?.gates[module]?.setCookie(next.redirectChain) == true
        {
            counters.warnings.add(.cookieGate(next.redirectChain[0]))
        }
        if pending.isStart {
            followSeed(next.redirectChain[0], to: target, on: pending.request.url, module: module)
        }
        // What inputs wait for is wherever the page is now, also where the crawl has been.
        if pending.fallsBackFor > 0 { next.request.dontFilter = true }
        return next
    }
}
