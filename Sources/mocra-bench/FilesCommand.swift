import ArgumentParser

struct FilesCommand: Benchmark {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "files",
        abstract: "Download a list of files into tar shards, a WARC file and a directory.",
        discussion: """
            Runs persistent crawls of a list of distinct, incompressible images on 100 hosts, without a \
            delay. Prints files/s, CPU and memory, including the start of the process. Needs no root and no \
            program other than mocra.

            Examples:
              mocra-bench files --save files.json
              mocra-bench files --only tar --files 100000 --file-kib 200
            """)

    @Option(help: ArgumentHelp("Number of files in the list.", valueName: "count"))
    var files: Int = 10_000
    @Option(help: ArgumentHelp("Size of a file.", valueName: "KiB"))
    var fileKib: Int = 30
    @Option(help: ArgumentHelp("Write only this output. Repeatable.", valueName: "output"))
    var only: [FilesBench.Output] = []
    @Option(help: "Number of interleaved rounds.")
    var rounds: Int = 3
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

    func validate() throws {
        try CrawlBenchOptions.require("files", files, in: 1...1_000_000)
        // A WARC record cuts a larger body by default.
        try CrawlBenchOptions.require("file-kib", fileKib, in: 1...8_192)
        try CrawlBenchOptions.require("rounds", rounds, in: 1...99)
    }

    func measure() async throws -> Measurements {
        Interruption.install()
        let server = try OriginServer(
            OriginAddress(host: "127.0.0.1", port: 0), site: ImageSite(bytes: fileKib << 10))
        let resolver = try BroadResolver { _ in 0x7F00_0001 }
        defer { withExtendedLifetime(resolver) {} }
        let bench = FilesBench(
            program: program, disk: MeasuredDisk(directory), files: files, port: server.port,
            dnsPort: resolver.port)
        let series: [Series] = try await bench.run(
            only.isEmpty ? FilesBench.Output.allCases : only.distinct, rounds: rounds)
        if !json {
            let rows: [[String]] = series.map { [$0.name] + $0.measures.map { Display.spread($0.figures) } }
            let legend: String =
                "\(rounds > 1 ? "Medians of \(rounds) rounds" : "One round") on \(Hardware.current.summary)."
            let table: [String] = Display.table([["Output"] + series[0].measures.map(\.heading)] + rows)
            print((table + ["", legend] + bench.disk.remarks).joined(separator: "\n"))
        }
        return Measurements(series: series, notes: bench.disk.remarks)
    }
}

extension FilesBench.Output: ExpressibleByArgument {}
