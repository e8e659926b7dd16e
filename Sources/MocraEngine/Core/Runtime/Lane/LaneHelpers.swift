/// Creates the helpers that perform a lane's jobs. Each holds only those that were created before it.
///
/// Isolation: the lane that owns it.
final class LaneHelpers {
    let parts: LaneParts

    // The end of a lease.
    let errorLimits: ErrorLimits
    let settler: LeaseSettler
    // Requests.
    let slots: HostSlots
    let fetcher: LaneFetcher
    let reachability: Reachability
    let shards: ShardClient
    let robots: RobotsFetcher
    // Steps and their results.
    let inputs: LaneInputs
    let commitPath: any CommitPath
    let generator: RequestGenerator
    let steps: StepRunner
    let failures: FailureHandler
    // A page's path through all of these.
    let pages: PageProcessor
    let bottlenecks: BottleneckWatch

    // A run that does not use these does not create them.
    private(set) lazy var turns: HostTurns = HostTurns(parts)
    private(set) lazy var subrequests: SubrequestClient = SubrequestClient(
        parts, slots, turns, fetcher, shards)
    private(set) lazy var sessions: SessionClient = SessionClient(parts, turns, fetcher, shards)
    private(set) lazy var refetches: RefetchClient = RefetchClient(parts, reachability, subrequests)
    private(set) lazy var sitemaps: KnownSitemaps = KnownSitemaps(parts, steps)
    private(set) lazy var preparation: AttemptPreparation = AttemptPreparation(parts, slots, steps, failures)
    private(set) lazy var externalFetcher: ExternalFetcher = ExternalFetcher(parts, subrequests)
    private(set) lazy var additions: URLAdditions = URLAdditions(parts)
    private(set) lazy var inspector: LaneInspector = LaneInspector(parts, reachability, bottlenecks)
    private(set) lazy var supervisor: ModuleSupervisor = ModuleSupervisor(
        parts, errorLimits, inputs, generator, failures, settler)

    init(_ parts: LaneParts) {
        self.parts = parts
        errorLimits = ErrorLimits(parts)
        settler = LeaseSettler(parts, errorLimits)
        slots = HostSlots(parts)
        fetcher = LaneFetcher(parts, slots)
        reachability = Reachability(parts)
        shards = ShardClient(parts)
        robots = RobotsFetcher(parts, fetcher, reachability, shards)
        inputs = LaneInputs(parts)
        switch (parts.store, parts.context.storage) {
        case (let store?, _): commitPath = PersistentCommitPath(store, parts, inputs, errorLimits, settler)
        case (nil, .inMemory(let workflow)):
            commitPath = InMemoryCommitPath(workflow, parts, inputs, errorLimits)
        case (nil, .persistent): preconditionFailure("a lane of a persistent run has no store")
        }
        generator = RequestGenerator(parts, inputs, commitPath)
        steps = StepRunner(parts)
        failures = FailureHandler(parts, reachability, steps, settler)
        pages = PageProcessor(
            parts, PageFetcher(parts, fetcher, reachability, failures), ResponsePolicy(parts, settler), steps,
            failures, commitPath, settler)
        bottlenecks = BottleneckWatch(parts, reachability)
    }
}
