// The state of the cluster's shards by the API.

import HTTPTypes
import MocraCluster
import MocraEngine

extension NodeRoutes {
    private struct ShownShard: Encodable {
        var shard: Int
        var state: String
        var node: String?
        var successor: String?
        var epoch: String?
        var journalRecords: UInt64
        var inTransit: Int
        var error: String?
    }

    private static let shard: APISchema = .object([
        .init("shard", .integer(nil)), .init("state", .choice(["open", "moving", "unavailable"])),
        .init("node", .string, isRequired: false), .init("successor", .string, isRequired: false),
        .init("epoch", .string, isRequired: false), .init("journal_records", .integer(nil)),
        .init("in_transit", .integer(nil)), .init("error", .string, isRequired: false),
    ])

    var shardsRoute: APIRoute {
        clusterRoute(
            .get, "/cluster/shards",
            "List the shards, with their nodes and the links that they have yet to send.",
            answers: .object([.init("shards", .array(Self.shard))])
        ) { cluster, _ in
            let client = cluster.control.client
            let reports = await ShardPeers(client: client).poll(ShardPoll())
            let (table, nodes) = client.replica.read { ($0.shards, $0.nodes) }
            let shards = zip(reports, table?.shards ?? []).map { report, shard in
                ShownShard(
                    shard: report.shard,
                    state: !report.isOpen ? "unavailable" : shard.successor == nil ? "open" : "moving",
                    node: shard.owner.flatMap { nodes[$0]?.profile.name },
                    successor: shard.successor.flatMap { nodes[$0]?.profile.name },
                    epoch: shard.epoch?.description,
                    journalRecords: report.sequence ?? shard.sequence, inTransit: report.inTransit,
                    error: report.problem)
            }
            return try .json(["shards": shards])
        }
    }
}
