import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// Exports all of a run's fetches or domains, in pages. Each page comes from one store: the node's that has
/// the run, or one shard's. Its cursor is that shard's number and a position in it.
struct ExportRoutes: RouteGroup {
    private struct Cursor {
        var shard: Int = 0
        var position: UInt64 = 0
    }

    /// Reads a store from a position. Returns where the next page begins, unless the store has no more.
    private typealias Read<Row> = @Sendable (StoredRun, UInt64) throws -> (rows: [Row], next: UInt64?)

    private static let fetchesPattern: String = "/runs/{id}/export/fetches"
    private static let domainsPattern: String = "/runs/{id}/export/domains"
    /// The rows that one request reads of a log, however few of them match.
    private static let scannedMax: Int = 200_000
    private static let fetchesMax: Int = 1_000
    private static let domainsMax: Int = 50_000
    private static let peerTimeoutMs: Int = 300_000
    private static let cursor: APIRoute.Parameter = .init(
        "cursor", .string, "The `next` value of the previous page.")
    private static let others: [(Int, String)] = [
        (404, "Run not found, or an invalid domain or cursor."), (503, "A node or a shard is unavailable."),
    ]

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: Self.fetchesPattern, access: .read, scope: .run,
                text: "List all of a run's fetches, oldest first within each shard. A page may be empty.",
                parameters: [
                    .init("domain", .string, "Only this host and its subdomains."),
                    .init("host", .string, "Only this host."),
                    .init("failed", .boolean, "Only failed fetches."), Self.cursor,
                ], others: Self.others, answers: (200, .page(.map(.anything), "fetches")), handle: fetches),
            APIRoute(
                method: .get, pattern: Self.domainsPattern, access: .read, scope: .run,
                text: "List all of a run's domains, in no order. A page may be empty.",
                parameters: [Self.cursor], others: Self.others,
                answers: (200, .page(.map(.anything), "domains")), handle: domains),
        ]
    }

    private func fetches(_ call: APICall) async throws -> APIResponse {
        let filter = try call.logFilter()
        return try await page("fetches", of: Self.fetchesPattern, call) { run, position in
            try run.fetches(filter, after: position, limit: Self.fetchesMax, scannedMax: Self.scannedMax)
        } write: { (row: LogRow, writer) in
            writer.beginObject()
            row.writeMembers(to: &writer)
            writer.field("text", row.line())
            writer.endObject()
        }
    }

    /// Pages follow the hashes of the names, so that a running crawl's new domains displace no others.
    private func domains(_ call: APICall) async throws -> APIResponse {
        try await page("domains", of: Self.domainsPattern, call) { run, position in
            var found: [(hash: UInt64, summary: DomainSummary)] = []
            var end: UInt64?
            func trim() {
                guard found.count > Self.domainsMax else { return }
                found.sort { $0.hash < $1.hash }
                end = found[Self.domainsMax].hash
                found.removeLast(found.count - Self.domainsMax)
            }
            try run.domains.forEach { summary in
                let hash = URLFingerprint(Array(summary.domain.utf8).span).low
                if hash >= position, end.map({ hash < $0 }) ?? true { found.append((hash, summary)) }
                if found.count >= 2 * Self.domainsMax { trim() }
                return true
            }
            trim()
            return (found.map(\.summary), end)
        } write: { (summary: DomainSummary, writer) in
            try writer.encode(summary)
        }
    }

    private func page<Row: Sendable>(
        _ name: String, of pattern: String, _ call: APICall, _ read: @escaping Read<Row>,
        write: (Row, inout JSONWriter) throws -> Void
    ) async throws -> APIResponse {
        let id = try call.runID()
        if cluster != nil, await node.runIndex.account(of: id) == nil { _ = await cluster?.control.refresh() }
        let run: ControlRun? = try cluster?.control.known(id).run
        let table = run?.isSharded == true ? cluster?.control.client.replica.read(\.shards)?.shards : nil
        let cursor = try Self.cursor(of: call, shards: table?.count ?? 1)
        let owner: MemberID? = table.map { $0[cursor.shard].owner } ?? run?.owner
        if let cluster, let owner, owner != cluster.raft.status.memberID, !call.isFromPeer {
            let reply = try await cluster.peers.ask(
                .get, pattern, call, of: [owner], timeoutMs: Self.peerTimeoutMs
            ).first
            guard let answer = reply?.answer else {
                throw ClusterWideRoutes.unreachable([reply?.node ?? "that ran it"])
            }
            return answer
        }
        @Sendable func blocking(_ stored: StoredRun) async throws -> (rows: [Row], next: UInt64?) {
            try await BlockingPool.disk.run { try read(stored, cursor.position) }
        }
        let found: (rows: [Row], next: UInt64?)?
        if table != nil {
            guard let shard = await shards?.shard(cursor.shard) else {
                throw ClusterWideRoutes.unreachable(["shard \(cursor.shard)"])
            }
            found = try await shard.reading(id, blocking)
        } else {
            if run == nil, try await manager.record(id) == nil { throw NodeError.noRun(id) }
            found = try await node.reading(id, blocking)
        }
        return try .written { writer in
            writer.beginObject()
            if let position = found?.next {
                writer.field("next", "\(cursor.shard).\(position)")
            } else if cursor.shard + 1 < table?.count ?? 1 {
                writer.field("next", "\(cursor.shard + 1).0")
            }
            writer.key(name)
            writer.beginArray()
            for row in found?.rows ?? [] { try write(row, &writer) }
            writer.endArray()
            writer.endObject()
        }
    }

    private static func cursor(of call: APICall, shards: Int) throws(APIError) -> Cursor {
        guard let parts = call.query["cursor"]?.split(separator: ".") else { return Cursor() }
        guard parts.count == 2, let shard = Int(parts[0]), 0..<shards ~= shard,
            let position = UInt64(parts[1])
        else { throw APIError(404, "cursor", "cursor: accepted: the `next` value of the previous page") }
        return Cursor(shard: shard, position: position)
    }
}

extension APICall {
    /// The parameter `domain`, as a URL has it.
    func domain() throws(APIError) -> String? {
        guard let text = query["domain"] else { return nil }
        guard let name = HostOrder.name("*." + text) else {
            throw APIError(404, "no_host", "domain: not a valid host name")
        }
        return String(name.dropFirst(2))
    }

    func logFilter() throws(APIError) -> LogFilter {
        LogFilter(host: query["host"]?.lowercased(), domain: try domain(), isFailedOnly: try flag("failed"))
    }

    /// A Boolean parameter, which is false by default.
    func flag(_ name: String) throws(APIError) -> Bool {
        guard let isSet = Bool(query[name] ?? "false") else {
            throw APIError(400, name, "\(name): accepted: true or false")
        }
        return isSet
    }
}
