// `mocra-bench frontier`: benchmarks insertion and deduplication in the persistent frontier.
import ArgumentParser
internal import Glibc

struct FrontierCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "frontier",
        abstract: "Benchmark the persistent frontier and deduplication.",
        discussion: """
            Runs on one core. Adds new URLs durably, as if from 64 concurrent pages of 100 links, for \
            --seconds and then until --urls is reached. A second process reopens the store and deduplicates \
            URLs that are on disk and URLs seen recently. Times include URL parsing. Prints URLs/s, \
            resident memory and start-up time.

            Example: mocra-bench frontier --urls 1000000 --seconds 10 --json
            """)

    @Option(help: "Minimum number of URLs to add.")
    var urls = 10_000_000
    @Option(help: "How long the rate of new URLs is measured.")
    var seconds = 60.0
    @Option(help: "CPU core to run on.")
    var core: Int?
    @Option(help: "Directory for the store (default: TMPDIR).")
    var directory: String?
    @Option(help: ArgumentHelp("A store that was filled.", visibility: .private))
    var filled: String?
    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        guard (1_000...1_000_000_000).contains(urls) else {
            throw ValidationError("--urls is \(urls); expected 1000 to 1000000000.")
        }
        guard seconds > 0, seconds <= 3_600 else {
            throw ValidationError("--seconds is \(seconds); expected a number above 0, up to 3600.")
        }
        guard (0..<ProcessFacts.coreCount).contains(core ?? 0) else {
            throw ValidationError(
                "--core is \(core ?? 0); this machine has cores 0 to \(ProcessFacts.coreCount - 1).")
        }
    }

    func measure() async throws -> Measurements {
        try ProcessFacts.pin(to: core ?? min(1, ProcessFacts.coreCount - 1))
        if let filled {
            print(try await FrontierBench(path: filled, urls: urls, seconds: seconds).start().line)
            return Measurements(series: [])
        }
        let folder = try TemporaryFolder.make(in: directory)
        defer { TemporaryFolder.remove(folder) }
        let result = try await FrontierBench(path: folder + "/store", urls: urls, seconds: seconds).run()
        print(json ? result.json : result.text)
        return Measurements(series: result.series)
    }
}
