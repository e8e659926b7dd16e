public import MocraFastPath

/// A named, versioned crawler with a workflow of steps.
public protocol Module: Sendable {
    /// 1 to 63 of `a-z`, `0-9`, `_` and `-`; unique in an engine.
    static var name: String { get }
    static var version: Int { get }
    var options: ModuleOptions { get }
    /// Header fields for every request. A request's own fields override them.
    ///
    /// Credentials (`Authorization`, `Cookie`) are sent only to the origins of the first step's requests and
    /// to `ModuleOptions.trustedOrigins`. Headers that may have a secret also reach those sites' other
    /// origins, and the hosts that the scope names.
    var headers: [HeaderField] { get }
    /// The initial cookies of its session. They turn on `ModuleOptions.session` unless that is false.
    var cookies: [Cookie] { get }
    /// How the module signs in, or nil. A login turns on the session unless `options` disable it.
    var login: (any Login)? { get }
    var workflow: Workflow { get }

    /// Called before the first request, each time that the run starts or resumes. An error ends the run.
    func preProcess(_ context: ModuleContext) async throws
    /// Called when the run has ended, for any reason. An error becomes a notice. It is not called if the run
    /// did not start, for example because another module's `preProcess` failed.
    func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws
}

/// The context of `preProcess` and `postProcess`.
public struct ModuleContext: Sendable, Hashable {
    public let run: RunIdentifier
    public let module: String
    /// Whether the run has resumed from an earlier process.
    public let isResumed: Bool
    let moduleCache: ModuleCache

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }

    public static func == (left: ModuleContext, right: ModuleContext) -> Bool {
        (left.run, left.module, left.isResumed) == (right.run, right.module, right.isResumed)
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(run)
        hasher.combine(module)
        hasher.combine(isResumed)
    }
}

extension Module {
    public static var version: Int { 1 }
    public var options: ModuleOptions { ModuleOptions() }
    public var headers: [HeaderField] { [] }
    public var cookies: [Cookie] { [] }
    public var login: (any Login)? { nil }

    public func preProcess(_ context: ModuleContext) async throws {}
    public func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {}
}

/// Whether a module needs the bodies of images, videos, archives and similar responses.
package enum MediaUse: Sendable {
    case read
    /// It reads text, which a server may have labelled as binary. Bodies over the size limit are skipped.
    case text
    /// Large bodies are skipped.
    case unread
}

/// A module's settings for all its requests.
public struct ModuleOptions: Sendable {
    /// The hosts that the module may visit. If nil, a `Spider` stays on its seeds' hosts, and a `Module` may
    /// visit any host.
    public var scope: CrawlScope?
    /// The total timeout of a fetch; nil uses the configuration.
    public var timeout: Duration?
    /// Added to the priority of each request.
    public var priority: Int
    /// Maximum requests per second, across all hosts; nil applies only the hosts' delays.
    public var rateLimit: Double?
    /// Maximum concurrent requests, across all hosts; nil applies only the hosts' limits.
    public var maxInflight: Int?
    /// Whether cookies that servers set are stored and sent back; nil uses the configuration.
    public var session: Bool?
    /// Several concurrent sessions; nil for one.
    public var sessionPool: SessionPool?
    /// The proxies for its fetches; nil uses the run's.
    public var proxyPool: ProxyPool?
    /// Its policy for the run's `ResponseCache`; nil uses the cache's default.
    public var responseCache: CacheUse?
    /// Whether robots.txt and pages' robots directives are obeyed; nil uses the configuration.
    public var robots: RobotsMode?
    /// Pages that publishers reserve against one of these are withheld. They add to `usage.purpose`.
    public var purposes: [UsagePurpose] = []
    /// The module is disabled after this many consecutive errors in its code, and the run ends if it has no
    /// other module. 0 disables the limit, and nil uses the configuration.
    public var maxErrors: Int?
    /// Whether a node, or a whole cluster, runs at most one run of the module at a time.
    public var lock = false
    /// Origins that get the module's credential headers and login, beside those of its own seeds.
    ///
    /// A task's seeds and input never add origins. A `Module` with credentials must therefore list its
    /// origins here to accept tasks. A `Spider` need not, because its `start` names them.
    public var trustedOrigins: [WebURL] = []
    /// The names of the sinks that take its items, unless a step has its own `Node.sinks`. Nil for all.
    public var sinks: [String]?
    /// The most runs of the module that may wait on a node, within `limits.max_queue_depth`.
    public var maxQueueDepth: Int?
    /// What happens to a run beyond `maxQueueDepth`, which it requires. Nil for `limits.overflow_policy`.
    package var overflowPolicy: OverflowPolicy?
    /// Set to emit only the items that changed since the last run. On a node, it implies `lock`.
    public var changes: ChangeTracking?
    /// With `changes`, the fields that identify an item on its host, unless a step has a `Node.itemKey`.
    /// Nil identifies an item by its page and its position there.
    public var itemKey: [String]?
    /// Set to take tasks from a stream: on a node, or with `Engine.run(tasks:_:)`. Other runs ignore it.
    public var stream: TaskStreamOptions?
    /// What extraction depends on besides the version. Pages are read in full again when it changes.
    package var definition = ""
    /// The fields that a site crawl selects.
    package var selectedFields: [String] = []
    /// As `SiteModule.keepsNoindex`.
    package var keepsNoindex: Bool = false
    package var media = MediaUse.read
    /// Whether each response gives an item, so that an item is no sign that a page had content.
    package var listsPages = false
    package var policies: PagePolicies = []

    /// Creates options. Each has a default.
    public init(
        scope: CrawlScope? = nil, timeout: Duration? = nil, priority: Int = 0, rateLimit: Double? = nil,
        maxInflight: Int? = nil, session: Bool? = nil, sessionPool: SessionPool? = nil,
        proxyPool: ProxyPool? = nil, responseCache: CacheUse? = nil, robots: RobotsMode? = nil,
        maxErrors: Int? = nil
    ) {
        self.scope = scope
        self.timeout = timeout
        self.priority = priority
        self.rateLimit = rateLimit
        self.maxInflight = maxInflight
        self.session = session
        self.sessionPool = sessionPool
        self.proxyPool = proxyPool
        self.responseCache = responseCache
        self.robots = robots
        self.maxErrors = maxErrors
    }
}
