import ArgumentParser

struct BroadCommand: CrawlBenchmark {
    static let configuration = CommandConfiguration(
        commandName: "broad",
        abstract: "Benchmark a polite crawl of many hosts.",
        discussion: """
            Runs mocra crawl with default settings on a synthetic web with DNS, robots.txt, gzip, HTTP/2 \
            (with --tls), skewed host sizes, and slow and dead hosts. Fails if a request is early or a link \
            is dropped. Needs nginx with its Lua module, and root or user namespaces.

            Examples:
              mocra-bench broad --tls --against old/mocra
              mocra-bench broad --hosts 1000000 --seeds 1000000 --rounds 1 --json
              mocra-bench broad --seconds 20 -- --set download_config.pool_size=8000
            """)

    @Option(help: "Number of hosts.")
    var hosts = BroadWeb().hosts
    @Option(help: "Number of registrable domains.")
    var domains = BroadWeb().domains
    @Option(help: "Number of hosts in the seed list.")
    var seeds = 5_000
    @Option(help: "Duration of each crawl.")
    var seconds = 60
    @Option(help: "Response time of a page.")
    var latencyMs = BroadWeb().latencyMs
    @Option(help: ArgumentHelp("Share of hosts that take 3 s per page.", valueName: "percent"))
    var slow = BroadWeb().slowPercent
    @Option(
        help: ArgumentHelp("Share of hosts that do not resolve, connect or respond.", valueName: "percent"))
    var dead = BroadWeb().deadPercent
    @Flag(help: "Use HTTPS. Half of the hosts then offer HTTP/2.")
    var tls = false
    @Flag(help: "Give every host 1000 pages, without gzip or HTTP/2.")
    var uniform = false
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions
    @Argument(parsing: .postTerminator, help: "Further arguments for mocra crawl, after --.")
    var arguments: [String] = []

    func validate() throws {
        try CrawlBenchOptions.require("hosts", hosts, in: 1...16_000_000)
        try CrawlBenchOptions.require("domains", domains, in: 1...65_536)
        try CrawlBenchOptions.require("seeds", seeds, in: 1...16_000_000)
        try CrawlBenchOptions.require("seconds", seconds, in: 2...86_400)
        try CrawlBenchOptions.require("latency-ms", latencyMs, in: 0...10_000)
        try CrawlBenchOptions.require("slow", slow, in: 0...50)
        try CrawlBenchOptions.require("dead", dead, in: 0...50)
    }

    func measure() async throws -> Measurements {
        let web = BroadWeb(
            hosts: hosts, domains: domains, latencyMs: latencyMs, slowPercent: slow, deadPercent: dead,
            usesTLS: tls, isUniform: uniform)
        let bench = BroadBench(
            options: options, web: web, seeds: seeds, seconds: seconds, arguments: arguments)
        return try await options.run([bench.workload(tls ? "broad-tls" : "broad")])
    }
}
