internal import FoundationEssentials

/// A persistent `mocra crawl` with default settings on a realistic `BroadWeb`.
struct WebBench {
    private struct Row: Decodable {
        var status: Int?
        var bytes: Int?
        var wireBytes: Int?
    }

    let options: CrawlBenchOptions
    let web: BroadWeb
    let seeds: Int
    /// The time limit of a broad crawl. If nil, the crawl fetches only each seed's home page.
    let seconds: Int?
    /// Further arguments for `mocra crawl`.
    let arguments: [String]

    var workload: CrawlWorkload {
        CrawlWorkload(
            name: seconds == nil ? "web-homepages" : "web-broad", clients: options.builds { try measure($0) })
    }

    private func measure(_ mocra: String) throws -> CrawlSample {
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        try TemporaryFolder.write(
            (0..<seeds).reduce(into: "") { $0 += web.rootURL(of: $1) + "\n" }, to: folder + "/seeds.txt")
        let origin = try BroadOrigin.start(web, core: options.serverCore, folder: folder)
        let resolver = try BroadResolver(web)
        defer { withExtendedLifetime(resolver) {} }
        let scope = seconds.map { ["--allow-host", "*.test", "--max-time", "\($0)"] } ?? ["--depth", "0"]
        let command =
            [
                mocra, "crawl", "--from", "seeds.txt", "-o", "items.jsonl", "--allow-private", "--quiet",
                "--ca-file", "ca.pem", "--set", "download_config.dns_servers=127.0.0.1:\(resolver.port)",
            ] + scope + arguments
        let originBefore = MeasuredProcess.cpuSeconds(of: origin.server)
        let crawler = try MeasuredProcess(
            command, in: folder, cores: options.crawlerCore, memoryLimitMiB: options.memoryLimit)
        let sampler = CrawlSampler(pid: crawler.pid, itemsPath: folder + "/items.jsonl")
        let exit = try crawler.wait(seconds: (seconds ?? 0) + 300 + seeds / 10, sample: sampler.poll)
        let originSeconds = MeasuredProcess.cpuSeconds(of: origin.server) - originBefore
        origin.stop()
        // Exit code 3 means dead letters, and 4 the time limit.
        guard [0, 3, 4].contains(exit.code) else {
            throw crawler.failure("mocra crawl exited with \(exit.code)")
        }
        var (sample, activeSeconds) = try audit(folder)
        sample.samples = sampler.samples
        let pages = sample.figures[.pages] ?? 1
        sample.figures[.pagesPerSecond] = pages / activeSeconds
        sample.figures[.cpuUsPerPage] = exit.cpuSeconds * 1e6 / pages
        if seconds == nil { sample.figures[.cpuUsPerDomain] = exit.cpuSeconds * 1e6 / Double(seeds) }
        sample.figures[.peakMiB] = crawler.peakMiB
        sample.figures[.originBusy] = originSeconds / activeSeconds
        return sample
    }

    /// Checks the items and the origin's log. Returns the figures, and the time from the first request to the
    /// last.
    private func audit(_ folder: String) throws -> (CrawlSample, seconds: Double) {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        var (pages, bytes, wireBytes) = (0, 0, 0)
        TemporaryFolder.forEachLine(of: folder + "/items.jsonl") { line in
            guard let row = try? decoder.decode(Row.self, from: Data(line)), row.status == 200 else { return }
            (pages, bytes, wireBytes) = (
                pages + 1, bytes + (row.bytes ?? 0), wireBytes + (row.wireBytes ?? 0)
            )
        }
        var earliestByHost: [Int: Int] = [:]
        var (early, connections, firstMs, lastMs) = (0, 0, Int.max, 0)
        BroadOrigin.forEachRequest(in: folder) { request in
            let earlier = earliestByHost.updateValue(request.earliestMs, forKey: request.host)
            if let earlier, request.latestMs - earlier < 1_000 { early += 1 }
            if request.isFirstOnConnection { connections += 1 }
            (firstMs, lastMs) = (min(firstMs, request.latestMs), max(lastMs, request.latestMs))
        }
        guard pages > 0 else { throw BenchFailure("the crawl wrote no page") }
        var sample = CrawlSample(figures: [
            .pages: Double(pages), .pageKiB: Double(bytes) / 1_024 / Double(pages),
            .wireKiBPerPage: Double(wireBytes) / 1_024 / Double(pages),
            .connectionsPerPage: Double(connections) / Double(pages), .earlyRequests: Double(early),
        ])
        if early > 0 { sample.failures.append("early requests: \(early)") }
        let live = (0..<seeds).count { !web.health(of: $0).isDead }
        if seconds == nil, pages != live {
            sample.failures.append("\(live) live domains gave \(pages) pages")
        }
        return (sample, max(1, Double(lastMs - firstMs) / 1_000))
    }
}
