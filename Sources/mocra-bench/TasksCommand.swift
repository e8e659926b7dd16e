import ArgumentParser

struct TasksCommand: CrawlBenchmark {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "tasks",
        abstract: "Benchmark a task stream on a node.",
        discussion: """
            Starts a persistent node on all cores and sends it one-page tasks for 100 hosts, first to a \
            stream and then as one run each. With --against, that build executes the runs. Fails unless \
            every task is fetched once and, in the stream, gets one result. Needs nginx, and root or user \
            namespaces.

            Examples:
              mocra-bench tasks --against old/mocra --nats
              mocra-bench tasks --tasks 5000000 --runs 0 --retention 10 --rounds 1
            """)

    @Option(help: "Number of tasks for the stream.")
    var tasks: Int = 100_000
    @Option(help: "Number of tasks to execute as runs; 0 skips them.")
    var runs: Int = 2_000
    @Option(help: "Tasks in one request.")
    var batch: Int = 100
    @Option(help: "Seconds for which the node keeps results.")
    var retention: Int = 86_400
    @Flag(help: "Also measure the same tasks through NATS.")
    var nats: Bool = false
    @Flag(help: "Also measure the stream with one task in 100 for a host that never finishes a response.")
    var slowHost: Bool = false
    @Option(
        help: "Also measure three nodes with this many cluster shards beside a standalone node, on one core.")
    var shards: Int?
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        try CrawlBenchOptions.require("tasks", tasks, in: 1...100_000_000)
        try CrawlBenchOptions.require("runs", runs, in: 0...100_000)
        try CrawlBenchOptions.require("shards", shards ?? 3, in: 3...256)
        try CrawlBenchOptions.require("batch", batch, in: 1...10_000)
        try CrawlBenchOptions.require("retention", retention, in: 1...31_536_000)
    }

    func measure() async throws -> Measurements {
        let stream = TasksBench(options: options, count: tasks, batch: batch, retentionSeconds: retention)
        var workloads = (nats ? [false, true] : [false]).map { usesBroker in
            var bench = stream
            bench.usesBroker = usesBroker
            var clients = [bench.client("stream", options.program)]
            (bench.count, bench.batch) = (runs, nil)
            if runs > 0 { clients.append(bench.client("runs", options.against ?? options.program)) }
            return CrawlWorkload(name: usesBroker ? "tasks-nats" : "tasks", clients: clients)
        }
        if slowHost {
            var slow = stream
            slow.hasSlowHost = true
            let clients = [
                slow.client("slow host", options.program), stream.client("stream", options.program),
            ]
            workloads.append(CrawlWorkload(name: "tasks-slow-host", clients: clients))
        }
        if let shards {
            let clients = [("three nodes", shards), ("standalone", 0)].map { name, count in
                var bench = stream
                bench.shards = count
                return bench.client(name, options.program)
            }
            workloads.append(CrawlWorkload(name: "tasks-sharded", clients: clients))
        }
        return try await options.run(workloads)
    }
}
