package import MocraFastPath

/// Serves requests from a cache, and uses another downloader for misses and revalidation.
package final class CachingDownloader<Base: Downloader>: Downloader {
    package let lanes: [CachingLane<Base.Lane>]
    private let base: Base
    private let cache: ResponseCache
    private let isShared: Bool

    /// Wraps a downloader. `shutdown` shuts `base` down and closes the cache.
    ///
    /// - Parameters:
    ///   - userAgent: The User-Agent that `base` sends for a request without one.
    ///   - isShared: Whether others use the cache too, so that it stays open.
    package init(_ base: Base, _ cache: ResponseCache, userAgent: String? = nil, isShared: Bool = false) {
        self.base = base
        self.cache = cache
        self.isShared = isShared
        lanes = base.lanes.map { CachingLane($0, cache, userAgent) }
    }

    package func notice() async -> RunNotice? { await base.notice() }

    package func shutdown() async {
        await base.shutdown()
        if !isShared { await cache.close() }
    }
}

/// A lane of a `CachingDownloader`.
package final class CachingLane<Base: DownloadLane>: DownloadLane {
    private let base: Base
    private let cache: ResponseCache
    private let userAgent: String?

    fileprivate init(_ base: Base, _ cache: ResponseCache, _ userAgent: String?) {
        self.base = base
        self.cache = cache
        self.userAgent = userAgent
    }

    package var executor: UnownedSerialExecutor { unsafe base.executor }
    package var taskExecutor: (any TaskExecutor)? { base.taskExecutor }
    package func post(_ job: @escaping @Sendable () -> Void) { base.post(job) }
    package func setAlarm(at instant: LoopInstant, _ job: @escaping @Sendable () -> Void) -> Base.Alarm {
        base.setAlarm(at: instant, job)
    }
    package func cancelAlarm(_ alarm: Base.Alarm) { base.cancelAlarm(alarm) }
    package func statistics() async -> LoopStatistics? { await base.statistics() }
    package func address(of url: WebURL) async -> InternetAddress? { await base.address(of: url) }

    package func fetch(
        _ request: FetchRequest, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        try await fetch(request, cache: nil, requested: requested)
    }

    package func fetch(
        _ request: FetchRequest, cache use: CacheUse?, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        try await lookUp(request, use, saver: nil, requested: requested)
    }

    private func lookUp(
        _ request: FetchRequest, _ use: CacheUse?, saver: BodySaver?, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        let use = use ?? cache.options.use
        guard use != .never, CacheRules.isCacheable(request) else {
            let download = try await base.fetch(request, cache: nil, savingWith: saver, requested: requested)
            if !["GET", "HEAD", "OPTIONS", "TRACE"].contains(request.method), download.status < 400 {
                cache.forget(request)
            }
            return download
        }
        // A response may also vary by the User-Agent that the fetcher adds.
        var known = request
        if let userAgent, CacheRules.value("user-agent", request.headers) == nil {
            known.headers.append(HeaderField("User-Agent", userAgent))
        }
        // Replaces the signature with its hash, because an entry stores the fields that it varies by, and a
        // stored signature could be replayed.
        for (index, field) in request.headers.enumerated() where field.name.lowercased() == "signature" {
            let bytes = Array(field.value.utf8)
            known.headers[index] = HeaderField(field.name, "\(ContentHash(of: bytes.span))")
        }
        var kept = await cache.answer(to: known)
        // All spellings of a URL share an entry, which may be the redirect from another spelling to this one.
        if kept?.redirects(to: request.url) == true { kept = nil }
        let requestedAt = WallClockInstant.now()
        let asksAnyway = CacheRules.Control(request.headers).isAlwaysAskedAbout
        let ttl = ttl(for: request, use)
        if let kept, !asksAnyway, kept.isFresh(at: requestedAt, ttl: ttl) {
            return Download(kept, kept.headers(at: requestedAt))
        }
        var asking = request
        if let kept { asking.headers += CacheRules.conditions(kept.headers) }
        let download = try await base.fetch(asking, cache: nil, savingWith: saver, requested: requested)
        return keep(download, kept, known, requestedAt, ttl: ttl)
    }

    private func keep(
        _ download: consuming Download, _ kept: CachedResponse?, _ request: FetchRequest,
        _ requestedAt: WallClockInstant, ttl: Duration?
    ) -> Download {
        var headers: [HeaderField] = []
        download.forEachHeader { headers.append(HeaderField($0, $1)) }
        let now = WallClockInstant.now()
        if download.status == 304, var kept {
            let updated = CacheRules.updated(kept.headers, by: headers)
            kept.headers = CacheRules.kept(updated, for: request)
            kept.storedAt = now
            kept.freshUntil = CacheRules.freshUntil(
                status: kept.status, kept.headers, requestedAt: requestedAt, receivedAt: now)
            cache.keep(kept, to: request)
            return Download(kept, updated, confirmedBy: download)
        }
        let isStorable = CacheRules.isStorable(status: download.status, headers)
        let isPage = ttl != nil && CacheRules.pages.contains(download.status)
        guard isStorable || isPage, !download.isTruncated, download.savedFile == nil, download.spool == nil
        else { return download }
        // A response that is stored only for the fixed TTL is stale for requests without one.
        let freshUntil =
            isStorable
            ? CacheRules.freshUntil(
                status: download.status, headers, requestedAt: requestedAt, receivedAt: now) : now
        cache.keep(
            CachedResponse(
                freshUntil: freshUntil, storedAt: now, status: download.status,
                varied: CachedResponse.varied(headers, request),
                headers: CacheRules.kept(headers, for: request),
                body: download.withBody { unsafe $0.withUnsafeBytes { unsafe Array($0) } }), to: request)
        return download
    }

    /// A fixed TTL does not apply to robots.txt, so that its changes are noticed.
    private func ttl(for request: FetchRequest, _ use: CacheUse) -> Duration? {
        if case .fixed(let ttl) = use, request.url.path != "/robots.txt" { ttl } else { nil }
    }
}

extension Download {
    /// A download from the cache. `answer` is the 304 that revalidated it, or nil if no request was sent.
    fileprivate init(
        _ kept: CachedResponse, _ headers: [HeaderField], confirmedBy answer: consuming Download? = nil
    ) {
        var owned = OwnedAnswer(status: kept.status, headers: headers, body: kept.body)
        owned.wireBytes = 0
        owned.origin = .cache
        if let answer {
            owned.origin = .confirmedCache
            owned.wireBytes = answer.wireBytes
            owned.timing = answer.timing
            owned.remoteAddress = answer.remoteAddress
        }
        self.init(owned)
    }
}

extension CachingLane: AddressCheckingLane {
    func checkAddress(for request: FetchRequest) async throws(FetchError) {
        try await (base as? any AddressCheckingLane)?.checkAddress(for: request)
    }
}

extension CachingLane: SavingLane {
    func fetch(
        _ request: FetchRequest, cache: CacheUse?, saver: BodySaver, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        try await lookUp(request, cache, saver: saver, requested: requested)
    }
}

extension CachingLane: NetworkLane {
    var ringLoop: RingLoop? { (base as? any NetworkLane)?.ringLoop }
}
