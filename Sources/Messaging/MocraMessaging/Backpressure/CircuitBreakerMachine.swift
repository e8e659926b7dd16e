/// A circuit breaker, as a pure state machine. The caller supplies the time and decides what is a failure.
///
/// While closed, it admits all calls and tracks the last `window` outcomes. It opens when the failures reach
/// both `failuresMin` and `failureRate`. It then refuses calls for a period that doubles with each
/// consecutive opening. After that it is half open and admits `probesMax` probes. It closes if they all
/// succeed, and reopens on the first failure.
///
/// The outcome of a call that was admitted before the latest state change is ignored.
///
/// Source: M. Nygard, "Release It!", chapter "Circuit Breaker"; the doubling is that of exponential backoff.
public struct CircuitBreakerMachine: Sendable, Equatable {
    /// The thresholds for opening and closing.
    ///
    /// Counts and times outside their ranges are clamped. A `failuresMin` above the default `window` raises
    /// that too, as an `openMs` above the default `openMsMax` does.
    public struct Configuration: Sendable, Equatable {
        /// The number of recent calls to track, 1 to 64.
        public var window: Int
        /// The minimum number of failures that opens the breaker, 1 to `window`.
        public var failuresMin: Int
        /// The minimum failure rate that opens the breaker, from 0 to 1.
        public var failureRate: Double
        /// The first open period.
        public var openMs: Int
        /// The longest open period.
        public var openMsMax: Int
        /// The number of probes admitted while half open. All must succeed to close the breaker.
        public var probesMax: Int

        /// Creates a configuration. The defaults suit a single site.
        public init(
            window: Int = 20, failuresMin: Int = 5, failureRate: Double = 0.5, openMs: Int = 5_000,
            openMsMax: Int = 300_000, probesMax: Int = 1
        ) {
            self.window = window
            self.failuresMin = failuresMin
            self.failureRate = failureRate
            self.openMs = openMs
            self.openMsMax = openMsMax
            self.probesMax = probesMax
            normalize()
        }

        mutating func normalize() {
            precondition((0...1).contains(failureRate), "failureRate must be from 0 to 1")
            window = window.clamped(to: 1...64)
            failuresMin = failuresMin.clamped(to: 1...64)
            order(&failuresMin, &window, highDefault: 20)
            openMs = max(openMs, 1)
            openMsMax = max(openMsMax, 1)
            order(&openMs, &openMsMax, highDefault: 300_000)
            probesMax = max(probesMax, 1)
        }
    }

    /// Whether a call may proceed.
    public enum Admission: Sendable, Equatable {
        /// Make the call, then report its outcome to `ended(_:_:at:)` exactly once.
        case pass(Ticket)
        /// Do not make the call. Try again at `until`, or, if it is nil, after a probe has ended.
        case refuse(until: LoopInstant?)
    }

    /// Identifies an admitted call.
    public struct Ticket: Sendable, Hashable {
        let epoch: UInt64
    }

    /// How a call ended.
    public enum Outcome: Sendable {
        /// The call succeeded, by the caller's definition.
        case success
        /// The target failed: counts towards opening, and reopens a breaker that is half open.
        case failure
        /// The call was skipped or cancelled, so it says nothing about the target.
        case unknown
    }

    /// Whether calls are let through.
    public enum State: Sendable, Equatable {
        /// All calls are admitted.
        case closed
        /// All calls are refused before `until`.
        case `open`(until: LoopInstant)
        /// Only probes are admitted. `probes` are in flight, and `successes` have succeeded.
        case halfOpen(probes: Int, successes: Int)
    }

    /// The breaker's configuration.
    public let configuration: Configuration
    /// The current state.
    public private(set) var state = State.closed
    /// Counts changes of the state.
    private var epoch: UInt64 = 0
    /// Consecutive openings since the breaker last closed.
    private var openings = 0
    /// The last outcomes, the latest in bit 0; 1 is a failure.
    private var failures: UInt64 = 0
    private var outcomes = 0

    /// Closed, with an empty window.
    public init(_ configuration: Configuration = Configuration()) {
        // The properties may have changed since the configuration was created.
        var configuration = configuration
        configuration.normalize()
        self.configuration = configuration
    }

    /// Decides whether a call may start now.
    public mutating func admit(at now: LoopInstant) -> Admission {
        switch state {
        case .closed:
            return .pass(Ticket(epoch: epoch))
        case .open(let until):
            guard now >= until else { return .refuse(until: until) }
            move(to: .halfOpen(probes: 1, successes: 0))
            return .pass(Ticket(epoch: epoch))
        case .halfOpen(let probes, let successes):
            guard probes + successes < configuration.probesMax else { return .refuse(until: nil) }
            state = .halfOpen(probes: probes + 1, successes: successes)
            return .pass(Ticket(epoch: epoch))
        }
    }

    /// Records the outcome of an admitted call.
    public mutating func ended(_ ticket: Ticket, _ outcome: Outcome, at now: LoopInstant) {
        guard ticket.epoch == epoch else { return }
        switch (state, outcome) {
        case (.closed, .unknown), (.open, _):
            // An open breaker issues no tickets, so no ticket can match its epoch.
            return
        case (.closed, .success):
            note(failure: false)
        case (.closed, .failure):
            note(failure: true)
            if isFailing { trip(at: now) }
        case (.halfOpen, .failure):
            trip(at: now)
        case (.halfOpen(let probes, let successes), .unknown):
            state = .halfOpen(probes: probes - 1, successes: successes)
        case (.halfOpen(let probes, let successes), .success):
            if successes + 1 == configuration.probesMax {
                openings = 0
                move(to: .closed)
            } else {
                state = .halfOpen(probes: probes - 1, successes: successes + 1)
            }
        }
    }

    private var isFailing: Bool {
        let failed = failures.nonzeroBitCount
        return failed >= configuration.failuresMin
            && Double(failed) >= configuration.failureRate * Double(outcomes)
    }

    private mutating func note(failure: Bool) {
        let mask = UInt64.max >> UInt64(64 - configuration.window)
        failures = (failures << 1 | (failure ? 1 : 0)) & mask
        outcomes = min(outcomes + 1, configuration.window)
    }

    private mutating func trip(at now: LoopInstant) {
        // The exponent is capped at 30, which exceeds any practical `openMsMax`.
        let (doubled, overflow) = configuration.openMs.multipliedReportingOverflow(by: 1 << min(openings, 30))
        let waitMs = overflow ? configuration.openMsMax : min(doubled, configuration.openMsMax)
        openings += 1
        move(to: .open(until: now.advanced(byMs: waitMs)))
    }

    private mutating func move(to next: State) {
        state = next
        epoch += 1
        failures = 0
        outcomes = 0
    }
}
