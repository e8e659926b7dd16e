package import MocraFastPath

/// Decides which requests are work of their own, and which belong to the request before them.
///
/// A plain link is fetched once per step. Other requests get a `RequestWork`, whose salt keeps them apart
/// from requests for the same URL.
package final class RequestOwnership: Sendable {
    /// Above that of any module, and within the 32 bits of a stored key.
    package static let urgentPriority: Int = Int(Int32.max) - 256

    /// False for a run that began with the identities of version 0.1.0.
    package let isEnabled: Bool
    private let modules: [CompiledModule]
    private let hasSession: [Bool]

    init(_ modules: [CompiledModule], hasSession: [Bool], isEnabled: Bool) {
        self.modules = modules
        self.hasSession = hasSession
        self.isEnabled = isEnabled
    }

    // MARK: Identities

    package func namespace(module: Int, node: Int) -> UInt64 {
        isEnabled ? modules[module].stepNamespaces[node] : modules[module].namespace
    }

    /// Makes a request that was generated for a step input its own work.
    ///
    /// A request without `meta` tells the step nothing about its input, so it stays a duplicate of an equal
    /// one. Inside a loop, so does a request with equal `meta`, which bounds the work on a cyclic graph.
    func assign(_ request: inout Request, toInput lineage: Lineage, laps: UInt16, module: Int) {
        // A declared step marks the requests whose items do not depend on the input.
        let isShared = request.work == RequestWork()
        request.work = isEnabled && hasSession[module] ? RequestWork(.search) : nil
        guard isEnabled, !isShared, !request.isPlain else { return }
        // Earlier versions stored no cookie scopes, and their seeds must keep their identity.
        let meta = request.metaAndNotes.filter {
            $0.key != RequestNoteKey.boundBody.storedName && $0.key != RequestNoteKey.cookieScopes.storedName
        }
        let details =
            meta.map { "\($0)\0\($1)" }.sorted() + request.headers.map { "\($0.name)\0\($0.value)" }
            + (request.session.map { [$0] } ?? [])
        guard !details.isEmpty else { return }
        var hash = URLFingerprint(Array(details.joined(separator: "\0").utf8).span)
        if !meta.isEmpty, laps == 0 { hash = lineage.applied(to: hash) }
        request.work = RequestWork(salt: hash.low, request.work?.traits ?? [])
    }

    /// The plain identity of a page that was fetched as part of another request. Recording it keeps a later
    /// link from fetching the page a second time.
    func plainIdentity(of page: PendingRequest) -> URLFingerprint? {
        guard page.request.has(.uncached), page.request.method == "GET" else { return nil }
        return Request(page.request.url)
            .identity(namespace: namespace(module: page.moduleIndex, node: page.nodeIndex))
    }

    // MARK: Sessions

    func sessionUse(of pending: PendingRequest) -> SessionUse {
        if pending.request.notes[text: .sitemapShare] != nil { return .sitemap }
        guard isEnabled, usesSession(pending) else { return .shared }
        let request = pending.request
        if request.has(.holdsSession) { return .continuation }
        if !request.isSafe { return .exclusive }
        let isSeedSearch = pending.isStart && request.url.query != nil
        return isSeedSearch || request.has(.search) || (request.work?.salt ?? 0) != 0 ? .search : .shared
    }

    /// Whether a redirect suggests that the server has put a search into the session.
    package static func dropsSearch(from source: WebURL, status: Int, to target: WebURL) -> Bool {
        status != 301 && status != 308 && source.host == target.host
            && ListURL.dropsTerm(of: source, in: target)
    }

    /// Returns the request to send, with the `RequestWork` that its response and its redirect inherit.
    ///
    /// - Parameter isExclusive: Whether it holds its host's `SessionTurn`.
    package func sent(_ pending: PendingRequest, isExclusive: Bool, isLogin: Bool) -> Request {
        var request = pending.request
        guard isEnabled else { return request }
        if request.isSafe {
            var work = request.work ?? RequestWork()
            work.traits.formUnion(isExclusive ? [.search, .uncached] : .search)
            request.work = work
        } else {
            request.work = opening(pending, holdsSession: isExclusive, isLogin: isLogin)
        }
        return request
    }

    /// The work of the redirect and the list that follow a POST or a search.
    package func opening(_ pending: PendingRequest, holdsSession: Bool, isLogin: Bool = false) -> RequestWork
    {
        var work = pending.request.work ?? RequestWork()
        work.salt = modules[pending.moduleIndex].identity(of: pending).low
        let isNested = work.traits.contains(.holdsSession)
        let isNextPage = isNested && work.traits.contains(.nextPage)
        work.traits.formUnion(holdsSession ? [.urgent, .uncached, .holdsSession] : [.urgent, .uncached])
        if isLogin {
            work.traits.insert(.login)
        } else if holdsSession {
            if !isNextPage { (work.listSalt, work.level) = (work.salt, work.level &+ 1) }
            if work.restart.isEmpty || !isNested { work.restart = pending.request.restartBytes }
        }
        return work
    }

    package func usesSession(_ pending: PendingRequest) -> Bool {
        guard !modules[pending.moduleIndex].listsPages else { return false }
        return hasSession[pending.moduleIndex] || pending.request.headers.contains(where: \.isCookie)
    }
}

extension HeaderField {
    package var isCookie: Bool { name.utf8.count == 6 && name.lowercased() == "cookie" }
}
