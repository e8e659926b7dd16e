internal import FoundationEssentials
internal import Glibc

/// One-page runs for distinct hosts, dispatched to a node through its API.
struct RunsBench {
    private struct Status: Decodable {
        var running, waiting: Int
    }

    private struct Run: Decodable {
        struct Figures: Decodable { var items: Int }
        var state: String
        var figures: Figures?
    }

    let options: CrawlBenchOptions
    var runs = 1_000
    var callers = 64
    /// Keeps all runs waiting for their politeness delay, and measures only memory.
    var holdsRuns = false
    /// Publishes the tasks to NATS instead of calling the API.
    var usesBroker = false

    func workload() -> CrawlWorkload {
        // Earlier builds execute at most 1,000 runs at once, so omit `--against` when more are held.
        let clients = options.builds { try await measure($0) }.prefix(holdsRuns && runs > 1_000 ? 1 : 2)
        return CrawlWorkload(
            name: holdsRuns ? "runs-concurrent" : usesBroker ? "runs-nats" : "runs", clients: Array(clients))
    }

    private static func url(_ run: Int, port: UInt16) -> String {
        "http://127.2.\(run / 250).\(run % 250 + 1):\(port)/"
    }

    static func module(_ run: Int, port: UInt16) -> String {
        """
        [[modules]]
        name = "m\(run)"
        start = ["\(url(run, port: port))"]
        nodes = [{ key = "page", fields = { title = { css = "title::text" } } }]
        """
    }

    /// The node's configuration. Unless runs are held, each has its own module, because version 0.1.0 takes
    /// no seed URLs with a dispatch.
    private func configuration(port: UInt16, apiPort: Int) -> String {
        let modules = (0..<(holdsRuns ? 1 : runs)).map { Self.module($0, port: port) }
        return """
            name = "bench"
            api.port = \(apiPort)
            api.api_key = "\(NodeAPI.key)"
            api.rate_limit = 1000000
            api.max_concurrency = 4096
            limits = { max_queue_depth = 1000000 }
            crawler = { task_concurrency = \(holdsRuns ? runs : callers) }
            politeness = { delay_ms = \(holdsRuns ? 3_600_000 : 0) }
            download_config = { address_policy = "any" }
            \(usesBroker ? "channel_config.nats.url = 'nats://127.0.0.1:\(NATSPublisher.port)'" : "")
            \(modules.joined(separator: "\n"))

            """
    }

    static func startOrigin(_ options: CrawlBenchOptions) throws -> NginxProcess {
        try NginxProcess(
            core: options.serverCore, files: [("index.html", "<!doctype html><title>One page</title>")],
            main: PrivateNetwork.nginxDirectives
        ) {
            """
            log_format requests '$request_uri $host';
            access_log requests requests;
            log_not_found off;
            server { listen \($0) backlog=4096; }
            """
        }
    }

    func startBroker(in folder: String) async throws -> MeasuredProcess {
        try ChildProcess.check(["mkdir", folder])
        let program = try ChildProcess.require("nats-server", package: "nats-server")
        let broker = try MeasuredProcess(
            [program, "-js", "-sd", ".", "-a", "127.0.0.1"], in: folder, cores: "\(options.serverCore)",
            memoryLimitMiB: options.memoryLimit)
        try await broker.wait(for: "accept connections", seconds: 120) {
            (try? NATSPublisher.publish([], to: "none")) != nil
        }
        return broker
    }

    private func measure(_ mocra: String) async throws -> CrawlSample {
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        let origin = try Self.startOrigin(options)
        let broker = usesBroker ? try await startBroker(in: folder + "/nats") : nil
        defer { withExtendedLifetime(broker) {} }
        return try await NodeAPI.with(connections: callers) { api in
            try TemporaryFolder.write(
                configuration(port: origin.port, apiPort: api.port), to: folder + "/node.toml")
            let node = try MeasuredProcess(
                [mocra, "run", "node.toml", "--data-dir", "data"], in: folder,
                cores: "0-\(ProcessFacts.coreCount - 1)", memoryLimitMiB: options.memoryLimit)
            return try await drive(node, api, origin, data: folder + "/data")
        }
    }

    private func drive(
        _ node: MeasuredProcess, _ api: NodeAPI, _ origin: NginxProcess, data: String
    ) async throws -> CrawlSample {
        try await node.wait(for: "become ready", seconds: 120 + runs / 2) { await api.isReady }
        let (started, cpuBefore) = (ContinuousClock.now, MeasuredProcess.cpuSeconds(of: node.pid))
        if usesBroker {
            try NATSPublisher.publish((0..<runs).map { "{\"module\":\"m\($0)\"}" }, to: "bench.task")
        } else {
            try await dispatch(api, port: origin.port)
        }
        let log = origin.folder + "/requests"
        try await node.wait(for: holdsRuns ? "start all runs" : "finish all runs", seconds: 120 + runs / 2) {
            let status = try await api.get("/status", as: Status.self)
            guard status.waiting == 0 else { return false }
            if holdsRuns, status.running < runs {
                throw node.failure("only \(status.running) runs stayed open")
            }
            // A held run is fully started once it has fetched robots.txt.
            if holdsRuns { return TemporaryFolder.count(log).lines >= runs }
            // A node can be idle while the broker still has tasks. Each run also requests robots.txt.
            return status.running == 0 && (!usesBroker || TemporaryFolder.count(log).lines >= 2 * runs)
        }
        let seconds = started.duration(to: .now) / .seconds(1)
        let cpuSeconds = MeasuredProcess.cpuSeconds(of: node.pid) - cpuBefore
        // Give the node time to sample every run, since the samples that it keeps also take memory.
        if holdsRuns { try await Task.sleep(for: .seconds(1 + runs / 1_000)) }
        _ = try node.poll()
        var sample = CrawlSample(figures: [.peakMiB: node.peakMiB])
        if holdsRuns { return sample }

        sample.figures[.runsPerSecond] = Double(runs) / seconds
        sample.figures[.cpuMsPerRun] = cpuSeconds * 1_000 / Double(runs)
        sample.figures[.originBusy] = MeasuredProcess.cpuSeconds(of: origin.server) / seconds
        var incomplete = 0
        for id in try FileManager.default.contentsOfDirectory(atPath: data + "/runs") {
            let run = try await api.get("/runs/\(id)", as: Run.self)
            if run.state != "completed" || run.figures?.items != 1 { incomplete += 1 }
        }
        if incomplete > 0 { sample.failures.append("\(incomplete) runs did not complete with one item") }
        let pages = TemporaryFolder.read(log).split(separator: "\n").filter { $0.hasPrefix("/ ") }
        if pages.count != runs || Set(pages).count != runs {
            sample.failures.append("\(runs) runs made \(pages.count) requests for \(Set(pages).count) pages")
        }
        kill(node.pid, SIGTERM)
        _ = try node.wait(seconds: 120)
        let kibibytes = try ChildProcess.check(["du", "-sk", data]).number(before: "\t")
        sample.figures[.diskKiBPerRun] = kibibytes.map { $0 / Double(runs) }
        return sample
    }

    /// A caller sends its next request as soon as the last one is accepted.
    private func dispatch(_ api: NodeAPI, port: UInt16) async throws {
        let (runs, callers, holdsRuns) = (runs, callers, holdsRuns)
        try await withThrowingDiscardingTaskGroup { group in
            for caller in 0..<callers {
                group.addTask {
                    for run in stride(from: caller, to: runs, by: callers) {
                        _ = try await api.dispatch(
                            "m\(holdsRuns ? 0 : run)", seeds: holdsRuns ? [Self.url(run, port: port)] : [])
                    }
                }
            }
        }
    }
}
