// The error policy beside its retry budgets: how many retries all requests may have together, by blame.
// Must not know a clock or a source of chance; both come in as arguments.

package import MocraFastPath

/// Decides about failures, and spreads retries when there are too many of them.
///
/// Each blame has a budget of its own, so that a broken proxy, or a lack of descriptors here, takes no retry
/// from the sites. A crawl has time: a retry for which there is no budget is put off by a window of the
/// budget, not given up. It counts as a retry as any other, so a URL is put off no oftener than it is tried.
package struct ErrorPolicyMachine: Sendable {
    package let policy: ErrorPolicy
    /// Retries that were put off, for the metrics.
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
        // Between one window and two, so that those put off together do not come back together.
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
