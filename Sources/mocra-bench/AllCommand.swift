import ArgumentParser

struct AllCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "all",
        abstract: "Run the whole-crawl benchmarks and print one table.",
        discussion: """
            Runs the workloads of site, broad and runs, and lists the project's targets beside the figures. \
            A target with × is a ratio against wget2 for the site, and otherwise against version 0.1.0. \
            Broad crawls whose targets are not ratios run for one round.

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

    /// The web for which the targets of the broad crawl are stated.
    private static let uniformWeb = BroadWeb(domains: 64, slowPercent: 0, deadPercent: 0, isUniform: true)

    @Option(help: ArgumentHelp("Run only this workload. Repeatable.", valueName: "workload"))
    var only: [Name] = []
    @Flag(help: "Also run seeds-10m and broad-long.")
    var long = false
    @Option(help: "Duration of each broad crawl; politeness takes 5 times as long, and broad-long 20 times.")
    var seconds = 60
    @OptionGroup var site: SiteOptions
    @OptionGroup var options: CrawlBenchOptions

    func validate() throws {
        try CrawlBenchOptions.require("seconds", seconds, in: 2...3_600)
        guard only.isEmpty || !long else { throw ValidationError("--long and --only cannot be combined.") }
    }

    func run() async throws {
        let all = Name.allCases.filter { long || ($0 != .manySeeds && $0 != .broadLong) }
        try await options.run((only.isEmpty ? all : only).map(workload))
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
            broad.web = Self.uniformWeb
            broad.web.usesTLS = true
        case .broadMixed:
            broad.web.usesTLS = true
            targets = [:]
        case .broad:
            broad.web = Self.uniformWeb
            targets[.peakMiB] = memory
            targets[.storeThreadShare] = "≤ 0.1"
        case .politeness:
            // Long enough for every host to have a turn.
            (broad.web.hosts, broad.seeds, broad.seconds) = (10_000, 10_000, seconds * 5)
            targets = [.earlyRequests: "0", .unvisitedSeeds: "0"]
        case .seeds:
            (broad.web.hosts, broad.seeds) = (1_000_000, 1_000_000)
            targets = [.firstFetchSeconds: "≤ 2", .peakMiB: memory]
        case .manySeeds:
            (broad.web.hosts, broad.seeds) = (10_000_000, 10_000_000)
            targets = [.peakMiB: memory]
        case .broadLong:
            (broad.web.hosts, broad.seconds) = (5_000_000, seconds * 20)
            targets = [.peakMiB: memory, .lastMinuteRatio: "≥ 0.8"]
        }
        var workload = try broad.workload(name.rawValue, targets: targets)
        workload.isSingleRound = name != .broad && name != .broadTLS
        return workload
    }
}
