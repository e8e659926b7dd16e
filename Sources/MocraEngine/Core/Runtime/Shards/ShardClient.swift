import MocraFastPath

/// Makes a lane's calls to other shards.
///
/// Isolation: the lane that owns it.
package final class ShardClient {
    private static let decisionTimeoutMs = 5_000

    private let context: RunContext
    private let control: LaneControl
    private let calls: ModuleCalls

    init(_ parts: LaneParts) {
        context = parts.context
        control = parts.control
        calls = parts.calls
    }

    /// Asks the run's home shard for a decision. Nil if this lane stops first.
    func callHome(_ request: ShardCalls.Call) async -> ShardCalls.Reply? {
        guard let home = context.shard.calls?.shards.home else { return nil }
        return await call(home, request, timeoutMs: Self.decisionTimeoutMs)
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
    func fetch(_ request: ShardCalls.Call, in shard: Int, timeoutMs: Int)
        async throws(FetchError) -> Download
    {
        let moduleCall = calls.deadlines.end()
        defer { if let moduleCall { calls.deadlines.begin(moduleCall) } }
        guard let reply = await call(shard, request, timeoutMs: SharedHosts.loginMsMax + timeoutMs)
        else {
            throw .cancellation
        }
        return try reply.download()
    }

    /// Repeats a call until the shard responds. Nil if this lane stops first.
    private func call(_ shard: Int, _ call: ShardCalls.Call, timeoutMs: Int) async -> ShardCalls.Reply? {
        while !control.isStopping, let shared = context.shard.calls {
            control.preconditionIsolated()
            if let reply = await shared.call(shard, call, timeoutMs: timeoutMs) { return reply }
            await Self.pauseBetweenCalls()
        }
        return nil
    }

    package static func pauseBetweenCalls() async {
        // The task is cancelled only when the lane has stopped, which ends the caller's loop.
        try? await Task.sleep(for: .milliseconds(100))
    }
}

extension ShardCalls.Fetch {
    /// Sends the request that another shard has asked for. Nil if it is cancelled.
    func send(_ sessions: SessionClient, _ robots: RobotsFetcher) async -> ShardCalls.Reply? {
        do throws(FetchError) {
            switch self {
            case .login(let pending):
                let response = try await sessions.send(pending)
                return ShardCalls.Reply(response.download)
            case .robots(let url): return ShardCalls.Reply(try await robots.fetchForOtherShard(url))
            }
        } catch {
            return error.kind == .cancelled ? nil : ShardCalls.Reply(error)
        }
    }
}
