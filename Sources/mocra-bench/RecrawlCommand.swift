import ArgumentParser
internal import FoundationEssentials

struct RecrawlCommand: CrawlBenchmark {
    static let configuration = CommandConfiguration(
        commandName: "recrawl",
        abstract: "Compare a second pass of --changes over an unchanged site with the first.",
        discussion: """
            Serves a static site with nginx, and crawls it twice per round. Fails if a second pass writes an \
            item, receives a page's body, or needs more than half the CPU time of the first.

            Example: mocra-bench recrawl --root /usr/share/doc/python3/html
            """)

    @Option(help: ArgumentHelp("Static site to serve, with an index.html.", valueName: "directory"))
    var root = "/usr/share/doc/openjdk-17-doc/api"
    @OptionGroup var options: CrawlBenchOptions
    @OptionGroup var saving: SaveOptions

    private struct Summary: Decodable {
        var pages: Int
        var items: Int
        var statusClasses: [String: Int]
    }

    func validate() throws {
        guard FileManager.default.fileExists(atPath: root + "/index.html"), !root.contains("\"") else {
            throw ValidationError("\(root) has no index.html; set --root to a static site.")
        }
        guard options.against == nil, !options.json else {
            throw ValidationError("This benchmark has neither --against nor --json.")
        }
    }

    func measure() throws -> Measurements {
        let site = CrawlBenchOptions.absolute(root)
        let nginx = try NginxProcess(core: options.serverCore, files: []) { port in
            """
            server { listen 127.0.1.1:\(port); access_log off; root "\(site)"; }
            """
        }
        defer { nginx.stop() }
        var ratios: [Double] = []
        var passes: [(first: Double, second: Double)] = []
        for _ in 0..<options.rounds {
            let folder = try TemporaryFolder.make()
            defer { TemporaryFolder.remove(folder) }
            let (first, second) = (try pass(nginx.port, in: folder), try pass(nginx.port, in: folder))
            print(
                "\(first.summary.pages) pages: \(Self.rounded(first.cpuSeconds)) s of CPU, then"
                    + " \(Self.rounded(second.cpuSeconds)) s")
            let bodies = second.summary.statusClasses["2xx"] ?? 0
            guard second.summary.items == 0, bodies == 0, second.summary.pages == first.summary.pages else {
                throw BenchFailure(
                    "the second pass had \(second.summary.pages) pages, \(bodies) bodies and"
                        + " \(second.summary.items) items")
            }
            ratios.append(second.cpuSeconds / first.cpuSeconds)
            passes.append((first.cpuSeconds, second.cpuSeconds))
        }
        let median = ratios.sorted()[ratios.count / 2]
        print("second pass: \(Self.rounded(median)) times the CPU of the first, without items or bodies")
        let measures = [
            Measure("first_cpu_seconds", "CPU of the first pass", "s", .lower, passes.map(\.first)),
            Measure("second_cpu_seconds", "CPU of the second pass", "s", .lower, passes.map(\.second)),
        ]
        return Measurements(
            series: [Series("recrawl", measures)],
            failures: median <= 0.5 ? [] : ["the second pass needs more than half the CPU time"])
    }

    private func pass(_ port: UInt16, in folder: String) throws -> (summary: Summary, cpuSeconds: Double) {
        let flags =
            "--changes --allow-private --delay 0 --concurrency 8 --robots ignore --quiet --json -o out.jsonl"
        let command = [
            CrawlBenchOptions.absolute(options.program), "crawl", "http://127.0.1.1:\(port)/index.html",
        ]
        let process = try MeasuredProcess(
            command + flags.split(separator: " ").map(String.init), in: folder, cores: options.crawlerCore,
            memoryLimitMiB: options.memoryLimit)
        let exit = try process.wait(seconds: 1_800)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        guard let line = process.output.split(separator: "\n").first(where: { $0.hasPrefix("{") }),
            let summary = try? decoder.decode(Summary.self, from: Data(line.utf8)), summary.pages > 0
        else { throw process.failure("the crawl ended with exit code \(exit.code)") }
        return (summary, exit.cpuSeconds)
    }

    private static func rounded(_ value: Double) -> Double { (value * 100).rounded() / 100 }
}
