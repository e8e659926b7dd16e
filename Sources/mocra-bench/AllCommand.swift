import ArgumentParser

struct AllCommand: CrawlBenchmark {
    static let configuration = CommandConfiguration(
        commandName: "all",
        abstract: "Run the whole-crawl benchmarks and print one table.",
        discussion: """
            Runs the workloads of site, broad and runs. Broad crawls other than broad and broad-tls run \
            for one round.

            Examples:
              mocra-bench all --against old/mocra
              mocra-bench all --only broad --only runs --seconds 20 --rounds 1 --json
            """)

    enum Name: String, ExpressibleByArgument, CaseIterable {
        case siteMemory = "site-memory"
        case sitePersistent = "site-persistent"
        case broadTLS = "broad-tls"
        case broad
        case broadMixed = "broad-mixed"
        case politeness
        case seeds = "seeds-1m"
        case runs
        case concurrentRuns = "runs-concurrent"
        case manySeeds = "seeds-10m"
        case broadLong = "broad-long"
    }

    /// The web of the workloads broad and broad-tls.
    private static let uniformWeb = BroadWeb(domains: 64, slowPercent: 0, deadPercent: 0, isUniform: true)

    @Option(help: ArgumentHelp("Run only this workload. Repeatable.", valueName: "workload"))
    var only: [Name] = []
    @Flag(help: "Also run seeds-10m and broad-long.")
    var long = false
    @Option(help: "Duration of each broad crawl; politeness takes 5 times as long, and broad-long 20 times.")
    var seconds = 60
    @OptionGroup var site: SiteOptions
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        try CrawlBenchOptions.require("seconds", seconds, in: 2...3_600)
        guard only.isEmpty || !long else { throw ValidationError("--long and --only cannot be combined.") }
    }

    func measure() async throws -> Measurements {
        let all = Name.allCases.filter { long || ($0 != .manySeeds && $0 != .broadLong) }
        return try await options.run((only.isEmpty ? all : only).map(workload))
    }

    private func workload(_ name: Name) throws -> CrawlWorkload {
        var broad = BroadBench(options: options, seconds: seconds)
        switch name {
        case .siteMemory:
            return try SiteBench(site, options).workload(isPersistent: false)
        case .sitePersistent:
            return try SiteBench(site, options).workload(isPersistent: true)
        case .runs:
            return RunsBench(options: options).workload()
        case .concurrentRuns:
            return RunsBench(options: options, holdsRuns: true).workload()
        case .broadTLS:
            broad.web = Self.uniformWeb
            broad.web.usesTLS = true
        case .broadMixed:
            broad.web.usesTLS = true
        case .broad:
            broad.web = Self.uniformWeb
        case .politeness:
            // Long enough for every host to have a turn.
            broad.web.hosts = 10_000
            broad.seeds = 10_000
            broad.seconds = seconds * 5
        case .seeds:
            (broad.web.hosts, broad.seeds) = (1_000_000, 1_000_000)
        case .manySeeds:
            (broad.web.hosts, broad.seeds) = (10_000_000, 10_000_000)
        case .broadLong:
            (broad.web.hosts, broad.seconds) = (5_000_000, seconds * 20)
        }
        var workload = try broad.workload(name.rawValue)
        workload.isSingleRound = name != .broad && name != .broadTLS
        return workload
    }
}
