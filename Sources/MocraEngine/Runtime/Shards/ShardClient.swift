import MocraFastPath

/// Makes a lane's calls to other shards, and sends the requests that they ask of it.
struct ShardClient: Sendable {
    private static let decisionTimeoutMs = 5_000

    let context: RunContext

    /// Waits until this shard may sign in, and returns true. Otherwise it ends this shard's turn, with
    /// another shard's login, or with none because the lane is stopping.
    func maySignIn(module: Int, on lane: isolated CrawlLane) async -> Bool {
        guard let shared = context.shardCalls else { return true }
        let request = shared.request(module: module)
        while let reply = await call(shared.shards.home, request, timeoutMs: Self.decisionTimeoutMs, on: lane)
        {
            switch reply {
            case .decision(.signIn): return true
            case .decision(.use(let session)):
                shared.use(session, module: module)
                context.sessions.logins.ended(module, session.headers.map { HeaderField($0.name, $0.value) })
                return false
            default: await pauseBetweenCalls()
            }
        }
        context.sessions.logins.ended(module, nil)
        return false
    }

    /// Passes this shard's login to the home shard.
    func share(login headers: [HeaderField], module: Int, on lane: isolated CrawlLane) async {
        guard let shared = context.shardCalls else { return }
        let session = ShardCalls.Session(
            id: .random(in: 0...UInt64.max), headers: headers.map { .init(name: $0.name, value: $0.value) })
        shared.use(session, module: module)
        _ = await call(
            shared.shards.home, .signedIn(module: module, session), timeoutMs: Self.decisionTimeoutMs,
            on: lane)
    }

    /// The shard that must send a request, unless it is this one.
    func otherShard(for url: WebURL) -> Int? {
        guard let shards = context.shardCalls?.shards else { return nil }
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
                let response = try await lane.logins.send(pending, on: lane)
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
        while !lane.isStopping, let shared = context.shardCalls {
            lane.preconditionIsolated()
            if let reply = await shared.call(shard, call, timeoutMs: timeoutMs) { return reply }
            await pauseBetweenCalls()
        }
        return nil
    }

    private func pauseBetweenCalls() async {
        // The task is cancelled only when the lane has stopped, which ends the caller's loop.
        try? await Task.sleep(for: .milliseconds(100))
    }
}
