/// Samples the cost of ordinary pages in a new crawl, and again after growing it to each size.
struct AgedBench {
    let program: String
    let disk: MeasuredDisk
    let web: OpenWeb
    let port: UInt16
    let dnsPort: UInt16
    /// Values for the crawler's `--set`.
    let settings: [String]
    let samplePages: Int

    /// The sizes are in ascending order. Each round is a separate crawl. A failure ends the run, which keeps
    /// the earlier samples, since they may have taken hours.
    func run(sizes: [Int], rounds: Int) async throws -> Measurements {
        var rows: [(size: Int, samples: [CrawlSample])] = ([0] + sizes).map { ($0, []) }
        var failures: [String] = []
        for round in 0..<rounds where failures.isEmpty {
            let folder = try TemporaryFolder.make(in: disk.directory)
            defer { TemporaryFolder.remove(folder) }
            let crawl = try AgedCrawl(self, in: folder)
            for (index, size) in rows.map(\.size).enumerated() where failures.isEmpty {
                let turn = "[\(round * rows.count + index + 1)/\(rounds * rows.count)] \(Self.name(size))"
                do {
                    rows[index].samples.append(try await sample(crawl, at: size, turn: turn))
                } catch let failure as BenchFailure {
                    // Ctrl-C also reaches the crawler, whose exit is then no failure.
                    try Interruption.check()
                    guard !rows[0].samples.isEmpty else { throw failure }
                    failures.append("\(Self.name(size)): \(failure)")
                }
            }
        }
        let series = rows.filter { !$0.samples.isEmpty }
            .map { Series(Self.name($0.size), CrawlSample.measures(of: $0.samples)) }
        return Measurements(
            series: series, notes: disk.remarks, failures: failures, pagesVersion: OpenWebPage.version)
    }

    private func sample(_ crawl: AgedCrawl, at size: Int, turn: String) async throws -> CrawlSample {
        var growth: AgedCrawl.Step?
        if crawl.urls < size {
            Display.status("\(turn): growing")
            let pages = (size - crawl.urls) / OpenWebPage.Links.growing.newURLsMin + 1
            growth = try await crawl.advance(pages: pages, with: .growing)
            guard crawl.urls >= size else {
                throw BenchFailure("the crawl kept only \(Display.count(crawl.urls, "URL"))")
            }
        }
        Display.status("\(turn): fetching \(Display.count(samplePages, "ordinary page"))")
        let step = try await crawl.advance(pages: samplePages, with: .ordinary)
        var sample = CrawlSample(figures: [
            .storedURLs: Double(crawl.urls), .cpuUsPerPage: step.cpuSeconds * 1e6 / Double(step.pages),
            .urlsPerPage: Double(step.newURLs) / Double(step.pages), .resumeCPUSeconds: step.resumeCPUSeconds,
        ])
        sample.figures[.cpuUsPerNewURL] = growth.map { $0.cpuSeconds * 1e6 / Double($0.newURLs) }
        sample.figures[.peakMiB] = max(step.peakMiB, growth?.peakMiB ?? 0)
        sample.figures[.diskBytesPerURL] = Double(try crawl.stateBytes()) / Double(crawl.urls)
        return sample
    }

    private static func name(_ size: Int) -> String { size == 0 ? "New crawl" : "\(ShortCount(size)) URLs" }
}
