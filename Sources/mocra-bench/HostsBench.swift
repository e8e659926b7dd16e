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
    /// Where `mocra` is, which serves the web.
    let program: String

    /// When the requests of hosts came that answer at once.
    struct Arrivals {
        var count = 0
        /// How much later than its delay after the one before each request reached the server's kernel, but
        /// for the first of a host, in order. Negative: too early. Units: microseconds.
        var lateUs: [Int] = []
        var cpuUs = 0.0
    }

    /// Crawls for `seconds`. So many of the hosts take some seconds for each page; they are no part of the
    /// result.
    func crawl(slowShare: Double) async throws -> Arrivals {
        let slowCount = Int(Double(hosts) * slowShare)
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        // A page for each delay, and some that nobody gets to: a host always has one that waits.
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
            // The first one's name is site1.test.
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
            // Written when they were answered, which may be in another order.
            let times = times.sorted()
            for (before, time) in zip(times, times.dropFirst()) {
                arrivals.lateUs.append((time - before) / 1_000 - delayMs * 1_000)
            }
        }
        arrivals.lateUs.sort()
        return arrivals
    }

    /// The digits of a text.
    private static func number(_ text: Substring.UTF8View) -> Int? {
        Int(
            String(
                decoding: text.filter { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }, as: UTF8.self)
        )
    }
}

/// `mocra demo-site` for as long as the object lives.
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
        // It plans its web first.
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

    /// Ends it, with its log written.
    func stop() {
        guard let server else { return }
        self.server = nil
        kill(server, SIGTERM)
        var status: Int32 = 0
        while unsafe waitpid(server, &status, 0) < 0, errno == EINTR {}
    }
}
