/// What keeps a crawl from being faster.
package enum Bottleneck: String, Sendable, CaseIterable {
    // If lanes differ, the earliest of these is reported.
    case sink, store, memory, bandwidth, link, connections, proxy, resolver, cpu, politeness, sites, backoff

    /// Completes "limited by …".
    package var name: String {
        switch self {
        case .sink: "an output"
        case .bandwidth: "the bandwidth cap"
        case .link: "the link"
        case .proxy: "the proxies"
        case .resolver: "the DNS resolver"
        case .cpu: "CPU"
        case .store: "the state's disk"
        case .sites: "the sites' response times"
        case .backoff: "failing or refusing hosts"
        case .memory, .connections, .politeness: rawValue
        }
    }

    package var remedy: String {
        switch self {
        case .sink: "use a faster disk or server, or a cheaper format"
        case .memory: "give the process more memory, or lower download_config.max_response_size"
        case .bandwidth: "raise --max-bandwidth (download_config.max_bandwidth)"
        case .link: "use a faster link, or stop its other traffic"
        case .connections: "enlarge the NAT or firewall table, or raise download_config.pool_size"
        case .proxy: "add proxies, or raise their rate limit"
        case .resolver: "use a faster resolver, such as a local Unbound"
        case .store: "put the state directory on a faster disk"
        case .sites: "crawl more hosts at once, or raise --concurrency where the site allows it"
        case .backoff: "crawl more hosts at once, or stop at --max-time and resume later"
        case .cpu: "add cores, or extract less"
        case .politeness: "crawl more hosts at once, or lower --delay where the site allows it"
        }
    }

    /// One line with the remedy.
    package var advice: String { "limited by \(name): \(remedy)" }
}

/// What has limited a run, sampled once a second.
struct BottleneckHistory: Sendable, Equatable {
    /// With fewer samples, a run has no `main` bottleneck.
    private static let samplesMin: Int = 3

    /// As of the last sample.
    private(set) var current: Bottleneck?
    private var samples: Int = 0
    /// The seconds that the lanes have spent under each bottleneck, or under none.
    private var seconds: [Bottleneck?: Int] = [:]

    /// The bottleneck that has held the lanes back for longest, unless they were free for much longer.
    var main: Bottleneck? {
        guard samples >= Self.samplesMin, let most = Bottleneck.allCases.compactMap({ seconds[$0] }).max(),
            2 * most >= seconds[nil, default: 0]
        else { return nil }
        return Bottleneck.allCases.first { seconds[$0] == most }
    }

    mutating func record(_ bottleneck: Bottleneck?) {
        current = bottleneck
        samples += 1
        seconds[bottleneck, default: 0] += 1
    }

    /// Adds another lane's history.
    mutating func add(_ other: BottleneckHistory) {
        current = Bottleneck.allCases.first { $0 == current || $0 == other.current }
        samples = max(samples, other.samples)
        seconds.merge(other.seconds, uniquingKeysWith: +)
    }
}
