// Everything that can be configured, as one typed value with the defaults.
// Must not know where a value came from: flags, files and the environment all use `set`.

public import MocraFastPath

/// The configuration of an engine: one value a section, one property a key.
///
/// `EngineConfiguration.keys` declares each key with its unit, default and range; `validate` and `set` go by
/// that.
public struct EngineConfiguration: Sendable, Equatable {
    public var node = NodeConfiguration()
    public var download = DownloadConfiguration()
    public var politeness = PolitenessConfiguration()
    public var frontier = FrontierConfiguration()
    public var crawler = CrawlerConfiguration()
    public var channel = ChannelConfiguration()
    public var store = StoreConfiguration()
    public var policy = PolicyConfiguration()
    public var api = APIConfiguration()
    public var limits = LimitsConfiguration()
    public var warmup = WarmupConfiguration()
    public var scheduler = SchedulerConfiguration()
    public var eventBus = EventBusConfiguration()
    public var logger = LoggerConfiguration()
    public var telemetry = TelemetryConfiguration()
    public var csv = CSVConfiguration()
    public var raft = RaftConfiguration()
    public var cache = CacheConfiguration()

    /// The built-in defaults.
    public init() {}
}

/// Section `node`.
public struct NodeConfiguration: Sendable, Equatable {
    /// The number of I/O loops. 0 means one per usable CPU, and at most one per 512 MiB of memory.
    public var ioThreads = 0
    /// Threads for large pages; 0 for one a core.
    public var parserThreads = 0
    /// Where a node that keeps its state keeps it.
    public var dataDirectory = "./data"

    public init() {}
}

/// Section `download_config`.
public struct DownloadConfiguration: Sendable, Equatable {
    /// What the fetch core is given. Its `userAgent` is empty until a person sets one: `effectiveUserAgent`
    /// counts.
    public var fetch: FetchConfiguration
    /// Redirects in a row before a URL ends with `redirect_loop`.
    public var maxRedirects = 10
    /// A URL or address under which the crawl's operator is reached; part of the default user agent.
    public var contact: String?
    /// Whether modules that do not say have sessions: cookies are sent back to the servers that set them.
    public var enableSession = false
    /// Which pages a browser renders, unless their step or request says.
    public var render = RenderMode.never
    /// Fetches a second of a module that does not say; nil: hosts alone decide.
    public var rateLimit: Int?
    /// Whether the rates of modules count, their own and the one above.
    public var enableRateLimit = true
    /// Distinguishes a configured pool size from the default of `fetch.poolSize` when the two are equal.
    private var pinsDefaultPoolSize = false

    /// Connections per I/O loop; nil derives them from the descriptor limit and memory. Changing
    /// `fetch.poolSize` sets this too.
    public var poolSize: Int? {
        get { pinsDefaultPoolSize || fetch.poolSize != Self.defaultPoolSize ? fetch.poolSize : nil }
        set {
            fetch.poolSize = newValue ?? Self.defaultPoolSize
            pinsDefaultPoolSize = newValue == Self.defaultPoolSize
        }
    }

    private static let defaultPoolSize = FetchConfiguration().poolSize

    public init() {
        fetch = FetchConfiguration()
        fetch.userAgent = ""
        fetch.allowsLegacyTLSServers = true
    }

    /// The product token that robots.txt groups are looked up by, unless the user agent begins with another.
    package static let productToken = "mocra"

    /// `user_agent`, or the built-in one with the contact.
    public var effectiveUserAgent: String {
        if !fetch.userAgent.isEmpty { return fetch.userAgent }
        let product = "\(Self.productToken)/\(Release.version)"
        return contact.map { "\(product) (+\($0))" } ?? product
    }
}

/// Whether robots.txt counts.
public enum RobotsMode: String, Sendable, CaseIterable {
    case obey
    case ignore
}

/// Section `politeness`. Delay and concurrency are a host name's; robots.txt is an origin's.
public struct PolitenessConfiguration: Sendable, Equatable {
    public var robots = RobotsMode.obey
    /// How long a robots.txt is believed. Units: milliseconds.
    public var robotsTtlMs = 86_400_000
    /// Between two requests to a host. Units: milliseconds.
    public var delayMs = 1_000
    /// Fetches of a host at a time.
    public var perHostConcurrency = 1
    /// Fetches at an address at a time, whatever the names of the hosts that share it. Less than
    /// `perHostConcurrency` counts as that.
    public var perAddressConcurrency = 8
    /// Between the begins of two fetches at an address, over all hosts there. Units: milliseconds.
    public var perAddressDelayMs = 0
    /// A longer Crawl-delay counts as this one. Units: milliseconds.
    public var crawlDelayMaxMs = 60_000
    /// Whether a host that slows down, or answers 429 or 503, gets a longer delay until it recovers.
    public var adaptive = true

    public init() {}
}

/// In which order a host's URLs go. The higher priority goes first in either.
public enum FrontierStrategy: String, Sendable, CaseIterable {
    /// Then the smaller depth, then as discovered.
    case breadth
    /// Then as discovered.
    case best
}

/// Section `frontier`.
public struct FrontierConfiguration: Sendable, Equatable {
    /// Steps from a start; nil for no limit.
    public var maxDepth: Int?
    /// URLs fetched in a run; nil for no limit.
    public var maxPages: Int?
    /// URLs fetched of one host in a run; nil for no limit.
    public var maxPagesPerHost: Int?
    /// URLs fetched of one registrable domain in a run, whatever its hosts; nil for no limit.
    public var maxPagesPerDomain: Int?
    /// Bytes received with pages in a run; nil for no limit.
    public var maxBytes: Int?
    /// Bytes received from one host in a run; nil for no limit.
    public var maxBytesPerHost: Int?
    /// How long after its first fetch a host is crawled; nil for no limit. Units: milliseconds.
    public var maxTimeMsPerHost: Int?
    /// Bytes of a URL.
    public var maxURLLength = 2_048
    /// Whether session ids are removed from the links of HTML pages.
    public var stripSessionIDs = true
    /// What queued URLs may take in memory, about, where the others wait on the disk. Units: MiB.
    public var memoryBudgetMb = 256
    public var strategy = FrontierStrategy.breadth
    /// Regular expressions. Of `include`, where there are some, one has to match a URL that is found; of
    /// `exclude` none may.
    public var include: [String] = []
    public var exclude: [String] = []
    /// Whether URLs are refused that a site makes without end. To be off where pages that differ in nothing
    /// but their numbers matter.
    public var trapGuard = true
    /// What makes two links one URL: rules of `URLCanonicalization`, by their names in snake case.
    public var canonicalize = Self.rules.filter { URLCanonicalization.default.contains($1) }.map(\.key)

    public init() {}

    static var rules: KeyValuePairs<String, URLCanonicalization> {
        [
            "fragment": .fragment, "default_port": .defaultPort, "dot_segments": .dotSegments,
            "percent_case": .percentCase, "empty_query": .emptyQuery, "unreserved": .unreserved,
            "tracking_parameters": .trackingParameters, "query_order": .queryOrder,
            "trailing_slash": .trailingSlash,
        ]
    }

    /// The rules that `canonicalize` names.
    package var canonicalization: URLCanonicalization {
        URLCanonicalization(Self.rules.filter { canonicalize.contains($0.key) }.map(\.value))
    }
}

/// Section `crawler`.
public struct CrawlerConfiguration: Sendable, Equatable {
    /// Bounds the retries that the table of error kinds allows.
    public var requestMaxRetries = 3
    /// So many failures in a row that no site is to blame for end the run; 0: none do.
    public var taskMaxErrors = 100
    /// So many failures in a row of one module's own code end the run, or put the module aside where others
    /// go on; 0: none do.
    public var moduleMaxErrors = 20
    /// How long a module may have a page or an input before its worker is written off and the work goes to
    /// another one. Bounds what a module waits for, not what it computes: that is on the lane's own thread.
    public var moduleTurnMs = 60_000
    /// Runs of a node at a time.
    public var taskConcurrency = 8
    /// A node that has had nothing to do for so long ends; 0: it does not. Units: milliseconds.
    public var idleStopMs = 0
    /// Nil: the name of the machine.
    public var nodeID: String?

    public init() {}
}

/// Section `csv`.
public struct CSVConfiguration: Sendable, Equatable {
    /// Whether text that a spreadsheet would run as a formula gets a leading apostrophe.
    public var escapeFormulas = true

    public init() {}
}

/// Section `policy`.
public struct PolicyConfiguration: Sendable, Equatable {
    /// What is done otherwise than the table of error kinds says. Each entry changes only what it sets; of
    /// several that match a failure a later one wins.
    public var overrides: [PolicyOverride] = []

    public init() {}
}

/// Where what waits is kept.
public enum ChannelBackend: String, Sendable, CaseIterable {
    /// In memory: a crash loses it.
    case memory
    /// In `node.data_dir`: it survives a crash.
    case rocksdb
}

/// When a commit counts.
public enum SyncMode: String, Sendable, CaseIterable {
    /// Once the disk has it: it survives the machine's end.
    case fsync
    /// Once the system has it: it survives the process's end.
    case async
}

/// Section `store`.
public struct StoreConfiguration: Sendable, Equatable {
    public var syncMode = SyncMode.fsync
    /// For blocks read from the disk. Units: MiB.
    public var blockCacheMb = 128
    /// From which the log is cut. Units: bytes.
    public var walBytesMax = 512 << 20
    /// Intake pauses while less is free. Units: bytes.
    public var diskReserveBytes = 1 << 30
    /// How long the crawl log has a fetch; nil: for ever. Units: milliseconds.
    public var crawlLogKeptMs: Int? = 30 * 86_400_000
    /// How long a dead letter is kept; nil: until somebody deals with it. Units: milliseconds.
    public var deadLettersKeptMs: Int?
    /// How long a node keeps a run that has ended. Units: milliseconds.
    public var runsKeptMs = 30 * 86_400_000

    public init() {}
}

/// Section `channel_config`.
public struct ChannelConfiguration: Sendable, Equatable {
    /// Whether a run survives its process.
    public var backend = ChannelBackend.memory
    /// Messages a queue holds before whoever fills it has to wait.
    public var capacity = 1_024
    /// Set if the key `backend` is "kafka", "nats" or "raft". The property `backend` is then `.rocksdb`.
    public var sharedBackend: SharedChannelBackend?
    /// Bytes of broker messages that a queue holds before its producer must wait.
    public var capacityBytes = 64 << 20
    /// The encoding of the envelopes that the node publishes.
    public var codec = EnvelopeCodec.messagePack
    /// Envelopes of at least this size are compressed.
    public var compressionThresholdBytes = 65_536
    /// Retries of a failing message before it is dead-lettered.
    public var nackMaxRetries = 3
    /// The delay before the first retry.
    public var nackBackoffMs = 500
    public var kafka = KafkaConfiguration()
    public var nats = NATSConfiguration()
    /// Accepted for the files of the Rust mocra, with a warning.
    var minidTime: Int?

    public init() {}

    /// The broker from which the node reads tasks.
    public var broker: BrokerKind? { kafka.isEnabled ? .kafka : nats.isEnabled ? .nats : nil }
}
