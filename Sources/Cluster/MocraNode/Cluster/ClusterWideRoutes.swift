import HTTPTypes
import Logging
import MocraCluster
import MocraEngine
import MocraRaft

/// Makes the routes about runs and their data respond for the whole cluster, from any node.
struct ClusterWideRoutes: Sendable {
    private typealias Handler = @Sendable (APICall) async throws -> APIResponse

    private let cluster: ClusterMember
    private let node: NodeContext

    init(_ cluster: ClusterMember, _ node: NodeContext) {
        self.cluster = cluster
        self.node = node
    }

    func widen(_ local: APIRoute) -> APIRoute {
        var route = local
        let runs = ClusterRunList(cluster, node)
        let frontier = ShardedFrontierRoutes(cluster: cluster, node: node, route: local)
        switch (local.method, local.pattern) {
        case (.get, "/runs"): route.handle = refreshing(runs.list)
        case (.get, "/runs/{id}"): route.handle = refreshing(runs.one)
        case (.post, "/runs/{id}/cancel"):
            route.handle = { call in
                try await cluster.control.cancel(
                    call.place["id"] ?? "", reportsTasks: try !RunRoutes.isForced(call))
                return .done
            }
        case (.get, ItemRoutes.pattern), (.get, DomainRoutes.domainsPattern),
            (.get, DomainRoutes.queuePattern):
            route.handle = refreshing { try await askOwner(local, $0) }
            route.answers.1 = Self.listingUnavailable(local.answers.1)
        case (.get, "/runs/{id}/logs"), (.post, "/suspensions/{id}/resume"), (.post, "/frontier/urls"):
            route.handle = refreshing { try await askOwner(local, $0) }
        case (.post, RunRoutes.resumePattern), (.post, JobRoutes.resumePattern),
            (.post, JobRoutes.changePattern), (.post, JobRoutes.movePattern),
            (.post, JobRoutes.uploadPattern):
            route.handle = refreshing { call in
                let id = try call.runID()
                let isOnOneNode = cluster.control.client.replica.read { $0.runs[id]?.isOnOneNode == true }
                return isOnOneNode ? try await askOwner(local, call) : try await local.handle(call)
            }
        case (.post, "/runs/{id}/stop"), (.delete, "/runs/{id}"), (.get, "/jobs/{id}"),
            (.get, PassRoutes.latestPattern), (.delete, PassRoutes.historyPattern):
            route.handle = refreshing(local.handle)
        case (_, RetryRoutes.pattern):
            route.handle = refreshing { try await askOwner(local, $0) }
            route.answers.1 = Self.listingUnavailable(local.answers.1)
        case (_, "/frontier/{host}") where cluster.shards != nil:
            route.handle = local.method == .get ? frontier.host : local.handle
        case (_, "/frontier") where cluster.shards != nil:
            route.handle = frontier.list
            route.answers.1 = Self.listingUnavailable(local.answers.1)
        case (.get, "/modules"), (_, "/schedules"), (_, "/schedules/{id}/fire"):
            route.handle = refreshing(local.handle)
        case (_, let pattern) where pattern.hasPrefix("/config/"): route.handle = refreshing(local.handle)
        case (_, let pattern) where pattern.hasPrefix("/dlq/messages/"):
            route.handle = { try await askUntilFound(local, $0) }
        case (_, "/dlq/messages"), (_, "/dlq/stats"), (_, "/dlq/requeue"), (_, "/why"), (_, "/suspensions"),
            (_, "/control/fallback-gates/{module}"):
            route.handle = { try await askAll(local, $0) }
            route.answers.1 = Self.listingUnavailable(local.answers.1)
        default: return local
        }
        if !route.others.contains(where: { $0.0 == 503 }) {
            route.others.append((503, "The cluster has no quorum, or a node that is needed is unreachable."))
        }
        return route
    }

    private static func listingUnavailable(_ schema: APISchema?) -> APISchema? {
        guard case .object(let members)? = schema else { return schema }
        return .object(members + [.init("unavailable", .array(.string), isRequired: false)])
    }

    /// Reads are linearizable with a quorum. Without one they use the local replica, and say so.
    private func refreshing(_ handle: @escaping Handler) -> Handler {
        { call in
            if await cluster.control.refresh() { return try await handle(call) }
            do {
                var answer = try await handle(call)
                if let name = HTTPField.Name("Mocra-Stale") { answer.headers[name] = "true" }
                return answer
            } catch {
                // A stale replica cannot prove that something does not exist, so a 404 becomes a 503.
                guard fault(error).status == 404 else { throw error }
                throw ClusterError.unavailable("the cluster has no leader, or this node cannot reach it")
            }
        }
    }

    private func askOwner(_ route: APIRoute, _ call: APICall) async throws -> APIResponse {
        let id = try call.runID()
        guard let run = cluster.control.client.replica.read({ $0.runs[id] }) else {
            return try await route.handle(call)
        }
        if run.isSharded == true, route.method == .get || route.pattern == RetryRoutes.pattern {
            return try await askAll(route, call)
        }
        if run.isSharded == true, route.pattern == "/frontier/urls" {
            return try await ShardedFrontierRoutes(cluster: cluster, node: node, route: route).add(call)
        }
        guard let owner = run.isSharded == true ? homeOwner(of: id) : run.owner else {
            guard route.method == .get else { throw NodeError.state("run \(id) is waiting for a node") }
            let lists = [
                ItemRoutes.pattern: "items", DomainRoutes.domainsPattern: "domains",
                DomainRoutes.queuePattern: "urls",
            ]
            return try .json([lists[route.pattern] ?? "fetches": [String]()])
        }
        if owner == cluster.raft.status.memberID { return try await route.handle(call) }
        let reply = try await cluster.peers.ask(route.method, route.pattern, call, of: [owner]).first
        guard let answer = reply?.answer else { throw Self.unreachable([reply?.node ?? "that ran it"]) }
        return answer
    }

    private func homeOwner(of run: String) -> MemberID? {
        guard let shards = cluster.control.client.replica.read(\.shards)?.shards else { return nil }
        return shards[ShardMap.home(ofRun: run, count: shards.count)].owner
    }

    /// The shards whose data is missing from a response now.
    func unavailableShards() async -> [String] {
        await ShardPeers(client: cluster.control.client).poll(ShardPoll()).filter { !$0.isOpen }
            .map { "shard \($0.shard)" }
    }

    /// Handles a request for one dead letter, which exists on one node at most. Tries this node first, and
    /// then the others.
    private func askUntilFound(_ route: APIRoute, _ call: APICall) async throws -> APIResponse {
        let own = await ownAnswer(route, call)
        func lacksIt(_ answer: APIResponse) -> Bool { answer.status == 404 || answer.errorCode == "gone" }
        guard lacksIt(own) else { return own }
        let replies = try await cluster.peers.ask(route.method, route.pattern, call)
        if let found = replies.compactMap(\.answer).filter({ !lacksIt($0) }).min(by: { $0.status < $1.status }
        ) {
            return found
        }
        let missing = replies.filter { $0.answer == nil }.map(\.node) + (await unavailableShards())
        guard missing.isEmpty else { throw Self.unreachable(missing) }
        return own
    }

    /// Merges the responses of all nodes, and lists the nodes that are missing from the result.
    private func askAll(_ route: APIRoute, _ call: APICall) async throws -> APIResponse {
        let own = await ownAnswer(route, call)
        guard own.status != 400 else { return own }
        var replies = [ClusterPeers.Reply(node: node.manager.setup.nodeID, answer: own)]
        if route.method == .post, let limit = try call.body?.number("limit", 1...100_000) {
            replies += try await askInTurn(route, call, limit: limit, after: own)
        } else {
            replies += try await cluster.peers.ask(route.method, route.pattern, call)
        }
        // The zeros of the other nodes must not hide that one refused to requeue.
        if route.pattern == "/dlq/requeue" || route.pattern == RetryRoutes.pattern,
            let refusal = replies.first(where: { $0.answer?.status == 409 })?.answer
        {
            return refusal
        }
        // A node that is down and has no runs of its own can hide only the URLs of its shards.
        let needsNodes =
            route.pattern != "/why"
            || cluster.control.client.replica.read { $0.runs.all.values.contains(where: \.isOnOneNode) }
        let silent = replies.filter { $0.answer.map { $0.status >= 500 } ?? needsNodes }.map(\.node)
        let missing = silent + (await unavailableShards())
        let parts = replies.compactMap { $0.answer?.json }
        guard case .object(var merged)? = parts.dropFirst().reduce(parts.first, { $0?.merged(with: $1) })
        else {
            guard missing.isEmpty else { throw Self.unreachable(missing) }
            return own
        }
        if case .array(let messages)? = merged["messages"] {
            let limit = try call.limit()
            let page = messages.sorted { $0["id"]?.string ?? "" > $1["id"]?.string ?? "" }.prefix(limit)
            merged["next"] = merged["next"] != nil || messages.count > limit ? page.last?["id"] : nil
            merged["messages"] = .array(Array(page))
        }
        if case .array(let fetches)? = merged["fetches"] {
            let sorted = fetches.sorted { $0["at"]?.string ?? "" < $1["at"]?.string ?? "" }
            merged["fetches"] = .array(sorted.suffix(try call.limit()))
        }
        if case .array(let items)? = merged["items"] {
            merged["items"] = .array(items.suffix(try call.limit()))
        }
        try DomainRoutes.trim(&merged, for: call)
        if !missing.isEmpty { merged["unavailable"] = .array(missing.map(APIValue.string)) }
        return try .json(merged)
    }

    /// Requeues on one node after another, so that `limit` holds for the cluster.
    private func askInTurn(
        _ route: APIRoute, _ call: APICall, limit: Int, after own: APIResponse
    ) async throws -> [ClusterPeers.Reply] {
        func used(_ answer: APIResponse?) -> Int {
            ["done", "gone", "scheduled"].reduce(0) { $0 + (answer?.json?[$1]?.integer ?? 0) }
        }
        guard case .object(var fields)? = APIResponse(content: .bytes(call.body?.bytes ?? [])).json else {
            return []
        }
        var (left, replies) = (limit - used(own), [ClusterPeers.Reply]())
        for member in cluster.raft.status.members where left > 0 {
            fields["limit"] = .number(Double(left))
            var part = call
            part.body = try APIBody(APIResponse.json(fields).bytes, known: Array(fields.keys))
            for reply in try await cluster.peers.ask(route.method, route.pattern, part, of: [member.id]) {
                left -= used(reply.answer)
                replies.append(reply)
            }
        }
        return replies
    }

    func ownAnswer(_ route: APIRoute, _ call: APICall) async -> APIResponse {
        do {
            return try await route.handle(call)
        } catch {
            return fault(error).answer
        }
    }

    private func fault(_ error: any Error) -> APIError {
        APIError(error, node.manager.log, request: "API request")
    }

    static func unreachable(_ nodes: [String]) -> APIError {
        APIError(
            503, "node_unavailable",
            "the data may be on an unreachable node or shard: \(nodes.joined(separator: ", "))",
            hint: "see mocra cluster status", retryAfterS: 10)
    }
}

extension APIValue {
    subscript(name: String) -> APIValue? {
        if case .object(let members) = self { members[name] } else { nil }
    }

    var string: String? {
        if case .string(let text) = self { text } else { nil }
    }

    fileprivate var integer: Int? {
        if case .number(let number) = self { Int(exactly: number) } else { nil }
    }

    /// Adds numbers, concatenates arrays and merges objects by member.
    fileprivate func merged(with other: APIValue) -> APIValue {
        switch (self, other) {
        case (.number(let left), .number(let right)): .number(left + right)
        case (.array(let left), .array(let right)): .array(left + right)
        case (.object(let left), .object(let right)): .object(left.merging(right) { $0.merged(with: $1) })
        default: self
        }
    }
}
