internal import FoundationEssentials

/// A persistent `mocra crawl` with default politeness on a synthetic web of many hosts.
struct BroadBench {
    private struct Summary: Decodable {
        var outcome: String
        var ledger: LinkAudit.Ledger
        var seedsUnread: Int?
    }

    let options: CrawlBenchOptions
    var web = BroadWeb()
    var seeds = 5_000
    var seconds = 60
    /// Further arguments for `mocra crawl`.
    var arguments: [String] = []

    func workload(_ name: String) throws -> CrawlWorkload {
        try BroadOrigin.requireLua()
        return CrawlWorkload(name: name, clients: options.builds { try measure($0) })
    }

    private var seedCount: Int { min(seeds, web.hosts) }

    private func measure(_ mocra: String) throws -> CrawlSample {
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        try TemporaryFolder.write(
            (0..<seedCount).reduce(into: "") { $0 += web.rootURL(of: $1) + "\n" }, to: folder + "/seeds.txt")
        let origin = try BroadOrigin.start(web, core: options.serverCore, folder: folder)
        let resolver = try BroadResolver(web)
        defer { withExtendedLifetime(resolver) {} }
        let command =
            [
                mocra, "crawl", "--from", "seeds.txt", "-o", "items.jsonl", "--allow-host", "*.test",
                "--allow-private", "--max-time", "\(seconds)", "--quiet", "--json", "--set",
                "download_config.dns_servers=127.0.0.1:\(resolver.port)",
            ] + (web.usesTLS ? ["--ca-file", "ca.pem"] : []) + arguments

        let (originBefore, ownBefore) = (MeasuredProcess.cpuSeconds(of: origin.server), Usage.now())
        let startedMs = Date().timeIntervalSince1970 * 1_000
        let crawler = try MeasuredProcess(
            command, in: folder, cores: options.crawlerCore, memoryLimitMiB: options.memoryLimit)
        var storeThreads: [String: Double] = [:]
        let sampler = CrawlSampler(pid: crawler.pid, itemsPath: folder + "/items.jsonl")
        let exit = try crawler.wait(seconds: seconds + 300 + seedCount / 10_000) {
            sampler.poll()
            storeThreads.merge(crawler.threadCPUSeconds(prefix: "mocra-store"), uniquingKeysWith: max)
        }
        // This process is the DNS server, and shares the origin's core.
        let own = Usage.now().since(ownBefore)
        let originSeconds =
            MeasuredProcess.cpuSeconds(of: origin.server) - originBefore + (own.userUs + own.systemUs) / 1e6
        origin.stop()

        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        // Exit code 3 means dead letters, and 4 the time limit.
        guard [0, 3, 4].contains(exit.code),
            let line = crawler.output.split(separator: "\n").last(where: { $0.hasPrefix("{") }),
            let summary = try? decoder.decode(Summary.self, from: Data(line.utf8))
        else { throw crawler.failure("mocra crawl exited with \(exit.code)") }
        // After the time limit the crawler only waits for slow and silent hosts.
        let activeSeconds = summary.outcome == "limited" ? min(Double(seconds), exit.seconds) : exit.seconds
        var sample = try audit(folder, summary, startedMs: startedMs)
        sample.samples = sampler.samples
        let pages = sample.figures[.pages] ?? 1
        sample.figures[.pagesPerSecond] = pages / activeSeconds
        sample.figures[.cpuUsPerPage] = exit.cpuSeconds * 1e6 / pages
        sample.figures[.peakMiB] = crawler.peakMiB
        sample.figures[.originBusy] = originSeconds / activeSeconds
        if !storeThreads.isEmpty {
            sample.figures[.storeThreadShare] = (storeThreads.values.max() ?? 0) / exit.cpuSeconds
        }
        return sample
    }

    private func audit(_ folder: String, _ summary: Summary, startedMs: Double) throws -> CrawlSample {
        // The list is read in order, so a stopped crawl must account for all but its last seeds.
        let unread = summary.outcome == "limited" ? summary.seedsUnread ?? 0 : 0
        let read = max(0, seedCount - unread)
        let links = LinkAudit(web, seeds: read, itemsPath: folder + "/items.jsonl", ledger: summary.ledger)
        var requests = RequestAudit(web, seeds: seedCount)
        BroadOrigin.forEachRequest(in: folder) { requests.add($0) }
        guard let firstMs = requests.firstMs, links.pages > 0, requests.pageRequests >= links.pages else {
            throw BenchFailure(
                "the crawl wrote \(links.pages) pages and the origin served \(requests.pageRequests);"
                    + " increase --seconds or reduce --seeds")
        }
        var sample = CrawlSample(failures: links.failures)
        if let example = requests.firstEarly {
            sample.failures.append("early requests: \(requests.early), the first to \(example)")
        }
        sample.figures[.pages] = Double(links.pages)
        sample.figures[.failedPages] = Double(links.failedPages)
        sample.figures[.hosts] = Double(requests.hostCount)
        sample.figures[.connectionsPerPage] = Double(requests.connections) / Double(links.pages)
        sample.figures[.firstFetchSeconds] = (Double(firstMs) - startedMs) / 1_000
        sample.figures[.longestWaitSeconds] = Double(requests.longestWaitMs) / 1_000
        sample.figures[.unvisitedSeeds] = Double(requests.unvisitedSeeds)
        sample.figures[.earlyRequests] = Double(requests.early)
        sample.figures[.gzipShare] = Double(requests.compressed) / Double(requests.pageRequests)
        sample.figures[.http2Share] = Double(requests.overHTTP2) / Double(requests.pageRequests)
        if seconds >= 180, let second = requests.pagesByMinute[1] {
            sample.figures[.lastMinuteRatio] =
                Double(requests.pagesByMinute[seconds / 60 - 1] ?? 0) / Double(second)
        }
        return sample
    }
}
