/// Which web the demo site serves.
package enum Scenario: String, CaseIterable, Sendable, Codable {
    /// HTML pages with plain `a` links only; every page of every site is reachable, robots.txt allows all.
    /// The reachable set has exactly `pages` members.
    case plain
    /// A finite web with everything that a crawler must handle: all link forms, decoys, redirects, temporary
    /// and permanent errors, slow pages, codings, framings, robots rules and a thirty-day calendar.
    case mixed
    /// `mixed`, and endless spaces of URLs: a calendar, session ids in paths, repeating segments, pagination.
    /// A crawl of it ends only by a limit.
    case traps
    /// `plain`, plus responses that violate HTTP. A crawl must report each as a failure and reach all other
    /// pages.
    case hostile
}

/// The demo site's delays.
///
/// Units: in the names. Shorter delays speed up tests without changing the content.
package struct DemoTiming: Sendable, Equatable {
    /// How long the slow page waits before its first byte.
    package var slowFirstByteMs: Int
    /// How long the body of the dripping page takes.
    package var dripTotalMs: Int
    /// `Crawl-delay` of the site that has one.
    package var crawlDelaySeconds: Int
    /// `Retry-After` of the page that responds with 429.
    package var retryAfterSeconds: Int

    /// The defaults are 1.5 s, 2 s, 1 s and 1 s.
    package init(
        slowFirstByteMs: Int = 1500, dripTotalMs: Int = 2000, crawlDelaySeconds: Int = 1,
        retryAfterSeconds: Int = 1
    ) {
        self.slowFirstByteMs = slowFirstByteMs
        self.dripTotalMs = dripTotalMs
        self.crawlDelaySeconds = crawlDelaySeconds
        self.retryAfterSeconds = retryAfterSeconds
    }
}

/// What a demo site is started with. Equal configurations serve equal bytes, apart from port numbers.
package struct DemoSiteConfiguration: Sendable, Equatable {
    /// The port of all hosts; 0 takes one that is free on all of them.
    package var port: Int
    /// The number of hosts, 1 to 4,000. Their addresses are 127.0.0.1, 127.0.0.2 and so on.
    package var hosts: Int
    /// The number of named sites (`site1.test` and so on) that share the hosts, from `hosts` to 20,000. 0
    /// makes each host one site. Clients resolve the names with `DemoSite.hostsFile`.
    package var names: Int
    /// Further sites on 127.0.0.1, each on a port of its own (`port` + 1 …, or any free one), 0 to 16.
    package var extraPorts: Int
    /// The total number of ordinary HTML pages, from the number of sites to 10 million. It includes index
    /// pages, but not special pages or orphans.
    package var pages: Int
    /// Decides sizes, texts and links.
    package var seed: UInt64
    package var scenario: Scenario
    /// How many of the first sites take `timing.dripTotalMs` for each ordinary page.
    package var slowSites: Int
    /// A JSON Lines file that also receives the request log. An existing file is replaced.
    package var logPath: String?
    /// Threads that serve, 1 to 64.
    package var threads: Int
    package var timing: DemoTiming

    /// The defaults serve 400 pages of `mixed` on eight hosts and one extra port.
    package init(
        port: Int = 0, hosts: Int = 8, pages: Int = 400, seed: UInt64 = 1, scenario: Scenario = .mixed,
        logPath: String? = nil, extraPorts: Int = 1, threads: Int = 1, timing: DemoTiming = DemoTiming(),
        names: Int = 0, slowSites: Int = 0
    ) {
        self.port = port
        self.hosts = hosts
        self.names = names
        self.slowSites = slowSites
        self.pages = pages
        self.seed = seed
        self.scenario = scenario
        self.logPath = logPath
        self.extraPorts = extraPorts
        self.threads = threads
        self.timing = timing
    }

    /// The number of sites, excluding extra ports.
    var sites: Int { max(hosts, names) }

    /// A description of the first out-of-range value, or nil.
    func problem() -> String? {
        let checks: [(name: String, value: Int, range: ClosedRange<Int>)] = [
            ("port", port, 0...65_535),
            ("hosts", hosts, 1...4_000),
            ("names", names, 0...20_000),
            ("slow sites", slowSites, 0...20_000),
            ("extra ports", extraPorts, 0...16),
            ("pages", pages, 1...10_000_000),
            ("threads", threads, 1...64),
            ("slow first byte (ms)", timing.slowFirstByteMs, 0...600_000),
            ("drip time (ms)", timing.dripTotalMs, 0...600_000),
            ("crawl delay (s)", timing.crawlDelaySeconds, 0...3600),
            ("retry after (s)", timing.retryAfterSeconds, 0...3600),
        ]
        for check in checks where !check.range.contains(check.value) {
            return "\(check.name) is \(check.value), but must be "
                + "\(check.range.lowerBound) to \(check.range.upperBound)"
        }
        if names > 0, names < hosts {
            return "names is \(names), but \(hosts) hosts need one each; ask for fewer hosts"
        }
        if pages < sites + extraPorts {
            return
                "pages is \(pages), but \(sites + extraPorts) sites (\(sites) hosts, "
                + "\(extraPorts) extra ports) need an index page each; ask for more pages or fewer hosts"
        }
        return nil
    }
}

/// Why a demo site did not start.
package enum DemoSiteError: Error, Sendable, Equatable, CustomStringConvertible {
    case invalidConfiguration(String)
    case portTaken(host: String, port: Int)
    case noPermission(host: String, port: Int)
    /// The address is not one of this machine's (127.0.0.0/8 is loopback as a whole on Linux only).
    case addressUnavailable(host: String)
    /// No port was free on all hosts after repeated attempts.
    case noFreePort(hosts: Int)
    case logFile(path: String, reason: String)
    case system(operation: String, reason: String)

    /// One line: what, where, what to do.
    package var description: String {
        switch self {
        case .invalidConfiguration(let problem):
            "demo site: \(problem)"
        case .portTaken(let host, let port):
            "demo site: port \(port) is taken on \(host); choose another, or 0 for a free one"
        case .noPermission(let host, let port):
            "demo site: no permission to listen on \(host):\(port); "
                + "choose a port from 1024 on, or 0 for a free one"
        case .addressUnavailable(let host):
            "demo site: \(host) is not a loopback address of this machine; ask for fewer hosts"
        case .noFreePort(let hosts):
            "demo site: found no port that is free on all \(hosts) hosts; name one, or ask for fewer hosts"
        case .logFile(let path, let reason):
            "demo site: cannot write the log file \(path): \(reason); choose another path"
        case .system(let operation, let reason):
            "demo site: \(operation) failed: \(reason)"
        }
    }
}
