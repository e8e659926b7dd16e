/// What keeps a crawl from being faster.
package enum Bottleneck: UInt8, Sendable, CaseIterable {
    // If lanes differ, the earliest of these is reported.
    case sink, store, memory, bandwidth, link, connections, proxy, resolver, cpu
    // These are the reasons for which a host waits.
    case politeness, crawlDelay, operatorOrder, addressDelay, moduleRate, sites, addressConcurrency
    case rateLimit, backoff, retryAfter

    /// Nil unless `name` is that of a case.
    package init?(named name: String?) {
        guard let name, let found = Self.allCases.first(where: { "\($0)" == name }) else { return nil }
        self = found
    }

    /// The kind that stands for it in JSON and metrics.
    package var kind: Bottleneck {
        switch self {
        case .crawlDelay, .operatorOrder, .addressDelay, .moduleRate: .politeness
        case .addressConcurrency: .sites
        case .rateLimit, .retryAfter: .backoff
        default: self
        }
    }

    package var key: String { "\(kind)" }

    /// Whether only failing hosts are left, so that nobody can tell when the crawl ends.
    var isFailure: Bool { self == .backoff || self == .retryAfter }

    /// Completes "limited by …".
    package var name: String { texts.name }

    /// One line with the remedy.
    package var advice: String { "limited by \(texts.name): \(texts.remedy)" }

    /// The same for a run on a node, which sets a lower bound for a job's delay.
    package var nodeAdvice: String {
        self == .politeness ? "\(advice), but not below the node's politeness.delay_ms" : advice
    }

    private var texts: (name: String, remedy: String) {
        let (spread, unchangeable) = ("crawl more hosts at once", "no setting changes that")
        let patience = "--patience sets how long the crawl waits, and --max-time ends it"
        return switch self {
        case .sink: ("an output", "use a faster disk or server, or a cheaper format")
        case .store: ("the state's disk", "put the state directory on a faster disk")
        case .memory: ("memory", "give the process more memory, or lower download_config.max_response_size")
        case .bandwidth: ("the bandwidth cap", "raise --max-bandwidth (download_config.max_bandwidth)")
        case .link: ("the link", "use a faster link, or stop its other traffic")
        case .connections:
            ("connections", "enlarge the NAT or firewall table, or raise download_config.pool_size")
        case .proxy: ("the proxies", "add proxies, or raise their rate limit")
        case .resolver: ("the DNS resolver", "use a faster resolver, such as a local Unbound")
        case .cpu: ("CPU", "add cores, or extract less")
        case .politeness: ("politeness", "\(spread), or lower --delay where the site allows it")
        case .crawlDelay: ("Crawl-delay", "robots.txt sets that pace, so \(spread)")
        case .operatorOrder: ("a domain's own delay or pause", "see mocra domains, and change it there")
        case .addressDelay: ("the delay per IP address", "lower politeness.per_address_delay_ms")
        case .moduleRate: ("the module's rate limit", "raise its rate_limit, or download_config.rate_limit")
        case .sites:
            (
                "the sites' response times",
                "\(spread), or raise --concurrency where the site allows it, unless your link is full"
            )
        case .addressConcurrency:
            (
                "the concurrency per IP address",
                "raise politeness.per_address_concurrency if the server allows it"
            )
        case .rateLimit: ("the rate that the sites accept", "\(unchangeable), so \(spread)")
        case .backoff: ("failing or refusing hosts", patience)
        case .retryAfter: ("a host's Retry-After", patience)
        }
    }
}

/// What has limited a run, second by second.
package struct BottleneckHistory: Sendable, Equatable {
    /// With fewer samples, a run has no `main` bottleneck.
    private static let samplesMin: Int = 3

    /// As of the last sample.
    var current: Bottleneck?
    private var samples: Int = 0
    /// The seconds that the lanes have spent under each bottleneck, or under none.
    private var seconds: [Bottleneck?: Int] = [:]
    private var isOnNode: Bool = false

    init() {}

    /// The history of a run on a node.
    package init(current: Bottleneck?, main: Bottleneck?) {
        isOnNode = true
        self.current = current
        samples = Self.samplesMin
        seconds[main] = samples
    }

    /// The bottleneck that has held the lanes back for longest, unless they were free for much longer.
    package var main: Bottleneck? {
        guard samples >= Self.samplesMin, let most = Bottleneck.allCases.compactMap({ seconds[$0] }).max(),
            2 * most >= seconds[nil, default: 0]
        else { return nil }
        return Bottleneck.allCases.first { seconds[$0] == most }
    }

    var mainAdvice: String? { isOnNode ? main?.nodeAdvice : main?.advice }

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
