public import MocraFastPath

/// The configuration of an engine, with one value per section and one property per key.
///
/// `EngineConfiguration.keys` declares each key with its unit, default and range; `validate` and `set` use
/// those declarations.
public struct EngineConfiguration: Sendable, Equatable {
    public var node = NodeConfiguration()
    public var download = DownloadConfiguration()
    public var politeness = PolitenessConfiguration()
    public var identity = IdentityConfiguration()
    public var usage = UsageConfiguration()
    public var frontier = FrontierConfiguration()
    public var crawler = CrawlerConfiguration()
    public var channel = ChannelConfiguration()
    public var store = StoreConfiguration()
    public var policy = PolicyConfiguration()
    public var api = APIConfiguration()
    public var limits = LimitsConfiguration()
    public var warmup = WarmupConfiguration()
    public var scheduler = SchedulerConfiguration()
    package var eventBus = EventBusConfiguration()
    public var logger = LoggerConfiguration()
    public var telemetry = TelemetryConfiguration()
    public var csv = CSVConfiguration()
    public var raft = RaftConfiguration()
    public var cache = CacheConfiguration()
    public var encryption = EncryptionConfiguration()
    public var backup = BackupConfiguration()
    package var jobs: JobsConfiguration = JobsConfiguration()

    /// The built-in defaults.
    public init() {}
}

/// Section `node`.
public struct NodeConfiguration: Sendable, Equatable {
    /// The number of I/O loops. 0 means one per usable CPU, and at most one per 512 MiB of memory.
    public var ioThreads = 0
    /// Threads that parse large pages; 0 means one per usable CPU, as far as memory allows.
    public var parserThreads = 0
    /// The directory for persistent state.
    public var dataDirectory = "./data"
    /// The region that the node and its data belong to.
    public var region: String?
    /// The path of the file that maps accounts to regions, and regions to API addresses.
    public var regionDirectory: String?

    public init() {}
}

/// Section `download_config`.
public struct DownloadConfiguration: Sendable, Equatable {
    /// The fetch client's settings. Its `userAgent` is empty by default; see `effectiveUserAgent`.
    public var fetch: FetchConfiguration
    /// The maximum number of consecutive redirects before a URL fails with `redirect_loop`.
    public var maxRedirects = 10
    /// The largest file that is saved; nil for no limit. Units: bytes.
    public var maxFileSizeBytes: Int?
    /// The most that the process receives per second; nil for no limit. Units: bytes.
    public var maxBandwidthBytesPerS: Int?
    /// Whether WARC files keep compressed bodies as they were received, instead of decoded.
    public var archivesReceivedBodies: Bool = false
    /// The names of a module's headers that every host may get.
    public var publicHeaders: [String] = []
    /// Whether WARC files record each page's detected language.
    public var archivesLanguages: Bool = false
    /// A URL or address under which the crawl's operator is reached; part of the default user agent.
    public var contact: String?
    /// Whether modules send cookies back to the servers that set them, unless a module overrides it.
    public var enableSession = false
    /// Which pages a browser renders, unless their step or request overrides it.
    public var render = RenderMode.never
    /// The default rate limit of a module, in requests per second. Nil applies only the hosts' delays.
    public var rateLimit: Int?
    /// Whether `rateLimit` and the modules' own rate limits apply.
    public var enableRateLimit = true
    /// Distinguishes a configured pool size from the default of `fetch.poolSize` when the two are equal.
    private var pinsDefaultPoolSize = false
    private var pinsDefaultResponseSize: Bool = false

    /// Connections per I/O loop; nil derives them from the descriptor limit and memory. Changing
    /// `fetch.poolSize` sets this too.
    public var poolSize: Int? {
        get { pinsDefaultPoolSize || fetch.poolSize != Self.defaultPoolSize ? fetch.poolSize : nil }
        set {
            fetch.poolSize = newValue ?? Self.defaultPoolSize
            pinsDefaultPoolSize = newValue == Self.defaultPoolSize
        }
    }

    /// `fetch.maxResponseSizeBytes`, as its key sets it: even the default value then counts as given.
    var responseSizeBytes: Int {
        get { fetch.maxResponseSizeBytes }
        set {
            fetch.maxResponseSizeBytes = newValue
            pinsDefaultResponseSize = newValue == Self.defaultResponseSize
        }
    }

    /// Whether the user has given a response size, which then applies to all bodies that are not saved.
    package var capsResponses: Bool {
        pinsDefaultResponseSize || responseSizeBytes != Self.defaultResponseSize
    }

    private static let defaultResponseSize: Int = FetchConfiguration().maxResponseSizeBytes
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

/// Whether robots.txt is obeyed.
public enum RobotsMode: String, Sendable, CaseIterable {
    case obey
    case ignore
}

/// Section `politeness`. Delay and concurrency apply per host name, and robots.txt per origin.
public struct PolitenessConfiguration: Sendable, Equatable {
    public var robots = RobotsMode.obey
    /// How long a robots.txt is cached. Units: milliseconds.
    public var robotsTtlMs = 86_400_000
    /// The delay between two requests to a host. Units: milliseconds.
    public var delayMs = 1_000
    /// Maximum concurrent requests per host.
    public var perHostConcurrency = 1
    /// Maximum concurrent requests per IP address, across its hosts. It is at least `perHostConcurrency`.
    public var perAddressConcurrency = 8
    /// The delay between two requests to an IP address, across its hosts. Units: milliseconds.
    public var perAddressDelayMs = 0
    /// The upper limit for a Crawl-delay. Units: milliseconds.
    public var crawlDelayMaxMs = 60_000
    /// Whether a host that slows down, or responds with 429 or 503, gets a longer delay until it recovers.
    public var adaptive = true

    public init() {}
}

/// The order in which a host's URLs are fetched. A higher priority always comes first.
public enum FrontierStrategy: String, Sendable, CaseIterable {
    /// Lowest depth first, then discovery order.
    case breadth
    /// Discovery order within each priority.
    case best
}

/// Section `frontier`.
public struct FrontierConfiguration: Sendable, Equatable {
    /// Maximum depth from a seed URL; nil for no limit.
    public var maxDepth: Int?
    /// Maximum URLs to fetch in a run; nil for no limit.
    public var maxPages: Int?
    /// Maximum URLs to fetch from one host in a run; nil for no limit.
    public var maxPagesPerHost: Int?
    /// Maximum URLs to fetch from one registrable domain in a run; nil for no limit.
    public var maxPagesPerDomain: Int?
    /// The part of a recrawl's budget that goes to known pages while new ones wait too.
    public var refreshShare: Double = 0.5
    /// Maximum bytes of pages to receive in a run; nil for no limit.
    public var maxBytes: Int?
    /// Maximum bytes to receive from one host in a run; nil for no limit.
    public var maxBytesPerHost: Int?
    /// How long after its first fetch a host is crawled; nil for no limit. Units: milliseconds.
    public var maxTimeMsPerHost: Int?
    /// Maximum length of a URL, in bytes.
    public var maxURLLength = 8_192
    /// Whether session ids are removed from the links of HTML pages.
    public var stripSessionIDs = true
    /// Approximate memory for queued URLs. A persistent run keeps the rest on disk. Units: MiB.
    ///
    /// Until it is set, a run derives the size from its CPUs and memory.
    public var memoryBudgetMb: Int {
        get { explicitMemoryBudgetMb ?? 256 }
        set { explicitMemoryBudgetMb = newValue }
    }
    var explicitMemoryBudgetMb: Int?
    /// Until it is set, a site crawl fetches likely documents first.
    public var strategy = FrontierStrategy.breadth {
        didSet { isStrategySet = true }
    }
    package private(set) var isStrategySet: Bool = false
    /// Regular expressions. A discovered URL must match one of `include`, unless that is empty, and none of
    /// `exclude`.
    public var include: [String] = []
    public var exclude: [String] = []
    /// Files with more such patterns, one on each line. They are read again when they change.
    package var includeLists: [String] = []
    package var excludeLists: [String] = []
    /// The query parameters to remove from links. A name that ends in `*` is a prefix.
    package var droppedParameters: [String] = []
    /// Regular expressions. A link that matches one is followed even if it seems to act.
    public var followedActions: [String] = []
    /// Whether a site crawl fetches the pages beyond its scope that it links to.
    package var takesOneHop: Bool = false
    /// Whether a site crawl leaves out the URLs that are no documents.
    package var wantsDocuments: Bool = false
    /// The profiles for `wantsDocuments`: `builtInProfiles`, `noProfiles` or the path of a file.
    package var profile: String = FrontierConfiguration.builtInProfiles
    package static let builtInProfiles: String = "auto"
    package static let noProfiles: String = "none"
    /// Files of domains that get no request, with their subdomains. They are read again when they change.
    public var blockLists: [String] = []
    /// Whether links with `rel=nofollow` are followed.
    public var followsNofollowLinks: Bool = true
    /// Whether a site that has the same pages with and without `www` is crawled under one name.
    public var mergesMirrors: Bool = true
    /// Whether URL patterns that keep generating near-identical pages are deferred. Turn it off if pages that
    /// differ only in numbers matter.
    public var trapGuard = true
    /// The `URLCanonicalization` rules to apply before deduplication, by their names in snake case.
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

    package static func isProfileFile(_ value: String) -> Bool {
        value != builtInProfiles && value != noProfiles
    }

    /// Identifies the settings by which a URL may be left out when its turn comes. Empty if none is. A run
    /// stores a digest of it.
    package var turnRules: String { wantsDocuments ? " documents \(profile)" : "" }
    package var readsTurnRulesFromFile: Bool { Self.isProfileFile(profile) }

    /// The rules that `canonicalize` names.
    package var canonicalization: URLCanonicalization {
        URLCanonicalization(Self.rules.filter { canonicalize.contains($0.key) }.map(\.value))
    }
}

/// Section `crawler`.
public struct CrawlerConfiguration: Sendable, Equatable {
    /// The upper limit for the retries of any kind of error.
    public var requestMaxRetries = 3
    /// The run ends after this many consecutive failures that no site caused; 0 disables the limit.
    public var taskMaxErrors = 100
    /// A module is disabled after this many consecutive errors in its code, and the run ends if it has no
    /// other module; 0 disables the limit.
    public var moduleMaxErrors = 20
    /// How long a module may wait while it handles a page or an input, before another worker takes over. It
    /// does not bound computation, which runs on the lane's thread.
    public var moduleTurnMs = 60_000
    /// How long a run waits for this machine's resolver, network or proxy before it ends as `suspended`. On a
    /// node it keeps waiting, and a cluster may then move it. 0 disables the limit. Units: milliseconds.
    public var outageMaxMs: Int = 900_000
    /// How long a run waits for failing hosts once the others are done. With nil, that depends on the host.
    /// Units: milliseconds.
    public var patienceMs: Int?
    /// Whether a run may complete without an item or a saved file.
    public var allowsEmpty: Bool = false
    /// Maximum concurrent runs on a node.
    public var taskConcurrency = 8
    /// A node exits after it has been idle for this long; 0 disables that. Units: milliseconds.
    public var idleStopMs = 0
    /// The node's ID; nil uses the machine's name.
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
    /// Exceptions to the default handling of errors. Each entry changes only what it sets, and a later
    /// matching entry wins.
    public var overrides: [PolicyOverride] = []

    public init() {}
}

/// Where queued work is stored.
public enum ChannelBackend: String, Sendable, CaseIterable {
    /// In memory: a crash loses it.
    case memory
    /// In `node.data_dir`: it survives a crash.
    case rocksdb
}

/// When a commit is acknowledged.
package enum SyncMode: String, Sendable, CaseIterable {
    /// After fsync: it survives a crash of the machine.
    case fsync
    /// After the write to the kernel: it survives a crash of the process.
    case async
}

/// Section `store`.
public struct StoreConfiguration: Sendable, Equatable {
    package var syncMode = SyncMode.fsync
    /// The size of RocksDB's block cache. Units: MiB.
    ///
    /// Until it is set, a run derives the size from its CPUs and memory.
    public var blockCacheMb: Int {
        get { explicitBlockCacheMb ?? 128 }
        set { explicitBlockCacheMb = newValue }
    }
    var explicitBlockCacheMb: Int?
    /// The size at which the write-ahead log is truncated. Units: bytes.
    public var walBytesMax = 512 << 20
    /// Fetching pauses while less disk space is free. Units: bytes.
    public var diskReserveBytes = 1 << 30
    /// How long the crawl log retains a fetch; nil means forever. Units: milliseconds.
    public var crawlLogKeptMs: Int? = 30 * 86_400_000
    /// How long a dead letter is retained; nil means until it is requeued or deleted. Units: milliseconds.
    public var deadLettersKeptMs: Int?
    /// How long a node retains a finished run. Units: milliseconds.
    public var runsKeptMs = 30 * 86_400_000
    /// Whether a resume starts an output file again that was moved away or emptied.
    public var restartsOutputs = false

    public init() {}
}

/// Section `channel_config`.
public struct ChannelConfiguration: Sendable, Equatable {
    /// Where queued work is stored, which decides whether a run survives a crash.
    public var backend = ChannelBackend.memory
    /// The number of messages that a queue holds before its producer must wait.
    public var capacity = 1_024
    /// Set if the key `backend` is "kafka", "nats" or "raft". The property `backend` is then `.rocksdb`.
    package var sharedBackend: SharedChannelBackend?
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
