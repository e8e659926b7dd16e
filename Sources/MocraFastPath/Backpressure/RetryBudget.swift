// How many retries there may be beside so many requests. Pure: time is an argument.

/// Retries in proportion to requests, within a sliding window.
///
/// A target that is down makes every request fail. If each were tried three times again, the target would see
/// four times the load just when it can bear none. So retries are paid for: each request earns a part of one,
/// and a small number a second is free, for targets that are asked seldom. A retry is given only while those
/// of the window are fewer than `ratio` × its requests + `perSecondMin` × its seconds.
///
/// The window moves in ten steps, so it reaches back between nine tenths of `windowMs` and all of it.
///
/// Complexity: O(1), no allocation.
///
/// Source: "Site Reliability Engineering" (Beyer et al., 2016), chapter 21, "Deciding to Retry"; the floor a
/// second is that of Finagle's `RetryBudget`.
public struct RetryBudget: Sendable {
    /// What its owner may choose.
    public struct Configuration: Sendable, Equatable {
        /// Retries a request earns, 0 or more.
        public var ratio: Double
        /// Retries a second that need no requests, 0 or more.
        public var perSecondMin: Double
        /// How long requests and retries count, at least 10.
        public var windowMs: Int

        /// Every value has a default.
        public init(ratio: Double = 0.2, perSecondMin: Double = 1, windowMs: Int = 10_000) {
            precondition(ratio >= 0 && ratio.isFinite && perSecondMin >= 0 && perSecondMin.isFinite)
            precondition(windowMs >= 10 && windowMs <= 86_400_000, "the window must be 10 ms to one day")
            self.ratio = ratio
            self.perSecondMin = perSecondMin
            self.windowMs = windowMs
        }
    }

    private static let slots = 10

    /// What it was made with.
    public let configuration: Configuration
    private var requests = [10 of UInt32](repeating: 0)
    private var retries = [10 of UInt32](repeating: 0)
    /// Sums over the slots.
    private var requestsHeld: UInt64 = 0
    private var retriesHeld: UInt64 = 0
    /// The number of the latest slot, counted from the start of time.
    private var latest: UInt64 = 0

    /// With an empty window.
    public init(_ configuration: Configuration = Configuration()) {
        self.configuration = configuration
    }

    /// A request begins: its first attempt.
    public mutating func began(at now: LoopInstant) {
        let slot = advance(to: now)
        guard requests[slot] < .max else { return }
        requests[slot] += 1
        requestsHeld += 1
    }

    /// Takes one retry, if there is one.
    public mutating func take(at now: LoopInstant) -> Bool {
        guard remaining(at: now) >= 1 else { return false }
        let slot = advance(to: now)
        guard retries[slot] < .max else { return false }
        retries[slot] += 1
        retriesHeld += 1
        return true
    }

    /// So many retries could be taken now, never fewer than 0.
    public mutating func remaining(at now: LoopInstant) -> Int {
        _ = advance(to: now)
        let free = configuration.perSecondMin * Double(configuration.windowMs) / 1_000
        let earned = configuration.ratio * Double(requestsHeld)
        // A part of a retry is none; a millionth is rounding.
        let left = (free + earned + 1e-6).rounded(.down) - Double(retriesHeld)
        return Int(min(max(left, 0), 1e15))
    }

    /// Forgets what has expired. A clock that went back is taken for one that stood still.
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
