// The events and state of the adaptive limit. ConcurrencyLimitMachine+Rounds.swift evaluates the
// measurements.

/// An adaptive limit on requests in flight, driven by latency.
///
/// The *knee* is the concurrency that saturates a target. Below it, latency stays at its no-load value, the
/// *base*. Above it, requests queue, and latency grows in proportion to the load (Little's law). The machine
/// measures in rounds, each at a fixed limit. It keeps the limit above the knee by 4%, or by twice the
/// measurement noise if that is more:
///
/// - If latency grew with the load, there is a queue, and the knee is load × base ÷ latency.
/// - If latency did not grow, the limit rises. The step doubles, then triples each round, up to 60%.
/// - If latency is far above what the load explains, the limit drops at once. If latency then falls, the
///   target lost capacity. Otherwise it became slower at any load, so the base is raised and the limit is
///   restored.
/// - Every twelve round trips, the limit dips below the knee to remeasure the base. This keeps our own
///   queueing and the target's drift from distorting it.
///
/// An unused limit does not grow. An overload response or a timeout lowers it by a quarter, once for all
/// requests that were in flight.
///
/// A round's length depends on the latency variance: one round trip for a steady target, and about 100
/// responses for a noisy one. With exponentially distributed latencies and a knee below ten, the limit
/// wanders and occasionally falls to its minimum.
///
/// Source: J. Little, "A Proof for the Queuing Formula L = λW" (1961); L. Kleinrock, "Power and Deterministic
/// Rules of Thumb for Probabilistic Problems in Computer Communications" (1979), for the best point; the
/// gradient base ÷ latency of TCP Vegas (Brakmo and Peterson, 1995), which Netflix's concurrency-limits and
/// Envoy's adaptive concurrency filter use; a measurement of the base on purpose, as in BBR (Cardwell et al.,
/// "BBR: Congestion-Based Congestion Control", 2016) and in Envoy. The rules by which rounds are judged are
/// our own.
public struct ConcurrencyLimitMachine: Sendable {
    /// The bounds of the limit.
    ///
    /// Values outside their ranges are clamped. A `limitMin` above the default `limitMax` raises that too.
    public struct Configuration: Sendable, Equatable {
        /// The lowest limit, at least 1.
        public var limitMin: Int
        /// The highest limit, from 1 to 1,000,000.
        public var limitMax: Int
        /// The limit before any measurement, from `limitMin` to `limitMax`.
        public var limitInitial: Int
        /// After this long without a response, earlier measurements lose weight.
        public var restMs: Int

        /// Creates a configuration.
        public init(limitMin: Int = 1, limitMax: Int = 1_000, limitInitial: Int = 20, restMs: Int = 60_000) {
            self.limitMin = limitMin
            self.limitMax = limitMax
            self.limitInitial = limitInitial
            self.restMs = restMs
            normalize()
        }

        mutating func normalize() {
            precondition(limitMax >= 1, "limitMax must be at least 1")
            limitMin = limitMin.clamped(to: 1...1_000_000)
            limitMax = min(limitMax, 1_000_000)
            order(&limitMin, &limitMax, highDefault: 1_000)
            limitInitial = limitInitial.clamped(to: limitMin...limitMax)
            restMs = max(restMs, 1)
        }
    }

    /// Identifies an admitted request. Pass it to `finished` exactly once.
    public struct Ticket: Sendable, Hashable {
        /// The number of requests in flight when this one started, including itself.
        let load: Int32
        /// How often the limit had been lowered because of overload.
        let decreases: UInt32
        /// How often the limit had changed.
        let changes: UInt32
    }

    /// How a request ended.
    public enum Outcome: Sendable, Equatable {
        /// A response arrived with this latency.
        case answer(latencyNs: UInt64)
        /// The target was overloaded: 429, 503 or a timeout.
        case overload
        /// The request was cancelled, failed locally or was atypical, so it says nothing about the load.
        case unknown
    }

    /// What a round is for.
    enum Mode: Sendable, Equatable {
        /// Runs at or above the knee, to find out whether requests queue at the target.
        case probe
        /// Runs at a lower limit than the previous round, to find out whether the latency falls too.
        case check
    }

    /// A round that later ones are compared with.
    struct Reference: Sendable, Equatable {
        var load = 0.0
        var latency = 0.0
        var samples = 0.0
        var limit = 0
    }

    /// The machine's configuration.
    public let configuration: Configuration
    /// The current maximum number of requests in flight.
    public internal(set) var limit: Int
    /// Requests that were let through and are not finished.
    public private(set) var inFlight = 0

    var mode = Mode.probe
    /// The latency without load, in nanoseconds.
    var base = Estimate(drift: 0.04)
    /// The concurrency at which the target starts queueing.
    var knee = Estimate(drift: 0.03)
    /// How far above the knee the limit is, relative to it.
    var step = Rounds.stepMin
    /// The smallest step that is measurable at this target's noise level.
    var stepForNoise = 0.0
    /// The limit has not grown since it was last in steady state.
    var isFirstStep = true
    /// How far below the knee the next check goes.
    var descent = Rounds.descentFirst
    /// The round before a check.
    var before = Reference()
    /// The latest round that relates latency to load. Nil after the target changed.
    var anchor: Reference?
    /// The load at the last overload. Growth is slow until the limit passes it.
    var ceiling: Int?
    /// Starts out due, because the first base is measured at an arbitrary initial limit.
    var roundTripsSinceCheck = Rounds.roundTripsBetweenChecks
    /// Consecutive checks in which the latency rose.
    var rises = 0
    /// Mean latency of the last round.
    var lastLatency = 0.0

    /// The current round's samples.
    var sums = Sums()
    /// Samples attributed to requests that started before the limit changed.
    var skipped = Sums()
    /// The number of responses left to skip: those in flight at the change, less those that ended without
    /// one. They are counted, not matched by ticket, since the fastest of a group finish first and bias a
    /// sample.
    var toSkip: Int
    /// How often the limit changed.
    var changes: UInt32 = 0
    private var decreases: UInt32 = 0
    private var lastAnswerAt: LoopInstant?

    /// Starts at `limitInitial`, with no latency measured.
    public init(_ configuration: Configuration = Configuration()) {
        // The properties may have changed since the configuration was created.
        var configuration = configuration
        configuration.normalize()
        self.configuration = configuration
        limit = configuration.limitInitial
        // Skip the first responses, because the fastest of the initial requests finish first.
        toSkip = configuration.limitInitial
        knee.set(Double(configuration.limitInitial), error: 0.5)
    }

    /// The latency that the target has without load, as far as it is known.
    /// - Units: nanoseconds.
    public var baseLatencyNs: UInt64? { base.isKnown ? UInt64(base.value) : nil }

    /// Admits a request, or returns nil if the limit is reached.
    ///
    /// Complexity: O(1), no allocation; the same for `finished`.
    public mutating func acquire() -> Ticket? {
        guard inFlight < limit else { return nil }
        inFlight += 1
        return Ticket(load: Int32(inFlight), decreases: decreases, changes: changes)
    }

    /// Records the outcome of an admitted request.
    public mutating func finished(_ ticket: Ticket, _ outcome: Outcome, at now: LoopInstant) {
        precondition(inFlight > 0, "no request is in flight")
        let load = inFlight
        inFlight -= 1
        switch outcome {
        case .unknown: skipNoAnswer(of: ticket)
        case .overload:
            skipNoAnswer(of: ticket)
            guard ticket.decreases == decreases else { return }
            decreases &+= 1
            let refused = min(limit, max(load, Int(ticket.load)))
            // An overload at low load says nothing about capacity, so decrease from the limit instead.
            self.refused(at: Double(refused) < Rounds.used * Double(limit) ? limit : refused)
        case .answer(let latencyNs):
            noteRest(now)
            take(load: Double(ticket.load), latency: clipped(latencyNs))
        }
    }

    /// Called when a request ends without a latency sample. If it started before the limit changed, there is
    /// one response fewer to skip.
    private mutating func skipNoAnswer(of ticket: Ticket) {
        if ticket.changes != changes { toSkip = max(0, toSkip - 1) }
    }

    /// Caps an outlier at five times the usual latency.
    private func clipped(_ latencyNs: UInt64) -> Double {
        // The one-hour cap keeps the sums of squares precise.
        let latency = Double(min(max(latencyNs, 1), 3_600_000_000_000))
        guard base.isKnown else { return latency }
        return min(latency, 5 * max(base.value, lastLatency))
    }

    private mutating func noteRest(_ now: LoopInstant) {
        if let last = lastAnswerAt, now >= last.advanced(byMs: configuration.restMs) {
            sums = Sums()
            base.doubt()
            knee.doubt()
        }
        lastAnswerAt = max(now, lastAnswerAt ?? now)
    }

    private mutating func take(load: Double, latency: Double) {
        if toSkip > 0 {
            toSkip -= 1
            skipped.add(load: load, latency: latency)
            return
        }
        sums.add(load: load, latency: latency)
        let roundTrip = max(limit, 4)
        guard sums.count % roundTrip == 0 else { return }
        judge(isLast: sums.count >= max(Rounds.roundTripsMax * roundTrip, Rounds.samplesForNoise))
    }
}

/// What a round has measured.
struct Sums: Sendable, Equatable {
    private(set) var count = 0
    private var loads = 0.0
    private var latencies = 0.0
    private var squares = 0.0

    mutating func add(load: Double, latency: Double) {
        count += 1
        loads += load
        latencies += latency
        squares += latency * latency
    }

    var load: Double { loads / Double(count) }
    var latency: Double { latencies / Double(count) }

    /// The relative standard error of `latency`, inflated for small samples, whose variance is unreliable.
    var error: Double {
        let variance = max(0, squares / Double(count) - latency * latency)
        return (variance / Double(count)).squareRoot() / latency * (1 + 8 / Double(count))
    }
}
