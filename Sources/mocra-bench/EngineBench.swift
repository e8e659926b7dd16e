// Runs and measures one crawl of `EngineWeb`.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

struct EngineBench {
    let backend: EngineCommand.Backend
    let size: EngineWeb.PageSize
    /// The number of pages to crawl; nil for as many as the time allows.
    let pages: Int?
    let seconds: Double?
    let sync: EngineCommand.Sync
    let directory: String?
    let port: UInt16

    /// The approximate number of requests in flight.
    private static let inFlight = 64

    func run() async throws -> EngineResult {
        let folder = try TemporaryFolder.make(in: directory)
        defer { TemporaryFolder.remove(folder) }
        let shape =
            size == .small ? EngineWeb.shape(pages: pages ?? 1) : (depth: 0, hosts: EngineWeb.hostsMax)
        let items = folder + "/items.jsonl"
        let load = ProcessFacts.loadAverage
        let started = Usage.now()
        let summary = try await crawl(shape.depth, hosts: shape.hosts, folder, items)
        let used = Usage.now().since(started)
        let written = TemporaryFolder.count(items)
        try check(summary, written.lines, shape.hosts * EngineWeb.treePages(shape.depth))
        return EngineResult(
            backend: backend, size: size, sync: sync, pages: summary.pages, hosts: shape.hosts,
            discovered: summary.ledger.discovered, duplicates: summary.ledger.duplicates, used: used,
            itemBytes: written.bytes, receivedBytes: summary.wireBytes,
            residentBytesMax: ProcessFacts.residentBytesMax, load: load)
    }

    private func crawl(
        _ depth: Int, hosts: Int, _ folder: String, _ items: String
    ) async throws -> RunSummary {
        let starts = try (0..<hosts).map { host in
            try WebURL(EngineWeb.start(size, host: host, depth: depth, port: port))
        }
        let perHost = max(1, Self.inFlight / hosts)
        var configuration = EngineConfiguration()
        configuration.node.ioThreads = 1
        configuration.node.parserThreads = 1
        configuration.politeness.robots = .ignore
        configuration.politeness.delayMs = 0
        configuration.politeness.perHostConcurrency = perHost
        configuration.download.fetch.addressPolicy = .any
        // The benchmark serves the same page at every path, which the trap guard would block.
        configuration.frontier.trapGuard = false
        configuration.download.fetch.poolPerHost = perHost
        configuration.download.fetch.poolSize = perHost * hosts
        if size == .large { configuration.frontier.maxPages = pages }
        if backend == .rocksdb {
            configuration.channel.backend = .rocksdb
            configuration.store.syncMode = sync == .fsync ? .fsync : .async
            configuration.node.dataDirectory = folder
        }
        do {
            let engine = try Engine(configuration: configuration)
            try engine.register(SiteModule(starts: starts))
            try engine.add(JSONLinesSink(path: items, capacity: configuration.channel.capacity))
            return try await engine.run(
                RunOptions(maxTimeMs: seconds.map { Int($0 * 1_000) }, seed: 1))
        } catch let error as EngineError {
            throw BenchFailure("the crawl failed: \(error.description)")
        } catch let error as SinkError {
            throw BenchFailure("the crawl failed: \(error.description)")
        }
    }

    /// Rejects the measurement if the crawl lost or failed any page.
    private func check(_ summary: RunSummary, _ lines: Int, _ treePages: Int) throws {
        // Retries of up to 1% of the pages are tolerated, since connections occasionally break.
        guard summary.errors.isEmpty, summary.retries * 100 <= summary.pages else {
            throw BenchFailure("fetches failed, so the result is invalid: \(summary.text())")
        }
        // A time limit may end the tests that equal pages wait for, and those pages then stay queued.
        let pages: Int = seconds == nil ? summary.pages : summary.ledger.done
        guard lines == pages, summary.items == pages, pages > 0 else {
            throw BenchFailure("\(pages) pages made \(lines) lines and \(summary.items) items")
        }
        guard size == .large || seconds != nil || summary.pages == treePages else {
            throw BenchFailure("\(summary.pages) of \(treePages) pages were found")
        }
    }
}
