package import MocraFastPath

/// Applies the error policy, and postpones retries that exceed the retry budget.
///
/// Each blame has its own budget, so a broken proxy or a local descriptor shortage does not use up the sites'
/// retries. A retry without budget is postponed by at least one budget window instead of failing. It still
/// counts as a retry, so the retry limit also bounds postponements.
package struct ErrorPolicyMachine: Sendable {
    package let policy: ErrorPolicy
    /// The number of postponed retries, for the metrics.
    package private(set) var postponed = 0
    private let windowMs: Int
    private var target: RetryBudget
    private var path: RetryBudget
    private var us: RetryBudget

    package init(_ policy: ErrorPolicy, budget: RetryBudget.Configuration = .init()) {
        self.policy = policy
        windowMs = budget.windowMs
        target = RetryBudget(budget)
        path = RetryBudget(budget)
        us = RetryBudget(budget)
    }

    /// A request makes its first attempt.
    package mutating func began(at now: LoopInstant) {
        target.began(at: now)
        path.began(at: now)
        us.began(at: now)
    }

    /// An attempt has failed.
    ///
    /// - Parameter random: Evenly distributed over all values.
    package mutating func failed(
        _ failure: FailureFacts, random: UInt64, at now: LoopInstant
    ) -> ErrorPolicy.Decision {
        var decision = policy.decide(failure, random: random)
        guard case .retry(let afterMs, let holdsHost) = decision.step, let blame = failure.kind.blame,
            !take(blame, at: now)
        else { return decision }
        postponed += 1
        // Jitter between one and two windows, so that postponed retries do not return together.
        let putOffMs = windowMs + Int(random.multipliedFullWidth(by: UInt64(windowMs)).high)
        decision.step = .retry(afterMs: max(afterMs, putOffMs), holdsHost: holdsHost)
        return decision
    }

    private mutating func take(_ blame: Blame, at now: LoopInstant) -> Bool {
        switch blame {
        case .target: target.take(at: now)
        case .path: path.take(at: now)
        case .us: us.take(at: now)
        }
    }
}
