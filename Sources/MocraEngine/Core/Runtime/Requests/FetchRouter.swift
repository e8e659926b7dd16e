import MocraFastPath

/// Chooses how a request is sent: by a named downloader, through a proxy from a pool, or directly.
package final class FetchRouter: Sendable {
    /// A downloader that requests can name.
    package enum Route: Sendable {
        /// From `Engine.use(_:named:)`. The address policy does not apply to it.
        case function(FunctionDownloader.Answer)
        case registered(any NamedDownloader)
    }

    private let modules: [CompiledModule]
    private let downloaders: [String: Route]
    /// For modules without a pool of their own.
    private let defaultPool: ProxyPool?
    private let usesProxies: Bool
    /// For a named downloader, if the request has no timeout.
    private let timeoutMs: Int

    init(
        _ modules: [CompiledModule], downloaders: [String: Route], proxies: ProxyPool?,
        timeoutMs: Int
    ) {
        self.modules = modules
        self.downloaders = downloaders
        defaultPool = proxies
        usesProxies = proxies != nil || modules.contains { $0.proxyPool != nil }
        self.timeoutMs = timeoutMs
    }

    /// Names the proxies that were paused. Their descriptions have no credentials.
    var warnings: [CrawlWarning] {
        guard usesProxies else { return [] }
        let pools = ([defaultPool] + modules.map(\.proxyPool)).compactMap(\.self)
        return Dictionary(grouping: pools, by: \.id).values.flatMap { $0[0].pauses }.map { proxy, count in
            CrawlWarning("bad_proxy", subject: proxy.description, count: count)
        }
    }

    package func downloader(named name: String) -> (any NamedDownloader)? {
        if case .registered(let downloader) = downloaders[name] { downloader } else { nil }
    }

    /// The pool for a module's fetches. A robots.txt has no module, and uses any pool so that it does not
    /// reveal the crawler's address.
    func proxies(of module: Int?) -> ProxyPool? {
        guard usesProxies else { return nil }
        guard let module else { return defaultPool ?? modules.lazy.compactMap(\.proxyPool).first }
        return modules[module].proxyPool ?? defaultPool
    }

    /// Sends a request, on the lane's thread. A proxy that the request names overrides the pool.
    ///
    /// - Parameters:
    ///   - page: May name a downloader, or a session, which keeps its proxy.
    ///   - services: Send the requests of a registered downloader.
    ///   - check: Called right before the request is sent, and may throw to prevent that.
    func fetch(
        _ request: FetchRequest, for page: Request?, of module: Int?, on lane: any DownloadLane,
        services: @autoclosure () -> StageServices, saver: BodySaver? = nil,
        requested: (@Sendable () -> Void)?, check: () throws(FetchError) -> Void
    ) async throws(FetchError) -> Download {
        try check()
        guard let name = page?.downloader, let module else {
            return try await send(
                request, for: page, of: module, on: lane, saver: saver, requested: requested,
                check: check)
        }
        return try await fetch(
            request, for: page, of: module, by: name, on: lane, services: services(), requested: requested,
            check: check)
    }

    @inline(never)
    private func fetch(
        _ request: FetchRequest, for page: Request?, of module: Int, by name: String,
        on lane: any DownloadLane,
        services: StageServices, requested: (@Sendable () -> Void)?, check: () throws(FetchError) -> Void
    ) async throws(FetchError) -> Download {
        let answer: FunctionDownloader.Answer
        switch downloaders[name] {
        case nil:
            throw FetchError(
                kind: .config, code: "NO_DOWNLOADER",
                message: "no downloader is named \"\(name)\": add it to the registry, or call use(_:named:)",
                isRetryable: false)
        case .function(let function): answer = function
        case .registered(let downloader):
            // A proxy resolves the host itself, and a lookup here would reveal the crawl.
            if proxies(of: module) == nil || request.proxy != .asConfigured {
                try await (lane as? any AddressCheckingLane)?.checkAddress(for: request)
                try check()
            }
            let client = DownloaderClient { request throws(FetchError) in
                try await services.fetch(Subrequest(request, for: page, of: module, .downloader))
            }
            answer = { request throws(FetchError) in try await downloader.download(request, using: client) }
        }
        requested?()
        return try await FunctionLane.fetch(request, within: request.timeoutMs ?? timeoutMs, answer)
    }

    /// As `fetch`, by the run's own client.
    @inline(__always)
    func send(
        _ request: FetchRequest, for page: Request?, of module: Int?, on lane: any DownloadLane,
        saver: BodySaver? = nil,
        requested: (@Sendable () -> Void)?, check: () throws(FetchError) -> Void
    ) async throws(FetchError) -> Download {
        var cache = page?.responseCache ?? module.flatMap { modules[$0].responseCache }
        // A history revalidates its own pages, and a second, older copy could only contradict it.
        if page?.has(.uncached) == true || module.map({ modules[$0].changes != nil }) == true {
            cache = .never
        }
        guard let pool = proxies(of: module), request.proxy == .asConfigured else {
            return try await lane.fetch(request, cache: cache, savingWith: saver, requested: requested)
        }
        return try await send(
            request, through: pool, session: page?.session, cache: cache, on: lane, saver: saver,
            requested: requested, check: check)
    }

    @inline(never)
    private func send(
        _ request: FetchRequest, through pool: ProxyPool, session: String?, cache: CacheUse?,
        on lane: any DownloadLane, saver: BodySaver?, requested: (@Sendable () -> Void)?,
        check: () throws(FetchError) -> Void
    ) async throws(FetchError) -> Download {
        let host = request.url.host
        guard let turn = await pool.take(for: session.map { "\(host) \($0)" } ?? host) else {
            // A direct fetch would reveal the crawler's address. The error is local, so it costs no retry.
            throw FetchError(
                kind: .internal, code: "NO_PROXY", message: "no proxy in the pool works", isRetryable: true)
        }
        var request = request
        request.proxy = .through(turn.proxy)
        do throws(FetchError) {
            // Taking a proxy may have waited for its rate limit.
            try check()
            let download = try await lane.fetch(
                request, cache: cache, savingWith: saver, requested: requested)
            pool.answered(turn, status: download.status, isKept: download.origin == .cache)
            return download
        } catch {
            pool.failed(turn, error)
            throw error
        }
    }
}
