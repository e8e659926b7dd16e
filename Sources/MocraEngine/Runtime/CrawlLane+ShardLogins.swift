// A lane's calls to other shards for a login, and the login requests that it sends for them.

import MocraFastPath

extension CrawlLane {
    private static var decisionTimeoutMs: Int { 5_000 }

    /// Waits until this shard may sign in, and returns true. Otherwise it ends this shard's turn, with
    /// another shard's login, or with none because the lane is stopping.
    func maySignIn(module: Int) async -> Bool {
        guard let shared = context.sessions.shardLogins else { return true }
        let request = shared.request(module: module)
        while let reply = await call(shared.shards.home, request, timeoutMs: Self.decisionTimeoutMs) {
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
    func share(login headers: [HeaderField], module: Int) async {
        guard let shared = context.sessions.shardLogins else { return }
        let session = ShardLogins.Session(
            id: .random(in: 0...UInt64.max), headers: headers.map { .init(name: $0.name, value: $0.value) })
        shared.use(session, module: module)
        _ = await call(
            shared.shards.home, .signedIn(module: module, session), timeoutMs: Self.decisionTimeoutMs)
    }

    /// The shard that must send a request, unless it is this one.
    func otherShard(for url: WebURL) -> Int? {
        guard let shards = context.sessions.shardLogins?.shards else { return nil }
        let shard = ShardMap.shard(ofHost: url.host, count: shards.count)
        return shard == shards.own ? nil : shard
    }

    /// Lets another shard send a request of a login. The wait does not count towards the module's time.
    func fetch(_ pending: PendingRequest, in shard: Int) async throws(FetchError) -> Download {
        let moduleCall = deadlines.end()
        defer { if let moduleCall { deadlines.begin(moduleCall) } }
        let timeoutMs = SharedHosts.loginMsMax + (pending.request.timeoutMs ?? context.limits.moduleTimeoutMs)
        guard let reply = await call(shard, ShardLogins.fetch(pending), timeoutMs: timeoutMs) else {
            throw Self.cancellation
        }
        return try reply.download()
    }

    /// Sends a request of another shard's login. Nil if this lane stops first.
    ///
    /// It gets a worker beyond the limit, because all the others may be waiting for that login.
    func fetchForOtherShard(_ pending: PendingRequest) async -> ShardLogins.Reply? {
        guard !isStopping else { return nil }
        context.coordinator.began()
        return await withCheckedContinuation { continuation in
            workers.add { number in
                Task {
                    let reply = await LaneWorker.$number.withValue(number) { await self.reply(to: pending) }
                    continuation.resume(returning: reply)
                    self.workers.remove(number)
                    self.context.coordinator.ended()
                    self.pump()
                }
            }
        }
    }

    private func reply(to pending: PendingRequest) async -> ShardLogins.Reply? {
        do throws(FetchError) {
            return ShardLogins.Reply(try await send(loginRequest: pending))
        } catch {
            return error.kind == .cancelled ? nil : ShardLogins.Reply(error)
        }
    }

    /// Repeats a call until the shard responds. Nil if this lane stops first.
    private func call(_ shard: Int, _ call: ShardLogins.Call, timeoutMs: Int) async -> ShardLogins.Reply? {
        while !isStopping, let shared = context.sessions.shardLogins {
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
