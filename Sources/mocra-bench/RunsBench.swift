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

    func workload() -> CrawlWorkload {
        CrawlWorkload(
            name: holdsRuns ? "runs-concurrent" : "runs", clients: options.builds { try await measure($0) })
    }

    /// Each run has a module of its own, because version 0.1.0 takes no seed URLs with a dispatch.
    private func configuration(port: UInt16, apiPort: Int) -> String {
        let modules = (0..<runs).map { run in
            """
            [[modules]]
            name = "m\(run)"
            start = ["http://127.2.\(run / 250).\(run % 250 + 1):\(port)/"]
            nodes = [{ key = "page", fields = { title = { css = "title::text" } } }]
            """
        }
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
            \(modules.joined(separator: "\n"))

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
            log_format requests '$request_uri $host';
            access_log requests requests;
            log_not_found off;
            server { listen \($0) backlog=4096; }
            """
        }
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
        try await wait(for: "become ready", node) { await api.isReady }
        let (started, cpuBefore) = (ContinuousClock.now, MeasuredProcess.cpuSeconds(of: node.pid))
        let ids = try await dispatch(api)
        let log = origin.folder + "/requests"
        try await wait(for: holdsRuns ? "start all runs" : "finish all runs", node) {
            let status = try await api.get("/status", as: Status.self)
            guard status.waiting == 0 else { return false }
            if holdsRuns, status.running < runs {
                throw node.failure("only \(status.running) runs stayed open")
            }
            // A held run is fully started once it has fetched robots.txt.
            return holdsRuns ? TemporaryFolder.count(log).lines >= runs : status.running == 0
        }
        let seconds = started.duration(to: .now) / .seconds(1)
        let cpuSeconds = MeasuredProcess.cpuSeconds(of: node.pid) - cpuBefore
        _ = try node.poll()
        var sample = CrawlSample(figures: [.peakMiB: node.peakMiB])
        if holdsRuns { return sample }

        sample.figures[.runsPerSecond] = Double(runs) / seconds
        sample.figures[.cpuMsPerRun] = cpuSeconds * 1_000 / Double(runs)
        sample.figures[.originBusy] = MeasuredProcess.cpuSeconds(of: origin.server) / seconds
        var incomplete = 0
        for id in ids {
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

    /// Returns the ids of the runs. A caller sends its next request as soon as the last one is accepted.
    private func dispatch(_ api: NodeAPI) async throws -> [String] {
        let (runs, callers) = (runs, callers)
        return try await withThrowingTaskGroup(of: [String].self) { group in
            for caller in 0..<callers {
                group.addTask {
                    var ids: [String] = []
                    for run in stride(from: caller, to: runs, by: callers) {
                        ids.append(try await api.dispatch("m\(run)"))
                    }
                    return ids
                }
            }
            var ids: [String] = []
            for try await part in group { ids += part }
            return ids
        }
    }

    private func wait(for goal: String, _ node: MeasuredProcess, until isMet: () async throws -> Bool)
        async throws
    {
        let deadline = ContinuousClock.now + .seconds(120 + runs / 2)
        while ContinuousClock.now < deadline {
            if let exit = try node.poll() { throw node.failure("the node exited with \(exit.code)") }
            if try await isMet() { return }
            try await Task.sleep(for: .milliseconds(20))
        }
        throw node.failure("the node did not \(goal) in time")
    }
}
