package import MocraFastPath

/// Options of one run.
public struct RunOptions: Sendable, Equatable {
    /// The run stops after this time, as with `Engine.stop`; nil for no limit. Units: milliseconds.
    public var maxTimeMs: Int?
    /// The random seed for the jitter of retries; nil picks a new one for each run.
    public var seed: UInt64?
    /// Whether a resumed run generates its seed requests again, so that new seed URLs are added.
    public var startsAgain: Bool
    /// Whether the run waits until `Engine.decide` or a timeout has settled every approval. Otherwise it ends
    /// as `suspended` when nothing else is left, and a persistent run can resume later.
    public var waitsForDecisions = false
    /// Set it if other runs in the process may crawl the same hosts.
    public var sharedHosts: SharedHosts?
    /// The delay between this run's requests and other runs', in place of a longer `politeness.delay_ms`.
    package var sharedDelayMs: Int?
    /// The identifier for a new run; nil generates one.
    package var run: RunIdentifier?
    /// The run's parent span, which dead letters carry.
    package var trace: TraceContext?
    /// Nil if the run is not traced.
    package var tracer: (any StageTracer)?
    /// The versions of the node's settings for the run, which dead letters carry. 0 for none.
    package var settingsVersions: (profile: UInt32, configuration: UInt32) = (0, 0)
    /// The operator's host overrides.
    package var hostOrders: HostOrders?
    /// The ranks from the seed list. A run that resumes without them keeps its previous ranks.
    package var domainRanks: DomainRanks?
    /// The directory that contains this run, and is moved and backed up as a whole.
    package var dataRoot: String?
    /// Once it expires, the run sends nothing more and cancels itself.
    package var lease: LeaseDeadline?
    /// Shares each module's `rateLimit` with other runs.
    package var paces: ModulePaces?
    /// The cache behind `context.cache`, which the run does not close. Nil: a local one, opened at first use.
    package var cache: SharedCache?
    /// What the runs of a node share. Nil: the run starts its own loops and opens its own store.
    package var runtime: CrawlRuntime?
    /// Whether the run has loops to itself, because its code could block them.
    package var needsOwnLoops = true
    /// Whether it has code of the node's author, whose crashes a shard must count.
    package var hasCode = true
    /// If set, the run has one lane, on the shared loop of this URL's host. That makes a short run cheaper.
    package var home: WebURL?
    /// Set if the engine crawls one shard of the run. It needs `runtime`.
    package var part: RunPart?
    /// Set if the shard's journal records which pages have their output only on this node.
    package var partOutput: PartOutput?
    /// Where every module starts. Pass it again on resume: it also sets the scope, and is seeded only once.
    package var task: TaskInput?
    package var history = HistoryOptions()
    /// Set for the run of a task stream.
    package var standing: StandingRun?
    /// Called when an in-memory run has no work left. Returns true if it has taken a hold on the run.
    package var onIdle: (@Sendable () -> Bool)?
    /// The files with earlier output that the run's sinks would replace. If there are any, the sinks get
    /// nothing until a page has succeeded.
    package var replacedFiles: [String] = []
    /// Called if the outputs fail their check at the start, which leaves them and their records unchanged.
    package var onOutputsRefused: (@Sendable () -> Void)?
    /// Gets a line now and then during long work before the first fetch, such as a migration.
    package var onStartProgress: (@Sendable (String) -> Void)?
    /// Gets the reason while an object store takes no saved files, and nil once it does again.
    package var onUploadTrouble: (@Sendable (String?) -> Void)?
    /// Acts as `startsAgain` once for each value, because the modules have got more seeds.
    package var seedRevision: Int?
    /// The directories that get a file for each page. `store.disk_reserve` covers their disks too.
    package var outputDirectories: [String] = []
    /// Whether a failure that our own network may have caused waits for a check, and then for recovery.
    package var waitsForOutages: Bool = true

    public init(maxTimeMs: Int? = nil, seed: UInt64? = nil, startsAgain: Bool = false) {
        self.maxTimeMs = maxTimeMs
        self.seed = seed
        self.startsAgain = startsAgain
    }

    var lifeCycle: any RunLifeCycle {
        if let part { ShardLifeCycle(part: part) } else { StandaloneLifeCycle(paces: paces) }
    }

    public static func == (left: RunOptions, right: RunOptions) -> Bool {
        (left.maxTimeMs, left.seed, left.startsAgain, left.waitsForDecisions)
            == (right.maxTimeMs, right.seed, right.startsAgain, right.waitsForDecisions)
            && left.sharedHosts === right.sharedHosts
    }
}
