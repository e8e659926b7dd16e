import MocraFastPath

/// Makes a lane's calls to other shards, and sends the requests that they ask of it.
struct ShardClient: Sendable {
    private static let decisionTimeoutMs = 5_000

    let context: RunContext

    /// Asks the run's home shard for a decision. Nil if this lane stops first.
    func callHome(_ request: ShardCalls.Call, on lane: isolated CrawlLane) async -> ShardCalls.Reply? {
        guard let home = context.shard.calls?.shards.home else { return nil }
        return await call(home, request, timeoutMs: Self.decisionTimeoutMs, on: lane)
    }

    /// The shard that must send a request, unless it is this one.
    func otherShard(for url: WebURL) -> Int? {
        guard let shards = context.shard.calls?.shards else { return nil }
        let shard = ShardMap.shard(ofHost: url.host, count: shards.count)
        return shard == shards.own ? nil : shard
    }

    /// Lets another shard send a request. The wait does not count towards the time of a module's login.
    ///
    /// - Parameter timeoutMs: That of the request itself.
    func fetch(_ request: ShardCalls.Call, in shard: Int, timeoutMs: Int, on lane: isolated CrawlLane)
        async throws(FetchError) -> Download
    {
        let moduleCall = lane.deadlines.end()
        defer { if let moduleCall { lane.deadlines.begin(moduleCall) } }
        guard let reply = await call(shard, request, timeoutMs: SharedHosts.loginMsMax + timeoutMs, on: lane)
        else {
            throw .cancellation
        }
        return try reply.download()
    }

    /// Sends a request for another shard. Nil if this lane stops first.
    ///
    /// It gets a worker beyond the limit, because all the others may be waiting for that shard's login.
    func fetchForOtherShard(_ request: ShardCalls.Fetch, on lane: isolated CrawlLane) async -> ShardCalls
        .Reply?
    {
        guard !lane.isStopping else { return nil }
        context.coordinator.began()
        return await withCheckedContinuation { continuation in
            lane.workers.add { number in
                Task {
                    let reply = await LaneWorker.$number.withValue(number) {
                        await self.reply(to: request, on: lane)
                    }
                    continuation.resume(returning: reply)
                    lane.workers.remove(number)
                    self.context.coordinator.ended()
                    lane.pump()
                }
            }
        }
    }

    private func reply(to request: ShardCalls.Fetch, on lane: isolated CrawlLane) async -> ShardCalls.Reply? {
        do throws(FetchError) {
            switch request {
            case .login(let pending):
                let response = try await SessionClient(context: context).send(pending, on: lane)
                return ShardCalls.Reply(response.download)
            case .robots(let url):
                return ShardCalls.Reply(try await lane.robots.fetchForOtherShard(url, on: lane))
            }
        } catch {
            return error.kind == .cancelled ? nil : ShardCalls.Reply(error)
        }
    }

    /// Repeats a call until the shard responds. Nil if this lane stops first.
    private func call(_ shard: Int, _ call: ShardCalls.Call, timeoutMs: Int, on lane: isolated CrawlLane)
        async -> ShardCalls.Reply?
    {
        while !lane.isStopping, let shared = context.shard.calls {
            lane.preconditionIsolated()
            if let reply = await shared.call(shard, call, timeoutMs: timeoutMs) { return reply }
            await Self.pauseBetweenCalls()
        }
        return nil
    }

    static func pauseBetweenCalls() async {
        // The task is cancelled only when the lane has stopped, which ends the caller's loop.
        try? await Task.sleep(for: .milliseconds(100))
    }
}
