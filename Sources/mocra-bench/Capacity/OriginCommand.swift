import ArgumentParser
internal import Glibc

struct OriginCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "origin",
        abstract: "Serve the capacity benchmark's pages to another machine.",
        discussion: """
            Prints its URL and serves generated pages over plain HTTP until you press Ctrl-C. Run it on a \
            second machine, so that the crawler has all its own cores and uses its real network.

            Examples:
              mocra-bench origin --listen 0.0.0.0:8080
              mocra-bench --origin origin.example.org:8080
            """)

    static let defaultPageKiB: Int = 100
    static let pageKiBRange: ClosedRange<Int> = 16...2_048

    @Option(help: ArgumentHelp("IPv4 address and port; port 0 picks a free one.", valueName: "host:port"))
    var listen: OriginAddress = OriginAddress(host: "127.0.0.1", port: 8_080)
    @Option(help: ArgumentHelp("Size of a page before compression.", valueName: "KiB"))
    var pageKib: Int = defaultPageKiB
    @Option(
        help: ArgumentHelp("Serve the pages of this WARC file instead of generated ones.", valueName: "file"))
    var warc: String?

    func validate() throws { try CrawlBenchOptions.require("page-kib", pageKib, in: Self.pageKiBRange) }

    func run() async throws {
        let server = try OriginServer(listen, site: CapacitySite(OriginContent(warc: warc, pageKiB: pageKib)))
        print("http://\(listen.host):\(server.port)/")
        fflush(nil)
        while true { try await Task.sleep(for: .seconds(3_600)) }
    }
}
