import MocraFastPath

/// Sends the requests that set up a session: with its cookies, and without robots.txt, queues and retries.
struct SessionClient: Sendable {
    let context: RunContext

    /// Follows redirects.
    func fetch(_ first: PendingRequest, on lane: isolated CrawlLane) async throws(FetchError) -> Response {
        var page = first
        while true {
            let response = try await send(page, on: lane)
            guard let target = response.writtenRedirectTarget,
                page.redirectChain.count < lane.classifier.maxRedirects
            else { return response }
            var gaps = PageGaps()
            page = RedirectRules(context: context).follow(page, status: response.status, to: target, &gaps)
            lane.statistics.count(gaps)
        }
    }

    /// Sends one request, through the shard of its host.
    func send(_ page: PendingRequest, on lane: isolated CrawlLane) async throws(FetchError) -> Response {
        let (module, begunAt) = (page.moduleIndex, LoopInstant.now())
        let shard = lane.shards.otherShard(for: page.request.url)
        let download: Download
        if let shard {
            let timeoutMs = page.request.timeoutMs ?? context.limits.moduleTimeoutMs
            download = try await lane.shards.fetch(
                ShardCalls.login(page), in: shard, timeoutMs: timeoutMs, on: lane)
        } else {
            lane.statistics.counters.requests += 1
            let request = lane.requestBuilder.request(for: page, isPaced: false, isPage: false)
            download = try await lane.fetcher.fetch(
                lane.pipeline.sending(request), of: module, requested: nil, on: lane)
        }
        let response = Response(
            download, pending: page, depth: 0, fetchMs: begunAt.milliseconds(to: .now()),
            fetchedAt: .now(), robotsPolicy: context.politeness.pageRobots[module])
        if shard == nil, let changes = context.sessions.takeCookies(response, module: module) {
            lane.store?.durable.save(changes)
        }
        return response
    }
}
