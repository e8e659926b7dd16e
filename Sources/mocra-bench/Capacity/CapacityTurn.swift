internal import FoundationEssentials

/// One persistent crawl of the origin, measured over a window that starts after a warm-up.
struct CapacityTurn {
    enum Workload: String, CaseIterable {
        case titles, warc, markdown

        var title: String {
            switch self {
            case .titles: "Titles"
            case .warc: "WARC"
            case .markdown: "Markdown"
            }
        }
    }

    struct Outcome {
        var sample: CrawlSample
        var limit: Bottleneck
    }

    /// Totals at one moment.
    private struct Counters {
        var time: ContinuousClock.Instant = .now
        var pages: Int
        var cpuSeconds: Double
        var outputBytes: Double
        var writtenBytes: Double?
        var cores: CoreSet.Times
        var origin: OriginStatus
    }

    /// A crawl reads the link texts of its first 1,000 pages, so these cost more than later ones.
    private static let warmupPagesMin: Int = 1_200

    let setup: CapacityBench
    let workload: Workload
    let loops: Int

    func run() async throws -> Outcome {
        let folder = try TemporaryFolder.make(in: setup.disk.directory)
        defer { TemporaryFolder.remove(folder) }
        let cores = try CoreSet.allowed().last(loops)
        let command = try command(in: folder)
        let crawler = try cores.confine {
            try MeasuredProcess(isolated: command, outputPath: folder + "/output")
        }
        defer { crawler.stop() }
        let sampler = CrawlSampler(pid: crawler.pid, itemsPath: folder + "/items.jsonl")
        var threads = ThreadActivity(pid: crawler.pid)
        func observe(seconds: Double, until isDone: () -> Bool = { false }) async throws {
            let end = ContinuousClock.now + .seconds(seconds)
            while !isDone(), .now < end {
                try await Task.sleep(until: min(end, .now + .milliseconds(100)))
                try Interruption.check()
                try setup.disk.requireSpace()
                // Poll the exit first but report it last: a crawl whose pages all fail also exits, and its
                // failed pages are the better explanation.
                let exit = try crawler.poll()
                sampler.poll()
                threads.sample()
                guard sampler.failedPages == 0 else { throw BenchFailure("a page failed; check the origin") }
                if let exit { throw crawler.failure("mocra crawl exited with \(exit.code)") }
            }
        }
        func counters() async throws -> Counters {
            let origin = try await setup.origin.status()
            sampler.poll()
            let written = TemporaryFolder.read("/proc/\(crawler.pid)/io").number(after: "\nwrite_bytes: ")
            return Counters(
                pages: sampler.pages, cpuSeconds: MeasuredProcess.cpuSeconds(of: crawler.pid),
                outputBytes: Self.outputBytes(in: folder), writtenBytes: written, cores: cores.times,
                origin: origin)
        }

        try await observe(seconds: 60) { sampler.pages > 0 }
        guard sampler.pages > 0 else { throw crawler.failure("the crawl fetched no page") }
        try await observe(seconds: setup.warmupSeconds)
        try await observe(seconds: setup.seconds) { sampler.pages >= Self.warmupPagesMin }
        let before = try await counters()
        sampler.restart()
        threads = ThreadActivity(pid: crawler.pid)
        threads.sample()
        try await observe(seconds: setup.seconds)
        // On a slow machine, a short window can fall between two commits.
        try await observe(seconds: 60) { sampler.pages > before.pages }
        let after = try await counters()
        guard after.pages > before.pages else { throw crawler.failure("the crawl stalled") }
        var outcome = outcome(from: before, to: after, threads)
        outcome.sample.figures[.peakMiB] = crawler.peakMiB
        outcome.sample.samples = sampler.samples
        return outcome
    }

    private func command(in folder: String) throws -> [String] {
        // Loops divide the hosts among themselves, so each needs enough of them.
        let seeds = (0..<min(1_024, 32 * loops)).map { "http://site\($0).test:\(setup.origin.port)/\n" }
        try TemporaryFolder.write(seeds.joined(), to: folder + "/seeds.txt")
        let settings = [
            "download_config.dns_servers=127.0.0.1:\(setup.dnsPort)", "node.parser_threads=\(loops)",
            // All hosts share one address and repeat a few pages endlessly, so lift both safeguards.
            "politeness.per_address_concurrency=100000", "frontier.trap_guard=false",
        ]
        let extra: [String] =
            switch workload {
            case .titles: []
            case .warc: ["-o", folder + "/pages.warc.gz"]
            case .markdown: ["--content", "markdown"]
            }
        return [
            setup.program, "crawl", "--from", folder + "/seeds.txt", "--state", folder + "/state", "-o",
            folder + "/items.jsonl", "--loops", "\(loops)", "--delay", "0", "--concurrency", "2",
            "--allow-private", "--disk-reserve", "0", "--quiet",
            // The crawler ends by itself if this process is killed.
            "--max-time", "\(Int(setup.warmupSeconds + 2 * setup.seconds) + 130)",
        ] + extra + settings.flatMap { ["--set", $0] }
    }

    private func outcome(from before: Counters, to after: Counters, _ threads: ThreadActivity) -> Outcome {
        let seconds = (after.time - before.time) / .seconds(1)
        let pages = Double(after.pages - before.pages)
        let cpuSeconds = after.cpuSeconds - before.cpuSeconds
        let originCores = (after.origin.cpuSeconds - before.origin.cpuSeconds) / seconds
        // Fetches run ahead of commits, so the origin's totals give only the size of a response.
        let responseBytes = Double(after.origin.bytes) / Double(max(1, after.origin.pages))
        var sample = CrawlSample(figures: [
            .pagesPerSecond: pages / seconds, .cpuUsPerPage: cpuSeconds * 1e6 / pages,
            .cpuCores: cpuSeconds / seconds, .networkMbit: responseBytes * 8e-6 * pages / seconds,
            .wireKiBPerPage: responseBytes / 1_024,
            .outputKiBPerPage: after.outputBytes / 1_024 / Double(after.pages),
            .originBusy: originCores / Double(max(1, after.origin.cores)),
        ])
        if let first = before.writtenBytes, let last = after.writtenBytes {
            sample.figures[.diskMiBPerSecond] = (last - first) / Double(1 << 20) / seconds
        }
        let evidence = Bottleneck.Evidence(
            cores: Double(loops), crawler: cpuSeconds / seconds, origin: originCores,
            originCores: Double(after.origin.cores), isOriginLocal: setup.origin.isLocal,
            idleShare: (after.cores.idle - before.cores.idle) / (after.cores.total - before.cores.total),
            busiestThread: threads.busiest(over: seconds), diskWaitShare: threads.diskWaitShare)
        return Outcome(sample: sample, limit: Bottleneck(evidence))
    }

    private static func outputBytes(in folder: String) -> Double {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        return names.filter { $0.hasPrefix("items") || $0.hasPrefix("pages") }
            .reduce(0) { $0 + Double(TemporaryFolder.size(of: "\(folder)/\($1)")) }
    }
}
