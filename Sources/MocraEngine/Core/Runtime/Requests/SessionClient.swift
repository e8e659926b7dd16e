import MocraFastPath

/// Sends the requests that set up a session: with its cookies, and without robots.txt, queues and delays.
/// They obey their host's Retry-After and backoff.
///
/// Isolation: the lane that owns it.
final class SessionClient {
    /// How often a request is repeated after its Retry-After.
    private static let repeatsMax: Int = 3

    private let context: RunContext
    private let pipeline: Pipeline
    private let requestBuilder: FetchRequestBuilder
    private let statistics: LaneStatistics
    private let retries: LaneRetries
    private let turns: HostTurns
    private let fetcher: LaneFetcher
    private let shards: ShardClient

    init(_ parts: LaneParts, _ turns: HostTurns, _ fetcher: LaneFetcher, _ shards: ShardClient) {
        context = parts.context
        pipeline = parts.pipeline
        requestBuilder = parts.requestBuilder
        statistics = parts.statistics
        retries = parts.retries
        self.turns = turns
        self.fetcher = fetcher
        self.shards = shards
    }

    /// Follows redirects.
    func fetch(_ first: PendingRequest) async throws(FetchError) -> Response {
        var page = first
        var repeats = 0
        let patienceMs = context.plan.configuration.crawler.patienceMs ?? RetryAfter.waitMsMax
        let waitMsMax = max(patienceMs, SharedHosts.loginMsMax)
        while true {
            let response = try await send(page, waitMsMax: waitMsMax)
            if response.retryAfterMs != nil, repeats < Self.repeatsMax {
                repeats += 1
                continue
            }
            guard let target = response.writtenRedirectTarget,
                page.redirectChain.count < retries.classifier.maxRedirects
            else { return response }
            var gaps = PageGaps()
            page = RedirectRules(context: context).follow(page, status: response.status, to: target, &gaps)
            statistics.count(gaps)
        }
    }

    /// Sends one request, through the shard of its host.
    ///
    /// - Parameter waitMsMax: The longest pause of the host that it waits for. Another shard's call would
    ///   time out after the default.
    func send(_ page: PendingRequest, waitMsMax: Int = SharedHosts.loginMsMax) async throws(FetchError)
        -> Response
    {
        let (module, begunAt) = (page.moduleIndex, LoopInstant.now())
        let shard = shards.otherShard(for: page.request.url)
        let download: Download
        if let shard {
            let timeoutMs = page.request.timeoutMs ?? context.limits.moduleTimeoutMs
            download = try await shards.fetch(
                ShardCalls.login(page), in: shard, timeoutMs: timeoutMs)
        } else {
            try await turns.waitForPause(of: page.request.url, atMostMs: waitMsMax)
            statistics.counters.requests += 1
            let sentAt = LoopInstant.now()
            let request = requestBuilder.request(for: page, isPaced: false, isPage: false)
            download = try await fetcher.fetch(
                pipeline.sending(request), of: module, requested: nil)
            let waitMs = RetryAfter.waitMs(status: download.status, download.header("retry-after"))
            await turns.reportToOwner(
                SiteResponse(status: download.status, retryAfterMs: waitMs, startedAt: sentAt),
                from: page.request.url)
        }
        let response = Response(
            download, pending: page, depth: 0, fetchMs: begunAt.milliseconds(to: .now()),
            fetchedAt: .now(), robotsPolicy: context.politeness.pageRobots[module])
        if shard == nil, let changes = context.sessions.takeCookies(response, module: module) {
            context.durable?.save(changes)
        }
        return response
    }
}
