import ArgumentParser

struct WebCommand: CrawlBenchmark {
    enum Workload: String, CaseIterable, ExpressibleByArgument {
        case homepages, broad
    }

    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "web",
        abstract: "Benchmark crawls of a realistic web: large pages, new TLS hosts and redirects.",
        discussion: """
            Runs mocra crawl with default settings, first for the home page of each domain and then \
            following links. Every domain has its own certificate, robots.txt and response time. Fails if a \
            request is early or a live domain's home page is missing. Needs nginx with its Lua module, and \
            root or user namespaces.

            Examples:
              mocra-bench web --against old/mocra
              mocra-bench web --only homepages --seeds 20000 --rounds 1 -- --list
            """)

    @Option(help: "Run only this workload.")
    var only: Workload?
    @Option(help: "Number of domains in the seed list.")
    var seeds: Int = 3_000
    @Option(help: "Number of domains that links can lead to.")
    var domains: Int = 10_000
    @Option(help: "Duration of the broad crawl.")
    var seconds: Int = 60
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions
    @Argument(parsing: .postTerminator, help: "Further arguments for mocra crawl, after --.")
    var arguments: [String] = []

    func validate() throws {
        try CrawlBenchOptions.require("seeds", seeds, in: 1...9_999_999)
        try CrawlBenchOptions.require("domains", domains, in: 1...9_999_999)
        try CrawlBenchOptions.require("seconds", seconds, in: 2...86_400)
    }

    func measure() async throws -> Measurements {
        try BroadOrigin.requireLua()
        let web = BroadWeb(realisticDomains: max(seeds, domains))
        return try await options.run(
            (only.map { [$0] } ?? Workload.allCases).map {
                WebBench(
                    options: options, web: web, seeds: seeds, seconds: $0 == .broad ? seconds : nil,
                    arguments: arguments
                ).workload
            })
    }
}
