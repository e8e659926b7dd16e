// Repeatedly kills a crawl of the demo site, and compares the output with the site's reachable pages. The
// harness uses only processes and files, never the engine's code.
import Foundation
import Glibc
import TestSupport
import Testing

/// The faults to inject.
struct CrashPlan: Sendable {
    var hosts = 32
    var pages: Int
    var kills: Int
    var seed: UInt64
    var delayMs: Int
    /// Whether to truncate the newest write-ahead log after each kill, which simulates a torn write.
    var cutsLogs = false
    /// Whether to fill the disk occasionally, in addition to the kills.
    var fillsDisk = false
    /// Whether the crawl also writes compressed JSON Lines, CSV and WARC.
    var hasAllOutputs = false
    /// Whether to print progress.
    var tells = false
    /// Nil for the default, which depends on the machine.
    var loops = ProcessInfo.processInfo.environment["MOCRA_CRASH_LOOPS"]
}

/// When the process dies.
private enum KillMoment: CustomStringConvertible {
    /// `ms` after the process starts.
    case sinceStart(ms: Int)
    /// `thenMs` after the output reaches the given number of lines.
    case atLines(Int, thenMs: Int)
    /// `thenMs` after the process is asked to drain.
    case inDrain(atLines: Int, thenMs: Int)
    /// The process exits by itself, because only `leavingKiB` of its disk stays free.
    case fullDisk(atLines: Int, leavingKiB: Int)

    var description: String {
        switch self {
        case .sinceStart(let ms): "\(ms) ms after its start"
        case .atLines(let lines, let ms): "\(ms) ms after \(lines) items"
        case .inDrain(let lines, let ms): "\(ms) ms after SIGTERM at \(lines) items"
        case .fullDisk(let lines, let kiB): "with \(kiB) KiB free at \(lines) items"
        }
    }
}

/// One crawl, from its first start to its completion.
final class CrashHarness: Sendable {
    let plan: CrashPlan
    private let crawl: KeptCrawl
    private let disk: SmallDisk?
    private let site: DemoSiteProcess
    private let truth: PublishedTruth
    /// The bytes and lines of the output that have been counted so far.
    private let counted = PlainLock((bytes: 0, lines: 0))
    /// The lifetimes of all processes but the last, in nanoseconds of CLOCK_MONOTONIC.
    private let lives = Locked<[Life]>([])

    private struct Life: Sendable {
        var start: UInt64
        /// When the process got its first signal, or the earliest time that a full disk may have stopped it.
        var killed: UInt64
        var reaped: UInt64
        var wasKilled: Bool
    }

    init(_ plan: CrashPlan) async throws {
        self.plan = plan
        disk = plan.fillsDisk ? try await SmallDisk(megabytes: 512) : nil
        crawl = try KeptCrawl(on: disk)
        site = try await DemoSiteProcess(
            hosts: plan.hosts, pages: plan.pages, seed: Int(plan.seed), scenario: "mixed")
        truth = try await site.truth()
    }

    /// Crawls and kills as planned, lets the crawl complete, and checks everything.
    func run() async throws {
        var random = SeededRandom(seed: plan.seed)
        let loops = plan.loops ?? "default"
        print("crash: \(plan.pages) pages, \(plan.kills) kills, seed \(plan.seed), loops \(loops)")
        for number in 0..<plan.kills {
            let moment = moment(number, using: &random)
            let (process, hasDied) = try await startAndKill(moment)
            if plan.tells { print("crash: kill \(number + 1) of \(plan.kills): \(moment)") }
            if !hasDied {
                // The crawl completed before the kill was due, so later kills find it complete too.
                let errors = linesOtherThanWarnings(process.standardError)
                try #require(errors == [], "kill \(number), seed \(plan.seed): \(moment)")
            }
            if plan.cutsLogs { try cutNewestLog(using: &random) }
        }
        var last = monotonicNanoseconds()
        var result = try await Mocra.run(arguments(), withinMs: 1_800_000)
        if followsRemedy(in: result.standardError) {
            last = monotonicNanoseconds()
            result = try await Mocra.run(arguments(), withinMs: 1_800_000)
        }
        expectEnded(result, ExitCode.done)
        let met = lives.value.count(where: \.wasKilled)
        // Some kills miss, because a drain or the whole crawl can finish first.
        #expect(met * 3 >= plan.kills, "only \(met) kills met a running process")
        try check(result)
        if plan.hasAllOutputs { try await checkOtherOutputs() }
        expectDelay(try await site.log(), since: try await site.logStart(), last: last)
    }

    // MARK: Kills

    private func startAndKill(_ moment: KillMoment, mayBeRefused: Bool = true) async throws -> (
        RunningProcess, Bool
    ) {
        let start = monotonicNanoseconds()
        let process = try Mocra.start(arguments())
        do {
            return (process, try await kill(process, moment, since: start))
        } catch {
            guard mayBeRefused, followsRemedy(in: process.standardError) else { throw error }
            return try await startAndKill(moment, mayBeRefused: false)
        }
    }

    /// Truncating the log can drop synced commits, so the store no longer knows their items. The resume then
    /// rejects the output and says how much to keep. This truncates the output to that length.
    private func followsRemedy(in errors: String) -> Bool {
        guard plan.cutsLogs, errors.contains("or resume with another output") else { return false }
        let rest = errors.components(separatedBy: "follows its first ").dropFirst().first ?? ""
        return unsafe truncate(crawl.output, Int(rest.prefix { $0.isNumber }) ?? 0) == 0
    }

    private func arguments() -> [String] {
        ["crawl"] + truth.startUrls + [
            "-o", crawl.output, "--resume", crawl.state, "--allow-private", "--delay", "\(plan.delayMs)",
            "--concurrency", "8", "--quiet", "--json",
        ] + (plan.hasAllOutputs ? Self.otherOutputs.flatMap { ["-o", crawl.place + "/" + $0] } : [])
            + (plan.fillsDisk ? ["--disk-reserve", "0"] : []) + (plan.loops.map { ["--loops", $0] } ?? [])
            // One of the demo site's hosts never recovers, and would be asked for over a minute.
            + ["--patience", "15s"]
    }

    /// Spreads the kills over the crawl. Of every ten, two hit start-up, one directly follows the previous
    /// kill, and one hits a drain.
    private func moment(_ number: Int, using random: inout SeededRandom) -> KillMoment {
        let expected = truth.reachable.count * (number + 1) / (plan.kills + 1)
        if plan.fillsDisk, number % 2 == 0 {
            return .fullDisk(atLines: expected, leavingKiB: Int.random(in: 0...200, using: &random))
        }
        switch Int.random(in: 0..<10, using: &random) {
        case 0: return .sinceStart(ms: Int.random(in: 0...3, using: &random))
        case 1, 2: return .sinceStart(ms: Int.random(in: 0...400, using: &random))
        case 3: return .inDrain(atLines: expected, thenMs: Int.random(in: 0...60, using: &random))
        default: return .atLines(expected, thenMs: Int.random(in: 0...40, using: &random))
        }
    }

    /// Returns false if the process ended before the kill.
    private func kill(
        _ process: RunningProcess, _ moment: KillMoment, since start: UInt64
    ) async throws -> Bool {
        if case .fullDisk(let lines, let kiB) = moment {
            return try await runFull(process, atLines: lines, leavingKiB: kiB, since: start)
        }
        return try await onThread { [self] in
            var killed: UInt64 = 0
            switch moment {
            case .sinceStart(let ms): pass(ms)
            case .atLines(let count, let ms):
                waitForLines(count, process)
                pass(ms)
            case .inDrain(let count, let ms):
                waitForLines(count, process)
                killed = monotonicNanoseconds()
                process.kill(SIGTERM)
                pass(ms)
            case .fullDisk: preconditionFailure("nobody is killed then")
            }
            if killed == 0 { killed = monotonicNanoseconds() }
            process.kill(SIGKILL)
            let ending = process.wait(withinMs: 60_000)
            let life = Life(
                start: start, killed: killed, reaped: monotonicNanoseconds(),
                wasKilled: ending == .signalled(SIGKILL))
            lives.update { $0.append(life) }
            // A drain may finish before the kill, and SIGTERM kills a process that has no handler yet.
            let rightOnes: [RunningProcess.Ending] = [
                .signalled(SIGKILL), .signalled(SIGTERM), .exited(ExitCode.done),
                .exited(ExitCode.interrupted),
            ]
            guard let ending, rightOnes.contains(ending) else {
                throw TestSupportError(
                    "seed \(plan.seed), \(moment): ended by \(String(describing: ending))\n"
                        + process.standardError)
            }
            return ending == .signalled(SIGKILL)
        }
    }

    /// Fills the disk until this process and the next one have exited, and then frees the space. Returns
    /// false if the crawl completed first.
    private func runFull(
        _ process: RunningProcess, atLines lines: Int, leavingKiB kiB: Int, since start: UInt64
    ) async throws -> Bool {
        guard let disk else { throw TestSupportError("no disk to fill") }
        let ending = try await onThread { [self] in
            waitForLines(lines, process)
            let filled = monotonicNanoseconds()
            // Refills any space that the store frees, or the crawl might complete.
            _ = try waitUntil(withinMs: 120_000) {
                try disk.fill(leavingBytes: kiB << 10)
                return !process.isRunning
            }
            let ending = process.wait(withinMs: 60_000)
            let reaped = monotonicNanoseconds()
            // The process may run long after the disk fills. Its connections were observed to close in its
            // last half second.
            let life = Life(
                start: start, killed: max(filled, reaped - 5_000_000_000), reaped: reaped,
                wasKilled: ending == .exited(ExitCode.disk))
            lives.update { $0.append(life) }
            return ending
        }
        if ending == .exited(ExitCode.disk) {
            // The process's exit has freed the space that it had reserved.
            try disk.fill(leavingBytes: 0)
            let begun = monotonicNanoseconds()
            let next = try await Mocra.run(arguments(), withinMs: 120_000)
            expectEnded(next, ExitCode.disk)
            let life = Life(start: begun, killed: begun, reaped: monotonicNanoseconds(), wasKilled: false)
            lives.update { $0.append(life) }
        }
        try disk.empty()
        guard let ending, [.exited(ExitCode.disk), .exited(ExitCode.done)].contains(ending) else {
            throw TestSupportError(
                "seed \(plan.seed), full disk: ended by \(String(describing: ending))\n"
                    + process.standardError)
        }
        return ending == .exited(ExitCode.disk)
    }

    /// Sleeps to time a kill, not to wait for a condition.
    private func pass(_ ms: Int) {
        _ = poll(nil, 0, Int32(ms))
    }

    private func waitForLines(_ count: Int, _ process: RunningProcess) {
        _ = waitUntil(withinMs: 600_000) { !process.isRunning || countLines() >= count }
    }

    /// Counts the output's lines incrementally. A resume may truncate the file.
    private func countLines() -> Int {
        counted.withLock { counted in
            let descriptor = unsafe open(crawl.output, O_RDONLY | O_CLOEXEC)
            guard descriptor >= 0 else { return 0 }
            defer { close(descriptor) }
            let size = Int(lseek(descriptor, 0, SEEK_END))
            if size < counted.bytes { counted = (0, 0) }
            var buffer = [UInt8](repeating: 0, count: 64 << 10)
            while counted.bytes < size {
                let count = unsafe pread(descriptor, &buffer, buffer.count, off_t(counted.bytes))
                guard count > 0 else { break }
                counted.bytes += count
                counted.lines += buffer[..<count].count { $0 == UInt8(ascii: "\n") }
            }
            return counted.lines
        }
    }

    /// Simulates a last write that reached the disk only in part, or not at all.
    private func cutNewestLog(using random: inout SeededRandom) throws {
        let cut = Int.random(in: 1...8_192, using: &random)
        guard FileManager.default.fileExists(atPath: crawl.store) else { return }
        guard let name = try crawl.storeFiles({ $0.hasSuffix(".log") }).last else { return }
        let path = crawl.store + "/" + name
        let size = try readBytes(path).count
        guard unsafe truncate(path, max(0, size - cut)) == 0 else {
            throw TestSupportError("\(path) cannot be cut: \(errno)")
        }
    }

    // MARK: Checks

    private static let otherOutputs = ["packed.jsonl.gz", "packed.csv.zst", "pages.warc.gz"]

    /// The compressed outputs must match the plain one, and the archive must have every page.
    private func checkOtherOutputs() async throws {
        let plain = try readText(crawl.output)
        let lines = try await TestSupport.run("/usr/bin/gzip", ["-dc", crawl.place + "/packed.jsonl.gz"])
        #expect(lines.standardOutput == plain && lines.exitCode == 0)
        let rows = try await TestSupport.run("/usr/bin/zstd", ["-dc", crawl.place + "/packed.csv.zst"])
        let items = try crawl.items()
        #expect(
            rows.standardOutput.split(separator: "\r\n").dropFirst().map { $0.prefix { $0 != "," } }
                == items.map { $0.url.contains(",") ? "\"" + $0.url.prefix { $0 != "," } : $0.url[...] })
        let archive = try await ArchiveReading.read([crawl.place + "/pages.warc.gz"])
        // The archive has each URL as it was sent. An item has upper-case escapes, and no empty query.
        let answered = Set(
            archive.answers.compactMap(\.url).map {
                $0.replacing(/%[0-9a-f]{2}/) { $0.output.uppercased() }.replacing(/\?$/, with: "")
            })
        #expect(items.filter { $0.status != nil && !answered.contains($0.url) }.map(\.url) == [])
    }

    private struct Summary: Decodable {
        struct Ledger: Decodable {
            var discovered: Int
            var done: Int
            var queued: Int
            var leased: Int
            var filtered: Int
            var dead: Int
        }

        struct Warning: Decodable {
            var code: String
        }

        var outcome: String
        var items: Int
        var ledger: Ledger
        var warnings: [Warning]
    }

    private func check(_ result: ProcessResult) throws {
        let summary = try JSONDecoder().decode(Summary.self, from: Data(result.standardOutput.utf8))
        let ledger = summary.ledger
        #expect(summary.outcome == "completed")
        #expect(ledger.queued == 0 && ledger.leased == 0 && ledger.dead == 0, "\(ledger)")
        #expect(ledger.discovered == ledger.done + ledger.filtered, "\(ledger)")
        let run = CrawlRun(process: result, items: try crawl.items())
        expectSame(run.pages, Set(truth.reachable), "pages")
        expectItems(run, truth, hasAbandonedHosts: summary.warnings.contains { $0.code == "hosts_abandoned" })
        #expect(summary.items == run.items.count && ledger.done == run.items.count)
    }

    /// Describes `moment` relative to the life of the process that was running then, in milliseconds.
    private static func ages(_ lives: [Life], at moment: UInt64) -> String {
        guard let life = lives.first(where: { $0.reaped + 200_000_000 > moment }) else { return "to its end" }
        let age = { (end: UInt64) in (Double(moment) - Double(end)) / 1e6 }
        return "\(age(life.start)) ms, first signal \(age(life.killed)) ms, end \(age(life.reaped)) ms before"
    }

    /// Checks that requests to a host are at least its delay apart, and that a restarted process waits for
    /// that delay before its first request to the host.
    ///
    /// Requests logged around a kill are excluded. The kernel merges a connection's close with its unread
    /// bytes and gives both the close's timestamp. So requests that the site had not yet read are logged at
    /// the time that the crawler died (seen on Linux 6.18).
    private func expectDelay(
        _ log: [PublishedLog.Entry], since logStart: ClosedRange<UInt64>, last: UInt64
    ) {
        // The allowed gap between the crawler's timestamp and the kernel's, as in PolitenessTests.
        let toleranceMs = 2.0
        // The kernel closes an io_uring's connections shortly after the process exits.
        let slackNs: UInt64 = 100_000_000
        let lives = lives.value
        let starts = (lives.map(\.start) + [last]).dropFirst()
        #expect(logStart.upperBound - logStart.lowerBound < 10_000_000, "the clocks are not known well")
        let known = log.filter { entry in
            let at = entry.tNs + logStart.lowerBound
            return !lives.contains { $0.killed - 5_000_000...$0.reaped + slackNs ~= at }
        }
        // A process can run on for hundreds of pages after its disk fills, and those requests are excluded
        // above. How many depends on the space that RocksDB had reserved, so no fixed share remains.
        let leastKnown = plan.fillsDisk ? 100 : log.count / 2
        #expect(known.count > leastKnown, "too little of \(log.count) requests is left to compare")
        for (host, entries) in Dictionary(grouping: known, by: \.host) {
            let sorted = entries.sorted { $0.tNs < $1.tNs }
            let pairs = zip(sorted, sorted.dropFirst())
            let closest = pairs.min { ($0.1.tNs - $0.0.tNs) < ($1.1.tNs - $1.0.tNs) }
            if let (first, second) = closest {
                let intervalMs = Double(second.tNs - first.tNs) / 1e6
                #expect(
                    intervalMs >= Double(plan.delayMs) - toleranceMs,
                    """
                    \(host): \(intervalMs) ms from \(first) to \(second), seed \(plan.seed), \
                    the crawler lived \(Self.ages(lives, at: first.tNs + logStart.lowerBound))
                    """)
            }
            for (start, before) in zip(starts, lives) {
                let next = sorted.first { $0.tNs + logStart.upperBound > before.reaped + slackNs }
                guard let next, next.tNs + logStart.upperBound >= start else { continue }
                // No delay applies before a host's first request.
                guard let first = sorted.first, first.tNs < next.tNs else { continue }
                let waitedMs = Double(next.tNs + logStart.upperBound - start) / 1e6
                #expect(
                    waitedMs >= Double(plan.delayMs) - toleranceMs,
                    "\(host): \(waitedMs) ms after a start, \(next), seed \(plan.seed)")
            }
        }
    }
}
