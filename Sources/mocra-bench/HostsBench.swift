// Runs one crawl of many hosts with politeness delays, and measures its timing from the server's log.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

struct HostsBench {
    let hosts: Int
    let addresses: Int
    let delayMs: Int
    let seconds: Double
    let serverCore: Int
    /// The path of the `mocra` binary that serves the demo site.
    let program: String

    /// The timing of requests to the hosts that are not slow.
    struct Arrivals {
        var count = 0
        /// For each request after a host's first, the time since the previous one minus the politeness delay,
        /// as the server's kernel saw it. Sorted; negative means too early. Units: microseconds.
        var lateUs: [Int] = []
        var cpuUs = 0.0
    }

    /// Crawls for `seconds`. The fraction `slowShare` of the hosts takes seconds per page, and is excluded
    /// from the result.
    func crawl(slowShare: Double) async throws -> Arrivals {
        let slowCount = Int(Double(hosts) * slowShare)
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        // One page per delay interval and five spare ones, so that no host's queue runs empty.
        let pages = hosts * (Int(seconds * 1_000) / delayMs + 5)
        let server = try DemoSiteProcess(
            program, core: serverCore, folder: folder,
            [
                "--names", "\(hosts)", "--hosts", "\(addresses)", "--pages", "\(pages)",
                "--slow-sites", "\(slowCount)", "--scenario", "plain", "--hosts-file", folder + "/hosts",
                "--log", folder + "/log",
            ])
        let started = Usage.now()
        try await crawl(server.start, folder)
        let used = Usage.now().since(started)
        server.stop()
        var arrivals = try Self.read(TemporaryFolder.read(folder + "/log"), delayMs, after: slowCount)
        arrivals.cpuUs = used.userUs + used.systemUs
        guard arrivals.count > hosts - slowCount else {
            throw BenchFailure("\(arrivals.count) requests came from \(hosts) hosts: increase --seconds")
        }
        return arrivals
    }

    private func crawl(_ start: String, _ folder: String) async throws {
        var configuration = EngineConfiguration()
        configuration.node.ioThreads = 1
        configuration.node.parserThreads = 1
        configuration.politeness.robots = .ignore
        configuration.politeness.delayMs = delayMs
        configuration.politeness.adaptive = false
        configuration.frontier.trapGuard = false
        configuration.download.fetch.addressPolicy = .any
        configuration.download.fetch.hostsFile = folder + "/hosts"
        configuration.download.fetch.poolSize = hosts + 1_024
        do {
            let engine = try Engine(configuration: configuration)
            // `start` is the URL of site1.test, and the other hosts differ only in the number.
            let starts = try (1...hosts).map { number in
                try WebURL(start.replacing("site1.", with: "site\(number).", maxReplacements: 1))
            }
            try engine.register(SiteModule(starts: starts))
            try engine.add(JSONLinesSink(path: "/dev/null"))
            let summary = try await engine.run(RunOptions(maxTimeMs: Int(seconds * 1_000), seed: 1))
            guard summary.errors.isEmpty else {
                throw BenchFailure("fetches failed, so the result is invalid: \(summary.text())")
            }
        } catch let error as EngineError {
            throw BenchFailure("the crawl failed: \(error.description)")
        }
    }

    // MARK: The log

    /// Reads lines of JSON that begin with the nanoseconds at which the kernel got a request.
    private static func read(_ log: String, _ delayMs: Int, after slowCount: Int) throws -> Arrivals {
        var arrivals = Arrivals()
        var times: [Int: [Int]] = [:]
        for line in log.utf8.split(separator: UInt8(ascii: "\n")) {
            let words = line.split(separator: UInt8(ascii: "\""), maxSplits: 10)
            // {"t_ns":1,"method":"GET","host":"site1.test",…
            guard words.count == 11, let time = number(words[2]), let site = number(words[9]) else {
                throw BenchFailure("the demo site's log is not as expected: \(Substring(line))")
            }
            guard site > slowCount else { continue }
            arrivals.count += 1
            times[site, default: []].append(time)
        }
        for times in times.values {
            // The log is in response order, which may differ from arrival order.
            let times = times.sorted()
            for (before, time) in zip(times, times.dropFirst()) {
                arrivals.lateUs.append((time - before) / 1_000 - delayMs * 1_000)
            }
        }
        arrivals.lateUs.sort()
        return arrivals
    }

    /// The number formed by the text's digits, ignoring other characters.
    private static func number(_ text: Substring.UTF8View) -> Int? {
        Int(
            String(
                decoding: text.filter { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }, as: UTF8.self)
        )
    }
}

/// A `mocra demo-site` process, which `deinit` stops.
private final class DemoSiteProcess {
    /// The first site's URL.
    private(set) var start = ""
    private var server: pid_t?

    init(_ program: String, core: Int, folder: String, _ options: [String]) throws {
        let taskset = ChildProcess.find("taskset") ?? "taskset"
        let output = folder + "/output"
        let server = try ChildProcess.start(
            [taskset, "-c", "\(core)", program, "demo-site"] + options, output: output)
        self.server = server
        // The server generates its sites before it prints the seed URL. Wait up to a minute.
        for _ in 0..<6_000 {
            let said = TemporaryFolder.read(output)
            if let end = said.firstIndex(of: "\n"), said.hasPrefix("http://") {
                start = String(said[..<end])
                return
            }
            var status: Int32 = 0
            if unsafe waitpid(server, &status, WNOHANG) == server {
                self.server = nil
                break
            }
            usleep(10_000)
        }
        stop()
        throw BenchFailure("\(program) demo-site did not start: \(TemporaryFolder.read(output))")
    }

    deinit { stop() }

    /// Stops the server and waits for its exit, after which its log is complete.
    func stop() {
        guard let server else { return }
        self.server = nil
        kill(server, SIGTERM)
        var status: Int32 = 0
        while unsafe waitpid(server, &status, 0) < 0, errno == EINTR {}
    }
}
