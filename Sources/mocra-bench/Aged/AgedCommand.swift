import ArgumentParser
internal import MocraEngine

struct AgedCommand: Benchmark {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "aged",
        abstract: "Measure what a page costs as the state of an open crawl grows.",
        discussion: """
            Grows one persistent crawl of eight million generated sites to each size, and fetches ordinary \
            pages there with one loop. Prints CPU, memory and disk use against size. Needs no root and no \
            program other than mocra.

            Examples:
              mocra-bench aged --urls 1M,10M,100M --save aged.json
              mocra-bench report aged.json -o aged.html
              mocra-bench --pages 50000000 --aged aged.json
            """)

    private static let columns: [(title: String, metric: CrawlMetric)] = [
        ("Stored URLs", .storedURLs), ("CPU µs/page", .cpuUsPerPage), ("Growth µs/URL", .cpuUsPerNewURL),
        ("Peak MiB", .peakMiB), ("Disk bytes/URL", .diskBytesPerURL), ("Resume CPU s", .resumeCPUSeconds),
    ]

    @Option(
        help: ArgumentHelp("Sizes of the state, with k, M or G, separated by commas.", valueName: "counts"))
    var urls: String = "1M,10M"
    @Option(help: ArgumentHelp("Ordinary pages to fetch at each size.", valueName: "count"))
    var samplePages: Int = 30_000
    @Option(help: "Number of crawls.")
    var rounds: Int = 1
    @Option(help: ArgumentHelp("Change a setting of the crawler. Repeatable.", valueName: "key=value"))
    var set: [String] = []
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
        _ = try sizes()
        try CrawlBenchOptions.require("sample-pages", samplePages, in: 1...1_000_000_000)
        try CrawlBenchOptions.require("rounds", rounds, in: 1...99)
    }

    func measure() async throws -> Measurements {
        Interruption.install()
        let web = OpenWeb()
        // Only the wildcard address covers all the sites' addresses. The interface keeps other machines out.
        let server = try OriginServer(OriginAddress(host: "0.0.0.0", port: 0), interface: "lo", site: web)
        let resolver = try BroadResolver { OpenWeb.address(ofSite: $0) }
        defer { withExtendedLifetime(resolver) {} }
        let bench = AgedBench(
            program: program, disk: MeasuredDisk(directory), web: web, port: server.port,
            dnsPort: resolver.port, settings: set, samplePages: samplePages)
        let measured = try await bench.run(sizes: sizes(), rounds: rounds)
        if !json {
            let legend =
                "\(rounds > 1 ? "Medians of \(rounds) rounds" : "One round") on \(Hardware.current.summary)."
            let blocks = [Self.table(measured.series), Self.plot(measured.series), [legend] + measured.notes]
            print(blocks.map { $0.joined(separator: "\n") }.joined(separator: "\n\n"))
        }
        return measured
    }

    private func sizes() throws -> [Int] {
        let sizes = try urls.split(separator: ",", omittingEmptySubsequences: false).map { text -> Int in
            // The lower bound also catches a number with commas between its thousands.
            guard let count = ShortCount(text: text.drop { $0 == " " }),
                (1_000...1_000_000_000_000).contains(count.value)
            else {
                throw ValidationError("--urls is '\(urls)'; expected sizes of 1k to 1000G, such as 1M,10M.")
            }
            return count.value
        }
        return sizes.distinct.sorted()
    }

    private static func table(_ series: [Series]) -> [String] {
        let rows = series.map { row -> [String] in
            [row.name] + columns.map { row.median($0.metric).map(Display.number) ?? "" }
        }
        return Display.table([["Grown to at least"] + columns.map(\.title)] + rows)
    }

    private static func plot(_ series: [Series]) -> [String] {
        let costs = series.map { max(1, $0.median(.cpuUsPerPage) ?? 0) }
        // A sample's own pages add URLs, so a small state is far larger than its row's name says.
        let names = series.map { Display.count(Int($0.median(.storedURLs) ?? 0), "URL") }
        let width = names.map(\.count).max() ?? 0
        let bars = zip(names, costs).map { name, cost -> String in
            let bar = String(repeating: "█", count: Int(40 * cost / (costs.max() ?? cost)))
            return "\(TextTable.right(name, width)) \(bar) \(Display.fixed(cost / costs[0], digits: 2)) ×"
        }
        return ["CPU per page, against that of the new crawl:"] + bars
    }
}
