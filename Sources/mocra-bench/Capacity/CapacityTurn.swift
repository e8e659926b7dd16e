internal import FoundationEssentials

/// One persistent crawl of the origin, measured over a window that starts after a warm-up.
struct CapacityTurn {
    enum Workload: String, CaseIterable {
        case titles, warc, markdown, archive, refresh

        var title: String {
            switch self {
            case .titles: "Titles"
            case .warc: "WARC"
            case .markdown: "Markdown"
            case .archive: "Markdown and WARC"
            case .refresh: "Refresh"
            }
        }

        /// Whether a default run also measures it with fewer loops than cores. There is no time to for all.
        var showsScaling: Bool { self != .archive && self != .refresh }
    }

    struct Outcome {
        var sample: CrawlSample
        var limit: Bottleneck
    }

    /// Totals at one moment.
    private struct Counters {
        var pages: Int
        var cpuSeconds: Double
        var outputBytes: Double
        var writtenBytes: Double?
        var load: CapacityBench.Load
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
            let load: CapacityBench.Load = try await setup.load(of: cores)
            sampler.poll()
            let written = TemporaryFolder.read("/proc/\(crawler.pid)/io").number(after: "\nwrite_bytes: ")
            return Counters(
                pages: sampler.pages, cpuSeconds: MeasuredProcess.cpuSeconds(of: crawler.pid),
                outputBytes: Self.outputBytes(in: folder), writtenBytes: written, load: load)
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
        let warc: [String] = ["-o", folder + "/pages.warc.gz"]
        let markdown: [String] = ["--content", "markdown"]
        let flags: [String] =
            switch workload {
            case .titles, .refresh: []
            case .warc: warc
            case .markdown: markdown
            case .archive: markdown + warc
            }
        return try setup.command(
            in: folder, loops: loops, seeds: setup.sites(loops: loops).map { $0 + "/" }, flags: flags)
    }

    private func outcome(from before: Counters, to after: Counters, _ threads: ThreadActivity) -> Outcome {
        let seconds: Double = (after.load.time - before.load.time) / .seconds(1)
        let use = CapacityBench.Use(
            pages: Double(after.pages - before.pages), cpuSeconds: after.cpuSeconds - before.cpuSeconds,
            // Fetches run ahead of commits, so the origin's totals give only the size of a response.
            responseBytes: Double(after.load.origin.bytes) / Double(max(1, after.load.origin.pages)),
            busiestThread: threads.busiest(over: seconds), diskWaitShare: threads.diskWaitShare)
        var outcome: Outcome = setup.outcome(of: use, loops: loops, from: before.load, to: after.load)
        outcome.sample.figures[.outputKiBPerPage] = after.outputBytes / 1_024 / Double(after.pages)
        if let first = before.writtenBytes, let last = after.writtenBytes {
            outcome.sample.figures[.diskMiBPerSecond] = (last - first) / Double(1 << 20) / seconds
        }
        return outcome
    }

    private static func outputBytes(in folder: String) -> Double {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        return names.filter { $0.hasPrefix("items") || $0.hasPrefix("pages") }
            .reduce(0) { $0 + Double(TemporaryFolder.size(of: "\(folder)/\($1)")) }
    }
}
