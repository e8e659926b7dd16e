import MocraEngine
import MocraFastPath
import Synchronization

/// Checks the requests for runs. It is apart from `RunManager`, so that no scrape waits for its thread.
///
/// Isolation: any thread.
final class RunIntake: Sendable {
    /// A copy of `RunTableMachine.paused`.
    let paused: Mutex<Set<PauseScope>>
    private let factory: EngineFactory
    private let identifiers: UUIDv7Generator = UUIDv7Generator()
    private let rates: Mutex<RateLimitMachine<String>> = Mutex(RateLimitMachine())

    init(_ factory: EngineFactory, paused: Set<PauseScope>) {
        self.factory = factory
        self.paused = Mutex(paused)
    }

    /// Validates a request, and counts it against its account's rate limit.
    func makeRecord(for order: RunOrder, knownModules: some Collection<String>) throws(NodeError) -> RunRecord
    {
        for name in order.modules where !knownModules.contains(name) {
            throw .noModule(name, nearest: EditDistance.nearest(to: name, among: knownModules.sorted()))
        }
        guard !order.modules.isEmpty, Set(order.modules).count == order.modules.count else {
            throw .state("list at least one module, without duplicates")
        }
        let record = RunRecord(order, id: order.id ?? identifiers.next())
        if let entry = factory.settings.disables(NodeSettings.Subject(record)) {
            throw .state("\(entry) is disabled: see GET /config/\(entry)")
        }
        try factory.checkTask(of: record)
        // Scheduled runs are exempt.
        if order.origin == .api { try pace(order.account) }
        return record
    }

    /// Errors: `tooOften`, for an account above its rate limit.
    private func pace(_ account: String) throws(NodeError) {
        guard let limit = factory.setup.configuration.limits.accounts.first(where: { $0.matches(account) }),
            let rate = limit.rate
        else { return }
        try rates.withLock { rates throws(NodeError) in
            let now = LoopInstant.now()
            rates.setLimit(.init(perSecond: rate, burst: max(1, Int(rate))), for: limit.match)
            guard case .wait(let until) = rates.acquire(CollectionOfOne(limit.match), at: now) else { return }
            throw .tooOften(account, retryAfterS: max(1, (now.milliseconds(to: until) + 999) / 1_000))
        }
    }
}
