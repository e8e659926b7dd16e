/// Small runs on a cluster of three nodes, with and without shards. Each page of a run is on another host.
struct ShardedRunsBench {
    private struct Run: Decodable {
        struct Figures: Decodable { var items: Int }
        var state: String
        var figures: Figures
    }

    private static let runs = 50
    private static let pages = 20
    private static let shards = 32

    let options: CrawlBenchOptions

    var workload: CrawlWorkload {
        CrawlWorkload(
            name: "runs-sharded",
            clients: [
                CrawlWorkload.Client(name: "\(Self.shards) shards") {
                    try await measure(shards: Self.shards)
                },
                CrawlWorkload.Client(name: "no shards") { try await measure(shards: 0) },
            ])
    }

    private func measure(shards: Int) async throws -> CrawlSample {
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        let origin = try RunsBench.startOrigin(options)
        defer { withExtendedLifetime(origin) {} }
        let configuration = """
            name = "bench"
            crawler.task_concurrency = 64
            politeness = { delay_ms = 0 }
            download_config = { address_policy = "any" }
            \(RunsBench.module(0, port: origin.port))
            """
        return try await NodeAPI.with(connections: 2) { api in
            let cluster = try CrawlCluster(
                CrawlBenchOptions.absolute(options.program), nodes: 3, shards: shards,
                configuration: configuration, api, folder: folder, options)
            try await cluster.waitUntilBalanced()
            for number in 0..<3 {
                let node = NodeAPI(fetcher: api.fetcher, port: api.port + number)
                try await cluster.wait(for: "become ready") { await node.isReady }
            }
            return try await drive(cluster, api, port: origin.port)
        }
    }

    private func drive(_ cluster: CrawlCluster, _ api: NodeAPI, port: UInt16) async throws -> CrawlSample {
        let (started, cpuBefore) = (ContinuousClock.now, cluster.cpuSeconds)
        var ids: [String] = []
        for run in 1...Self.runs {
            ids.append(
                try await api.dispatch(
                    "m0", seeds: (1...Self.pages).map { "http://127.2.\($0).\(run):\(port)/" }))
        }
        var sample = CrawlSample()
        for id in ids {
            try await cluster.wait(for: "finish run \(id)") {
                let run = try await api.get("/runs/\(id)", as: Run.self)
                guard run.state != "queued", run.state != "running" else { return false }
                if run.state != "completed" || run.figures.items != Self.pages {
                    sample.failures.append("run \(id) is \(run.state), with \(run.figures.items) items")
                }
                return true
            }
        }
        sample.figures[.runsPerSecond] = Double(Self.runs) / (started.duration(to: .now) / .seconds(1))
        sample.figures[.cpuMsPerRun] = (cluster.cpuSeconds - cpuBefore) * 1_000 / Double(Self.runs)
        return sample
    }
}
