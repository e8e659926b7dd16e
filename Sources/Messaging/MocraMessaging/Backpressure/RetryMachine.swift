/// Decides whether and when to retry failed requests to one target, or to a group that fails together.
///
/// Each `Blame` has its own policy and budget. A failure caused by a proxy or by this process uses neither
/// the target's budget nor its attempts. The caller supplies the time and the randomness.
///
/// Complexity: O(1), no allocation.
///
/// Source: RFC 9110 §10.2.3 for Retry-After; the budgets' sources are at `RetryBudget`.
public struct RetryMachine: Sendable {
    /// The retry policy for one kind of blame.
    public struct Policy: Sendable, Equatable {
        /// How long to wait before each retry.
        public var schedule: RetrySchedule
        /// The maximum number of retries per request, 0 or more.
        public var retriesMax: Int
        /// The retry budget that all requests share.
        public var budget: RetryBudget.Configuration

        /// Creates a policy.
        public init(
            schedule: RetrySchedule, retriesMax: Int, budget: RetryBudget.Configuration = .init()
        ) {
            precondition(retriesMax >= 0, "retriesMax must be 0 or more")
            self.schedule = schedule
            self.retriesMax = retriesMax
            self.budget = budget
        }
    }

    /// The retry policies, by blame.
    public struct Configuration: Sendable, Equatable {
        /// The policy for failures caused by the target.
        public var target: Policy
        /// The policy for failures caused by a proxy or DNS.
        public var path: Policy
        /// The policy for failures caused by this process.
        public var us: Policy
        /// The longest Retry-After to wait for. A request with a longer one is not retried.
        public var retryAfterMsMax: Int

        /// Creates a configuration.
        public init(
            target: Policy = Policy(
                schedule: .fullJitter(baseMs: 2_000, maxMs: 300_000), retriesMax: 3),
            path: Policy = Policy(schedule: .none, retriesMax: 3),
            us: Policy = Policy(schedule: .linear(stepMs: 1_000, maxMs: 10_000), retriesMax: 60),
            retryAfterMsMax: Int = 3_600_000
        ) {
            precondition(retryAfterMsMax >= 0, "retryAfterMsMax must be 0 or more")
            self.target = target
            self.path = path
            self.us = us
            self.retryAfterMsMax = retryAfterMsMax
        }
    }

    /// An attempt that failed.
    public struct Failure: Sendable, Equatable {
        /// Who caused it.
        public var blame: Blame
        /// Whether the same request may succeed when it is tried again.
        public var isRetryable: Bool
        /// Whether resending is safe: nothing was sent, or the method is idempotent (RFC 9110 §9.2.2).
        public var isRepeatable: Bool
        /// The response's Retry-After delay, if any.
        public var retryAfterMs: Int?

        /// Describes a failed attempt.
        public init(
            blame: Blame, isRetryable: Bool = true, isRepeatable: Bool = true, retryAfterMs: Int? = nil
        ) {
            self.blame = blame
            self.isRetryable = isRetryable
            self.isRepeatable = isRepeatable
            self.retryAfterMs = retryAfterMs
        }
    }

    /// Whether to retry.
    public enum Decision: Sendable, Equatable {
        /// Retry after this delay. The retry has been charged to the budget.
        case after(ms: Int)
        /// Do not try it again: the failure is the request's result.
        case giveUp(Reason)
    }

    /// Why a request is not tried again.
    public enum Reason: Sendable, Equatable {
        /// A repeat would fail in the same way.
        case notRetryable
        /// A repeat might do its work twice.
        case notRepeatable
        /// The request has used its `retriesMax`.
        case attempts
        /// The target's Retry-After exceeds `retryAfterMsMax`.
        case retryAfter(ms: Int)
        /// The retry budget for this blame is exhausted.
        case budget(Blame)
    }

    /// The machine's configuration.
    public let configuration: Configuration
    private var target: RetryBudget
    private var path: RetryBudget
    private var us: RetryBudget

    /// Creates a machine with no requests or retries recorded.
    public init(_ configuration: Configuration = Configuration()) {
        self.configuration = configuration
        target = RetryBudget(configuration.target.budget)
        path = RetryBudget(configuration.path.budget)
        us = RetryBudget(configuration.us.budget)
    }

    /// Records a request's first attempt, which adds to every budget.
    public mutating func began(at now: LoopInstant) {
        target.began(at: now)
        path.began(at: now)
        us.began(at: now)
    }

    /// Decides what to do after a failed attempt.
    ///
    /// - Parameters:
    ///   - failure: What went wrong, and whether resending is safe.
    ///   - retriesSoFar: This request's earlier retries for the same blame.
    ///   - random: A uniformly distributed random value.
    ///   - now: The time of the failure.
    public mutating func failed(
        _ failure: Failure, retriesSoFar: Int, random: UInt64, at now: LoopInstant
    ) -> Decision {
        guard failure.isRetryable else { return .giveUp(.notRetryable) }
        guard failure.isRepeatable else { return .giveUp(.notRepeatable) }
        let policy = policy(of: failure.blame)
        guard retriesSoFar < policy.retriesMax else { return .giveUp(.attempts) }
        let askedMs = max(failure.retryAfterMs ?? 0, 0)
        guard askedMs <= configuration.retryAfterMsMax else { return .giveUp(.retryAfter(ms: askedMs)) }
        guard take(failure.blame, at: now) else { return .giveUp(.budget(failure.blame)) }
        return .after(ms: max(askedMs, policy.schedule.waitMs(retry: retriesSoFar, random: random)))
    }

    /// The number of retries left in this blame's budget.
    public mutating func remaining(_ blame: Blame, at now: LoopInstant) -> Int {
        switch blame {
        case .target: target.remaining(at: now)
        case .path: path.remaining(at: now)
        case .us: us.remaining(at: now)
        }
    }

    private func policy(of blame: Blame) -> Policy {
        switch blame {
        case .target: configuration.target
        case .path: configuration.path
        case .us: configuration.us
        }
    }

    private mutating func take(_ blame: Blame, at now: LoopInstant) -> Bool {
        switch blame {
        case .target: target.take(at: now)
        case .path: path.take(at: now)
        case .us: us.take(at: now)
        }
    }
}
