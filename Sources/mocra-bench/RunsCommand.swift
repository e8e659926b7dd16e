import ArgumentParser

struct RunsCommand: CrawlBenchmark {
    static let configuration = CommandConfiguration(
        commandName: "runs",
        abstract: "Benchmark one-page runs on a node.",
        discussion: """
            Starts a persistent node on all cores and dispatches one-page runs for distinct hosts through \
            its API. Fails unless every run fetches its page once and writes one item. A second node holds \
            many runs open at once, to measure their memory. Needs nginx, and root or user namespaces.

            Examples:
              mocra-bench runs --against old/mocra
              mocra-bench runs --runs 200 --concurrent 0 --rounds 1 --json
            """)

    @Option(help: "Number of runs to complete.")
    var runs = 1_000
    @Option(help: "Number of API callers, and of runs that the node executes at once.")
    var callers = 64
    @Option(help: "Number of runs to hold open for the memory figure; 0 skips it.")
    var concurrent = 10_000
    @Flag(help: "Also measure the same tasks through NATS, and 50 runs of 20 pages on 32 cluster shards.")
    var nats = false
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        try CrawlBenchOptions.require("runs", runs, in: 1...10_000)
        try CrawlBenchOptions.require("callers", callers, in: 1...1_000)
        try CrawlBenchOptions.require("concurrent", concurrent, in: 0...15_000)
    }

    func measure() async throws -> Measurements {
        var workloads = [RunsBench(options: options, runs: runs, callers: callers).workload()]
        if concurrent > 0 {
            workloads.append(
                RunsBench(options: options, runs: concurrent, callers: callers, holdsRuns: true).workload())
        }
        if nats {
            workloads.append(
                RunsBench(options: options, runs: runs, callers: callers, usesBroker: true).workload())
            workloads.append(ShardedRunsBench(options: options).workload)
        }
        return try await options.run(workloads)
    }
}
