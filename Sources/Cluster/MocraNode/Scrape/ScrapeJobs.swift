import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// The handlers for crawls or for batch scrapes. A job is a run, and has the run's id.
struct ScrapeJobs: Sendable {
    private enum Location {
        /// This node has the results.
        case here(RunRecord)
        /// No node has started the job, or its node is down and the job will move.
        case nowhere(RunRecord)
        /// The response of the node that has the results.
        case forwarded(APIResponse)
    }

    private struct Failures: Sendable {
        var rows: [LogRow] = []
        var isCut = false
    }

    private static let errorBytesMax = 8 << 20

    let node: NodeContext
    let kind: ScrapeRequest.Kind
    let path: String

    func start(_ admitted: ScrapeRoutes.Admitted, _ call: APICall) async throws -> APIResponse {
        var order = admitted.order
        if let key = HTTPField.Name("x-idempotency-key").flatMap({ call.headers[$0] }), !key.isEmpty {
            order.idempotencyKey = "\(path) \(order.account) \(ContentHash(of: Array(key.utf8).span))"
        }
        let id = try await node.gate.dispatch(order).id
        return .scrapeAPI { writer in
            writer.field("id", id)
            writer.field("url", "\(call.origin ?? "")\(path)/\(id)")
            if kind == .batch { writer.field("invalidURLs", admitted.request.invalidURLs) }
        }
    }

    @Sendable func cancel(_ call: APICall) async throws -> APIResponse {
        let id = try await record(call).id
        if let cluster = node.cluster {
            try await cluster.control.cancel(id)
        } else {
            try await node.manager.cancel(id)
            await node.manager.records.flush()
        }
        return .scrapeAPI { $0.field("status", "cancelled") }
    }

    @Sendable func status(_ call: APICall) async throws -> APIResponse {
        guard var cursor = JobResults.Cursor(call.query["cursor"] ?? "0-0") else {
            throw APIError(
                400, "cursor", "cursor: accepted: the value in the `next` URL of the previous page")
        }
        let limit = call.query["limit"] == nil ? nil : try call.limit()
        var page: (documents: [[UInt8]], hasMore: Bool) = ([], false)
        var status: JobStatus
        // The record is read first, so that a job that is over has all of its documents in the file.
        switch try await locate(call, path + "/{id}") {
        case .forwarded(let answer): return answer
        case .nowhere(let record): status = JobStatus(record, node)
        case .here(let record):
            status = JobStatus(record, node)
            let left = max(0, status.limit - cursor.documents)
            do {
                page = try await JobResults(in: node.manager.files.directory(of: record.id))
                    .page(at: &cursor, max: min(left, limit ?? .max))
            } catch let fault as APIError where call.isFromPeer {
                return fault.scrapeAnswer
            }
        }
        if status.isCompleted, cursor.documents == 0 {
            return APIError(410, "results_lost", "the job's documents are no longer stored").scrapeAnswer
        }
        status.note(documents: cursor.documents)
        let hasNext =
            cursor.documents < status.limit && (page.hasMore || status.isRunning && !page.documents.isEmpty)
        let query = "?cursor=\(cursor)" + (limit.map { "&limit=\($0)" } ?? "")
        return .scrapeAPI(success: status.error == nil) { writer in
            status.write(to: &writer)
            if hasNext { writer.field("next", "\(call.origin ?? "")\(path)/\(status.id)\(query)") }
            writer.key("data")
            writer.beginArray()
            for document in page.documents { writer.raw(document.span) }
            writer.endArray()
        }
    }

    @Sendable func errors(_ call: APICall) async throws -> APIResponse {
        var found = Failures()
        switch try await locate(call, path + "/{id}/errors") {
        case .forwarded(let answer): return answer
        case .nowhere: break
        case .here(let record):
            if let read = try await node.reading(record.id, { try Self.failures(in: $0) }) { found = read }
        }
        return .scrapeAPI { writer in
            writer.key("errors")
            writer.beginArray()
            for (index, row) in found.rows.enumerated() where row.error != .robots {
                writer.beginObject()
                writer.field("id", "\(index)")
                writer.field("timestamp", row.at.description)
                writer.field("url", row.url)
                writer.field("code", row.error?.rawValue ?? "")
                writer.field("error", row.message.isEmpty ? "status \(row.status)" : row.message)
                writer.endObject()
            }
            writer.endArray()
            writer.field("robotsBlocked", found.rows.filter { $0.error == .robots }.map(\.url))
            if found.isCut { writer.field("warning", "there are more errors: see mocra log") }
        }
    }

    /// The last log rows of the pages without a document. A page with an error status has one, unless it
    /// became a dead letter.
    private static func failures(in run: StoredRun) throws -> Failures {
        var (rows, bytes) = ([LogRow](), 0)
        try run.forEachFetch(LogFilter(isFailedOnly: true)) { row in
            // Step 0 fetches the pages. The other steps look for sitemaps.
            guard row.node == 0, row.end != .retried, row.end == .dead || row.status < 400 else {
                return true
            }
            rows.append(row)
            bytes += 200 + row.url.utf8.count + row.message.utf8.count
            return bytes < errorBytesMax
        }
        return Failures(rows: rows, isCut: bytes >= errorBytesMax)
    }

    private func record(_ call: APICall) async throws -> RunRecord {
        let id = call.place["id"] ?? ""
        // Firecrawl has these routes in place of a job's id.
        if kind == .crawl, id == "active" || id == "ongoing" {
            throw APIError(
                400, "unsupported", "listing active crawls is not supported", hint: "use GET /runs")
        }
        let record: RunRecord?
        if let cluster = node.cluster {
            let isCurrent = await cluster.control.refresh()
            record = cluster.control.client.replica.read { $0.runs[id] }.flatMap(RunRecord.init)
            if record == nil, !isCurrent {
                throw ClusterError.unavailable("the cluster has no leader, or this node cannot reach it")
            }
        } else {
            record = try await node.manager.record(id)
        }
        guard let record, record.scrapeJob?.kind == kind, call.caller.accounts.includes(record.account) else {
            let early = node.cluster == nil ? "" : ", or earlier if the cluster holds too many finished runs"
            throw APIError(
                404, "no_job", "job not found",
                hint: "finished jobs expire after store.retention.runs" + early)
        }
        return record
    }

    private func locate(_ call: APICall, _ pattern: String) async throws -> Location {
        let record = try await record(call)
        guard let cluster = node.cluster else { return .here(record) }
        guard let owner = cluster.control.client.replica.read({ $0.runs[record.id]?.owner }) else {
            return .nowhere(record)
        }
        if owner == cluster.raft.status.memberID { return .here(record) }
        let reply =
            call.isFromPeer ? nil : try await cluster.peers.ask(.get, pattern, call, of: [owner]).first
        // An error in the node API's own form says that the other node could not serve the request.
        if let answer = reply?.answer, answer.errorCode == nil { return .forwarded(answer) }
        guard record.state.isOver else { return .nowhere(record) }
        throw ClusterWideRoutes.unreachable([record.node ?? "that ran it"])
    }
}
