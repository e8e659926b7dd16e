internal import FoundationEssentials

/// Passes of `--changes` over pages that have not changed, after a first pass that is not measured.
struct RefreshTurn {
    private struct Summary: Decodable {
        var pages: Int
        var items: Int
        var statusClasses: [String: Int]
    }

    private struct Pass {
        var summary: Summary
        var exit: MeasuredProcess.Exit
        var peakMiB: Double
        var threads: ThreadActivity
    }

    /// With these, the first pass takes about as long as the window.
    private static let pagesPerCoreSecond: Double = 1_000
    private static let pageCounts: ClosedRange<Double> = 100...50_000

    let setup: CapacityBench
    let loops: Int

    func run() async throws -> CapacityTurn.Outcome {
        let folder: String = try TemporaryFolder.make(in: setup.disk.directory)
        defer { TemporaryFolder.remove(folder) }
        let cores: CoreSet = try CoreSet.allowed().last(loops)
        let wanted: Double = Self.pagesPerCoreSecond * Double(loops) * setup.seconds
        let count = Int(min(max(wanted, Self.pageCounts.lowerBound), Self.pageCounts.upperBound))
        let sites: [String] = setup.sites(loops: loops)
        let command: [String] = try setup.command(
            in: folder, loops: loops,
            seeds: (0..<count).map { sites[$0 % sites.count] + CapacitySite.stablePath + "\($0)/" },
            flags: ["--changes", "--depth", "0", "--content", "markdown", "--json"])
        _ = try await pass(command, in: folder, on: cores)

        let before: CapacityBench.Load = try await setup.load(of: cores)
        var last: Pass
        var (pages, cpuSeconds, peakMiB): (Double, Double, Double) = (0, 0, 0)
        repeat {
            last = try await pass(command, in: folder, on: cores)
            let unchanged: Int = last.summary.statusClasses["3xx"] ?? 0
            guard last.summary.items == 0, 2 * unchanged > last.summary.pages else {
                throw BenchFailure(
                    "a refresh of \(last.summary.pages) pages wrote \(last.summary.items) items, and got"
                        + " \(unchanged) responses with status 304; update the origin's mocra-bench")
            }
            pages += Double(last.summary.pages)
            cpuSeconds += last.exit.cpuSeconds
            peakMiB = max(peakMiB, last.peakMiB)
        } while before.time + .seconds(setup.seconds) > .now
        let after: CapacityBench.Load = try await setup.load(of: cores)

        let bodyBytes = Double(after.origin.bytes - before.origin.bytes)
        let use = CapacityBench.Use(
            pages: pages, cpuSeconds: cpuSeconds,
            responseBytes: Double(CapacitySite.notModified.count) + bodyBytes / pages,
            busiestThread: last.threads.busiest(over: last.exit.seconds),
            diskWaitShare: last.threads.diskWaitShare)
        var outcome: CapacityTurn.Outcome = setup.outcome(of: use, loops: loops, from: before, to: after)
        outcome.sample.figures[.outputKiBPerPage] = 0
        outcome.sample.figures[.peakMiB] = peakMiB
        return outcome
    }

    private func pass(_ command: [String], in folder: String, on cores: CoreSet) async throws -> Pass {
        let crawler: MeasuredProcess = try cores.confine {
            try MeasuredProcess(isolated: command, outputPath: folder + "/output")
        }
        defer { crawler.stop() }
        var threads = ThreadActivity(pid: crawler.pid)
        // The command's --max-time ends this loop.
        while true {
            if let exit = try crawler.poll() {
                let decoder = JSONDecoder()
                decoder.keyDecodingStrategy = .convertFromSnakeCase
                guard exit.code == 0,
                    let line = crawler.output.split(separator: "\n").last(where: { $0.hasPrefix("{") }),
                    let summary = try? decoder.decode(Summary.self, from: Data(line.utf8)), summary.pages > 0
                else { throw crawler.failure("mocra crawl exited with \(exit.code)") }
                return Pass(summary: summary, exit: exit, peakMiB: crawler.peakMiB, threads: threads)
            }
            threads.sample()
            try Interruption.check()
            try setup.disk.requireSpace()
            try await Task.sleep(until: .now + .milliseconds(20))
        }
    }
}
