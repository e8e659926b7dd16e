// What every lane of a run is given: modules, rules, sinks, and what the lanes share.
// Must not hold anything that changes, beside what guards itself.

import MocraFastPath

/// The parts of a run that all its lanes use.
struct RunContext: Sendable {
    let run: RunIdentifier
    let modules: [CompiledModule]
    let frontierLimits: FrontierLimits
    /// Fetches by address, over all lanes.
    let addressPlaces: AddressPlaces
    /// Pages by domain, over all lanes; nil where they are not limited.
    let domains: DomainBudgets?
    /// What each lane begins to judge answers with.
    let answers: AnswerMachine
    /// The name by which robots.txt addresses this crawler.
    let productToken: String
    /// By module: what pages' own directives come to.
    let pageRobots: [PageRobotsPolicy]
    /// What makes two links one URL. Not for redirects: a server that sends `/a` to `/a/` means it.
    let canonicalization: URLCanonicalization
    let sinks: [any Sink]
    let coordinator: RunCoordinator
    let errorWatch: ErrorWatch
    let laneWatch = LaneWatch()
    let parserPool: ParserPool
    /// How long a module may have a page or an input before it counts as hung.
    let moduleTurnMs: Int
    /// Of a fetch whose request and module name no time.
    let fetchTimeoutMs: Int
    /// Workers of a lane, at most: each has one fetch.
    let workersMax: Int
    let seed: UInt64
    /// Queued URLs that a lane of a durable run has in memory, about.
    let heldMax: Int
    /// The limit of each lane's `SeenCache`.
    let seenCacheBytes: Int
    /// What workflows remember in a run that keeps nothing.
    let workflow = WorkflowKeeper()
    /// Where the run is kept; nil when it lives and ends with the process.
    let durable: DurableRun?
    /// Since when no host was asked, if another process had the run before.
    let restartedAt: LoopInstant?
    /// Where lanes mark what a module has; nil where nothing outlives the process.
    let board: LeaseBoard?

    /// The cookies of modules with sessions; nil where there are none.
    let sessions: SessionCookies?
    /// By module; nil for those that have one session, or none.
    let sessionPools: [SessionPoolKeeper?]
    let logins: LoginKeeper
    /// Those beside the run's, by name.
    let downloaders: [String: FunctionDownloader.Answer]
    /// For modules without a pool of their own; nil: their fetches go as configured.
    let proxies: ProxyPool?
    /// Whether any module has one.
    let usesProxies: Bool
    /// Nil where no other run of the process may crawl the same hosts.
    let sharedHosts: SharedHostsSeat?
    /// Whether any module has a rate of its own.
    let hasPaces: Bool
    /// Whether the run stays until a person has decided on all that waits.
    let waitsForDecisions: Bool
    /// Whether pages are timed and counted for metrics.
    let isMetered: Bool
    let events: EventBus
    let fieldWatch: FieldWatch
    /// Where answers are kept as they came; nil in most runs.
    let archive: RunArchive?
    /// Nil for a run with legacy defaults.
    let seedScope: SeedScope?
    let review: PageReview
    /// Nil for a run without a lease.
    let fence: RunFence?
    let cache: ModuleCache
    /// Nil without a shared runtime.
    let addressLimiter: AddressLimiter?
    /// Nil without a shared runtime, and in a run with an archive, which must record robots.txt itself.
    var robotsCache: RobotsCache.Client?

    /// What waits for a person.
    var suspensions: SuspensionMeter { durable?.suspensions ?? workflow.suspensions }

    /// Whether robots.txt holds for a module's requests.
    func obeysRobots(_ module: Int) -> Bool { pageRobots[module].obeysDirectives }

    /// The pool that a fetch goes through. One for a robots.txt, which is no module's, goes through any
    /// rather than through none: who uses proxies does not want to be seen.
    func proxies(of module: Int?) -> ProxyPool? {
        guard usesProxies else { return nil }
        guard let module else { return proxies ?? modules.lazy.compactMap(\.proxyPool).first }
        return modules[module].proxyPool ?? proxies
    }

    /// The context with the runtime's robots.txt cache, if the run may use it.
    func sharing(_ robots: RobotsCache?, _ settings: LoopPool.Settings?) -> RunContext {
        guard let robots, let settings, archive == nil else { return self }
        var context = self
        context.robotsCache = .init(cache: robots, scope: .init(settings, proxyPool: proxies(of: nil)))
        return context
    }

    /// How the store names hosts.
    var keyLayout: KeyLayout { durable?.frontier.layout ?? .sharded }

    /// Whether lanes are to begin nothing for now: the disk is nearly full.
    var isPaused: Bool { durable?.intake?.isPaused ?? false }

    /// The number of a node in rows: a kept run's store says it, any other one needs it for itself alone.
    func number(module: Int, node: Int) -> Int {
        durable?.frontier.modules.number(module: module, node: node) ?? module << 16 | node
    }

    /// What a node and its module are called, also where they are not registered any more.
    func names(_ number: Int) -> (module: String, node: String) {
        if let durable {
            let names = durable.frontier.modules.names(number)
            return (names?.module ?? "", names?.node ?? "")
        }
        let module = modules[number >> 16]
        return (module.name, module.nodes[number & 0xFFFF].key.name)
    }

    /// The node behind a number that this run gave out.
    func position(_ number: Int) -> (module: Int, node: Int) {
        guard let durable else { return (number >> 16, number & 0xFFFF) }
        do throws(RowError) {
            return try durable.frontier.modules.position(number)
        } catch {
            preconditionFailure("a node that is not registered: \(error)")
        }
    }

    /// A worker holds a page from its request to its commit. This many serve 6,000 pages/s at 250 ms each;
    /// more would only lengthen the queues of a saturated lane.
    static let workersLimit = 1_536
    /// What a queued URL takes in memory, with its place in the queue. Units: bytes.
    static let heldBytes = 1_024
    /// Retries of a lane beside its pages. Far more than a crawl needs that goes well: hosts are spared by
    /// their delays and breakers, and this is for the moment when everything fails at once.
    static let retryBudget = RetryBudget.Configuration(ratio: 0.5, perSecondMin: 10)
    /// A worker gives a module one thing at a time.
    static let leaseSlots = workersLimit

    /// The part of a user agent that robots.txt groups name: `mocra` of `mocra/0.1.0 (+https://example.org)`.
    static func productToken(of userAgent: String) -> String {
        let token = userAgent.prefix { $0 != "/" && $0 != " " && $0 != "(" }
        return token.isEmpty ? DownloadConfiguration.productToken : String(token)
    }

    /// The lane of a host: the same in every run, so that a host has one owner.
    static func lane(of url: WebURL, count: Int) -> Int { KeyLayout.lane(ofHost: url.host, count: count) }
}
