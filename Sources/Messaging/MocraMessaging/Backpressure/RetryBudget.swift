/// Limits retries to a fraction of the requests in a sliding window. The caller supplies the time.
///
/// Three retries per request would quadruple the load on a target that is already failing. Instead, the
/// window allows `ratio` × its requests + `perSecondMin` × its seconds. The second term lets low-traffic
/// targets retry too.
///
/// The window advances in ten steps, so it covers 90% to 100% of `windowMs`.
///
/// Complexity: O(1), no allocation.
///
/// Source: "Site Reliability Engineering" (Beyer et al., 2016), chapter 21, "Deciding to Retry"; the
/// per-second floor comes from Finagle's `RetryBudget`.
public struct RetryBudget: Sendable {
    /// The budget's size and window.
    public struct Configuration: Sendable, Equatable {
        /// Retries allowed per request, 0 or more. Infinity sets no limit.
        public var ratio: Double
        /// Retries allowed per second regardless of traffic, 0 or more.
        public var perSecondMin: Double
        /// The length of the sliding window, clamped to between 10 ms and one day.
        public var windowMs: Int

        /// Creates a configuration.
        public init(ratio: Double = 0.2, perSecondMin: Double = 1, windowMs: Int = 10_000) {
            self.ratio = ratio
            self.perSecondMin = perSecondMin
            self.windowMs = windowMs
            normalize()
        }

        /// Whether neither rate is negative or NaN.
        package var isValid: Bool { ratio >= 0 && perSecondMin >= 0 }

        mutating func normalize() {
            precondition(isValid, "ratio and perSecondMin must be 0 or more")
            windowMs = windowMs.clamped(to: 10...86_400_000)
        }
    }

    private static let slots = 10

    /// The budget's configuration.
    public let configuration: Configuration
    private var requests = [10 of UInt32](repeating: 0)
    private var retries = [10 of UInt32](repeating: 0)
    /// Sums over the slots.
    private var requestsHeld: UInt64 = 0
    private var retriesHeld: UInt64 = 0
    /// The latest slot's number, counted from the clock's origin.
    private var latest: UInt64 = 0

    /// Creates a budget with an empty window.
    public init(_ configuration: Configuration = Configuration()) {
        // The properties may have changed since the configuration was created.
        var configuration = configuration
        configuration.normalize()
        self.configuration = configuration
    }

    /// Records a request's first attempt.
    public mutating func began(at now: LoopInstant) {
        let slot = advance(to: now)
        guard requests[slot] < .max else { return }
        requests[slot] += 1
        requestsHeld += 1
    }

    /// Spends one retry. Returns false if the budget is exhausted.
    public mutating func take(at now: LoopInstant) -> Bool {
        guard remaining(at: now) >= 1 else { return false }
        let slot = advance(to: now)
        guard retries[slot] < .max else { return false }
        retries[slot] += 1
        retriesHeld += 1
        return true
    }

    /// The number of retries available now, never negative.
    public mutating func remaining(at now: LoopInstant) -> Int {
        _ = advance(to: now)
        let free = configuration.perSecondMin * Double(configuration.windowMs) / 1_000
        // Infinity times zero would be NaN.
        let earned = requestsHeld == 0 ? 0 : configuration.ratio * Double(requestsHeld)
        // Rounds down to whole retries. The 1e-6 absorbs floating-point error.
        let left = (free + earned + 1e-6).rounded(.down) - Double(retriesHeld)
        return Int(min(max(left, 0), 1e15))
    }

    /// Expires old slots and returns the current one. A clock that goes backwards is treated as stopped.
    private mutating func advance(to now: LoopInstant) -> Int {
        let slotNs = UInt64(configuration.windowMs) * 1_000_000 / UInt64(Self.slots)
        let number = now.nanoseconds / slotNs
        if number > latest {
            let expired = min(number - latest, UInt64(Self.slots))
            for step in 0..<expired {
                let slot = Int((number - step) % UInt64(Self.slots))
                requestsHeld -= UInt64(requests[slot])
                retriesHeld -= UInt64(retries[slot])
                requests[slot] = 0
                retries[slot] = 0
            }
            latest = number
        }
        return Int(latest % UInt64(Self.slots))
    }
}
