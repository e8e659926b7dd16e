import MocraFastPath

/// Records the results of one lane's work, in memory or in a store. What only a store does is in `LaneStore`.
///
/// A page's lease ends in `LeaseSettler.settle`, never here.
///
/// Isolation: the lane that owns it.
protocol CommitPath: AnyObject {
    /// Delivers a page's items, queues its requests and starts its step inputs. Returns nil, or `failRun` if
    /// a sink or the store has failed.
    func commit(_ attempt: Attempt) async -> Verdict?

    /// Queues requests of a step input. `isLast` also completes the input. Returns false if the store failed
    /// or the lane stopped first.
    ///
    /// - Parameter origins: New origins that may receive the module's credentials.
    func enqueue(
        _ requests: [Request], of input: StepInput, _ lineages: RequestLineages, origins: Set<String>,
        isLast: Bool
    ) async -> Bool

    /// Ends a step input that has no retries left. The page that it came from is fetched again, once.
    func fail(_ input: StepInput, _ kind: ErrorKind, _ message: String)

    /// Takes URLs that another lane or the store sent.
    func receive(_ update: FrontierUpdate)
}

/// The crawl rules that depend on where a run's state lives.
package struct CommitPolicy: Sendable {
    /// What happens to queued URLs once the page budget is used.
    enum PageBudget: Sendable {
        /// They are filtered, and the run completes.
        case filtersRest
        /// They stay queued for a resume with a larger budget, and the run stops.
        case keepsRest
    }

    let pageBudget: PageBudget
    /// Whether a failed page can become a dead letter. Otherwise its step handles the failure.
    package let keepsDeadLetters: Bool
    /// Whether a later process can continue with interrupted or deferred work.
    package let isResumable: Bool
    /// Whether the lane's frontier is only a buffer, with the full queue and the seen set elsewhere.
    let buffersFrontier: Bool

    static let inMemory: CommitPolicy = CommitPolicy(
        pageBudget: .filtersRest, keepsDeadLetters: false, isResumable: false, buffersFrontier: false)
    static let persistent: CommitPolicy = CommitPolicy(
        pageBudget: .keepsRest, keepsDeadLetters: true, isResumable: true, buffersFrontier: true)
}

typealias LaneFrontier = FrontierMachine<PendingRequest>

/// URLs for a lane's frontier. Only its commit path reads them.
package enum FrontierUpdate: Sendable {
    /// From a lane of an in-memory run.
    case candidates([QueueCandidate], RunHold)
    case delivery(StoreDelivery)
    /// The store has queued URLs from an earlier process.
    case resumed(hasHeldHosts: Bool, RunHold)
}

/// A message to a lane about its hosts' queue rows. Messages arrive in the order of the store thread.
package enum StoreDelivery: Sendable {
    /// URLs that were committed as new, or with a smaller depth.
    case queued([QueuedURL])
    indirect case stored(StoredURLs)
    /// What another partition made of a page's transfer.
    indirect case transferred(FrontierStore.Admission, RunHold)
    /// The response to the lane's query.
    indirect case result(FrontierReader.QueryResult)
    /// The keys of hosts whose hold has begun or ended.
    case held([UInt64])
    case released([UInt64])
    /// To be called, to tell the sender that its earlier messages have been read.
    indirect case receipt(@Sendable () -> Void)
}
