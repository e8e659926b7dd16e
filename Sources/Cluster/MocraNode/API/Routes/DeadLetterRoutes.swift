import HTTPTypes
import Logging
import MocraBrokers
import MocraEngine
import MocraFastPath

/// Lists, requeues and deletes the dead letters of runs and of broker tasks.
struct DeadLetterRoutes: RouteGroup {
    let node: NodeContext

    /// A dead letter's summary in a list. `/dlq/messages/{id}` has the details.
    private struct ShownDeadLetter: Encodable {
        var id: String
        var run: String
        var module: String
        var node: String
        var kind: String
        var reason: String
        var url: String?
        var text: String
        var attempts: Int
        var firstFailed: String
        var lastFailed: String
        /// Set for a task's dead letter.
        var topic: String?
        /// Set for a page of a stream's task. The metadata is a string of JSON.
        var taskId: String?
        var taskMeta: String?
        var moduleVersion: UInt32?
        var profileVersion: UInt32?
        var configurationVersion: UInt32?

        init(_ letter: DeadLetter, run: String, topic: String? = nil) {
            let (carrier, message) = (letter.carrier, letter.message)
            func time(_ ms: UInt64) -> String {
                WallClockInstant(milliseconds: Int64(clamping: ms)).description
            }
            id = letter.id.description
            self.run = run
            self.topic = topic
            module = letter.carrier.module
            node = letter.carrier.node
            kind = letter.kind
            reason = message.reason
            url = message.url.isEmpty ? nil : message.url
            text = message.text
            attempts = Int(message.attempts)
            firstFailed = time(message.firstFailed)
            lastFailed = time(message.lastFailed)
            // `work()` fails unless the dead letter is a page's, and only a page has a task tag.
            if let tag = (try? letter.work()).flatMap({ TaskTag($0.request) }) {
                (taskId, taskMeta) = (tag.id, tag.metaJSON.isEmpty ? nil : tag.metaJSON)
            }
            func known(_ version: UInt32) -> UInt32? { version == 0 ? nil : version }
            moduleVersion = known(carrier.moduleVersion)
            profileVersion = known(carrier.profileVersion)
            configurationVersion = known(carrier.configurationVersion)
        }
    }

    private struct DeadLetterPage: Encodable {
        var messages: [ShownDeadLetter]
        var next: String?
    }

    private struct Change: Encodable {
        var done: Int
        var gone: Int
        /// The number that will be requeued later, at the requested rate.
        var scheduled: Int?
        /// The runs that keep their requeued URLs until they are resumed. Nil if there is none.
        var stoppedRuns: [String]?
    }

    private struct SingleChange: Encodable {
        let done: Bool = true
        var stoppedRuns: [String]?
    }

    private static let letter: APISchema = .object([
        .init("id", .string), .init("run", .string), .init("module", .string), .init("node", .string),
        .init("kind", .string), .init("reason", .string), .init("url", .string, isRequired: false),
        .init("text", .string), .init("attempts", .integer(nil)), .init("first_failed", .string),
        .init("last_failed", .string), .init("topic", .string, isRequired: false),
        .init("task_id", .string, isRequired: false), .init("task_meta", .string, isRequired: false),
        .init("module_version", .integer(nil), isRequired: false),
        .init("profile_version", .integer(nil), isRequired: false),
        .init("configuration_version", .integer(nil), isRequired: false),
    ])
    private static let change: APISchema = .object([
        .init("done", .integer(nil)), .init("gone", .integer(nil)),
        .init("scheduled", .integer(nil), isRequired: false),
        .init("stopped_runs", .array(.string), isRequired: false),
    ])
    private static let singleChange: APISchema = .object([
        .init("done", .boolean), .init("stopped_runs", .array(.string), isRequired: false),
    ])

    /// The largest integer that a JSON double holds exactly. Units: milliseconds since 1970.
    private static let timeMax = (1 << 53) - 1

    private static let filters = [
        APIRoute.Parameter("module", .string, "Filter by module."),
        APIRoute.Parameter("kind", .choice(ErrorKind.allCases.map(\.rawValue)), "Filter by error kind."),
        APIRoute.Parameter("host", .string, "Filter by host."),
        APIRoute.Parameter("run", .string, "Filter by run."),
        APIRoute.Parameter("since", .integer(0...timeMax), "Created at or after this Unix time, in ms."),
        APIRoute.Parameter("until", .integer(0...timeMax), "Created before this Unix time, in ms."),
    ]

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/dlq/messages", access: .read, scope: .accounts,
                text: "List dead letters, newest first.",
                parameters: Self.filters + APIRoute.Parameter.paging,
                answers: (200, APISchema.page(Self.letter, "messages")),
                handle: messages),
            APIRoute(
                method: .get, pattern: "/dlq/messages/{id}", access: .read, scope: .accounts,
                text: "Get a dead letter, including its envelope.",
                others: [(404, "Not found."), Self.noBroker], handle: message),
            APIRoute(
                method: .post, pattern: "/dlq/messages/{id}/requeue", access: .write, scope: .accounts,
                text: "Requeue a dead letter exactly once.",
                others: [
                    (409, "The dead letter is unknown, or was already requeued or deleted."), Self.noBroker,
                ],
                answers: (200, Self.singleChange),
                handle: { try await one($0, requeues: true) }),
            APIRoute(
                method: .delete, pattern: "/dlq/messages/{id}", access: .write, scope: .accounts,
                text: "Delete a dead letter without retrying it.",
                others: [
                    (409, "The dead letter is unknown, or was already requeued or deleted."), Self.noBroker,
                ],
                answers: (200, .done),
                handle: { try await one($0, requeues: false) }),
            APIRoute(
                method: .post, pattern: "/dlq/requeue", access: .write, scope: .accounts,
                text:
                    "Requeue matching dead letters (default: all); in the background with `per_second`.",
                body: .object([
                    .init("module", .text(APIBody.textMax), isRequired: false),
                    .init("kind", .choice(ErrorKind.allCases.map(\.rawValue)), isRequired: false),
                    .init("host", .text(APIBody.textMax), isRequired: false),
                    .init("run", .text(APIBody.textMax), isRequired: false),
                    .init("limit", .integer(1...100_000), isRequired: false),
                    .init("per_second", .integer(1...100_000), isRequired: false),
                    .init("since", .integer(0...Self.timeMax), isRequired: false),
                    .init("until", .integer(0...Self.timeMax), isRequired: false),
                ]), others: [Self.noBroker], answers: (200, Self.change), handle: requeueAll),
            APIRoute(
                method: .get, pattern: "/dlq/stats", access: .read, scope: .accounts,
                text: "Count dead letters by error kind.",
                answers: (200, .object([.init("kinds", .map(.integer(nil)))])),
                handle: counts),
        ]
    }

    private static let noBroker = (503, "A task's dead letter is affected, and the broker is unavailable.")

    private static let noLetter = APIError(
        404, "no_letter", "dead letter not found", hint: "list dead letters with GET /dlq/messages")

    private func letters(_ call: APICall) -> NodeDeadLetters {
        NodeDeadLetters(manager: manager, shards: shards, accounts: call.caller.accounts)
    }

    private func kind(_ text: String?) throws(APIError) -> String? {
        guard let text else { return nil }
        guard ErrorKind(rawValue: text) != nil else {
            let known = ErrorKind.allCases.map(\.rawValue)
            let nearest = EditDistance.nearest(to: text, among: known)
            throw APIError(
                400, "kind", "kind: found \(text.prefix(60).debugDescription)",
                hint: nearest.map { "did you mean \($0)?" } ?? "accepted: \(known.joined(separator: ", "))")
        }
        return text
    }

    private func messages(_ call: APICall) async throws -> APIResponse {
        let limit = try call.limit()
        var filter = DeadLetter.Filter()
        filter.kind = try kind(call.query["kind"])
        filter.module = call.query["module"]
        filter.host = call.query["host"]?.lowercased()
        func time(_ name: String) throws(APIError) -> UInt64? {
            guard let text = call.query[name] else { return nil }
            guard let ms = UInt64(text), ms <= Self.timeMax else {
                throw APIError(400, name, "\(name): accepted: milliseconds since 1970")
            }
            return ms
        }
        filter.sinceMs = try time("since")
        filter.untilMs = try time("until")
        filter.limit = limit + 1
        filter.before = try call.cursor()
        let run = call.query["run"]
        var found = try await letters(call).list(filter, run: run).map {
            ShownDeadLetter($0.letter, run: $0.run)
        }
        if let shared = await taskLetters(call) {
            found += await shared.list(filter, run: run, of: call.caller.accounts).map { letter in
                ShownDeadLetter(letter, run: letter.carrier.run?.description ?? "", topic: shared.topic)
            }
            found.sort { $0.id > $1.id }
        }
        let page = found.prefix(limit)
        return try .json(
            DeadLetterPage(messages: Array(page), next: found.count > limit ? page.last?.id : nil))
    }

    /// All nodes share the tasks' dead letters, so only the node that the client called includes them.
    private func taskLetters(_ call: APICall) async -> TaskDeadLetters? {
        guard !call.isFromPeer, let tasks = health.tasks else { return nil }
        // Without the broker, the last state that was read is the best answer.
        if tasks.isConnected { try? await tasks.letters.refresh() }
        return tasks.letters
    }

    private func withBroker<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as BrokerError {
            throw APIError(503, "broker", "\(error)", hint: "see GET /health", retryAfterS: 10)
        }
    }

    private func message(_ call: APICall) async throws -> APIResponse {
        guard let id = UUIDv7(call.place["id"] ?? "") else { throw Self.noLetter }
        var letter = try await letters(call).find(id)?.letter
        if letter == nil, let shared = await taskLetters(call), await shared.has(id, of: call.caller.accounts)
        {
            letter = try await withBroker { try await shared.letter(id) }
        }
        guard let letter else { throw Self.noLetter }
        return APIResponse(content: .bytes(letter.record(.json)))
    }

    private func counts(_ call: APICall) async throws -> APIResponse {
        var counts = try await letters(call).counts()
        for letter in await taskLetters(call)?.list(.init(), run: nil, of: call.caller.accounts) ?? [] {
            counts[letter.kind, default: 0] += 1
        }
        return try .json(["kinds": counts])
    }

    private func one(_ call: APICall, requeues: Bool) async throws -> APIResponse {
        let gone = APIError(
            409, "gone", "the dead letter is unknown, or was already requeued or deleted",
            hint: "list dead letters with GET /dlq/messages")
        guard let id = UUIDv7(call.place["id"] ?? "") else { throw gone }
        let letters = letters(call)
        var isDone = false
        var result = SingleChange()
        if let run = try await letters.find(id)?.run {
            let change = try await requeues ? letters.requeue([id], of: run) : letters.remove([id], of: run)
            isDone = change.done.contains(id)
            if requeues { result.stoppedRuns = await stopped(among: [run]) }
        } else if let shared = await taskLetters(call), await shared.has(id, of: call.caller.accounts) {
            isDone = try await withBroker {
                try await requeues ? shared.requeue([id]) == 1 : shared.remove(id)
            }
        }
        guard isDone else { throw gone }
        return try .json(result)
    }

    private func stopped(among runs: [String]) async -> [String]? {
        var stopped: [String] = []
        for run in runs where await node.isStopped(run) { stopped.append(run) }
        return stopped.isEmpty ? nil : stopped
    }

    private func requeue(_ ids: [UUIDv7], in shared: TaskDeadLetters, perSecond rate: Int) async {
        for start in stride(from: 0, to: ids.count, by: rate) where !health.isStopping {
            do {
                _ = try await shared.requeue(Array(ids[start...].prefix(rate)))
                try await Task.sleep(for: .seconds(1))
            } catch {
                return manager.log.warning("cannot requeue dead letters of \(shared.topic): \(error)")
            }
        }
    }

    /// Requeues `rate` dead letters per second. If the node stops first, the rest stay dead letters.
    private func requeue(
        _ found: [(run: String, ids: [UUIDv7])], in letters: NodeDeadLetters, perSecond rate: Int
    ) async {
        for (run, ids) in found {
            for start in stride(from: 0, to: ids.count, by: rate) {
                guard !health.isStopping else { return }
                let part = Array(ids[start..<min(start + rate, ids.count)])
                do {
                    do {
                        _ = try await letters.requeue(part, of: run)
                    } catch NodeError.state {
                        // The run is starting or ending, so retry once.
                        try await Task.sleep(for: .seconds(2))
                        _ = try await letters.requeue(part, of: run)
                    }
                } catch {
                    manager.log.warning("cannot requeue dead letters of run \(run): \(error)")
                    break
                }
                // Keeps the requested rate. This task is never cancelled.
                try? await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func requeueAll(_ call: APICall) async throws -> APIResponse {
        guard let body = call.body else { preconditionFailure("a route without its body") }
        var filter = DeadLetter.Filter()
        filter.kind = try kind(try body.text("kind"))
        filter.module = try body.text("module")
        filter.host = try body.text("host")?.lowercased()
        filter.limit = try body.number("limit", 1...100_000) ?? 100_000
        filter.sinceMs = try body.number("since", 0...Self.timeMax).map { UInt64($0) }
        filter.untilMs = try body.number("until", 0...Self.timeMax).map { UInt64($0) }
        let letters = letters(call)
        var change = Change(done: 0, gone: 0)
        let (run, shared) = (try body.text("run"), await taskLetters(call))
        let taskIDs = await shared?.list(filter, run: run, of: call.caller.accounts).map(\.id) ?? []
        filter.limit = filter.limit.map { $0 - taskIDs.count }
        let found = try await letters.identifiers(filter, run: run)
        for (run, _) in found { try await letters.checkCanRequeue(in: run) }
        change.stoppedRuns = await stopped(among: found.map(\.run))
        if let rate = try body.number("per_second", 1...100_000) {
            Task {
                if let shared { await requeue(taskIDs, in: shared, perSecond: rate) }
                await requeue(found, in: letters, perSecond: rate)
            }
            change.scheduled = found.reduce(taskIDs.count) { $0 + $1.ids.count }
            return try .json(change)
        }
        if let shared, !taskIDs.isEmpty {
            change.done = try await withBroker { try await shared.requeue(taskIDs) }
            change.gone = taskIDs.count - change.done
        }
        for (run, ids) in found {
            let own = try await letters.requeue(ids, of: run)
            change.done += own.done.count
            change.gone += own.gone.count
        }
        return try .json(change)
    }
}
