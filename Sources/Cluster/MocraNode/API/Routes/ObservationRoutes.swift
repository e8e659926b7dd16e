import Foundation
import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath

/// The node's status, log and event stream, which the dashboard and `mocra top` show.
struct ObservationRoutes: RouteGroup {
    let node: NodeContext

    private struct ShownHost: Encodable {
        var host: String
        var fetches: Int
        var meanMs: Int
        var maxMs: Int
    }

    private struct ShownRun: Encodable {
        var id: String
        var modules: String
        var account: String
        var pages: Int
        var items: Int
        var queued: Int
        var inFlight: Int
        var pagesPerSecond: Double
        var forecast: String?
        var trouble: String?
        var waitsFor: String?
        var limitedBy: String?
        var limitAdvice: String?
        var ledger: RunFigures.Ledger
        var changes: ChangeCounts?
        var name: String?

        init(id: String, modules: String, account: String, name: String?, _ figures: RunFigures) {
            self.id = id
            self.modules = modules
            self.account = account
            self.name = name
            pages = figures.pages
            items = figures.items
            queued = figures.ledger.queued
            inFlight = figures.activity?.inFlight ?? 0
            pagesPerSecond = figures.activity?.pagesPerSecond ?? 0
            trouble = figures.activity?.trouble
            waitsFor = figures.activity?.fault
            let bottleneck = Bottleneck(named: figures.activity?.bottleneck)
            limitedBy = bottleneck?.key
            limitAdvice = bottleneck?.nodeAdvice
            ledger = figures.ledger
            changes = figures.changes
        }
    }

    private struct ShownQueue: Encodable {
        var name: String
        var unit: String
        var depth: Int
        /// The depth at which producers wait or are refused; nil if only the disk limits it.
        var watermark: Int?
    }

    private struct View: Encodable {
        var time: String
        var name: String
        var version: String
        var paused: [String]
        var states: [String: Int]
        var pages: Int
        var pagesPerSecond: Double
        var deadLetters: Int
        var errors: [String: Int]
        var skipped: [String: Int]
        var runs: [ShownRun]
        var queues: [ShownQueue]
        var slowestHosts: [ShownHost]
        /// The accounts that the view is limited to.
        var accounts: [String]?
    }

    private struct Status: Encodable {
        var nodeId: String
        var name: String
        var role: String
        var version: String
        var uptimeSeconds: Int
        var paused: [String]
        var running: Int
        var waiting: Int
        var pagesPerSecond: Double
        var raft: ClusterReport.Summary?
        var queue: TaskQueueFigures.Status?
    }

    private static let counts: APISchema = .map(.integer(nil))
    private static let view: APISchema = .object([
        .init("time", .string), .init("name", .string), .init("version", .string),
        .init("paused", .array(.string)), .init("states", counts), .init("pages", .integer(nil)),
        .init("pages_per_second", .number), .init("dead_letters", .integer(nil)), .init("errors", counts),
        .init("skipped", counts), .init("accounts", .array(.string), isRequired: false),
        .init(
            "runs",
            .array(
                .object([
                    .init("id", .string), .init("modules", .string), .init("pages", .integer(nil)),
                    .init("items", .integer(nil)), .init("queued", .integer(nil)),
                    .init("in_flight", .integer(nil)), .init("pages_per_second", .number),
                    .init("forecast", .string, isRequired: false),
                    .init("trouble", .string, isRequired: false),
                    .init("waits_for", .string, isRequired: false), .init("ledger", counts),
                    .init("limited_by", .string, isRequired: false),
                    .init("limit_advice", .string, isRequired: false),
                    .init("account", .string), .init("changes", ChangeCounts.schema, isRequired: false),
                    .init("name", .string, isRequired: false),
                ]))),
        .init(
            "queues",
            .array(
                .object([
                    .init("name", .string), .init("unit", .string), .init("depth", .integer(nil)),
                    .init("watermark", .integer(nil), isRequired: false),
                ]))),
        .init(
            "slowest_hosts",
            .array(
                .object([
                    .init("host", .string), .init("fetches", .integer(nil)), .init("mean_ms", .integer(nil)),
                    .init("max_ms", .integer(nil)),
                ]))),
    ])
    private static let line: APISchema = .object([
        .init("number", .integer(nil)), .init("time", .string), .init("level", .string),
        .init("message", .string), .init("module", .string, isRequired: false),
        .init("run", .string, isRequired: false),
    ])

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/status", access: .read, scope: .node, text: "Get the node's status.",
                answers: (
                    200,
                    .object([
                        .init("node_id", .string), .init("name", .string), .init("role", .string),
                        .init("version", .string), .init("uptime_seconds", .integer(nil)),
                        .init("paused", .array(.string)), .init("running", .integer(nil)),
                        .init("waiting", .integer(nil)), .init("pages_per_second", .number),
                        .init("raft", ClusterRoutes.summary, isRequired: false),
                        .init("queue", TaskQueueFigures.statusSchema, isRequired: false),
                    ])
                ), handle: { _ in try .json(await status()) }),
            APIRoute(
                method: .get, pattern: "/observability/engine", access: .read, scope: .accounts,
                text: "Get active runs, queues, error counts and the slowest hosts.",
                answers: (200, Self.view), handle: { try .json(await view(of: $0.caller.accounts)) }),
            APIRoute(
                method: .get, pattern: "/observability/system", access: .read, scope: .node,
                text: "Get the process's resource usage.",
                answers: (
                    200,
                    .object([
                        .init("cpu_seconds", .number),
                        .init("disk_free_bytes", .integer(nil), isRequired: false),
                        .init("open_fds", .integer(nil), isRequired: false),
                        .init("resident_bytes", .integer(nil), isRequired: false),
                        .init("uptime_seconds", .integer(nil)),
                    ])
                ), handle: { _ in try .json(system()) }),
            APIRoute(
                method: .get, pattern: "/observability/logs", access: .read, scope: .accounts,
                text: "Get the most recent log lines.",
                parameters: [.limit], answers: (200, .object([.init("lines", .array(Self.line))])),
                handle: logLines),
            APIRoute(
                method: .get, pattern: "/events", access: .read, scope: .accounts,
                text: "Stream server-sent events: `engine` every second, and `log` for each log line.",
                type: "text/event-stream", handle: { try events(of: $0.caller.accounts) }),
        ]
    }

    private struct System: Encodable {
        var process: ProcessFigures
        var diskFreeBytes: UInt64?
        var uptimeSeconds: Int

        func encode(to encoder: any Encoder) throws {
            try process.encode(to: encoder)
            var container = encoder.container(keyedBy: Keys.self)
            try container.encodeIfPresent(diskFreeBytes, forKey: .diskFreeBytes)
            try container.encode(uptimeSeconds, forKey: .uptimeSeconds)
        }

        private enum Keys: CodingKey {
            case diskFreeBytes, uptimeSeconds
        }
    }

    private func system() -> System {
        System(
            process: .now(), diskFreeBytes: DiskGuard.freeBytes(of: manager.files.path),
            uptimeSeconds: Int(Date.now.timeIntervalSince1970 - node.startedAt))
    }

    private func status() async -> Status {
        var counts = await manager.counts
        if let sharded = shards?.context.runCounts.read().states {
            counts.running += sharded[.running] ?? 0
            counts.waiting += sharded[.queued] ?? 0
        }
        let runs = pulse.last.runs.values
        let raft = cluster?.report.summary
        return Status(
            nodeId: manager.setup.nodeID, name: node.name, role: raft?.role ?? "single",
            version: Engine.version,
            uptimeSeconds: Int(Date.now.timeIntervalSince1970 - node.startedAt),
            paused: await node.pausedScopes(), running: counts.running,
            waiting: counts.waiting, pagesPerSecond: runs.reduce(0) { $0 + $1.pagesPerSecond },
            raft: raft, queue: await health.tasks?.figures().status)
    }

    /// A bound key gets only the lines about its accounts' runs.
    private func logLines(_ call: APICall) async throws -> APIResponse {
        let limit = try call.limit()
        guard call.caller.accounts.isBound else { return try .json(["lines": node.log.last(limit)]) }
        let all = node.log.last(.max)
        let visible = await node.runIndex.filter(for: call.caller.accounts, including: all.compactMap(\.run))
        let lines = all.filter { line in line.run.map { visible.includes($0) } ?? false }
        return try .json(["lines": Array(lines.suffix(limit))])
    }

    private func isVisible(_ line: NodeLog.Line, to accounts: AccountScope) async -> Bool {
        guard accounts.isBound else { return true }
        guard let run = line.run, let account = await node.runIndex.account(of: run) else { return false }
        return accounts.includes(account)
    }

    private struct Totals {
        var usage = Usage()
        var errors: [ErrorKind: Int] = [:]
        var skips: [SkipReason: Int] = [:]
    }

    /// Takes other accounts' runs out of `look`. The node's totals since its start cannot be divided, so a
    /// bound key gets the usage of its accounts, and the errors of their active runs.
    private func totals(of accounts: AccountScope, _ look: inout NodePulse.Look) async -> Totals {
        var totals = Totals()
        guard accounts.isBound else {
            let counts = await node.runCounts(look)
            totals.usage.runs = Dictionary(uniqueKeysWithValues: counts.states.map { ($0.rawValue, $1) })
            totals.usage.pages = look.totals.pages
            totals.usage.deadLetters = counts.deadLetters.values.reduce(0, +)
            (totals.errors, totals.skips) = (look.totals.errors, look.totals.skips)
            return totals
        }
        let visible = await node.runIndex.filter(for: accounts)
        look.runs = look.runs.filter { visible.includes($0.key) }
        totals.usage = Usage(await node.runIndex.usage(in: accounts).values)
        for run in look.runs.values {
            totals.errors.merge(run.progress.counters.errors, uniquingKeysWith: +)
            totals.skips.merge(run.progress.skips, uniquingKeysWith: +)
        }
        return totals
    }

    private func view(of accounts: AccountScope) async -> View {
        var look = pulse.last
        let totals = await totals(of: accounts, &look)
        let waiting = accounts.isBound ? totals.usage.runs["queued"] ?? 0 : await manager.counts.waiting
        let runs = shownRuns(of: accounts, look)
        // Merges hosts that several runs crawl.
        var hosts: [String: ShownHost] = [:]
        for host in look.runs.values.flatMap(\.progress.slowestHosts) {
            var all = hosts[host.host] ?? ShownHost(host: host.host, fetches: 0, meanMs: 0, maxMs: 0)
            let sumMs = all.meanMs * all.fetches + host.meanMs * host.fetches
            all.fetches += host.fetches
            all.meanMs = sumMs / max(1, all.fetches)
            all.maxMs = max(all.maxMs, host.maxMs)
            hosts[host.host] = all
        }
        return View(
            time: WallClockInstant.now().description, name: node.name, version: Engine.version,
            paused: await node.pausedScopes(), states: totals.usage.runs, pages: totals.usage.pages,
            pagesPerSecond: runs.reduce(0) { $0 + $1.pagesPerSecond },
            deadLetters: totals.usage.deadLetters,
            errors: Dictionary(uniqueKeysWithValues: totals.errors.map { ($0.key.rawValue, $0.value) }),
            skipped: Dictionary(uniqueKeysWithValues: totals.skips.map { ($0.key.rawValue, $0.value) }),
            runs: runs, queues: queues(waitingRuns: waiting, look),
            slowestHosts: Array(hosts.values.sorted { $0.meanMs > $1.meanMs }.prefix(10)),
            accounts: accounts.names)
    }

    /// The runs on this node. A sharded job has the figures of all nodes.
    private func shownRuns(of accounts: AccountScope, _ look: NodePulse.Look) -> [ShownRun] {
        var runs: [String: ShownRun] = [:]
        for (id, run) in look.runs {
            var shown = ShownRun(
                id: id, modules: run.modules, account: run.account, name: run.name, RunFigures(run))
            shown.forecast = run.forecast
            shown.waitsFor = run.waitsFor
            runs[id] = shown
        }
        let jobs = cluster?.control.client.replica.read { $0.runs.open }
            .filter { $0.isSharded == true && $0.phase == .active && $0.versions[NodeJob.moduleName] != nil }
        for record in (jobs ?? []).compactMap(RunRecord.init) where accounts.includes(record.account) {
            var shown = ShownRun(
                id: record.id, modules: NodeJob.moduleName, account: record.account, name: record.name,
                record.figures)
            shown.waitsFor = shown.waitsFor ?? record.reason
            runs[record.id] = shown
        }
        return runs.values.sorted { $0.id > $1.id }
    }

    private func queues(waitingRuns: Int, _ look: NodePulse.Look) -> [ShownQueue] {
        let urls = look.runs.values.reduce(0) { $0 + $1.progress.ledger.queued }
        // The watermark applies per run, so report the fullest.
        let outbox = Dictionary(look.runs.values.flatMap(\.sinks).map { ($0, $1.waitingBytes) }) {
            max($0, $1)
        }
        return [
            ShownQueue(
                name: "runs", unit: "runs", depth: waitingRuns,
                watermark: manager.setup.configuration.limits.maxQueueDepth),
            ShownQueue(name: "frontier", unit: "URLs", depth: urls),
        ]
            + outbox.sorted { $0.key < $1.key }.map {
                ShownQueue(
                    name: "sink \($0)", unit: "bytes", depth: $1, watermark: SinkProgress.waitingBytesMax)
            }
    }

    /// Streams server-sent events until the client disconnects or the node stops.
    private func events(of accounts: AccountScope) throws(APIError) -> APIResponse {
        let bus = manager.setup.configuration.eventBus
        guard health.meter.beginStream(max: bus.concurrency) else {
            throw APIError(
                429, "busy", "\(bus.concurrency) event streams are already open (event_bus.concurrency)",
                retryAfterS: 10)
        }
        let (stream, continuation) = AsyncStream.makeStream(
            of: [UInt8].self, bufferingPolicy: .bufferingNewest(bus.capacity))
        let lines = node.log.listen(buffering: bus.capacity)
        let task = Task {
            await withTaskGroup { group in
                group.addTask {
                    for await line in lines {
                        if await isVisible(line, to: accounts) { Self.send("log", line, continuation) }
                    }
                }
                group.addTask {
                    while !Task.isCancelled, !health.isStopping {
                        Self.send("engine", await view(of: accounts), continuation)
                        // Cancellation ends the sleep and the loop.
                        try? await Task.sleep(for: .seconds(1))
                    }
                }
                // The log stream never ends by itself.
                await group.next()
                group.cancelAll()
            }
            continuation.finish()
            health.meter.endStream()
        }
        continuation.onTermination = { _ in task.cancel() }
        return APIResponse(type: "text/event-stream", content: .stream(stream))
    }

    /// Source: the HTML standard, §9.2.6.
    private static func send(
        _ name: String, _ value: some Encodable, _ continuation: AsyncStream<[UInt8]>.Continuation
    ) {
        // Strings and numbers always encode.
        guard let data = try? NodeFiles.encoder.encode(value) else { return }
        continuation.yield(Array("event: \(name)\ndata: ".utf8) + Array(data) + Array("\n\n".utf8))
    }
}
