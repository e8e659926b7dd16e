import ArgumentParser
internal import MocraEngine
internal import MocraFastPath

struct CapacityCommand: Benchmark {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "capacity",
        abstract: "Measure what this machine can crawl, in under three minutes.",
        discussion: """
            Runs persistent crawls of a built-in origin that write titles, WARC, Markdown, and both, and \
            refreshes unchanged pages, with one core for each loop. Prints committed pages/s, CPU, memory, \
            bandwidth and disk use, names the limit, and estimates a job. Needs no root and no program \
            other than mocra.

            Examples:
              mocra-bench
              mocra-bench --pages 50000000 --page-kib 300 --save machine.json
              mocra-bench --only markdown --loops 4 --loops 8 --seconds 20
              mocra-bench --origin origin.example.org:8080
            """)

    /// The total time of a default run's warm-ups and windows, without starts and first passes.
    private static let budgetSeconds: Double = 125

    @Option(help: ArgumentHelp("Estimate a job of this many pages.", valueName: "count"))
    var pages: Int = 10_000_000
    @Option(help: ArgumentHelp("Base the estimate on this result of `mocra-bench aged`.", valueName: "file"))
    var aged: String?
    @Option(help: ArgumentHelp("Size of a page before compression (default: 100).", valueName: "KiB"))
    var pageKib: Int?
    @Option(
        help: ArgumentHelp("Serve the pages of this WARC file instead of generated ones.", valueName: "file"))
    var warc: String?
    @Option(help: ArgumentHelp("Run only this workload. Repeatable.", valueName: "workload"))
    var only: [CapacityTurn.Workload] = []
    @Option(
        help: ArgumentHelp(
            "Number of loops and cores. Repeatable (default: one, half of the cores, and all).",
            valueName: "count"))
    var loops: [Int] = []
    @Option(help: "Length of each window, after its warm-up (default: 3 to 10).")
    var seconds: Double?
    @Option(help: "Number of interleaved rounds.")
    var rounds: Int = 3
    @Option(help: ArgumentHelp("Crawl the `mocra-bench origin` at this address.", valueName: "host:port"))
    var origin: OriginAddress?
    @Option(help: "Directory on the disk to measure (default: TMPDIR or /var/tmp).")
    var directory: String?
    @Option(help: ArgumentHelp("The mocra to measure (default: beside mocra-bench).", valueName: "path"))
    var mocra: String?
    @Flag(help: "Print one JSON object, in the format of --save.")
    var json: Bool = false
    @OptionGroup var saving: SaveOptions

    var measuredProgram: String? { program }
    var printsResult: Bool { json }

    private var program: String { CrawlBenchOptions.absolute(mocra ?? ProcessFacts.programs + "/mocra") }
    private var plannedRows: [CapacityRow] {
        let cores: Int = ProcessorCount.available
        let counts: [Int] = (loops.isEmpty ? [1, max(1, cores / 2), cores] : loops).distinct.sorted()
        let isDefault: Bool = only.isEmpty && loops.isEmpty
        return (only.isEmpty ? CapacityTurn.Workload.allCases : only.distinct).flatMap { workload in
            (isDefault && !workload.showsScaling ? [cores] : counts).map {
                CapacityRow(workload: workload, loops: $0)
            }
        }
    }

    func validate() throws {
        try CrawlBenchOptions.require("pages", pages, in: 1...1_000_000_000_000)
        try CrawlBenchOptions.require("rounds", rounds, in: 1...99)
        if let pageKib { try CrawlBenchOptions.require("page-kib", pageKib, in: OriginCommand.pageKiBRange) }
        for count in loops { try CrawlBenchOptions.require("loops", count, in: 1...ProcessorCount.available) }
        if let seconds, !(0.1...3_600).contains(seconds) {
            throw ValidationError("--seconds is \(seconds); expected 0.1 to 3600.")
        }
        guard warc == nil || (origin == nil && pageKib == nil) else {
            throw ValidationError("--warc cannot be combined with --page-kib or --origin.")
        }
        guard origin == nil || pageKib == nil else {
            throw ValidationError("--origin serves its own pages: pass --page-kib to mocra-bench origin.")
        }
    }

    func measure() async throws -> Measurements {
        let growth = try aged.map(StateGrowth.init(path:))
        Interruption.install()
        let server =
            try origin == nil
            ? OriginServer(
                OriginAddress(host: "127.0.0.1", port: 0),
                site: CapacitySite(
                    OriginContent(warc: warc, pageKiB: pageKib ?? OriginCommand.defaultPageKiB)))
            : nil
        let address = origin ?? OriginAddress(host: "127.0.0.1", port: server?.port ?? 0)
        let resolved = try address.resolve()
        let resolver = try BroadResolver { _ in resolved }
        defer { withExtendedLifetime(resolver) {} }
        return try await NodeAPI.with(connections: 1, timeoutMs: 30_000) { api in
            let origin = CapacityOrigin(
                fetcher: api.fetcher, address: resolved, port: address.port, isLocal: server != nil)
            return try await measure(origin, dnsPort: resolver.port, growth: growth)
        }
    }

    private func measure(_ origin: CapacityOrigin, dnsPort: UInt16, growth: StateGrowth?) async throws
        -> Measurements
    {
        let status = try await origin.status()
        let turns = plannedRows.count * rounds
        let window = seconds ?? min(10, max(3, (Self.budgetSeconds / Double(turns) * 0.8).rounded(.down)))
        let bench = CapacityBench(
            program: program, disk: MeasuredDisk(directory), origin: origin,
            dnsPort: dnsPort, warmupSeconds: window / 4, seconds: window)
        let machine = Hardware.current.summary
        Display.status(
            "\(machine): \(Display.count(turns, "crawl")) of \(Display.number(window)) s, with warm-ups"
        )
        let report = CapacityReport(
            rows: try await bench.run(plannedRows, rounds: rounds), origin: status,
            isOriginLocal: origin.isLocal, jobPages: pages, growth: growth)
        let remarks = [report.assumptions] + report.stateAssumptions + bench.disk.remarks
        if !json {
            let legend = "\(rounds > 1 ? "Medians of \(rounds) rounds" : "One round") on \(machine)."
            let blocks = [report.table, [legend] + report.limits, report.estimates, remarks]
            print(blocks.map { $0.joined(separator: "\n") }.joined(separator: "\n\n"))
        }
        return Measurements(
            series: report.rows.map(\.series), notes: report.limits + report.estimates + remarks,
            wasCrowded: report.rows.contains(where: \.isDisturbed), pagesVersion: status.pagesVersion
        )
    }
}

extension CapacityTurn.Workload: ExpressibleByArgument {}
