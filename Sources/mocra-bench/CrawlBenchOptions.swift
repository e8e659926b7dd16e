import ArgumentParser
internal import FoundationEssentials

/// The options that the whole-crawl benchmarks share, and the steps that they all take.
struct CrawlBenchOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The mocra to measure (default: beside mocra-bench).", valueName: "path"))
    var mocra: String?
    @Option(help: ArgumentHelp("Another mocra build to compare with.", valueName: "path"))
    var against: String?
    @Option(help: "Number of interleaved rounds.")
    var rounds = 3
    @Option(help: "CPU core for the crawler (default: 1, or 0 on a single core).")
    var core: Int?
    @Option(help: "CPU core for the servers.")
    var serverCore = 0
    @Option(help: ArgumentHelp("Kill a crawler that uses more memory than this.", valueName: "MiB"))
    var memoryLimit = 4096
    @Flag(help: "Print one JSON object.")
    var json = false

    var crawlerCore: String { "\(core ?? min(1, ProcessFacts.coreCount - 1))" }

    func validate() throws {
        try Self.require("rounds", rounds, in: 1...99)
        try Self.require("core", core ?? 0, in: 0...ProcessFacts.coreCount - 1)
        try Self.require("server-core", serverCore, in: 0...ProcessFacts.coreCount - 1)
        try Self.require("memory-limit", memoryLimit, in: 1...1 << 24)
        for (name, path) in [("mocra", program), ("against", against ?? program)]
        where !FileManager.default.isExecutableFile(atPath: path) {
            throw ValidationError("\(path) is not an executable file; set --\(name) to a mocra binary.")
        }
    }

    static func require(_ name: String, _ value: Int, in range: ClosedRange<Int>) throws {
        guard range.contains(value) else {
            throw ValidationError(
                "--\(name) is \(value); expected \(range.lowerBound) to \(range.upperBound).")
        }
    }

    /// Children run in their own directories, so they need absolute paths.
    static func absolute(_ path: String) -> String {
        path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path
    }

    /// One client for each build; `measure` gets the path of the binary.
    func builds(_ measure: @escaping (String) async throws -> CrawlSample) -> [CrawlWorkload.Client] {
        [("mocra", program), ("against", against)].compactMap { (name: String, path: String?) in
            path.map { path in
                CrawlWorkload.Client(name: name, isPeer: name == "against") {
                    try await measure(Self.absolute(path))
                }
            }
        }
    }

    /// Measures the workloads and prints their table.
    func run(_ workloads: [CrawlWorkload]) async throws -> Measurements {
        try PrivateNetwork.enter()
        try ProcessFacts.pin(to: serverCore)
        var report = CrawlReport(rounds: rounds, load: ProcessFacts.loadAverage)
        for workload in workloads { report.results.append(await workload.measure(rounds: rounds)) }
        print(json ? try report.json() : report.text)
        return Measurements(
            series: report.results.flatMap(\.series), notes: workloads.flatMap(\.notes).distinct,
            failures: report.results.flatMap(\.failures))
    }

    var program: String { mocra ?? ProcessFacts.programs + "/mocra" }
}

/// A benchmark that starts a mocra binary.
protocol CrawlBenchmark: Benchmark {
    var options: CrawlBenchOptions { get }
}

extension CrawlBenchmark {
    var measuredProgram: String? { CrawlBenchOptions.absolute(options.program) }
}
