import MocraFastPath

/// Records the results of one lane's work, in memory or in a store. The lane does not know which.
///
/// Work that a function ends stops counting as outstanding only after the work that it led to is counted.
/// A page's lease ends in `CrawlLane.settle`, never here.
///
/// Isolation: the lane that owns it.
protocol CommitPath: AnyObject {
    var policy: CommitPolicy { get }

    // MARK: Pages

    /// Delivers a page's items, queues its requests and starts its step inputs. Returns nil, or `failRun` if
    /// a sink or the store has failed.
    func commit(_ attempt: Attempt, on lane: isolated CrawlLane) async -> Verdict?

    /// Records a skipped page, which then stops counting as outstanding.
    func filter(_ attempt: Attempt, _ reason: SkipReason, on lane: isolated CrawlLane)

    /// Records a failed page, which then stops counting as outstanding.
    func fail(_ attempt: Attempt, _ kind: ErrorKind, on lane: isolated CrawlLane)

    /// Called after a finished, skipped or failed page has left the frontier.
    func released(_ page: PendingRequest, _ frontier: inout LaneFrontier)

    /// Records a failed attempt, before the lane queues the page again.
    func recordRetry(
        _ id: RequestID, _ record: FetchRecord, afterMs: Int, cause: RetryCause,
        on lane: isolated CrawlLane)

    /// Counts a page's final response, unless its commit does that.
    func countResponse(_ record: FetchRecord, in counters: inout RunCounters)

    /// Turns pages of one host that were committed as done into dead letters.
    func deadLetter(_ pages: [ForbiddenPage])

    // MARK: Requests and step inputs

    /// Queues requests of a step input. `isLast` also completes the input. Returns false if the store failed
    /// or the lane stopped first.
    ///
    /// - Parameter origins: New origins that may receive the module's credentials.
    func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, origins: Set<String>,
        isLast: Bool, on lane: isolated CrawlLane
    ) async -> Bool

    /// Ends a step input that has no retries left. The page that it came from is fetched again, once.
    func fail(
        _ input: StepInput, _ kind: ErrorKind, _ message: String, on lane: isolated CrawlLane)

    /// Queues an operator's URLs as seeds. Returns nil if the run does not support that.
    ///
    /// - Parameter refetches: Whether URLs that are already done are fetched again.
    func add(
        _ urls: [WebURL], from source: RequestSource, refetches: Bool, on lane: isolated CrawlLane
    ) async throws(StoreError) -> AddedURLs?

    /// Takes URLs that another lane or the store sent.
    func receive(_ update: FrontierUpdate, on lane: isolated CrawlLane)

    func makeSeedFeed(_ seeds: StreamedSeeds, of module: CompiledModule) -> SeedFeed

    // MARK: Hosts

    /// Moves hosts and their URLs in and out of memory. Called after every event.
    func pageHosts(on lane: isolated CrawlLane)

    /// The frontier dropped a request of a suspended module. It stays queued for a later process.
    func setAside(_ pending: PendingRequest, _ frontier: inout LaneFrontier)

    /// The frontier dropped a request whose priority it has lowered. It is queued again with that.
    func demote(_ entry: RequestEntry<PendingRequest>, _ frontier: inout LaneFrontier)

    /// Takes a leased request that its host's block or budget refuses, and holds the host with its queue
    /// intact. Returns false if the lane must skip the request instead.
    func hold(_ id: RequestID, _ reason: SkipReason, on lane: isolated CrawlLane) -> Bool

    /// Called when the blocks or budgets of a domain, or with nil of any host, may have changed.
    func recheckHolds(of domain: String?, on lane: isolated CrawlLane)

    /// Queues the lane's URLs that were deferred for this reason, if it no longer applies to them.
    func requeueDeferred(_ reason: DeferredURLs.Reason, of domain: String?, on lane: isolated CrawlLane)

    /// Called when the frontier may have delayed requests for their module's rate limit.
    func requestsPostponed(_ frontier: inout LaneFrontier)

    /// Changes what a later process will know about a host.
    func updateHost(_ name: String, _ frontier: inout LaneFrontier, _ change: (inout StoredHost) -> Void)

    /// Keeps an origin's robots.txt for when the file fails, after a resume or the host's eviction.
    func save(_ rules: RobotsRules, of home: WebURL)

    /// Whether a host has queued URLs that are not in memory.
    func hasStoredURLs(host: String) -> Bool

    /// Loads a host's queued URLs ahead of its turn.
    func expedite(host: String, _ frontier: inout LaneFrontier)

    // MARK: Other state

    /// Records cookie changes that belong to no page's commit.
    func save(_ cookies: CookieChanges)

    /// Marks work as inside module code, so that the next process can attribute a crash to it. Returns the
    /// slot for `clearMark`, or nil if nothing was marked.
    ///
    /// - Parameter deaths: The crashes that have been attributed to it so far.
    func mark(_ mark: LeaseMark, deaths: Int, on lane: isolated CrawlLane) async -> Int?

    func clearMark(_ slot: Int)

    /// Called when the lane stops. Releases the workers that wait for slow sinks.
    func stop()

    func report(to progress: inout RunProgress)
}

/// The crawl rules that depend on where a run's state lives.
struct CommitPolicy: Sendable {
    /// What happens to queued URLs once the page budget is used.
    enum PageBudget: Sendable {
        /// They are filtered, and the run completes.
        case filtersRest
        /// They stay queued for a resume with a larger budget, and the run stops.
        case keepsRest
    }

    let pageBudget: PageBudget
    /// Whether a failed page can become a dead letter. Otherwise its step handles the failure.
    let keepsDeadLetters: Bool
    /// Whether a later process can continue with interrupted or deferred work.
    let isResumable: Bool
    /// Whether the lane's frontier is only a buffer, with the full queue and the seen set elsewhere.
    let buffersFrontier: Bool
}

typealias LaneFrontier = FrontierMachine<PendingRequest>

/// URLs for a lane's frontier, which already count as outstanding. Only its commit path reads them.
enum FrontierUpdate: Sendable {
    /// From a lane of an in-memory run.
    case candidates([FrontierCandidate<PendingRequest>])
    case delivery(StoreDelivery)
    /// The store has queued URLs from an earlier process. It counts as one piece of outstanding work.
    case resumed(hasHeldHosts: Bool)
}

/// A message to a lane about its hosts' queue rows. Messages arrive in the order of the store thread.
enum StoreDelivery: Sendable {
    /// URLs that were committed as new, or with a smaller depth.
    case queued([QueuedURL])
    indirect case stored(StoredURLs)
    /// What another partition made of a page's transfer. It counts as one piece of outstanding work.
    indirect case transferred(FrontierStore.Admission)
    /// The response to the lane's query.
    indirect case result(FrontierReader.QueryResult)
    /// The keys of hosts whose hold has begun or ended.
    case held([UInt64])
    case released([UInt64])
}
