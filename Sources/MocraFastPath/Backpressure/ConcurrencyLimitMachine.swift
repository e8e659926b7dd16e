// How many requests a target takes at once, found out by its latency: the events and the figures.
// Must not know what is called. What the figures mean is in ConcurrencyLimitMachine+Rounds.swift.

/// An adaptive limit of requests in flight.
///
/// A target has a *knee*: so many requests in flight keep it busy, and any more wait in its queue. Below the
/// knee the latency is that of the target without load, the *base*; above it, by Little's law, the latency
/// grows in proportion to what is in flight. The machine measures in rounds, each at one fixed limit, and
/// holds the limit a little (4 %, or twice the noise of the measurement) above the knee:
///
/// - Latency grew as the load did: the queue is there, the knee is load × base ÷ latency.
/// - Latency did not grow: no queue yet, so more, each time in larger steps (2, then 3 times, up to 60 %).
/// - Latency is far above what the load explains: the target changed. The limit goes down at once; if the
///   latency follows, there is less capacity, and if it does not, the target became slower for everyone: then
///   the base is raised and the limit goes back.
/// - Every twelve round trips the limit goes a little below the knee, to measure the base anew in both
///   directions. So neither a queue of our own nor a drift of the target ends up in the base.
///
/// A limit that is not used does not grow. Answers that say "too much" and time-outs lower it by a quarter,
/// once for all requests that were in flight.
///
/// How sure a round is comes from the spread of its latencies: a steady target is judged after one round
/// trip, a noisy one after about a hundred answers. So where latencies are as noisy as can be (exponential)
/// and the target takes fewer than ten at once, the limit wanders, and now and then falls to the least.
///
/// Source: J. Little, "A Proof for the Queuing Formula L = λW" (1961); L. Kleinrock, "Power and Deterministic
/// Rules of Thumb for Probabilistic Problems in Computer Communications" (1979), for the best point; the
/// gradient base ÷ latency of TCP Vegas (Brakmo and Peterson, 1995), which Netflix's concurrency-limits and
/// Envoy's adaptive concurrency filter use; a measurement of the base on purpose, as in BBR (Cardwell et al.,
/// "BBR: Congestion-Based Congestion Control", 2016) and in Envoy. The rules by which rounds are judged are
/// our own.
public struct ConcurrencyLimitMachine: Sendable {
    /// What its owner may choose.
    public struct Configuration: Sendable, Equatable {
        /// Never fewer, at least 1.
        public var limitMin: Int
        /// Never more, at most 1,000,000.
        public var limitMax: Int
        /// Before anything is known.
        public var limitInitial: Int
        /// After so long without an answer, what was measured before counts for less.
        public var restMs: Int

        /// Every value has a default.
        public init(limitMin: Int = 1, limitMax: Int = 1_000, limitInitial: Int = 20, restMs: Int = 60_000) {
            precondition(
                limitMin >= 1 && limitMax <= 1_000_000 && (limitMin...limitMax).contains(limitInitial))
            precondition(restMs > 0)
            self.limitMin = limitMin
            self.limitMax = limitMax
            self.limitInitial = limitInitial
            self.restMs = restMs
        }
    }

    /// A request that was let pass. It ends exactly once.
    public struct Ticket: Sendable, Hashable {
        /// In flight when it started, itself included.
        let load: Int32
        /// How often the limit had been lowered because of overload.
        let decreases: UInt32
        /// How often the limit had changed.
        let changes: UInt32
    }

    /// How a request ended.
    public enum Outcome: Sendable, Equatable {
        /// With an answer, after so many nanoseconds.
        case answer(latencyNs: UInt64)
        /// The target had too much: 429, 503, or no answer in time.
        case overload
        /// Cancelled, failed for reasons of ours, or too unlike the others: says nothing about the load.
        case unknown
    }

    /// What a round is for.
    enum Mode: Sendable, Equatable {
        /// At or above the knee: is there a queue?
        case probe
        /// Below what was tried before: did the latency follow?
        case check
    }

    /// A round that later ones are compared with.
    struct Reference: Sendable, Equatable {
        var load = 0.0
        var latency = 0.0
        var samples = 0.0
        var limit = 0
    }

    /// What it was made with.
    public let configuration: Configuration
    /// So many may be in flight.
    public internal(set) var limit: Int
    /// Requests that were let through and are not finished.
    public private(set) var inFlight = 0

    var mode = Mode.probe
    /// The latency without load, in nanoseconds.
    var base = Estimate(drift: 0.04)
    /// In flight where the queue starts.
    var knee = Estimate(drift: 0.03)
    /// How far above the knee the limit is, relative to it.
    var step = Rounds.stepMin
    /// How far above it must be for the noise of this target.
    var stepForNoise = 0.0
    /// No step without a queue since the limit was at rest.
    var isFirstStep = true
    /// How far below the knee the next check goes.
    var descent = Rounds.descentFirst
    /// The round before a check.
    var before = Reference()
    /// The last round that says how latency goes with load; none after a change of the target.
    var anchor: Reference?
    /// Where the target refused; until it is passed, growth is slow.
    var ceiling: Int?
    /// The first base was measured at whatever limit was the initial one: it is checked soon.
    var roundTripsSinceCheck = Rounds.roundTripsBetweenChecks
    /// Checks in a row that the latency rose in.
    var rises = 0
    /// Mean latency of the last round.
    var lastLatency = 0.0

    /// The round under way.
    var sums = Sums()
    /// The answers that came of requests from before the limit changed.
    var skipped = Sums()
    /// How many are still to come: as many as were in flight, less those that ended without one. Which ones
    /// come first is not asked: of those that start together the fast ones do.
    var toSkip: Int
    /// How often the limit changed.
    var changes: UInt32 = 0
    private var decreases: UInt32 = 0
    private var lastAnswerAt: LoopInstant?

    /// With the first limit, and no latency known.
    public init(_ configuration: Configuration = Configuration()) {
        self.configuration = configuration
        limit = configuration.limitInitial
        // Who starts together does not end together: the first to end are the fast ones.
        toSkip = configuration.limitInitial
        knee.set(Double(configuration.limitInitial), error: 0.5)
    }

    /// The latency that the target has without load, as far as it is known.
    /// - Units: nanoseconds.
    public var baseLatencyNs: UInt64? { base.isKnown ? UInt64(base.value) : nil }

    /// A request wants to start; nil: not before another one has ended.
    ///
    /// Complexity: O(1), no allocation; the same for `finished`.
    public mutating func acquire() -> Ticket? {
        guard inFlight < limit else { return nil }
        inFlight += 1
        return Ticket(load: Int32(inFlight), decreases: decreases, changes: changes)
    }

    /// A request that was let pass has ended.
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
            // What a target refuses at little load says nothing about how much it takes.
            self.refused(at: Double(refused) < Rounds.used * Double(limit) ? limit : refused)
        case .answer(let latencyNs):
            noteRest(now)
            take(load: Double(ticket.load), latency: clipped(latencyNs))
        }
    }

    /// A request from before the change has no answer to skip; one from after it never had.
    private mutating func skipNoAnswer(of ticket: Ticket) {
        if ticket.changes != changes { toSkip = max(0, toSkip - 1) }
    }

    /// One answer out of line is not the target: it counts as no more than five times the usual one.
    private func clipped(_ latencyNs: UInt64) -> Double {
        // An hour is as good as for ever, and keeps the sums of squares exact enough.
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

    /// The standard error of `latency`, relative to it; larger for few samples, which hardly know their own
    /// spread.
    var error: Double {
        let variance = max(0, squares / Double(count) - latency * latency)
        return (variance / Double(count)).squareRoot() / latency * (1 + 8 / Double(count))
    }
}
