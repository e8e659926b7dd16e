import MocraFastPath

/// Turns a queued request into what the downloader sends, with its module's headers, cookies and limits.
final class FetchRequestBuilder {
    private let modules: [CompiledModule]
    private let seeds: RunSeeds
    private let sessions: RunSessions
    private let headerScope: HeaderScope
    private let statistics: LaneStatistics
    private let review: PageReview
    private let readsAllBodies: Bool
    /// Several WARC readers drop a body with Brotli or zstd, so by default such an archive has none.
    private let acceptsOnlyGzip: Bool
    private let stages: [any HeaderStage]

    init(_ context: RunContext, _ statistics: LaneStatistics, stages: [any HeaderStage]) {
        modules = context.modules
        seeds = context.seeds
        sessions = context.sessions
        headerScope = context.headerScope
        self.statistics = statistics
        review = context.urlRules.review
        readsAllBodies = context.plan.recordsResponses
        let download = context.plan.configuration.download
        acceptsOnlyGzip =
            readsAllBodies && download.archivesReceivedBodies
            && download.fetch.acceptEncoding == FetchConfiguration().acceptEncoding
        self.stages = stages
    }

    /// - Parameter isPaced: Whether the host has a delay between requests.
    func request(for pending: PendingRequest, isPaced: Bool, isPage: Bool = true) -> FetchRequest {
        let request = pending.request
        let module = pending.moduleIndex
        var headers = headerScope.headers(of: pending, report: statistics.warn)
        if let field = request.idempotencyField { headers.append(field) }
        for stage in stages where isPage { stage.addHeaders(to: &headers, of: pending) }
        if request.mayCarryCookies { sessions.addCookies(to: &headers, of: pending) }
        if acceptsOnlyGzip, !headers.contains(where: { $0.name.lowercased() == "accept-encoding" }) {
            headers.append(HeaderField("Accept-Encoding", "gzip"))
        }
        var fetch = FetchRequest(
            request.sentURL, method: request.method, headers: headers, body: request.body)
        fetch.timeoutMs = request.timeoutMs ?? modules[module].timeoutMs
        fetch.bodyBytesMax = modules[module].nodes[pending.nodeIndex].bodyBytesMax
        if fetch.bodyBytesMax == nil, !readsAllBodies {
            fetch.mediaBytesMax = review.mediaBytesMax(for: modules[module])
        }
        fetch.keepsEncodedBody = readsAllBodies
        fetch.usesSearchDomains = seeds.isSeedHost(request.url.host)
        // An immediate resend would ignore the host's delay, so the frontier retries instead.
        fetch.resendsOverFreshConnection = !isPaced
        return fetch
    }
}
