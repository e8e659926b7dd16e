internal import FoundationEssentials
internal import Glibc

/// One-page tasks for 100 hosts, which a node executes in a stream or as one run each.
struct TasksBench: Sendable {
    private struct Status: Decodable {
        var running, waiting: Int
    }

    private struct State: Decodable {
        var state: String
    }

    private static let callers: Int = 64
    private static let latencySamples: Int = 21

    let options: CrawlBenchOptions
    var count: Int
    /// The number of tasks per request to the stream. If nil, each task is dispatched as its own run.
    var batch: Int?
    let retentionSeconds: Int
    var usesBroker: Bool = false
    /// Adds one task that never finishes for every 100 others.
    var hasSlowHost: Bool = false
    /// If set, the nodes run on the crawler's core: three with this many shards, or a standalone one for 0.
    var shards: Int?

    func client(_ name: String, _ program: String) -> CrawlWorkload.Client {
        CrawlWorkload.Client(name: name) { try await measure(CrawlBenchOptions.absolute(program)) }
    }

    private func configuration(port: UInt16, apiPort: Int?) -> String {
        let stream = """
            sinks = ["items"]
            stream = { results = "results", retention_secs = \(retentionSeconds) }
            [[sinks]]
            name = "results"
            type = "jsonl"
            path = "results/{run}.jsonl"
            """
        let api = apiPort.map { "api = { port = \($0), api_key = '\(NodeAPI.key)', rate_limit = 1000000 }" }
        return """
            name = "bench"
            \(api ?? "")
            limits = { max_queue_depth = 1000000 }
            crawler.task_concurrency = \(Self.callers)
            politeness = { delay_ms = 0 }
            download_config = { address_policy = "any" }
            \(usesBroker ? "channel_config.nats.url = 'nats://127.0.0.1:\(NATSPublisher.port)'" : "")
            [[modules]]
            name = "pages"
            start = ["http://127.2.1.2:\(port)/robots.txt"]
            # A module without a schedule would run at start-up.
            cron = "0 0 29 2 *"
            nodes = [{ key = "page", fields = { title = { css = "title::text" } } }]
            \(batch == nil ? "" : stream)
            [[sinks]]
            name = "items"
            type = "jsonl"
            path = "items/{run}.jsonl"

            """
    }

    private func measure(_ mocra: String) async throws -> CrawlSample {
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        let origin = try NginxProcess(
            core: options.serverCore, files: [("index.html", "<!doctype html><title>One page</title>")],
            main: PrivateNetwork.nginxDirectives
        ) {
            """
            log_format short '-';
            access_log off;
            log_not_found off;
            server {
                listen \($0) backlog=4096;
                location = /index.html { access_log requests short; }
                location = /slow { limit_rate 1; }
            }
            """
        }
        let broker =
            usesBroker ? try await RunsBench(options: options).startBroker(in: folder + "/nats") : nil
        defer { withExtendedLifetime(broker) {} }
        return try await NodeAPI.with(connections: Self.callers) { api in
            if let shards {
                let cluster = try CrawlCluster(
                    mocra, nodes: shards > 0 ? 3 : 1, shards: shards,
                    configuration: configuration(port: origin.port, apiPort: nil), api, folder: folder,
                    options)
                return try await drive(cluster, api, origin, in: folder)
            }
            try TemporaryFolder.write(
                configuration(port: origin.port, apiPort: api.port), to: folder + "/node.toml")
            let node = try MeasuredProcess(
                [mocra, "run", "node.toml", "--data-dir", "data"], in: folder,
                cores: "0-\(ProcessFacts.coreCount - 1)", memoryLimitMiB: options.memoryLimit)
            return try await drive(node, api, origin, in: folder)
        }
    }

    private func drive(_ node: MeasuredProcess, _ api: NodeAPI, _ origin: NginxProcess, in folder: String)
        async throws -> CrawlSample
    {
        let seconds = 120 + count / (batch == nil ? 2 : 200)
        try await node.wait(for: "become ready", seconds: 120) { await api.isReady }
        let (started, cpuBefore) = (ContinuousClock.now, MeasuredProcess.cpuSeconds(of: node.pid))
        try await send(api, port: origin.port)
        let (requests, results) = (LineCounter(), LineCounter())
        try await node.wait(for: "finish all tasks", seconds: seconds) {
            guard requests.count(in: origin.folder + "/requests") >= count else { return false }
            guard batch == nil else {
                let names = try FileManager.default.contentsOfDirectory(atPath: folder + "/results")
                return names.first.map { results.count(in: "\(folder)/results/\($0)") } ?? 0 >= count
            }
            let status = try await api.get("/status", as: Status.self)
            return status.running + status.waiting == 0
        }
        var sample = CrawlSample(figures: [
            .tasksPerSecond: Double(count) / (started.duration(to: .now) / .seconds(1)),
            .cpuUsPerTask: (MeasuredProcess.cpuSeconds(of: node.pid) - cpuBefore) * 1e6 / Double(count),
            .peakMiB: node.peakMiB,
        ])
        if requests.lines != count || batch != nil && !hasSlowHost && results.lines != count {
            sample.failures.append(
                "\(count) tasks made \(requests.lines) requests and \(results.lines) results")
        }
        if !usesBroker { sample.figures[.idleTaskMs] = try await latencyMs(api, port: origin.port) }
        let kibibytes = try ChildProcess.run(["du", "-sk", folder + "/data"]).output.number(before: "\t")
        sample.figures[.dataMiB] = kibibytes.map { $0 / 1_024 }
        return sample
    }

    private func drive(_ cluster: CrawlCluster, _ api: NodeAPI, _ origin: NginxProcess, in folder: String)
        async throws -> CrawlSample
    {
        try await cluster.waitUntilBalanced()
        let (started, cpuBefore) = (ContinuousClock.now, cluster.cpuSeconds)
        try await send(api, port: origin.port)
        let counters = cluster.nodes.keys.map { (path: "\(folder)/n\($0)/results", lines: LineCounter()) }
        var results = 0
        try await cluster.wait(for: "finish all tasks") {
            results = counters.reduce(0) { sum, counter in
                // A node has no such directory before its first result.
                let name = (try? FileManager.default.contentsOfDirectory(atPath: counter.path))?.first
                return sum + (name.map { counter.lines.count(in: "\(counter.path)/\($0)") } ?? 0)
            }
            return results >= count
        }
        var sample = CrawlSample(figures: [
            .tasksPerSecond: Double(count) / (started.duration(to: .now) / .seconds(1)),
            .cpuUsPerTask: (cluster.cpuSeconds - cpuBefore) * 1e6 / Double(count),
        ])
        let requests = LineCounter().count(in: origin.folder + "/requests")
        if requests != count || results != count {
            sample.failures.append("\(count) tasks made \(requests) requests and \(results) results")
        }
        sample.figures[.idleTaskMs] = try await latencyMs(api, port: origin.port)
        return sample
    }

    private func url(_ task: Int, port: UInt16) -> String { "http://127.2.0.\(task % 100 + 1):\(port)/" }

    private func json(_ task: Int, port: UInt16) -> String {
        let url = task < 0 ? "http://127.2.1.1:\(port)/slow" : url(task, port: port)
        let fields = batch == nil ? "\"seeds\":[\"\(url)\"]" : "\"id\":\"\(task)\",\"url\":\"\(url)\""
        return "{\(usesBroker ? "\"module\":\"pages\"," : "")\(fields)}"
    }

    private func send(_ api: NodeAPI, port: UInt16) async throws {
        let size = usesBroker ? 1_000 : batch ?? 1
        let callers = usesBroker ? 1 : batch == nil ? Self.callers : 4
        try await withThrowingDiscardingTaskGroup { group in
            for caller in 0..<callers {
                group.addTask {
                    for first in stride(from: caller * size, to: count, by: callers * size) {
                        try await send(first..<min(count, first + size), api, port: port)
                    }
                }
            }
        }
    }

    /// Sends tasks, and returns the API path that reports the state of the first.
    @discardableResult
    private func send(_ tasks: Range<Int>, _ api: NodeAPI, port: UInt16) async throws -> String {
        let slow = hasSlowHost ? tasks.filter { $0 % 100 == 0 }.map { -1 - $0 } : []
        let messages = (tasks + slow).map { json($0, port: port) }
        if usesBroker {
            try NATSPublisher.publish(messages, to: batch == nil ? "bench.task" : "bench.stream")
        } else if batch == nil {
            return try await "/runs/" + api.dispatch("pages", seeds: [url(tasks.lowerBound, port: port)])
        } else {
            try await api.add(messages, to: "pages")
        }
        return "/tasks/results/\(tasks.lowerBound)?module=pages"
    }

    /// The median time from sending one task to its result.
    private func latencyMs(_ api: NodeAPI, port: UInt16) async throws -> Double {
        var times: [Double] = []
        for task in count..<count + Self.latencySamples {
            let started = ContinuousClock.now
            let path = try await send(task..<task + 1, api, port: port)
            while ["pending", "queued", "running"].contains(try await api.get(path, as: State.self).state) {
                try await Task.sleep(for: .microseconds(200))
            }
            times.append(started.duration(to: .now) / .milliseconds(1))
        }
        return RoundFigures(times).median
    }
}

/// Counts the lines of a growing file, and reads each byte once.
private final class LineCounter {
    private(set) var lines: Int = 0
    private var offset: Int = 0

    func count(in path: String) -> Int {
        let file = unsafe open(path, O_RDONLY)
        guard file >= 0 else { return lines }
        defer { close(file) }
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        while case let length = unsafe pread(file, &buffer, buffer.count, offset), length > 0 {
            offset += length
            lines += buffer[..<length].count { $0 == UInt8(ascii: "\n") }
        }
        return lines
    }
}
