import MocraFastPath

/// Chooses how a request is sent: by a named downloader, through a proxy from a pool, or directly.
struct FetchRouter: Sendable {
    private let modules: [CompiledModule]
    private let downloaders: [String: FunctionDownloader.Answer]
    /// For modules without a pool of their own.
    private let defaultPool: ProxyPool?
    private let usesProxies: Bool
    /// For a named downloader, if the request has no timeout.
    private let timeoutMs: Int

    init(
        _ modules: [CompiledModule], downloaders: [String: FunctionDownloader.Answer], proxies: ProxyPool?,
        timeoutMs: Int
    ) {
        self.modules = modules
        self.downloaders = downloaders
        defaultPool = proxies
        usesProxies = proxies != nil || modules.contains { $0.proxyPool != nil }
        self.timeoutMs = timeoutMs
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
    ///   - check: Called right before the request is sent, and may throw to prevent that.
    func fetch(
        _ request: FetchRequest, for page: Request?, of module: Int?, on lane: some DownloadLane,
        requested: (@Sendable () -> Void)?, check: () throws(FetchError) -> Void
    ) async throws(FetchError) -> Download {
        try check()
        if let name = page?.downloader {
            guard let downloader = downloaders[name] else {
                throw FetchError(
                    kind: .config, code: "NO_DOWNLOADER",
                    message: "no downloader is named \"\(name)\": register it with use(_:named:)",
                    isRetryable: false)
            }
            requested?()
            return try await FunctionLane.fetch(request, within: request.timeoutMs ?? timeoutMs, downloader)
        }
        let cache = page?.responseCache ?? module.flatMap { modules[$0].responseCache }
        guard let pool = proxies(of: module), request.proxy == .asConfigured else {
            return try await lane.fetch(request, cache: cache, requested: requested)
        }
        let host = request.url.host
        guard let turn = await pool.take(for: page?.session.map { "\(host) \($0)" } ?? host) else {
            // A direct fetch would reveal the crawler's address. The error is local, so it costs no retry.
            throw FetchError(
                kind: .internal, code: "NO_PROXY", message: "no proxy in the pool works", isRetryable: true)
        }
        var request = request
        request.proxy = .through(turn.proxy)
        do throws(FetchError) {
            // Taking a proxy may have waited for its rate limit.
            try check()
            let download = try await lane.fetch(request, cache: cache, requested: requested)
            pool.answered(turn, status: download.status, isKept: download.origin == .cache)
            return download
        } catch {
            pool.failed(turn, error)
            throw error
        }
    }
}
