import MocraFastPath

/// Reads the robots.txt and tdmrep.json of the origins that a run visits.
///
/// It takes robots.txt from the responses that the frontier receives, and fetches the file itself only if
/// there was none, as when the run ignores robots.txt.
///
/// Isolation: any thread.
final class UsageFiles: Sendable {
    typealias File = UsageFileCache.File
    private typealias Entry = UsageFileCache.Entry

    /// A file may exist, but could not be read.
    struct Failure: Error, Sendable {
        let url: WebURL
        let cause: FetchFailure
        /// False if the origin did not respond, which may be the fault of this machine's network.
        let isOriginUp: Bool
    }

    /// Whom the files are fetched for.
    struct Requester {
        let services: StageServices
        let page: Request
        let module: Int
        /// The host whose slot the page holds, before its own fetch. Nil for a browser's request.
        var heldHost: Substring?
        /// Whether a request has used the page's turn at that host.
        var hasUsedTurn: Bool = false
    }

    private static let tdmRepBytesMax: Int = 1 << 20

    private let context: FeatureContext
    private let cache: UsageFileCache

    init(_ context: FeatureContext, cache: UsageFileCache) { (self.context, self.cache) = (context, cache) }

    /// The cached usage rules of the URL's origin. Nil if a file must be fetched first.
    func cached(for url: WebURL, _ purposes: [UsagePurpose]) -> OriginUsage? {
        guard let robots = cached(.robots, of: url) else { return nil }
        var usage = OriginUsage(robots: robots, productToken: context.politeness.productToken)
        guard Self.needsTDMRep(after: robots, purposes) else { return usage }
        guard let tdmRep = cached(.tdmRep, of: url) else { return nil }
        usage.tdmRep = tdmRep
        return usage
    }

    /// Fetches what the cache lacks.
    func load(for url: WebURL, _ purposes: [UsagePurpose], _ requester: inout Requester) async throws(Failure)
        -> OriginUsage
    {
        var usage = OriginUsage(
            robots: try await load(.robots, of: url, &requester),
            productToken: context.politeness.productToken)
        if Self.needsTDMRep(after: usage.robots, purposes) {
            usage.tdmRep = try await load(.tdmRep, of: url, &requester)
        }
        return usage
    }

    /// Reads a response that may be the frontier's robots.txt, or a redirect on the way to it.
    func observe(_ download: borrowing Download, for request: FetchRequest) {
        // A page's script can request the same URL, but sends more headers.
        guard request.method == "GET", request.headers.allSatisfy(\.isCookie),
            request.url.requestTarget == File.robots.path
                || cache.entry(for: key(.robots, request.url), ttlMs: .max) != nil,
            let entry = store(download, .robots, at: request.url)?.entry,
            case .redirect(let target, _) = entry,
            self.entry(.robots, at: target) == nil
        else { return }
        cache.store(.expected, for: key(.robots, target), freshMs: nil)
    }

    private static func needsTDMRep(after robots: UsageRules, _ purposes: [UsagePurpose]) -> Bool {
        purposes.contains(where: \.isMining) && !purposes.contains(where: robots.reservesEverything)
    }

    // MARK: Cache

    private func key(_ file: File, _ url: WebURL) -> UsageFileCache.Key {
        UsageFileCache.Key(scope: context.politeness.robotsCache.scope, file: file, url: url)
    }

    private func entry(_ file: File, at url: WebURL) -> Entry? {
        let entry = cache.entry(for: key(file, url), ttlMs: context.limits.frontier.robotsTtlMs)
        if case .expected = entry { return nil }
        return entry
    }

    private func home(of file: File, for url: WebURL) -> WebURL {
        do {
            return try WebURL(url.origin + file.path)
        } catch {
            preconditionFailure("the origin of a URL is no URL: \(error)")
        }
    }

    private func cached(_ file: File, of url: WebURL) -> UsageRules? {
        var place = home(of: file, for: url)
        for _ in 0...OriginRobotsMachine.redirectsMax {
            switch entry(file, at: place) {
            case .rules(let rules): return rules
            case .redirect(let target, _): place = target
            case .expected, nil: return nil
            }
        }
        return nil
    }

    /// Parses and caches a file's response. Nil if the response does not tell whether the file exists.
    private func store(_ download: borrowing Download, _ file: File, at url: WebURL) -> (
        entry: Entry, isInvalid: Bool
    )? {
        let status = download.status
        guard status < 500, status != 429, status != 408 else { return nil }
        var (entry, isInvalid) = (Entry.rules(.none), false)
        if Redirects.statuses.contains(status),
            let target = download.header("location").flatMap({ Redirects.target(of: $0, from: url) })
        {
            let ticket = RobotsMessages.withCookies(
                RobotsTicket(origin: url.origin), of: download)
            entry = .redirect(to: target, cookies: ticket.cookies)
        } else if (200..<300).contains(status) {
            let body = download.withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0) } }
            if file == .robots {
                entry = .rules(UsageRules(robots: body.span, productToken: context.politeness.productToken))
            } else if let rules = UsageRules(tdmRep: body) {
                entry = .rules(rules)
            } else {
                // Many sites answer any path with a page.
                isInvalid = !body.isEmpty && !download.isHTML
                if isInvalid, download.isTruncated { return nil }
            }
        }
        cache.store(entry, for: key(file, url), freshMs: RobotsMessages.freshMs(download))
        return (entry, isInvalid)
    }

    // MARK: Fetching

    private func load(_ file: File, of url: WebURL, _ requester: inout Requester) async throws(Failure)
        -> UsageRules
    {
        let home = home(of: file, for: url)
        var ticket = RobotsTicket(origin: url.origin)
        var visited: Set<WebURL> = []
        ticket.url = home
        for _ in 0...OriginRobotsMachine.redirectsMax {
            let place = ticket.url
            // A cookie gate leads back to a URL that has redirected before.
            let isRevisit = !visited.insert(place).inserted && ticket.cookieHeader != nil
            let entry: Entry
            do throws(Failure) {
                entry = try await load(file, ticket, ignoresCachedRedirect: isRevisit, &requester)
            } catch {
                let isOriginUp = error.isOriginUp || place.origin != url.origin
                guard error.cause.kind != .cancelled, !context.plan.configuration.usage.requiresFiles else {
                    throw Failure(url: error.url, cause: error.cause, isOriginUp: isOriginUp)
                }
                warn(.usageFileIgnored(place, reason: error.cause.message), requester)
                // Every page would try again otherwise.
                cache.store(.rules(.none), for: key(file, place), freshMs: 0)
                return .none
            }
            switch entry {
            case .rules(let rules): return rules
            case .redirect(let target, let cookies):
                if ticket.isAtHome { ticket.cookies.merge(cookies) { _, new in new } }
                ticket.url = target
            case .expected: preconditionFailure("a lookup returned a placeholder")
            }
        }
        // The file counts as missing (RFC 9309 §2.3.1.2), for the shortest lifetime.
        warn(.usageMalformed(home, "more than \(OriginRobotsMachine.redirectsMax) redirects"), requester)
        cache.store(.rules(.none), for: key(file, home), freshMs: 0)
        return .none
    }

    private func load(
        _ file: File, _ ticket: RobotsTicket, ignoresCachedRedirect: Bool, _ requester: inout Requester
    ) async throws(Failure) -> Entry {
        let url = ticket.url
        let claim = UsageFileCache.Claim(key: key(file, url), hasSlot: requester.heldHost != nil)
        // The pages of two hosts that redirect to each other would wait for each other's slots.
        let mayWait = requester.heldHost ?? url.host == url.host
        while true {
            if let known = entry(file, at: url) {
                guard ignoresCachedRedirect, case .redirect = known else { return known }
            }
            if !mayWait || cache.take(claim) { break }
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else {
                throw Failure(url: url, cause: FetchFailure(.cancellation), isOriginUp: false)
            }
        }
        defer { if mayWait { cache.release(claim) } }
        let download = Download(try await fetch(file, ticket, &requester))
        guard let (entry, isInvalid) = store(download, file, at: url) else {
            let (status, kind) = (download.status, ErrorKind(status: download.status))
            let message = kind == nil ? "it is larger than 1 MiB" : "the server returned status \(status)"
            throw Failure(
                url: url, cause: FetchFailure(kind: kind ?? .tooLarge, message: message, isRetryable: true),
                isOriginUp: true)
        }
        if isInvalid { warn(.usageMalformed(url, "tdmrep.json is not a JSON array of rules"), requester) }
        return entry
    }

    private func fetch(_ file: File, _ ticket: RobotsTicket, _ requester: inout Requester)
        async throws(Failure)
        -> OwnedAnswer
    {
        let url = ticket.url
        var request = FetchRequest(url)
        if let cookies = ticket.cookieHeader { request.headers.append(HeaderField("Cookie", cookies)) }
        request.usesSearchDomains = context.seeds.isSeedHost(url.host)
        request.timeoutMs = context.limits.frontier.robotsTimeoutMs
        request.bodyBytesMax = file == .robots ? RobotsParser.bytesMax + 1 : Self.tdmRepBytesMax
        request.resendsOverFreshConnection = context.plan.configuration.politeness.delayMs == 0
        let hasTurn = requester.heldHost == url.host && !requester.hasUsedTurn
        if requester.heldHost == url.host { requester.hasUsedTurn = true }
        var page = requester.page
        page.responseCache = .never
        var subrequest = Subrequest(
            request, for: page, of: requester.module,
            hasTurn || requester.heldHost == nil ? .resource : .navigation)
        (subrequest.obeysRobots, subrequest.heldHost) = (false, requester.heldHost)
        do throws(FetchError) {
            return try await requester.services.fetch(subrequest)
        } catch {
            throw Failure(url: url, cause: FetchFailure(error), isOriginUp: false)
        }
    }

    /// Reports a warning, except for a browser's request. That does not run on the lane, and its page reports
    /// what it could not load.
    private func warn(_ warning: CrawlWarning, _ requester: Requester) {
        if requester.heldHost != nil { requester.services.count { $0.warn(warning) } }
    }
}
