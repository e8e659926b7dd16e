import HTTPTypes
import MocraCluster
import MocraEngine

/// The state and recovery of the cluster's shards.
struct ShardRoutes: RouteGroup {
    let node: NodeContext

    private struct ShownShard: Encodable {
        var shard: Int
        var state: String
        var node: String?
        var successor: String?
        var heir: String?
        var epoch: String?
        var journalRecords: UInt64
        var inTransit: Int
        var error: String?
    }

    private static let shard: APISchema = .object([
        .init("shard", .integer(nil)), .init("state", .choice(["open", "moving", "unavailable"])),
        .init("node", .string, isRequired: false), .init("successor", .string, isRequired: false),
        .init("heir", .string, isRequired: false),
        .init("epoch", .string, isRequired: false), .init("journal_records", .integer(nil)),
        .init("in_transit", .integer(nil)), .init("error", .string, isRequired: false),
    ])

    private static let recovery: APISchema = .object([
        .init("shard", .integer(nil)), .init("node", .string), .init("records_kept", .integer(nil)),
        .init("records_known", .integer(nil)), .init("intact", .boolean), .init("runs", .array(.string)),
        .init("unavailable", .array(.string)), .init("recovered", .boolean),
    ])

    var routes: [APIRoute] { [listRoute, recoveryRoute] }

    private var recoveryRoute: APIRoute {
        clusterRoute(
            .post, "/cluster/shards/{shard}/recover",
            "Continue a shard with a damaged journal from its newest copy. Without `force`, only report.",
            body: .object([.init("force", .boolean, isRequired: false)]), answers: Self.recovery
        ) { cluster, call in
            let client = cluster.control.client
            let count = client.replica.read { $0.shards?.shards.count } ?? 0
            guard let shard = call.place["shard"].flatMap({ Int($0) }), 0..<count ~= shard else {
                throw APIError(
                    404, "no_shard", "unknown shard",
                    hint: count == 0 ? "the cluster has no shards" : "shards: 0 to \(count - 1)")
            }
            let isForced = try call.body?.flag("force") ?? false
            return try .json(await ShardRecovery(shard: shard, isForced: isForced, client))
        }
    }

    private var listRoute: APIRoute {
        clusterRoute(
            .get, "/cluster/shards",
            "List the shards, with their nodes and the links that they have yet to send.",
            answers: .object([.init("shards", .array(Self.shard))])
        ) { cluster, _ in
            let client = cluster.control.client
            let reports = await ShardPeers(client: client).poll(ShardPoll())
            let (table, nodes) = client.replica.read { ($0.shards, $0.nodes) }
            let unsuitable = client.replica.read { ShardCandidates($0).unsuitable }
            let shards = zip(reports, table?.shards ?? []).map { report, shard in
                let run = shard.owner.flatMap { unsuitable[$0] }
                return ShownShard(
                    shard: report.shard,
                    state: !report.isOpen ? "unavailable" : shard.successor == nil ? "open" : "moving",
                    node: shard.owner.flatMap { nodes[$0]?.profile.name },
                    successor: shard.successor.flatMap { nodes[$0]?.profile.name },
                    heir: shard.heir.flatMap { nodes[$0]?.profile.name },
                    epoch: shard.epoch?.description,
                    journalRecords: report.sequence ?? shard.sequence, inTransit: report.inTransit,
                    error: report.problem ?? run.map { "its node lacks the module version of run \($0)" })
            }
            return try .json(["shards": shards])
        }
    }
}
