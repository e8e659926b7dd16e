/// Hedged requests, as a pure state machine: a slow request is sent again, and the first response wins.
///
/// Hedging is off by default. A repeatable request gets a second copy once it has taken longer than the
/// `quantile` of recent latencies. Each request adds `budgetRatio` of a copy to a budget capped at `burst`,
/// which bounds the extra load however slow the target becomes.
///
/// The caller keeps a `Call` with each request, sets a timer for `Call.hedgeAt`, and reports each copy's
/// outcome. Actions identify the call and the copy.
///
/// Complexity: at most one pass over a fixed-size histogram per event; no allocation.
///
/// Source: J. Dean and L. Barroso, "The Tail at Scale" (Communications of the ACM 56(2), 2013), "Hedged
/// requests", with its delay at the 95th percentile and its few percent of additional load.
public struct HedgeMachine: Sendable {
    /// When to hedge, and how often.
    public struct Configuration: Sendable, Equatable {
        /// Whether any second copy is ever sent; off by default.
        public var isEnabled: Bool
        /// The latency quantile after which a request is hedged, above 0 and below 1.
        public var quantile: Double
        /// The maximum ratio of second copies to requests, 0 to 1.
        public var budgetRatio: Double
        /// The number of second copies that the budget can accumulate, clamped to between 1 and 1,000,000.
        public var burst: Int
        /// The number of responses to measure before hedging starts, 1 to 1,000.
        public var samplesMin: Int
        /// The minimum delay before a second copy.
        public var delayMsMin: Int

        /// Creates a configuration.
        public init(
            isEnabled: Bool = false, quantile: Double = 0.95, budgetRatio: Double = 0.05, burst: Int = 10,
            samplesMin: Int = 100, delayMsMin: Int = 1
        ) {
            self.isEnabled = isEnabled
            self.quantile = quantile
            self.budgetRatio = budgetRatio
            self.burst = burst
            self.samplesMin = samplesMin
            self.delayMsMin = delayMsMin
            check()
        }

        func check() {
            precondition(quantile > 0 && quantile < 1, "quantile must be above 0 and below 1")
            precondition((0...1).contains(budgetRatio), "budgetRatio must be from 0 to 1")
            precondition(delayMsMin >= 0, "delayMsMin must be 0 or more")
            precondition(
                (1...LatencyHistogram.fadeAt).contains(samplesMin), "samplesMin must be 1 to 1,000")
        }
    }

    /// One of a request's two copies.
    public enum Copy: Sendable, Hashable {
        /// The one that is sent when the request starts.
        case first
        /// The one that is sent when the first is slow.
        case second
    }

    /// A request and its copies.
    public struct Call: Sendable, Equatable {
        /// The caller's identifier for the request.
        public let id: UInt64
        /// When the first copy was sent.
        public let startedAt: LoopInstant
        /// When to call `due(_:at:)`, or nil if the request will not be hedged.
        public internal(set) var hedgeAt: LoopInstant?
        var isFirstOpen = true
        var isSecondOpen = false
        var isOver = false
    }

    /// What the caller must do next.
    public enum Action: Sendable, Equatable {
        /// Send the second copy.
        case hedge(call: UInt64)
        /// This copy won. Deliver its response, and cancel the copy in `cancel`, if any.
        case win(call: UInt64, Copy, cancel: Copy?)
        /// All copies have failed; this was the last.
        case fail(call: UInt64, Copy)
    }

    /// The machine's configuration.
    public let configuration: Configuration
    private var latencies = LatencyHistogram()
    /// Responses seen, up to `samplesMin`. The histogram's count cannot serve, because it decays.
    private var samples = 0
    /// The budget, in millionths of a copy.
    private var earned: UInt64 = 0

    /// Starts with no latency samples and an empty budget.
    public init(_ configuration: Configuration = Configuration()) {
        // The properties may have changed since the configuration's own check.
        configuration.check()
        self.configuration = configuration
    }

    /// The delay before a request is hedged, or nil until `samplesMin` responses have arrived.
    /// - Units: nanoseconds.
    public var delayNs: UInt64? {
        guard samples >= configuration.samplesMin else { return nil }
        let (least, overflow) = UInt64(configuration.delayMsMin).multipliedReportingOverflow(by: 1_000_000)
        return max(latencies.value(at: configuration.quantile), overflow ? .max : least)
    }

    /// Second copies that could be sent now.
    public var copiesLeft: Int { Int(earned / Self.copy) }

    private static let copy: UInt64 = 1_000_000

    /// Records that a request's first copy is being sent.
    public mutating func started(_ id: UInt64, isRepeatable: Bool, at now: LoopInstant) -> Call {
        var call = Call(id: id, startedAt: now)
        guard configuration.isEnabled else { return call }
        let share = UInt64(configuration.budgetRatio * Double(Self.copy))
        earned = min(earned + share, UInt64(configuration.burst.clamped(to: 1...1_000_000)) * Self.copy)
        if isRepeatable, let delayNs {
            let (at, overflow) = now.nanoseconds.addingReportingOverflow(delayNs)
            call.hedgeAt = overflow ? nil : LoopInstant(nanoseconds: at)
        }
        return call
    }

    /// Handles the timer for `hedgeAt`. Early and repeated calls do nothing.
    public mutating func due(_ call: inout Call, at now: LoopInstant) -> Action? {
        guard let hedgeAt = call.hedgeAt, now >= hedgeAt, !call.isOver else { return nil }
        // A call gets one chance. If the budget is empty now, it is not hedged later.
        call.hedgeAt = nil
        guard call.isFirstOpen, earned >= Self.copy else { return nil }
        earned -= Self.copy
        call.isSecondOpen = true
        return .hedge(call: call.id)
    }

    /// Records a copy's response. The first response wins, and a later one returns nil.
    public mutating func answered(_ call: inout Call, _ copy: Copy, at now: LoopInstant) -> Action? {
        guard isOpen(call, copy) else { return nil }
        note(call, now)
        end(&call, copy)
        let other: Copy? = call.isFirstOpen ? .first : call.isSecondOpen ? .second : nil
        call.isFirstOpen = false
        call.isSecondOpen = false
        call.isOver = true
        call.hedgeAt = nil
        return .win(call: call.id, copy, cancel: other)
    }

    /// Records that a copy failed or was cancelled. Returns nil if the other is in flight or the call is
    /// over.
    public mutating func failed(_ call: inout Call, _ copy: Copy) -> Action? {
        guard isOpen(call, copy) else { return nil }
        end(&call, copy)
        // A failed request is not hedged. Retries have their own rules.
        call.hedgeAt = nil
        guard !call.isFirstOpen, !call.isSecondOpen else { return nil }
        call.isOver = true
        return .fail(call: call.id, copy)
    }

    private func isOpen(_ call: Call, _ copy: Copy) -> Bool {
        switch copy {
        case .first: call.isFirstOpen
        case .second: call.isSecondOpen
        }
    }

    private func end(_ call: inout Call, _ copy: Copy) {
        switch copy {
        case .first: call.isFirstOpen = false
        case .second: call.isSecondOpen = false
        }
    }

    /// Records the time since the first copy was sent, even if the second won. Omitting slow requests would
    /// keep lowering the quantile until every request looked slow.
    private mutating func note(_ call: Call, _ now: LoopInstant) {
        guard configuration.isEnabled else { return }
        samples = min(samples + 1, configuration.samplesMin)
        latencies.add(now > call.startedAt ? now.nanoseconds - call.startedAt.nanoseconds : 0)
    }
}
