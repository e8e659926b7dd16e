import ArgumentParser

/// The site to crawl and the peers to crawl it with.
struct SiteOptions: ParsableArguments {
    enum Crawler: String, ExpressibleByArgument, CaseIterable {
        case wget2, scrapy
    }

    @Option(help: ArgumentHelp("Static site to serve, with an index.html.", valueName: "directory"))
    var root = "/usr/share/doc/openjdk-17-doc/api"
    @Option(help: ArgumentHelp("Leave this peer out. Repeatable.", valueName: "peer"))
    var without: [Crawler] = []
    @Option(help: ArgumentHelp("The scrapy command (default: from PATH).", valueName: "path"))
    var scrapy: String?
    @Option(help: "Stop Scrapy after this time; 0 lets it finish.")
    var scrapySeconds = 30

    func validate() throws {
        try CrawlBenchOptions.require("scrapy-seconds", scrapySeconds, in: 0...3_600)
    }
}

struct SiteCommand: CrawlBenchmark {
    static let configuration = CommandConfiguration(
        commandName: "site",
        abstract: "Benchmark a crawl of a real site beside wget2 and Scrapy.",
        discussion: """
            Serves the Java API reference from Debian's openjdk-17-doc with nginx, and crawls it with 8 \
            connections and no delay, in memory and with persistent state. Fails if mocra misses a page that \
            a peer fetched. A peer that is not installed is named and left out. Needs root or user namespaces.

            Examples:
              mocra-bench site --against old/mocra
              mocra-bench site --root /usr/share/doc/python3/html --without scrapy --json
            """)

    @OptionGroup var site: SiteOptions
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions

    func measure() async throws -> Measurements {
        let bench = try SiteBench(site, options)
        return try await options.run([
            bench.workload(isPersistent: false), bench.workload(isPersistent: true),
        ])
    }
}
