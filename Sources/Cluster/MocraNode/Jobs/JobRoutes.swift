import Foundation
import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath
import Synchronization

/// Takes the jobs of `mocra crawl`, and the lists that travel with them.
struct JobRoutes: RouteGroup {
    private struct Piece: Decodable {
        let upload: String?
        let offset: Int?
        let data: Data
    }

    private struct Receipt: Encodable {
        let upload: String
        let bytes: Int
    }

    private struct Accepted: Encodable {
        let runId: String
        let warnings: [String]
        /// Set if the change is only stored, until the run is resumed.
        var isStopped: Bool?
    }

    static let resumePattern: String = "/jobs/{id}/resume"
    static let movePattern: String = "/jobs/{id}/move"
    static let changePattern: String = "/jobs/{id}/change"
    static let uploadPattern: String = "/jobs/{id}/uploads"

    private static let accepted: APISchema = .object([
        .init("run_id", .string), .init("warnings", .array(.string)),
        .init("is_stopped", .boolean, isRequired: false),
    ])
    private static let change: APISchema = .object([
        .init("job", .map(.anything), isRequired: false), .init("keep_patterns", .boolean, isRequired: false),
    ])
    private static let piece: APISchema = .object([
        .init("upload", .string, isRequired: false), .init("offset", .integer(nil), isRequired: false),
        .init("data", .string),
    ])
    private static let receipt: APISchema = .object([.init("upload", .string), .init("bytes", .integer(nil))])
    private static let identifiers: UUIDv7Generator = UUIDv7Generator()
    /// One thread, so that two pieces never pass the checks of size together.
    private static let uploader: BlockingPool = BlockingPool(name: "mocra-uploads", threadsMax: 1)
    /// Reading a large list takes a core for a minute.
    private static let readers: BlockingPool = BlockingPool(name: "mocra-jobs", threadsMax: 2)
    /// The runs that are being changed through this node. Changes take turns, since they share file names.
    private static let changing: Mutex<Set<String>> = Mutex([])
    private static let account: APIRoute.Parameter = .init(
        "account", .text(APIBody.textMax), "The account that the job belongs to.")
    private static let forbidden: (Int, String) = (403, "The key lacks the role `jobs`.")
    private static let notFound: (Int, String) = (404, "Run not found.")
    private static let wrongOffset: (Int, String) = (409, "The offset is not the upload's size.")

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: "/jobs", access: .write, scope: .accounts,
                text: "Queue a run of a job file, as `mocra crawl --print-job` prints it.",
                parameters: [
                    Self.account, .init("name", .text(APIBody.textMax), "The name under which it is listed."),
                    .init("idempotency_key", .text(APIBody.textMax), "A repeated key returns the same run."),
                ], body: .map(.anything), parsesBody: true,
                others: [RegionDirectory.redirection, Self.forbidden],
                answers: (202, Self.accepted), handle: submit),
            APIRoute(
                method: .get, pattern: "/jobs/{id}", access: .read, scope: .run,
                text: "Get a run's job file, without the values of its headers and cookies.",
                others: [Self.notFound, (409, "The run has no job.")], answers: (200, .map(.anything)),
                handle: {
                    .text(try compiler.redactedFile(of: try await run(of: $0).job), type: "application/json")
                }),
            APIRoute(
                method: .post, pattern: Self.resumePattern, access: .write, scope: .run,
                text: "Give a job more seeds or other options, and continue its run if that has ended.",
                body: Self.change,
                others: [Self.forbidden, Self.notFound, (409, "The run was cancelled, or is stopping.")],
                answers: (200, Self.accepted), handle: { try await change($0, resumes: true) }),
            APIRoute(
                method: .post, pattern: Self.changePattern, access: .write, scope: .run,
                text: "Give a job more seeds or other options. A run that has ended stays so.",
                body: Self.change,
                others: [Self.forbidden, Self.notFound, (409, "The run was cancelled, or is stopping.")],
                answers: (200, Self.accepted), handle: { try await change($0, resumes: false) }),
            APIRoute(
                method: .post, pattern: Self.movePattern, access: .write, scope: .run,
                text: "Continue a job that has ended on one node on the cluster's shards.",
                others: [Self.forbidden, Self.notFound, (409, "The run cannot move.")],
                answers: (200, Self.accepted),
                handle: { call in
                    try Self.requireRole(of: call.caller)
                    let record = try await run(of: call).record
                    return try .json(
                        Accepted(runId: record.id, warnings: try await JobMove(node: node).move(record)))
                }),
            APIRoute(
                method: .post, pattern: "/jobs/uploads", access: .write, scope: .accounts,
                text: "Upload a piece of a list in Base64. A job names the list as `upload:ID`.",
                parameters: [Self.account], body: Self.piece,
                others: [RegionDirectory.redirection, Self.forbidden, Self.wrongOffset],
                answers: (200, Self.receipt), handle: { try await upload($0.body, of: try account(of: $0)) }),
            APIRoute(
                method: .post, pattern: Self.uploadPattern, access: .write, scope: .run,
                text: "Upload a piece of a list for a change of this job.", body: Self.piece,
                others: [Self.forbidden, Self.notFound, Self.wrongOffset], answers: (200, Self.receipt),
                handle: { call in
                    try Self.requireRole(of: call.caller)
                    return try await upload(call.body, of: try await run(of: call).record.account)
                }),
        ]
    }

    private func submit(_ call: APICall) async throws -> APIResponse {
        var order = RunOrder(modules: [NodeJob.moduleName])
        order.account = try account(of: call)
        order.meta[RunRecord.nameKey] = call.query["name"]
        order.mayShed = !call.caller.accounts.isBound
        order.idempotencyKey = call.query["idempotency_key"]
        if let known = await node.gate.knownRun(order) {
            return try .json(Accepted(runId: known.id, warnings: []), status: 202)
        }
        if let reason = await health.refusal(of: order.modules) {
            throw APIError(503, "not_ready", reason, hint: "see GET /status/readiness", retryAfterS: 10)
        }
        let id = Self.identifiers.next()
        order.id = id
        order.pass = JobPass(submitted: id.description, after: nil, at: .now())
        // A replica that is behind makes the dispatch fail.
        if call.query["name"] != nil { _ = await cluster?.control.refresh() }
        order.predecessor = await node.runIndex.latestPass(of: RunRecord(order, id: id))
        order.pass = JobPass(submitted: id.description, after: order.predecessor, at: .now())
        var record = RunRecord(order, id: id)
        record = cluster?.control.sharded(record) ?? record
        let directory = JobLists(manager.files).directory(of: record)
        do {
            let (job, uploads, warnings) = try await Self.readers.run { [record] in
                try accept(call.upload, of: call.caller, for: record)
            }
            record.job = job
            let succession = JobSuccession(record: record, earlier: order.predecessor)
            if let refusal = succession.refusal { throw APIError(400, "job", refusal) }
            order.job = try await BlockingPool.disk.run {
                try succession.inheriting(from: JobLists(manager.files))
            }
            if job.series == nil { order.pass = nil }
            let run = try await node.gate.dispatch(order)
            await BlockingPool.disk.run { uploads.forEach(JobLists.remove) }
            return try .json(Accepted(runId: run.id, warnings: warnings), status: 202)
        } catch let error as APIError {
            // After any other error, the run may exist.
            await BlockingPool.disk.run { JobLists.remove(directory) }
            throw error
        }
    }

    private func change(_ call: APICall, resumes: Bool) async throws -> APIResponse {
        try Self.requireRole(of: call.caller)
        let (id, file) = (try call.runID(), try call.body?.json("job"))
        let keepsPatterns = try call.body?.flag("keep_patterns") == true
        while !Self.changing.withLock({ $0.insert(id).inserted }) {
            try await Task.sleep(for: .milliseconds(10))
        }
        defer { Self.changing.withLock { _ = $0.remove(id) } }
        let (record, earlier) = try await run(of: call)
        var continues = resumes && (record.state.isOver || file == nil)
        // A run that would refuse the change must get no lists.
        _ = try continues ? record.resumed { _ in } : record.changed { _ in }
        let (job, uploads, notes) = try await Self.readers.run { [continues] in
            try accept(Array((file ?? "{}").utf8), of: call.caller, for: record) { place in
                place.keepsTimeLimit = !continues
                place.keepsPatterns = keepsPatterns
            }
        }
        let replace: RunChange = { current in
            guard current.job == earlier else {
                throw NodeError.state("run \(id) has just been changed by another request: try again")
            }
            current.job = job
        }
        var warnings = notes
        // A confirmation is about the pass that has ended. Any other change is for the next one.
        if record.awaitsNextPass, file != nil, job.series?.confirmsRemovals != true {
            continues = false
            warnings.append("the change applies from the next pass")
        }
        if continues {
            warnings += try await JobMove(node: node).resume(record, changing: replace)
        } else if let cluster {
            try await cluster.control.change(id, replace)
        } else {
            try await manager.change(id, replace)
        }
        await BlockingPool.disk.run { uploads.forEach(JobLists.remove) }
        ReplacedLists.note(
            earlier.files, replacedBy: job.files, in: JobLists(manager.files).directory(of: record))
        let newFiles = job.files.filter { !earlier.files.contains($0) }
        if await !JobListKeeper(manager, cluster, node.runIndex).waitForCopies(of: newFiles, in: id) {
            warnings.append("warning: no other node has copied the new lists yet")
        }
        let isStopped: Bool? = record.isKept && !continues ? true : nil
        return try .json(Accepted(runId: id, warnings: warnings, isStopped: isStopped))
    }

    /// Checks a job file for a run. If the run has a job already, the file's options change that one.
    private func accept(
        _ file: [UInt8], of caller: APICaller, for record: RunRecord,
        adjusting adjust: (inout JobPlace) -> Void = { _ in }
    )
        throws -> (job: StoredJob, uploads: [String], warnings: [String])
    {
        var configuration = manager.factory.nodeConfiguration(of: record)
        // Another account could write below any other prefix.
        if caller.accounts.isBound {
            configuration.jobs.prefixes.removeAll { !$0.prefix { $0 != "?" }.contains("{account}") }
        }
        var place = NodeJob.place(of: record, manager.setup, configuration, manager.files)
        adjust(&place)
        if let cluster { place.commandVersion = Int(cluster.control.client.replica.read(\.commandVersion)) }
        do {
            return try compiler.accept(file, over: record.job, in: place)
        } catch let refusal as JobRefusal {
            throw APIError(400, "job", refusal.description)
        }
    }

    private func upload(_ body: APIBody?, of account: String) async throws -> APIResponse {
        guard let piece = try? JSONDecoder().decode(Piece.self, from: Data(body?.bytes ?? [])),
            let upload = piece.upload.map(UUIDv7.init) ?? Self.identifiers.next(),
            (0...(1 << 50)).contains(piece.offset ?? 0)
        else {
            throw APIError(
                400, "field", "accepted: data in Base64, and the upload and offset of the last response")
        }
        let (lists, most) = (JobLists(manager.files), manager.setup.configuration.jobs.uploadBytesMax)
        let bytes = try await Self.uploader.run {
            try lists.append(
                Array(piece.data), at: piece.offset ?? 0, to: upload, of: account, bytesMax: most)
        }
        return try .json(Receipt(upload: upload.description, bytes: bytes))
    }

    private var compiler: any JobCompiler {
        guard let compiler = NodeJob.compiler.callback else { preconditionFailure("a route without jobs") }
        return compiler
    }

    /// The record and the job of the call's run. A node's own record is newer than the cluster's.
    private func run(of call: APICall) async throws -> (record: RunRecord, job: StoredJob) {
        let id = try call.runID()
        let known = try cluster?.control.known(id)
        let isOwn = known.map { $0.run.isOnOneNode && $0.run.owner == cluster?.raft.status.memberID } ?? true
        guard let record = try await (isOwn ? manager.record(id) : nil) ?? known?.record else {
            throw NodeError.noRun(id)
        }
        guard let job = record.job else { throw NodeError.state("run \(id) has no job") }
        return (record, job)
    }

    /// Errors: 403 unless the key may submit jobs, and as `NodeContext.account`.
    private func account(of call: APICall) throws(APIError) -> String {
        try Self.requireRole(of: call.caller)
        for (name, value) in call.query where value.unicodeScalars.count > APIBody.textMax {
            throw APIError(400, name, "\(name): accepted: at most \(APIBody.textMax) characters")
        }
        return try node.account(call.query["account"], for: call.caller)
    }

    private static func requireRole(of caller: APICaller) throws(APIError) {
        guard caller.role != .jobs else { return }
        throw APIError(
            403, "key_role", "the API key may not submit jobs",
            hint: "give it the role jobs in the node's api.api_key_file")
    }
}
