import ArgumentParser

struct ClusterCommand: CrawlBenchmark {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Benchmark one crawl that is sharded over several nodes.",
        discussion: """
            Runs a polite crawl of many hosts on nodes that share one core, with a NATS server for the \
            journals. cpu compares three nodes with a standalone node. scaling compares four nodes with one, \
            each limited to 0.2 of the core. failover measures how long cluster shards pause when a node \
            stops or is killed. Fails if a request is early. Needs nats-server, nginx with its Lua module, \
            and root or user namespaces.

            Examples:
              mocra-bench cluster
              mocra-bench cluster --only failover --rounds 1 --json
            """)

    enum Name: String, ExpressibleByArgument, CaseIterable {
        case cpu, scaling, failover
    }

    @Option(help: ArgumentHelp("Run only this workload. Repeatable.", valueName: "workload"))
    var only: [Name] = []
    @Option(help: "Number of cluster shards.")
    var shards: Int = 12
    @Option(help: "Committed pages that cpu and scaling measure, after a warm-up of a third as many.")
    var pages: Int = 30_000
    @Option(help: "Number of queued URLs at which failover stops the nodes.")
    var queued: Int = 1_000_000
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        try CrawlBenchOptions.require("shards", shards, in: 4...256)
        try CrawlBenchOptions.require("pages", pages, in: 1_000...10_000_000)
        try CrawlBenchOptions.require("queued", queued, in: 1...10_000_000)
        guard options.against == nil else { throw ValidationError("cluster does not support --against.") }
    }

    func measure() async throws -> Measurements {
        try BroadOrigin.requireLua()
        _ = try ChildProcess.require("nats-server", package: "nats-server")
        let bench = ClusterBench(options: options, shards: shards, pages: pages, queued: queued)
        let workloads: [CrawlWorkload] = (only.isEmpty ? Name.allCases : only).map { name in
            switch name {
            case .cpu: bench.overhead
            case .scaling: bench.scaling
            case .failover: bench.failover
            }
        }
        return try await options.run(workloads)
    }
}
