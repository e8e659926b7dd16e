// `mocra-bench engine`: benchmarks a whole crawl on one core, from fetching to the output file.
import ArgumentParser
internal import Glibc

struct EngineCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "engine",
        abstract: "Benchmark a whole crawl of a generated site.",
        discussion: """
            Starts nginx on one core and crawls it from another with one I/O loop. Each page is fetched, \
            parsed for its title and links, deduplicated and written as a JSON line. Prints CPU time per \
            page (all threads), pages/s and resident memory. The 1 KiB site has one new link per page and \
            is crawled completely. The 32 KiB site is endless, with 100 links per page of which 10 are new.

            Examples:
              mocra-bench engine
              mocra-bench engine --backend rocksdb --size 32k --seconds 20 --json
            """)

    enum Backend: String, ExpressibleByArgument, CaseIterable {
        case memory, rocksdb
    }

    enum Sync: String, ExpressibleByArgument, CaseIterable {
        case fsync, async
    }

    private static let pagesOfSmall = 400_000

    @Option(help: "Where the frontier is stored.")
    var backend = Backend.memory
    @Option(help: "Page size: 1k or 32k.")
    var size = EngineWeb.PageSize.small
    @Option(help: "With 32k: give each page this many links, all of them new.")
    var newLinks: Int?
    @Option(help: "Approximate page count (default: 400000 for 1k; limited by --seconds for 32k).")
    var pages: Int?
    @Option(help: "Stop starting fetches after this time (default: none; 10 for 32k without --pages).")
    var seconds: Double?
    @Option(help: "With rocksdb: whether a commit waits for fsync.")
    var sync = Sync.fsync
    @Option(help: "CPU core for the crawl.")
    var core: Int?
    @Option(help: "CPU core for the server.")
    var serverCore = 0
    @Option(help: "Directory for temporary files (default: TMPDIR).")
    var directory: String?
    @Option(help: "Crawl the site that another process serves on this port with --serve.")
    var port: UInt16?
    @Flag(help: "Only serve: print the address as JSON and run until standard input closes.")
    var serve = false
    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        guard !serve || saving.save == nil else {
            throw ValidationError("--serve measures nothing to --save.")
        }
        if let pages, !(1...50_000_000).contains(pages) {
            throw ValidationError("--pages is \(pages); expected 1 to 50000000.")
        }
        if let newLinks, !(1...1_000).contains(newLinks) || size != .large {
            throw ValidationError("--new-links is \(newLinks); expected 1 to 1000, with --size 32k.")
        }
        if let seconds, !(seconds > 0 && seconds <= 3_600) {
            throw ValidationError("--seconds is \(seconds); expected a number above 0, up to 3600.")
        }
        for (name, core) in [("core", core ?? 0), ("server-core", serverCore)]
        where !(0..<ProcessFacts.coreCount).contains(core) {
            throw ValidationError(
                "--\(name) is \(core); this machine has cores 0 to \(ProcessFacts.coreCount - 1).")
        }
    }

    func measure() async throws -> Measurements {
        if serve {
            try serveOnly()
            return Measurements(series: [])
        }
        let web = try port == nil ? EngineWeb(core: serverCore, newLinks: newLinks) : nil
        defer { withExtendedLifetime(web) {} }
        try ProcessFacts.pin(to: core ?? min(1, ProcessFacts.coreCount - 1))
        let isOpen = size == .large && pages == nil
        let bench = EngineBench(
            backend: backend, size: size, pages: pages ?? (isOpen ? nil : Self.pagesOfSmall),
            seconds: seconds ?? (isOpen ? 10 : nil), sync: sync, directory: directory,
            port: web?.port ?? port ?? 0)
        let result = try await bench.run()
        print(json ? result.json : result.text)
        return Measurements(series: result.series)
    }

    private func serveOnly() throws {
        let web = try EngineWeb(core: serverCore, newLinks: newLinks)
        let shape = EngineWeb.shape(pages: pages ?? Self.pagesOfSmall)
        print(
            jsonObject(port: web.port, depth: shape.depth, hosts: shape.hosts, hosts_max: EngineWeb.hostsMax))
        fflush(nil)
        while readLine() != nil {}
        withExtendedLifetime(web) {}
    }
}

extension EngineWeb.PageSize: ExpressibleByArgument {}
