import MocraEngine

/// The limits by which `RunTableMachine` starts, queues and refuses runs.
struct RunTableLimits: Sendable, Equatable {
    /// The maximum number of concurrent runs.
    var runningMax = 8
    /// The maximum number of queued runs.
    var waitingMax = 1_024
    var policy = OverflowPolicy.queue
    var breaker = RunBreakerMachine.Settings()
    var accounts: [AccountLimit] = []
    /// Modules that have at most one run at a time.
    var lockedModules: Set<String> = []
    /// Modules that have at most one run of each account at a time.
    var accountLockedModules: Set<String> = []
    var moduleQueues = ModuleQueueLimits()

    /// The first limit that matches an account, if any.
    func limit(of account: String) -> AccountLimit? { accounts.first { $0.matches(account) } }

    /// The policy of the modules whose queues are full, or the node's if only its queue is.
    func policy(whenFull modules: [String]) -> OverflowPolicy {
        let policies = Set(modules.map { moduleQueues.policies[$0] ?? policy })
        // Where modules disagree, the caller neither waits nor evicts a run.
        return policies.count > 1 ? .reject : policies.first ?? policy
    }
}
