package import MocraFastPath

/// The cookie jars and session pools that a run's lanes share.
package final class RunSessions: Sendable {
    /// Nil if no module has sessions.
    package let cookies: SessionCookies?
    /// By module: whether it sends cookies from the start.
    package let hasSession: [Bool]
    package let lostShortcuts: LostShortcuts

    private let modules: [CompiledModule]
    /// By module. Nil for a module with one session or none.
    private let pools: [SessionPoolKeeper?]

    init(_ modules: [CompiledModule], cookies: SessionCookies?) {
        self.modules = modules
        self.cookies = cookies
        lostShortcuts = cookies?.lostShortcuts ?? LostShortcuts()
        hasSession = modules.indices.map {
            cookies?.isUsed[$0] == true || modules[$0].headers.contains(where: \.isCookie)
        }
        pools = SessionPoolKeeper.all(of: modules, cookies)
    }

    // MARK: Cookies

    /// Adds the session's cookies to a request's headers. A cookie that the headers already name wins.
    func addCookies(to headers: inout [HeaderField], of pending: PendingRequest) {
        guard let cookies, cookies.applies(to: pending.request.url, module: pending.moduleIndex),
            let field = cookies.field(
                for: pending.request.url, of: Self.session(of: pending.request, pending.moduleIndex),
                at: .now())
        else { return }
        guard let index = headers.firstIndex(where: { $0.name.lowercased() == "cookie" }) else {
            return headers.append(HeaderField("Cookie", field))
        }
        func name(_ pair: Substring) -> Substring { pair.drop { $0 == " " }.prefix { $0 != "=" } }
        let given = Set(headers[index].value.split(separator: ";").map(name))
        for pair in field.split(separator: ";") where !given.contains(name(pair)) {
            headers[index].value += ";" + (pair.hasPrefix(" ") ? pair : " " + pair)
        }
    }

    /// Stores the cookies that a response sets. Returns nil if none changed.
    ///
    /// - Parameter review: May remove some of the Set-Cookie fields first.
    package func takeCookies(
        _ response: borrowing Response, module: Int,
        review: (inout [String], borrowing Response) -> Void = { _, _ in }
    ) -> CookieChanges? {
        guard let cookies else { return nil }
        if let target = response.redirectTarget, cookies.undecided.contains(module) {
            lostShortcuts.redirected(
                response.url, after: response.redirectChain, to: target,
                setsCookie: response.header("set-cookie") != nil)
        }
        guard cookies.applies(to: response.url, module: module), response.header("set-cookie") != nil
        else { return nil }
        var fields: [String] = []
        response.forEachHeader { name, value in
            if name.lowercased() == "set-cookie" { fields.append(value) }
        }
        review(&fields, response)
        return cookies.take(
            fields, from: response.url, of: Self.session(of: response.request, module),
            at: response.fetchedAt)
    }

    /// Whether a module gets cookies only where a site needs them.
    package func mayOmitCookies(module: Int) -> Bool { cookies?.undecided.contains(module) == true }

    /// Stores cookies that an earlier response has set, in a page's session.
    package func take(_ fields: [String], from url: WebURL, for page: PendingRequest) -> CookieChanges? {
        cookies?.take(fields, from: url, of: Self.session(of: page.request, page.moduleIndex), at: .now())
    }

    /// The cookies with which a page's browser starts. Nil if the page has no session.
    package func browserCookies(of page: PendingRequest, sites: Set<String>) -> [Cookie]? {
        guard let cookies, cookies.applies(to: page.request.url, module: page.moduleIndex) else { return nil }
        let session = Self.session(of: page.request, page.moduleIndex)
        return cookies.cookies(of: session, atLeastFor: sites, at: .now())
    }

    /// Stores the cookies that a browser has changed for a page, whose response made the `earlier` changes.
    package func store(_ changed: [Cookie], of page: PendingRequest, after earlier: CookieChanges?)
        -> CookieChanges?
    {
        cookies?.put(changed, in: Self.session(of: page.request, page.moduleIndex), after: earlier)
    }

    // MARK: Session pools

    /// The request with a session from its module's pool, if the module has one.
    package func acquire(for pending: PendingRequest) -> PendingRequest {
        let module = pending.moduleIndex
        guard let name = pools[module]?.take(for: pending.request.session) else { return pending }
        var pending = pending
        pending.request.session = name
        cookies?.begin(Self.session(of: pending.request, module), with: modules[module].cookies, at: .now())
        return pending
    }

    /// Returns a request's session to its pool after the fetch. `status` is nil if there was no response.
    ///
    /// - Returns: Whether the site rejected the session, and the cookies to delete if the session is retired.
    package func release(_ request: Request, module: Int, status: Int?) -> (
        isRejected: Bool, deleted: CookieChanges?
    ) {
        guard let pool = pools[module], let name = request.session,
            let (isRejected, isRetired) = pool.ended(name, status: status)
        else { return (false, nil) }
        return (isRejected, isRetired ? cookies?.forget(Self.session(of: request, module)) : nil)
    }

    private static func session(of request: Request, _ module: Int) -> SessionCookies.Session {
        SessionCookies.Session(module: module, name: request.session ?? "")
    }
}
