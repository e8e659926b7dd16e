import MocraEngine
import MocraFastPath

/// A request for a run.
struct RunOrder: Sendable {
    var modules: [String]
    var origin = RunRecord.Origin.api
    /// A fixed run id, which makes the request idempotent. Nil generates one.
    var id: UUIDv7?
    var account = ""
    var platform = ""
    var priority = 0
    /// False for a bound API key, whose priority must not cancel another account's run.
    var mayShed: Bool = true
    var meta: [String: String] = [:]
    var idempotencyKey: String?
    var traceparent: String?
    /// Replaces the modules' own seed URLs or first step.
    var task: TaskInput?
    var scrapeJob: ScrapeJob?
    var job: StoredJob?
    var pass: JobPass?
    /// The job's latest pass, as the caller has seen it.
    var predecessor: RunRecord?
    /// Whether it asks for the standing run of its module and account.
    var isStream: Bool = false
}

/// Accepts runs: the node's own queue, or the cluster's.
protocol RunDispatcher: Sendable {
    /// Whether an accepted run survives the loss of this node.
    var isReplicated: Bool { get }

    /// False while the task topic may be that of another cluster with the same name.
    var mayTakeTasks: Bool { get }

    /// Returns once the run is persistent. A repeated id or idempotency key returns the earlier run.
    ///
    /// Errors: `noModule` and `state` for a bad request; `full`, `tooOften`, `stopping` and `store` if the
    /// same request may succeed later.
    func dispatch(_ order: RunOrder) async throws(NodeError) -> RunRecord

    /// Returns the run once it is over; nil if the node stops first or the run is unknown.
    func waitForEnd(_ id: String) async -> RunRecord?
}

extension RunRecord {
    init(_ order: RunOrder, id: UUIDv7) {
        self.init(id: id.description, modules: order.modules, origin: order.origin, createdAt: .now())
        account = order.account
        platform = order.platform
        priority = order.priority
        meta = order.meta
        idempotencyKey = order.idempotencyKey
        traceparent = order.traceparent
        task = order.task
        scrapeJob = order.scrapeJob
        job = order.job
        pass = order.pass
        isStream = order.isStream ? true : nil
    }
}
