internal import FoundationEssentials
internal import Glibc
internal import MocraFastPath

/// One-page runs for distinct hosts, dispatched to a node through its API.
struct RunsBench {
    private struct Status: Decodable {
        var running, waiting: Int
    }

    private struct Dispatched: Decodable {
        enum CodingKeys: String, CodingKey { case id = "run_id" }
        var id: String
    }

    private struct Run: Decodable {
        struct Figures: Decodable { var items: Int }
        var state: String
        var figures: Figures?
    }

    /// The network is private, so a fixed port is free and a fixed key is safe.
    private static let apiPort = 8_080
    private static let apiKey = String(repeating: "bench", count: 8)

    let options: CrawlBenchOptions
    var runs = 1_000
    var callers = 64
    /// Keeps all runs waiting for their politeness delay, and measures only memory.
    var holdsRuns = false

    func workload(targets: [CrawlMetric: String] = [:]) -> CrawlWorkload {
        CrawlWorkload(
            name: holdsRuns ? "runs-concurrent" : "runs", clients: options.builds { try await measure($0) },
            targets: targets)
    }

    /// Each run has a module of its own, because version 0.1.0 takes no seed URLs with a dispatch.
    private func configuration(port: UInt16) -> String {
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
            api.port = \(Self.apiPort)
            api.api_key = "\(Self.apiKey)"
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
        try TemporaryFolder.write(configuration(port: origin.port), to: folder + "/node.toml")
        var client = FetchConfiguration()
        client.addressPolicy = .any
        (client.poolSize, client.poolPerHost) = (callers, callers)
        (client.timeoutMs, client.firstByteTimeoutMs) = (300_000, 300_000)
        let fetcher = try Fetcher(client)
        do {
            let node = try MeasuredProcess(
                [mocra, "run", "node.toml", "--data-dir", "data"], in: folder,
                cores: "0-\(ProcessFacts.coreCount - 1)", memoryLimitMiB: options.memoryLimit)
            let sample = try await drive(node, fetcher, origin, data: folder + "/data")
            await fetcher.shutdown()
            return sample
        } catch {
            await fetcher.shutdown()
            throw error
        }
    }

    private func drive(
        _ node: MeasuredProcess, _ fetcher: Fetcher, _ origin: NginxProcess, data: String
    ) async throws -> CrawlSample {
        try await wait(for: "become ready", node) { (try? await Self.call(fetcher, "/ready")) != nil }
        let (started, cpuBefore) = (ContinuousClock.now, MeasuredProcess.cpuSeconds(of: node.pid))
        let ids = try await dispatch(fetcher)
        let log = origin.folder + "/requests"
        try await wait(for: holdsRuns ? "start all runs" : "finish all runs", node) {
            let status = try JSONDecoder().decode(Status.self, from: await Self.call(fetcher, "/status"))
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
            let run = try JSONDecoder().decode(Run.self, from: await Self.call(fetcher, "/runs/\(id)"))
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
    private func dispatch(_ fetcher: Fetcher) async throws -> [String] {
        let (runs, callers) = (runs, callers)
        return try await withThrowingTaskGroup(of: [String].self) { group in
            for caller in 0..<callers {
                group.addTask {
                    var ids: [String] = []
                    for run in stride(from: caller, to: runs, by: callers) {
                        let body = try await Self.call(
                            fetcher, "/tasks/dispatch", json: "{\"module\":\"m\(run)\"}")
                        ids.append(try JSONDecoder().decode(Dispatched.self, from: body).id)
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

    private static func call(_ fetcher: Fetcher, _ path: String, json: String? = nil) async throws -> Data {
        var request = FetchRequest(try WebURL("http://127.0.0.1:\(apiPort)\(path)"))
        request.headers = [HeaderField("Authorization", "Bearer \(apiKey)")]
        if let json {
            request.method = "POST"
            request.headers.append(HeaderField("Content-Type", "application/json"))
            request.body = Array(json.utf8)
        }
        let response = try await fetcher.fetch(request)
        let (status, body) = (response.status, response.bodyCopy())
        guard (200..<300).contains(status) else {
            throw BenchFailure("\(path) returned \(status): \(String(decoding: body, as: UTF8.self))")
        }
        return Data(body)
    }
}
