// When a slow request is sent a second time, and which of the two is given up: rules without a clock.
// Must not know what a request is, or whether it may be repeated: its owner says so.

/// Hedged requests: a request that takes longer than most is sent again, and the first answer wins.
///
/// Off unless switched on. A second copy is sent once the first has taken longer than `quantile` of the
/// latest requests did, only of requests that may be repeated, and within a budget: each request earns a
/// `budgetRatio` of a copy, and what is earned is kept up to `burst`. So however slow the target becomes, it
/// sees at most that many requests more.
///
/// The owner keeps a `Call` beside each request, sets a timer for `Call.hedgeAt`, and tells what happens to
/// the copies; actions name the call and the copy.
///
/// Complexity: O(1) an event, O(buckets) in as many answers; no allocation.
///
/// Source: J. Dean and L. Barroso, "The Tail at Scale" (Communications of the ACM 56(2), 2013), "Hedged
/// requests", with its delay at the 95th percentile and its few percent of additional load.
public struct HedgeMachine: Sendable {
    /// What its owner may choose.
    public struct Configuration: Sendable, Equatable {
        /// Whether any second copy is ever sent; off by default.
        public var isEnabled: Bool
        /// A request is slow when it takes longer than so many of the latest, above 0 and below 1.
        public var quantile: Double
        /// Second copies ÷ requests, 0 to 1.
        public var budgetRatio: Double
        /// Second copies that may be saved up for a bad moment, 1 or more.
        public var burst: Int
        /// Answers that must be known before any copy is sent, 1 to 1,000: more are not remembered.
        public var samplesMin: Int
        /// No copy earlier than that.
        public var delayMsMin: Int

        /// Every value has a default.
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
            precondition(quantile > 0 && quantile < 1 && (0...1).contains(budgetRatio))
            precondition((1...1_000_000).contains(burst) && delayMsMin >= 0)
            precondition(
                (1...LatencyHistogram.fadeAt).contains(samplesMin), "samplesMin must be 1 to 1,000")
        }
    }

    /// Which of the two.
    public enum Copy: Sendable, Hashable {
        /// The one that is sent when the request starts.
        case first
        /// The one that is sent when the first is slow.
        case second
    }

    /// A request and its copies.
    public struct Call: Sendable, Equatable {
        /// What its owner calls it.
        public let id: UInt64
        /// When the first copy was sent.
        public let startedAt: LoopInstant
        /// When to send the second copy: `due(_:at:)` then; nil: never.
        public internal(set) var hedgeAt: LoopInstant?
        var isFirstOpen = true
        var isSecondOpen = false
        var isOver = false
    }

    /// What the owner is to do.
    public enum Action: Sendable, Equatable {
        /// Send the second copy.
        case hedge(call: UInt64)
        /// This copy won: hand its answer on, and cancel the other one if it is named.
        case win(call: UInt64, Copy, cancel: Copy?)
        /// All copies have failed; this was the last.
        case fail(call: UInt64, Copy)
    }

    /// What it was made with.
    public let configuration: Configuration
    private var latencies = LatencyHistogram()
    /// Answers so far, counted up to `samplesMin`: what the histogram holds is halved now and then.
    private var samples = 0
    /// Copies earned, in millionths.
    private var earned: UInt64 = 0

    /// Without latencies, and with nothing earned.
    public init(_ configuration: Configuration = Configuration()) {
        // Its values may have been set since it was made.
        configuration.check()
        self.configuration = configuration
    }

    /// When a request counts as slow; nil while too little is known.
    /// - Units: nanoseconds.
    public var delayNs: UInt64? {
        guard samples >= configuration.samplesMin else { return nil }
        let (least, overflow) = UInt64(configuration.delayMsMin).multipliedReportingOverflow(by: 1_000_000)
        return max(latencies.value(at: configuration.quantile), overflow ? .max : least)
    }

    /// Second copies that could be sent now.
    public var copiesLeft: Int { Int(earned / Self.copy) }

    private static let copy: UInt64 = 1_000_000

    /// A request starts; its first copy is sent.
    public mutating func started(_ id: UInt64, isRepeatable: Bool, at now: LoopInstant) -> Call {
        var call = Call(id: id, startedAt: now)
        guard configuration.isEnabled else { return call }
        let share = UInt64(configuration.budgetRatio * Double(Self.copy))
        earned = min(earned + share, UInt64(configuration.burst) * Self.copy)
        if isRepeatable, let delayNs {
            let (at, overflow) = now.nanoseconds.addingReportingOverflow(delayNs)
            call.hedgeAt = overflow ? nil : LoopInstant(nanoseconds: at)
        }
        return call
    }

    /// The time of `hedgeAt` has come; early and repeated calls do nothing.
    public mutating func due(_ call: inout Call, at now: LoopInstant) -> Action? {
        guard let hedgeAt = call.hedgeAt, now >= hedgeAt, !call.isOver else { return nil }
        // Not asked twice: who finds the budget empty goes without.
        call.hedgeAt = nil
        guard call.isFirstOpen, earned >= Self.copy else { return nil }
        earned -= Self.copy
        call.isSecondOpen = true
        return .hedge(call: call.id)
    }

    /// A copy was answered. The first answer wins; one that comes after it does nothing.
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

    /// A copy failed, or was cancelled by its owner; nil: the other one is still under way, or it was over.
    public mutating func failed(_ call: inout Call, _ copy: Copy) -> Action? {
        guard isOpen(call, copy) else { return nil }
        end(&call, copy)
        // What comes after a failure is a retry, with its own rules.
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

    /// The time since the first copy was sent, also where the second one won: leaving out the slow ones would
    /// make every request look slow in the end.
    private mutating func note(_ call: Call, _ now: LoopInstant) {
        guard configuration.isEnabled else { return }
        samples = min(samples + 1, configuration.samplesMin)
        latencies.add(now > call.startedAt ? now.nanoseconds - call.startedAt.nanoseconds : 0)
    }
}
