// `mocra-bench hosts`: measures how accurately politeness delays are kept across thousands of hosts.
import ArgumentParser
internal import Glibc

struct HostsCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "hosts",
        abstract: "Measure politeness accuracy across many hosts.",
        discussion: """
            Starts `mocra demo-site` on one core and crawls it from another: thousands of hosts on loopback \
            addresses, each with a politeness delay. Kernel arrival timestamps show how late each request \
            was and whether any was early. With --slow, a share of the hosts takes seconds per page, and \
            each round compares the other hosts' throughput with and without them.

            Examples:
              mocra-bench hosts
              mocra-bench hosts --slow 0.1 --rounds 9 --json
            """)

    @Option(help: "Names.")
    var hosts = 10_000
    @Option(help: "Number of IP addresses that the hosts share.")
    var addresses = 2_000
    @Option(help: "The delay of each host, in milliseconds.")
    var delay = 5_000
    @Option(help: "Duration of each crawl.")
    var seconds = 20.0
    @Option(help: "The share of hosts that are slow in the second crawl of a round; 0: no second crawl.")
    var slow = 0.0
    @Option(help: "Rounds.")
    var rounds = 1
    @Option(help: "CPU core for the crawl.")
    var core: Int?
    @Option(help: "CPU core for the server.")
    var serverCore = 0
    @Option(help: "The mocra binary that serves the site (default: the one beside this program).")
    var mocra: String?
    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        let ranges: [(name: String, value: Double, range: ClosedRange<Double>)] = [
            ("hosts", Double(hosts), 1...15_000), ("addresses", Double(addresses), 1...4_000),
            ("delay", Double(delay), 1...60_000), ("seconds", seconds, 0.1...3_600), ("slow", slow, 0...0.9),
            ("rounds", Double(rounds), 1...99),
            ("core", Double(core ?? 0), 0...Double(ProcessFacts.coreCount - 1)),
            ("server-core", Double(serverCore), 0...Double(ProcessFacts.coreCount - 1)),
        ]
        for (name, value, range) in ranges where !range.contains(value) {
            throw ValidationError(
                "--\(name) is \(value); expected \(range.lowerBound) to \(range.upperBound).")
        }
    }

    func measure() async throws -> Measurements {
        // The server inherits the limit. It needs a listener per address and a connection per host.
        ProcessFacts.raiseDescriptorLimit()
        try ProcessFacts.pin(to: core ?? min(1, ProcessFacts.coreCount - 1))
        let bench = HostsBench(
            hosts: hosts, addresses: min(addresses, hosts), delayMs: delay, seconds: seconds,
            serverCore: serverCore, program: mocra ?? ProcessFacts.programs + "/mocra")
        var result = HostsResult(load: ProcessFacts.loadAverage, slowShare: slow)
        for _ in 0..<rounds {
            result.plain.append(try await bench.crawl(slowShare: 0))
            if slow > 0 { result.besideSlow.append(try await bench.crawl(slowShare: slow)) }
        }
        print(json ? result.json : result.text)
        return Measurements(series: result.series)
    }
}
