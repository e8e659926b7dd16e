import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath

/// Dispatches, lists, cancels and resumes runs, and reads their fetch logs.
struct RunRoutes: RouteGroup {
    static let resumePattern: String = "/runs/{id}/resume"

    let node: NodeContext

    /// A run in an API response: its record, with live progress.
    struct RunView: Sendable {
        var record: RunRecord
        /// The pause that affects it, if any.
        var paused: String?
        var waitsFor: String?
        var forecast: String?
        /// Whether the node is in a cluster with shards.
        var hasShards: Bool

        private var isUnprotected: Bool {
            hasShards && record.job != nil && record.shards == nil && !record.state.isOver
        }

        func write(to writer: inout JSONWriter) throws {
            var record = record
            if isUnprotected { record.figures.warnings = (record.figures.warnings ?? []) + [.notSharded] }
            // Jobs are left out, because their headers, cookies and browser actions may contain secrets.
            record.scrapeJob = nil
            record.job = nil
            writer.beginObject()
            try record.writeMembers(to: &writer, marksNotes: true)
            if let paused { writer.field("paused", paused) }
            if let waitsFor { writer.field("waits_for", waitsFor) }
            if let forecast { writer.field("forecast", forecast) }
            if let name = self.record.name { writer.field("name", name) }
            if self.record.isScheduled { writer.field("is_scheduled", true) }
            if let advice = record.figures.activity.flatMap({ Bottleneck(named: $0.bottleneck)?.nodeAdvice })
            {
                writer.field("limit_advice", advice)
            }
            writer.endObject()
        }
    }

    /// The response with one page of runs, each of which `write` adds.
    static func page<Run>(_ runs: [Run], next: String?, write: (Run, inout JSONWriter) throws -> Void)
        rethrows
        -> APIResponse
    {
        try .written { writer in
            writer.beginObject()
            if let next { writer.field("next", next) }
            writer.key("runs")
            writer.beginArray()
            for run in runs { try write(run, &writer) }
            writer.endArray()
            writer.endObject()
        }
    }

    private func shown(_ record: RunRecord, _ table: RunTableMachine, _ run: NodePulse.Run?) -> RunView {
        var record = record
        // A run that is still opening its store has no live figures yet.
        if let run, run.progress.elapsedMs > 0 {
            record.figures = RunFigures(run).following(record.figures)
            record.deadLetters = run.deadLetters
        }
        let paused = record.state.isOver ? nil : table.pause(of: record)
        let waitsFor = record.state == .queued ? manager.holdUp(of: record, table) : run?.waitsFor
        return RunView(
            record: record, paused: paused?.description, waitsFor: waitsFor,
            forecast: run?.waitsFor == nil ? run?.forecast : nil, hasShards: shards != nil)
    }

    private func views(_ query: RunQuery, limit: Int, on manager: isolated RunManager) throws -> [RunView] {
        let samples = query.id.map { id in pulse.run(id).map { [id: $0] } ?? [:] } ?? pulse.last.runs
        return try manager.runs(query, limit: limit).map { shown($0, manager.table, samples[$0.id]) }
    }

    private static let counts: APISchema = .map(.integer(nil))
    private static let warning: APISchema = .object([
        .init("code", .string), .init("subject", .string),
        .init("severity", .choice(["warning", "limit", "refused"])), .init("count", .integer(nil)),
        .init("example", .string), .init("cause", .string), .init("remedy", .string),
        .init("is_note", .boolean, isRequired: false),
    ])
    private static let rule: APISchema = .object([
        .init("kind", .string), .init("rule", .string), .init("matched", .integer(nil)),
        .init("refused", .integer(nil)), .init("example", .string),
    ])
    private static let run: APISchema = .object([
        .init("id", .string), .init("modules", .array(.string)),
        .init("origin", .choice(["api", "schedule", "start"])), .init("account", .string),
        .init("platform", .string), .init("priority", .integer(nil)), .init("meta", .map(.string)),
        .init("idempotency_key", .string, isRequired: false),
        .init("is_cancelled", .boolean, isRequired: false),
        .init("is_cancelling", .boolean, isRequired: false),
        .init("is_in_post_process", .boolean, isRequired: false),
        .init("is_stream", .boolean, isRequired: false), .init("is_stopped", .boolean, isRequired: false),
        .init("name", .string, isRequired: false), .init("used_ms", .integer(nil), isRequired: false),
        .init("limit_advice", .string, isRequired: false), .init("pass", .map(.anything), isRequired: false),
        .init("is_scheduled", .boolean, isRequired: false),
        .init("state", .choice(RunRecord.State.allCases.map(\.rawValue))), .init("created_at", .string),
        .init("started_at", .string, isRequired: false), .init("ended_at", .string, isRequired: false),
        .init("starts", .integer(nil)), .init("reason", .string, isRequired: false),
        .init("settings", .array(.string), isRequired: false),
        .init("traceparent", .string, isRequired: false), .init("node", .string, isRequired: false),
        .init("epoch", counts, isRequired: false), .init("task", .map(.anything), isRequired: false),
        .init("shards", .integer(nil), isRequired: false), .init("dead_letters", .integer(nil)),
        .init("paused", .string, isRequired: false),
        .init("waits_for", .string, isRequired: false), .init("forecast", .string, isRequired: false),
        .init(
            "figures",
            .object([
                .init("duration_ms", .integer(nil)), .init("pages", .integer(nil)),
                .init("requests", .integer(nil)), .init("retries", .integer(nil)),
                .init("items", .integer(nil)), .init("bytes", .integer(nil)),
                .init("wire_bytes", .integer(nil), isRequired: false),
                .init("duplicates", .integer(nil), isRequired: false),
                .init("status_classes", counts), .init("errors", counts), .init("skipped", counts),
                .init("ledger", counts), .init("suspended", .integer(nil)),
                .init("notices", .array(.string)), .init("warnings", .array(warning), isRequired: false),
                .init("changes", ChangeCounts.schema, isRequired: false),
                .init("backlog", counts, isRequired: false),
                .init("rules", .array(rule), isRequired: false),
                .init("bottleneck", .string, isRequired: false),
                .init("activity", RunActivity.schema, isRequired: false),
            ])),
    ])

    private var resumeRoute: APIRoute {
        APIRoute(
            method: .post, pattern: Self.resumePattern, access: .write, scope: .run,
            text: "Continue a run that has ended, such as one whose limit has been raised.",
            others: [(404, "Run not found."), (409, "The run was cancelled, or has not ended.")],
            answers: (200, .done),
            handle: { call in
                try await node.gate.resume(try call.runID())
                return .done
            })
    }

    private var stopRoute: APIRoute {
        APIRoute(
            method: .post, pattern: "/runs/{id}/stop", access: .write, scope: .run,
            text:
                "Ask a run to stop once its items are delivered. It is kept until it resumes or is deleted.",
            others: [(404, "Run not found."), (409, "The run has ended, or could not be resumed.")],
            answers: (200, .done),
            handle: { call in
                try await node.stop(try call.runID())
                return .done
            })
    }

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: "/tasks/dispatch", access: .write, scope: .accounts,
                text: "Queue a run of one or more modules. A repeated idempotency key returns the same run.",
                body: RunOrder.schema,
                others: [
                    RegionDirectory.redirection, (404, "Module not found."),
                    (409, "A module is listed twice, is disabled or cannot take the task."),
                ],
                answers: (202, .object([.init("run_id", .string)])), handle: dispatch
            ),
            APIRoute(
                method: .get, pattern: "/runs", access: .read, scope: .accounts,
                text: "List runs, newest first.",
                parameters: [
                    .init("state", .choice(RunRecord.State.allCases.map(\.rawValue)), "Filter by state."),
                    .init("module", .string, "Filter by module."),
                    .init("account", .text(APIBody.textMax), "Filter by account."),
                ] + APIRoute.Parameter.paging, answers: (200, .page(Self.run, "runs")), handle: runs),
            APIRoute(
                method: .get, pattern: "/runs/{id}", access: .read, scope: .run, text: "Get a run.",
                others: [(404, "Run not found.")], answers: (200, Self.run),
                handle: { call in
                    let id = call.place["id"] ?? ""
                    guard let view = try await views(RunQuery(id: id), limit: 1, on: manager).first else {
                        throw NodeError.noRun(id)
                    }
                    return try .written(by: view.write)
                }),
            APIRoute(
                method: .get, pattern: "/runs/{id}/logs", access: .read, scope: .run,
                text: "List a run's latest fetches.",
                parameters: [
                    .limit, .init("failed", .boolean, "Return only failed fetches."),
                    .init("host", .string, "Filter by host."),
                    .init("domain", .string, "Only this host and its subdomains."),
                ], others: [(404, "Run not found.")], handle: fetches),
            APIRoute(
                method: .post, pattern: "/runs/{id}/cancel", access: .write, scope: .run,
                text: "Cancel a run. A cancelled run cannot be resumed.",
                parameters: [
                    .init("force", .boolean, "End a stream's run at once, without results for its tasks.")
                ],
                others: [(404, "Run not found."), (409, "The run has already ended.")],
                answers: (200, .done),
                handle: { call in
                    try await manager.cancel(call.place["id"] ?? "", reportsTasks: try !Self.isForced(call))
                    await manager.records.flush()
                    return .done
                }),
            resumeRoute, stopRoute, RunDeletion(node: node).route,
            APIRoute(
                method: .get, pattern: "/why", access: .read, scope: .accounts,
                text: "Explain what happened to a URL in recent runs, or in one run.",
                parameters: [
                    .init(
                        "url", .string, "An HTTP or HTTPS URL, for example /why?url=https://example.org/",
                        isRequired: true), .init("run", .string, "Search only this run."),
                ],
                others: [(404, "No run has discovered the URL.")], handle: why),
        ]
    }

    // MARK: Handlers

    private func dispatch(_ call: APICall) async throws -> APIResponse {
        guard let body = call.body else { preconditionFailure("a route without its body") }
        var order = try RunOrder(body)
        order.account = try node.account(try body.text("account"), for: call.caller)
        order.mayShed = !call.caller.accounts.isBound
        order.traceparent = HTTPField.Name("traceparent").flatMap { call.headers[$0] }.flatMap {
            TraceContext(parent: $0)?.parent
        }
        // A repeated request returns its existing run, even if the node is not ready.
        if let known = await node.gate.knownRun(order) { return Self.accepted(known) }
        if let reason = await health.refusal(of: order.modules) {
            throw APIError(
                503, "not_ready", reason, hint: "see GET /status/readiness", retryAfterS: 10)
        }
        return Self.accepted(try await node.gate.dispatch(order))
    }

    private static func accepted(_ record: RunRecord) -> APIResponse {
        .written(status: 202) { writer in
            writer.beginObject()
            writer.field("run_id", record.id)
            writer.endObject()
        }
    }

    static func isForced(_ call: APICall) throws(APIError) -> Bool { try call.flag("force") }

    static func stateFilter(_ call: APICall) throws(APIError) -> RunRecord.State? {
        try call.query["state"].map { text throws(APIError) in
            guard let state = RunRecord.State(rawValue: text) else {
                let known = RunRecord.State.allCases.map(\.rawValue).joined(separator: ", ")
                throw APIError(400, "state", "state: accepted: \(known)")
            }
            return state
        }
    }

    /// Errors: 403 for an account that is not the key's.
    static func accountFilter(_ call: APICall) throws(APIError) -> AccountScope {
        guard let requested = call.query["account"], let name = try call.caller.accounts.resolve(requested)
        else { return call.caller.accounts }
        return AccountScope(names: [name])
    }

    func runs(_ call: APICall) async throws -> APIResponse {
        let limit = try call.limit()
        let state = try Self.stateFilter(call)
        let before = try call.cursor()?.description
        let query = RunQuery(
            before: before, state: state, module: call.query["module"], accounts: try Self.accountFilter(call)
        )
        let found = try await views(query, limit: limit + 1, on: manager)
        let page = Array(found.prefix(limit))
        return try Self.page(page, next: found.count > limit ? page.last?.record.id : nil) {
            try $0.write(to: &$1)
        }
    }

    private func fetches(_ call: APICall) async throws -> APIResponse {
        let limit = try call.limit()
        let id = call.place["id"] ?? ""
        let filter = try call.logFilter()
        @Sendable func latest(in run: StoredRun) throws -> [LogRow] {
            var rows: [LogRow] = []
            try run.forEachFetch(last: limit, filter) { row in
                rows.append(row)
                return true
            }
            return rows
        }
        let rows: [LogRow]
        if let shards, shards.has(run: id) {
            rows = try await shards.reading(id, latest).sorted { $0.at < $1.at }.suffix(limit)
        } else {
            guard try await manager.record(id) != nil else { throw NodeError.noRun(id) }
            rows = try await node.reading(id, latest) ?? []
        }
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("fetches", rows)
        writer.endObject()
        return APIResponse(content: .bytes(writer.bytes))
    }

    /// How many of the newest runs `/why` searches, since each opens a store. The parameter `run` reaches an
    /// older one.
    private static let runsSearchedMax = 20

    private func why(_ call: APICall) async throws -> APIResponse {
        let text = call.query["url"] ?? ""
        guard let url = try? WebURL(text) else {
            throw APIError(
                404, "unknown_url", "\(text.prefix(200).debugDescription) is not a valid URL")
        }
        let shard = await shards?.shard(of: url)
        let sharded = Set(shard?.store.runs.filter { (call.query["run"] ?? $0) == $0 } ?? [])
        let query = RunQuery(id: call.query["run"], accounts: call.caller.accounts, hasStarted: true)
        let whole = try await manager.runs(query, limit: Self.runsSearchedMax)
        let visible = await node.runIndex.filter(for: call.caller.accounts, including: whole.map(\.id))
        let ids = sharded.union(whole.map(\.id)).filter { visible.includes($0) }.sorted(by: >)
        var runs: [String: [URLHistory]] = [:]
        let rules = manager.setup.configuration.frontier.canonicalization
        @Sendable func search(_ run: StoredRun) throws -> [URLHistory] {
            // Links are stored under the canonicalization rules. A redirect's target is not, so the URL is
            // also tried as given.
            let found = try run.history(of: url.canonicalized(rules))
            return try found.isEmpty ? run.history(of: url) : found
        }
        for id in ids.prefix(Self.runsSearchedMax) {
            let histories: [URLHistory]?
            do {
                histories =
                    try await sharded.contains(id) ? shard?.reading(id, search) : node.reading(id, search)
            } catch let error as StoreError where call.query["run"] == nil {
                await manager.leftOut(id, error)
                continue
            }
            if histories?.isEmpty == false { runs[id] = histories }
        }
        guard !runs.isEmpty else { throw APIError(404, "unknown_url", "no run has found \(url.href)") }
        if let shards { runs = await ShardPeers(client: shards.context.client).followReferrers(runs) }
        var writer = JSONWriter()
        writer.beginObject()
        writer.key("runs")
        writer.beginArray()
        for (id, histories) in runs.sorted(by: { $0.key > $1.key }) {
            writer.beginObject()
            writer.field("run", id)
            writer.field("histories", histories)
            writer.field("texts", histories.map { $0.text() })
            writer.endObject()
        }
        writer.endArray()
        writer.endObject()
        return APIResponse(content: .bytes(writer.bytes))
    }

}

extension ChangeCounts {
    static let schema: APISchema = .object(
        fields.map { .init($0.name, .integer(nil)) } + [
            .init("freshness", .map(.integer(nil)), isRequired: false)
        ])
}
