internal import FoundationEssentials
internal import Synchronization

/// One persistent crawl of an `OpenWeb`, which advances in steps that each pay for all the work they cause.
///
/// A crawler puts off two kinds of work. Links wait for a batch, so a step runs to a clean stop, which admits
/// them. Compactions wait for a thread and outlast a stop, so the step then resumes the crawl, and holds its
/// first page until they are done.
final class AgedCrawl {
    struct Step {
        var pages: Int
        var newURLs: Int
        /// Without the time that the crawler took to start.
        var cpuSeconds: Double
        var resumeCPUSeconds: Double
        var peakMiB: Double
    }

    private struct Summary: Decodable {
        struct Ledger: Decodable {
            var discovered: Int
            var dead: Int
        }

        var pages: Int
        var ledger: Ledger
    }

    private struct Usage {
        var startCPUSeconds: Double
        var laterCPUSeconds: Double
        var peakMiB: Double
    }

    private static let stoppedByLimit: Int = 4
    private static let stallMax: Duration = .seconds(1_800)

    /// The distinct URLs in the state.
    private(set) var urls: Int = 0
    private var pages: Int = 0
    private let setup: AgedBench
    private let folder: String

    init(_ setup: AgedBench, in folder: String) throws {
        self.setup = setup
        self.folder = folder
        let seeds = (1...64).map { "http://site\($0 * 1_000).test:\(setup.port)/\n" }
        try TemporaryFolder.write(seeds.joined(), to: folder + "/seeds.txt")
    }

    func stateBytes() throws -> Int {
        try FileManager.default.subpathsOfDirectory(atPath: folder + "/state")
            .reduce(0) { $0 + TemporaryFolder.size(of: "\(folder)/state/\($1)") }
    }

    func advance(pages count: Int, with links: OpenWebPage.Links) async throws -> Step {
        let before = (pages: pages, urls: urls)
        setup.web.links.withLock { $0 = links }
        let fetching = try await run(pages: count, awaitsCompactions: false)
        let compacting = try await run(pages: 1, awaitsCompactions: true)
        guard urls > before.urls else { throw BenchFailure("the crawl found no new URL") }
        return Step(
            pages: pages - before.pages, newURLs: urls - before.urls,
            cpuSeconds: fetching.laterCPUSeconds + compacting.laterCPUSeconds,
            resumeCPUSeconds: compacting.startCPUSeconds, peakMiB: max(fetching.peakMiB, compacting.peakMiB))
    }

    private func run(pages count: Int, awaitsCompactions: Bool) async throws -> Usage {
        let web = setup.web
        let first = web.requests
        web.isHeld.store(true, ordering: .relaxed)
        let crawler = try MeasuredProcess(isolated: command(pages: count), outputPath: folder + "/output")
        defer { crawler.stop() }
        try await watch(crawler) { web.requests > first }
        var background = Self.backgroundCPUSeconds(of: crawler)
        let startCPUSeconds = max(0, MeasuredProcess.cpuSeconds(of: crawler.pid) - background)
        while awaitsCompactions {
            let end = ContinuousClock.now + .milliseconds(500)
            try await watch(crawler) { .now >= end }
            let earlier = exchange(&background, with: Self.backgroundCPUSeconds(of: crawler))
            if background <= earlier { break }
        }
        web.isHeld.store(false, ordering: .relaxed)
        while true {
            let end = ContinuousClock.now + .seconds(30)
            try await watch(crawler) { [seen = web.requests] in .now >= end && web.requests > seen }
            if let exit = try crawler.poll() {
                try readSummary(of: crawler, exitCode: exit.code)
                return Usage(
                    startCPUSeconds: startCPUSeconds, laterCPUSeconds: exit.cpuSeconds - startCPUSeconds,
                    peakMiB: crawler.peakMiB)
            }
            Display.status("  \(min(100, (web.requests - first) * 100 / count))%")
        }
    }

    /// Returns when the condition holds or the crawler has ended.
    private func watch(_ crawler: MeasuredProcess, until isMet: () -> Bool) async throws {
        let deadline = ContinuousClock.now + Self.stallMax
        while try crawler.poll() == nil, !isMet() {
            guard .now < deadline else { throw crawler.failure("the crawl stalled") }
            try await Task.sleep(for: .milliseconds(20))
            try Interruption.check()
            try setup.disk.requireSpace()
        }
    }

    private func readSummary(of crawler: MeasuredProcess, exitCode: Int) throws {
        let line = crawler.output.split(separator: "\n").last { $0.hasPrefix("{") } ?? ""
        guard exitCode == Self.stoppedByLimit,
            let summary = try? JSONDecoder().decode(Summary.self, from: Data(line.utf8))
        else { throw crawler.failure("mocra crawl exited with \(exitCode)") }
        guard summary.ledger.dead == 0 else {
            throw BenchFailure(
                "\(Display.count(summary.ledger.dead, "page")) failed; the origin needs"
                    + " \(OriginServer.connectionsMax) threads and descriptors, so check ulimit -u and -Hn")
        }
        pages = summary.pages
        urls = summary.ledger.discovered
    }

    private func command(pages count: Int) -> [String] {
        let settings = [
            "download_config.pool_size=\(OriginServer.connectionsMax * 3 / 4)",
            // A held page must not time out.
            "download_config.timeout=3600", "download_config.first_byte_timeout_ms=3600000",
        ]
        let seeds = pages == 0 ? ["--from", folder + "/seeds.txt"] : []
        let options: [String] = [
            "--resume", folder + "/state", "--max-pages", "\(pages + count)", "--json", "--quiet",
            "--allow-host", "*", "-o", folder + "/items.jsonl", "--loops", "1",
            "--delay", "0", "--allow-private", "--dns-server", "127.0.0.1:\(setup.dnsPort)", "--disk-reserve",
            "0",
        ]
        let overrides: [String] = (settings + setup.settings).flatMap { ["--set", $0] }
        return [setup.program, "crawl"] + seeds + options + overrides
    }

    /// The time of the threads that flush and compact.
    private static func backgroundCPUSeconds(of crawler: MeasuredProcess) -> Double {
        // Sorting makes equal times give equal sums.
        crawler.threadCPUSeconds(prefix: "rocksdb").values.sorted().reduce(0, +)
    }
}
