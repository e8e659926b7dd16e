internal import FoundationEssentials
internal import MocraFastPath

/// The origin that the capacity benchmark crawls, in this process or on another machine.
struct CapacityOrigin {
    let fetcher: Fetcher
    /// IPv4, in host byte order.
    let address: UInt32
    let port: UInt16
    let isLocal: Bool

    func status() async throws -> OriginStatus {
        let host = [24, 16, 8, 0].map { (shift: UInt32) in "\(address >> shift & 0xFF)" }.joined(
            separator: ".")
        let request = FetchRequest(try WebURL("http://\(host):\(port)/_status"))
        let body: [UInt8]
        do {
            body = try await fetcher.fetch(request).bodyCopy()
        } catch {
            throw BenchFailure(
                "the origin at \(host):\(port) did not respond: \(error.message); start it there with"
                    + " mocra-bench origin --listen 0.0.0.0:\(port)")
        }
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        guard let status = try? decoder.decode(OriginStatus.self, from: Data(body)) else {
            throw BenchFailure("the server at \(host):\(port) is not a mocra-bench origin")
        }
        return status
    }
}

/// Measures each row. The rounds are interleaved, so drift affects all alike.
struct CapacityBench {
    /// The totals of the crawler's cores and of the origin at one moment.
    struct Load {
        var time: ContinuousClock.Instant = .now
        var cores: CoreSet.Times
        var origin: OriginStatus
    }

    /// What the crawler did in a window.
    struct Use {
        var pages: Double
        var cpuSeconds: Double
        /// The mean size of a response.
        var responseBytes: Double
        var busiestThread: (name: String, share: Double)
        var diskWaitShare: Double
    }

    let program: String
    let disk: MeasuredDisk
    let origin: CapacityOrigin
    let dnsPort: UInt16
    let warmupSeconds: Double
    let seconds: Double

    func run(_ planned: [CapacityRow], rounds: Int) async throws -> [CapacityRow] {
        var rows: [CapacityRow] = planned
        let total = rounds * rows.count
        let started = ContinuousClock.now
        for turn in 0..<total {
            let index = turn % rows.count
            let row = rows[index]
            let outcome: CapacityTurn.Outcome
            do {
                outcome =
                    row.workload == .refresh
                    ? try await RefreshTurn(setup: self, loops: row.loops).run()
                    : try await CapacityTurn(setup: self, workload: row.workload, loops: row.loops).run()
            } catch let failure as BenchFailure {
                // Ctrl-C also reaches the crawler, whose exit is then no failure.
                try Interruption.check()
                throw BenchFailure("\(row.name): \(failure)")
            }
            rows[index].outcomes.append(outcome)
            let rate = Display.number(outcome.sample.figures[.pagesPerSecond] ?? 0)
            let left = started.duration(to: .now) / .seconds(turn + 1) * Double(total - turn - 1)
            Display.status("[\(turn + 1)/\(total)] \(row.name): \(rate) pages/s, \(Int(left)) s left")
        }
        return rows
    }

    /// The origins to crawl. Loops divide the hosts among themselves, so each needs enough of them.
    func sites(loops: Int) -> [String] {
        (0..<min(1_024, 32 * loops)).map { "http://site\($0).test:\(origin.port)" }
    }

    /// Writes the seeds to `folder`, and returns the command that crawls them there.
    func command(in folder: String, loops: Int, seeds: [String], flags: [String]) throws -> [String] {
        try TemporaryFolder.write(seeds.joined(separator: "\n") + "\n", to: folder + "/seeds.txt")
        let settings: [String] = [
            "download_config.dns_servers=127.0.0.1:\(dnsPort)", "node.parser_threads=\(loops)",
            // All hosts share one address and repeat a few pages endlessly, so lift both safeguards.
            "politeness.per_address_concurrency=100000", "frontier.trap_guard=false",
        ]
        let common: [String] = [
            program, "crawl", "--from", folder + "/seeds.txt", "--state", folder + "/state", "-o",
            folder + "/items.jsonl", "--loops", "\(loops)", "--delay", "0", "--concurrency", "2",
            "--allow-private", "--disk-reserve", "0", "--quiet",
            // The crawler ends by itself if this process is killed.
            "--max-time", "\(Int(warmupSeconds + 2 * seconds) + 130)",
        ]
        return common + flags + settings.flatMap { ["--set", $0] }
    }

    func load(of cores: CoreSet) async throws -> Load {
        let status: OriginStatus = try await origin.status()
        return Load(cores: cores.times, origin: status)
    }

    func outcome(of use: Use, loops: Int, from before: Load, to after: Load) -> CapacityTurn.Outcome {
        let seconds: Double = (after.time - before.time) / .seconds(1)
        let originCores: Double = (after.origin.cpuSeconds - before.origin.cpuSeconds) / seconds
        let sample = CrawlSample(figures: [
            .pagesPerSecond: use.pages / seconds, .cpuUsPerPage: use.cpuSeconds * 1e6 / use.pages,
            .cpuCores: use.cpuSeconds / seconds, .networkMbit: use.responseBytes * 8e-6 * use.pages / seconds,
            .wireKiBPerPage: use.responseBytes / 1_024,
            .originBusy: originCores / Double(max(1, after.origin.cores)),
        ])
        let evidence = Bottleneck.Evidence(
            cores: Double(loops), crawler: use.cpuSeconds / seconds, origin: originCores,
            originCores: Double(after.origin.cores), isOriginLocal: origin.isLocal,
            idleShare: (after.cores.idle - before.cores.idle) / (after.cores.total - before.cores.total),
            busiestThread: use.busiestThread, diskWaitShare: use.diskWaitShare)
        return CapacityTurn.Outcome(sample: sample, limit: Bottleneck(evidence))
    }
}
