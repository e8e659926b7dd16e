import MocraFastPath

/// Sends the requests that set up a session: with its cookies, and without robots.txt, queues and retries.
///
/// Isolation: the lane that owns it.
final class SessionClient {
    private let context: RunContext
    private let pipeline: Pipeline
    private let requestBuilder: FetchRequestBuilder
    private let statistics: LaneStatistics
    private let retries: LaneRetries
    private let fetcher: LaneFetcher
    private let shards: ShardClient

    init(_ parts: LaneParts, _ fetcher: LaneFetcher, _ shards: ShardClient) {
        context = parts.context
        pipeline = parts.pipeline
        requestBuilder = parts.requestBuilder
        statistics = parts.statistics
        retries = parts.retries
        self.fetcher = fetcher
        self.shards = shards
    }

    /// Follows redirects.
    func fetch(_ first: PendingRequest) async throws(FetchError) -> Response {
        var page = first
        while true {
            let response = try await send(page)
            guard let target = response.writtenRedirectTarget,
                page.redirectChain.count < retries.classifier.maxRedirects
            else { return response }
            var gaps = PageGaps()
            page = RedirectRules(context: context).follow(page, status: response.status, to: target, &gaps)
            statistics.count(gaps)
        }
    }

    /// Sends one request, through the shard of its host.
    func send(_ page: PendingRequest) async throws(FetchError) -> Response {
        let (module, begunAt) = (page.moduleIndex, LoopInstant.now())
        let shard = shards.otherShard(for: page.request.url)
        let download: Download
        if let shard {
            let timeoutMs = page.request.timeoutMs ?? context.limits.moduleTimeoutMs
            download = try await shards.fetch(
                ShardCalls.login(page), in: shard, timeoutMs: timeoutMs)
        } else {
            statistics.counters.requests += 1
            let request = requestBuilder.request(for: page, isPaced: false, isPage: false)
            download = try await fetcher.fetch(
                pipeline.sending(request), of: module, requested: nil)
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
