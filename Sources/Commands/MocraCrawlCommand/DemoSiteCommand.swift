// `mocra demo-site`: the synthetic web on loopback until a signal ends it.
package import ArgumentParser
internal import FoundationEssentials
internal import Glibc
public import MocraDemoSite

package struct DemoSiteCommand: AsyncParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "demo-site",
        abstract: "Serve synthetic websites on loopback for testing.",
        discussion: """
            The hosts are 127.0.0.1, 127.0.0.2, … on one port; one host also serves a second site on the \
            next port. The first line of standard output is the seed URL. On that host, /_truth.json \
            describes what a correct crawl reaches and /_log.json reports the requests received.

            With --names, virtual hosts (site1.test, site2.test, …) share the addresses. --hosts-file \
            writes the mapping in the format of /etc/hosts, which a crawl uses to resolve names.

            Example: mocra demo-site --port 8080 --hosts 4 --pages 1000
            Example: mocra demo-site --names 10000 --hosts 2000 --pages 100000 --hosts-file hosts --log \
            requests
            """)

    @Option(parsing: .unconditional, help: "Port for all hosts; 0 picks a free port.")
    var port = 0
    @Option(parsing: .unconditional, help: "Number of hosts, starting at 127.0.0.1.")
    var hosts = 8
    @Option(parsing: .unconditional, help: "Number of virtual hosts; 0 serves one site per address.")
    var names = 0
    @Option(help: "With --names, write the name-to-address mapping to this file.")
    var hostsFile: String?
    @Option(parsing: .unconditional, help: "Make the first N sites take two seconds per page.")
    var slowSites = 0
    @Option(help: "Log requests to this file as JSON Lines.")
    var log: String?
    @Option(parsing: .unconditional, help: "Total number of HTML pages across all hosts.")
    var pages = 400
    @Option(help: "Random seed for page sizes, text and links. The same seed gives the same sites.")
    var seed: UInt64 = 1
    @Option(
        help: ArgumentHelp(
            "Content to serve: plain (simple links), mixed (also redirects, errors and slow pages),"
                + " traps (mixed plus infinite URL spaces) or hostile (malformed responses)."))
    var scenario = Scenario.mixed

    package init() {}

    package func run() async throws {
        let ended = AsyncStream.makeStream(of: Void.self)
        let signals = Signals { _ in ended.continuation.finish() }
        defer { withExtendedLifetime(signals) {} }
        let site: DemoSite
        do throws(DemoSiteError) {
            site = try await DemoSite.start(
                DemoSiteConfiguration(
                    port: port, hosts: hosts, pages: pages, seed: seed, scenario: scenario, logPath: log,
                    names: names, slowSites: slowSites))
        } catch {
            var code = ExitError.failed
            if case .invalidConfiguration = error { code = ExitError.wrongUse }
            throw ExitError(code, error.description)
        }
        if let hostsFile {
            guard FileManager.default.createFile(atPath: hostsFile, contents: Data(site.hostsFile.utf8))
            else {
                await site.shutdown()
                throw ExitError(
                    ExitError.failed, "\(hostsFile) cannot be written; choose another path for --hosts-file")
            }
        }
        // Unbuffered, because the parent process waits for this line.
        try StandardOutput.write(Array("\(site.startURL)\n".utf8))
        Terminal.printError("\(site.hosts.count) hosts on port \(site.port); press Ctrl-C to stop")
        for await _ in ended.stream {}
        await site.shutdown()
    }
}

extension Scenario: ExpressibleByArgument {}
