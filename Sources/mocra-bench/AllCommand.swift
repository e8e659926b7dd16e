import ArgumentParser

struct AllCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "all",
        abstract: "Run the whole-crawl benchmarks and print one table.",
        discussion: """
            Runs the workloads of site, broad and runs, and lists the project's targets beside the figures. \
            A target with × is a ratio against wget2 for the site, and otherwise against version 0.1.0. \
            The workloads seeds-10m and broad-long run only when --only names them.

            Examples:
              mocra-bench all --against old/mocra
              mocra-bench all --only broad --only runs --seconds 20 --rounds 1 --json
            """)

    enum Name: String, ExpressibleByArgument, CaseIterable {
        case siteMemory = "site-memory"
        case sitePersistent = "site-persistent"
        case broadTLS = "broad-tls"
        case broad
        case politeness
        case seeds = "seeds-1m"
        case runs
        case concurrentRuns = "runs-concurrent"
        case manySeeds = "seeds-10m"
        case broadLong = "broad-long"
    }

    @Option(help: ArgumentHelp("Run only this workload. Repeatable.", valueName: "workload"))
    var only: [Name] = []
    @Option(help: "Duration of each broad crawl; broad-long takes 20 times as long.")
    var seconds = 60
    @OptionGroup var site: SiteOptions
    @OptionGroup var options: CrawlBenchOptions

    func validate() throws {
        try CrawlBenchOptions.require("seconds", seconds, in: 2...3_600)
    }

    func run() async throws {
        let names = only.isEmpty ? Name.allCases.filter { $0 != .manySeeds && $0 != .broadLong } : only
        try await options.run(names.map(workload))
    }

    private func workload(_ name: Name) throws -> CrawlWorkload {
        let memory = "≤ 768"
        var broad = BroadBench(options: options, seconds: seconds)
        var targets: [CrawlMetric: String] = [
            .pagesPerSecond: "≥ 4 ×", .cpuUsPerPage: "≤ 0.2 ×", .connectionsPerPage: "≤ 0.15",
        ]
        switch name {
        case .siteMemory:
            return try SiteBench(site, options).workload(
                isPersistent: false, targets: [.cpuUsPerPage: "≤ 0.6 ×"])
        case .sitePersistent:
            return try SiteBench(site, options).workload(
                isPersistent: true, targets: [.cpuUsPerPage: "≤ 0.9 ×"])
        case .runs:
            return RunsBench(options: options).workload(targets: [
                .runsPerSecond: "≥ 25 ×", .diskKiBPerRun: "≤ 20",
            ])
        case .concurrentRuns:
            return RunsBench(options: options, holdsRuns: true).workload(targets: [.peakMiB: memory])
        case .broadTLS:
            broad.web.usesTLS = true
        case .broad:
            targets[.peakMiB] = memory
            targets[.storeThreadShare] = "≤ 0.1"
        case .politeness:
            (broad.web.hosts, broad.seeds) = (10_000, 10_000)
            targets = [.earlyRequests: "0", .longestWaitSeconds: "no host starves"]
        case .seeds, .manySeeds:
            broad.seeds = name == .seeds ? 1_000_000 : 10_000_000
            broad.web.hosts = broad.seeds
            targets = [.firstFetchSeconds: "≤ 2", .peakMiB: memory]
        case .broadLong:
            (broad.web.hosts, broad.seconds) = (5_000_000, seconds * 20)
            targets = [.peakMiB: memory, .lastMinuteRatio: "≥ 0.8"]
        }
        return try broad.workload(name.rawValue, targets: targets)
    }
}
