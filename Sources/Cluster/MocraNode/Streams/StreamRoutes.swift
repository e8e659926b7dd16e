import HTTPTypes
import MocraEngine
import MocraFastPath

/// Takes batches of tasks for stream modules, and looks up their results.
struct StreamRoutes: RouteGroup {
    private static let tasksMax: Int = 10_000
    private static let identifiers: UUIDv7Generator = UUIDv7Generator()
    private static let batch: APISchema = .object([
        .init("module", .string), .init("account", .text(APIBody.textMax), isRequired: false),
        // The schema accepts any element, because an invalid one gets its own verdict.
        .init("tasks", .array(.anything)),
    ])
    private static let receipt: APISchema = .object([
        .init("run_id", .string),
        .init(
            "tasks",
            .array(
                .object([
                    .init("id", .string, isRequired: false),
                    .init("verdict", .choice(["accepted", "duplicate", "refused"])),
                    .init("reason", .string, isRequired: false),
                ]))),
    ])
    private static let result: APISchema = .openObject([
        .init("task_id", .string),
        .init("state", .choice(["pending", "completed", "incomplete", "failed", "cancelled"])),
    ])
    private static let noStream: (Int, String) = (409, "The module takes no stream.")

    let node: NodeContext

    private var streams: NodeStreams { NodeStreams(manager: manager, gate: node.gate, shards: shards) }

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: "/tasks/batch", access: .write, scope: .accounts,
                text:
                    "Add tasks to a module's stream. Each has `url`, and may have `id`, `meta`,"
                    + " `priority` and `not_before`.",
                body: Self.batch, parsesBody: true,
                others: [RegionDirectory.redirection, (404, "Module not found."), Self.noStream],
                answers: (202, Self.receipt), isQuick: cluster == nil, handle: add),
            APIRoute(
                method: .get, pattern: "/tasks/results/{id}", access: .read, scope: .accounts,
                text: "Get the result of a stream's task.",
                parameters: [.init("module", .string, "The task's module.", isRequired: true), .account],
                others: [RegionDirectory.redirection, (404, "Module or task not found."), Self.noStream],
                answers: (200, Self.result), handle: result),
        ]
    }

    private func add(_ call: APICall) async throws -> APIResponse {
        let (name, elements) = try read(call)
        let read = elements.map { element in
            Result { () throws(StreamTaskReader.Invalid) in
                try StreamTaskReader.check(element, known: StreamTaskReader.fields)
                return try StreamTaskReader.task(element) { Self.identifiers.next().description }
            }
        }
        _ = try streams.options(of: name.module)
        if let reason = await health.refusal(of: [name.module]) {
            throw APIError(503, "not_ready", reason, hint: "see GET /status/readiness", retryAfterS: 10)
        }
        // Only valid tasks are added. Invalid ones get their verdicts below.
        let receipt = try await streams.add(
            read.compactMap { try? $0.get() }, to: name, reportsRefusals: false)
        if let fault = receipt.fault { throw fault }
        let (run, verdicts) = (receipt.run, receipt.verdicts.compactMap(\.self))
        var (writer, rest) = (JSONWriter(capacity: 64 * read.count), verdicts[...])
        writer.beginObject()
        writer.field("run_id", run)
        writer.key("tasks")
        writer.beginArray()
        for (element, result) in zip(elements, read) {
            switch result {
            case .success(let task): Self.write(rest.removeFirst(), id: task.id, to: &writer)
            case .failure(let error):
                Self.write(.refused(error.reason), id: StreamTaskReader.id(in: element), to: &writer)
            }
        }
        writer.endArray()
        writer.endObject()
        return APIResponse(status: 202, content: .bytes(writer.bytes))
    }

    private func read(_ call: APICall) throws(APIError) -> (NodeStreams.Name, [JSONNode]) {
        let (root, module, account): (JSONNode, String?, String?)
        do throws(StreamTaskReader.Invalid) {
            root = try StreamTaskReader.object(call.upload, known: ["module", "account", "tasks"])
            module = try StreamTaskReader.text("module", in: root)
            account = try StreamTaskReader.text("account", in: root)
        } catch {
            throw APIError(400, "json", "the body: \(error.reason)")
        }
        guard let module, let tasks = root["tasks"], tasks.kind == .array else {
            throw APIError(
                400, "field", "module and an array of tasks are required",
                hint: "for example {\"module\": \"pages\", \"tasks\": [{\"url\": \"https://example.org/\"}]}")
        }
        guard tasks.count <= Self.tasksMax else {
            throw APIError(413, "body_size", "found \(tasks.count) tasks, accepted: at most \(Self.tasksMax)")
        }
        return (
            NodeStreams.Name(module: module, account: try node.account(account, for: call.caller)),
            tasks.elements
        )
    }

    private static func write(_ verdict: TaskVerdict, id: String?, to writer: inout JSONWriter) {
        writer.beginObject()
        if let id { writer.field("id", id) }
        switch verdict {
        case .accepted: writer.field("verdict", "accepted")
        case .duplicate: writer.field("verdict", "duplicate")
        case .refused(let reason):
            writer.field("verdict", "refused")
            writer.field("reason", reason)
        }
        writer.endObject()
    }

    private func result(_ call: APICall) async throws -> APIResponse {
        let name = NodeStreams.Name(
            module: call.query["module"] ?? "",
            account: try node.account(call.query["account"], for: call.caller))
        guard let json = try await streams.result(of: call.place["id"] ?? "", in: name) else {
            throw APIError(404, "no_task", "the task is unknown, or its result has expired")
        }
        return APIResponse(content: .bytes(json))
    }
}
