import MocraFastPath

/// The requests of all runs to one IP address. They start in the order in which they arrive, each under the
/// limits of its own run.
struct AddressLimitMachine: Sendable {
    /// The per-address settings of a run.
    struct Limits: Sendable {
        /// A request starts only while fewer than this many are in flight.
        var concurrency: Int
        /// The time from a request's start to the next start.
        var delayMs: Int
        /// The concurrency of one host, below which a node's share does not fall.
        var hostConcurrency: Int = 1
    }

    enum Action: Sendable, Equatable {
        /// This request starts, and counts as in flight.
        case start(ticket: Int)
        case wait(until: LoopInstant)
        /// Nothing starts until a request arrives, ends or is cancelled.
        case idle
    }

    /// This node's share among the nodes that use the address. It divides the concurrency and multiplies the
    /// delay.
    var share: NodeShare = .whole

    private var inFlight = 0
    private var lastStart: (at: LoopInstant, delayMs: Int) = (LoopInstant(nanoseconds: 0), 0)
    /// A run's own `AddressLimiters` lets only a few of its requests get this far.
    private var waiting: [(ticket: Int, limits: Limits)] = []

    /// Starts a request if it need not wait.
    mutating func start(_ limits: Limits, at now: LoopInstant) -> Bool {
        guard waiting.isEmpty, hasCapacity(limits), now >= nextStart else { return false }
        started(limits, at: now)
        return true
    }

    mutating func enqueue(ticket: Int, _ limits: Limits) { waiting.append((ticket, limits)) }

    mutating func cancel(ticket: Int) { waiting.removeAll { $0.ticket == ticket } }

    mutating func end() {
        precondition(inFlight > 0, "more requests to an address ended than started")
        inFlight -= 1
    }

    /// Call after every event, until it no longer returns `start`.
    mutating func next(at now: LoopInstant) -> Action {
        guard let first = waiting.first, hasCapacity(first.limits) else { return .idle }
        guard now >= nextStart else { return .wait(until: nextStart) }
        waiting.removeFirst()
        started(first.limits, at: now)
        return .start(ticket: first.ticket)
    }

    /// Whether nothing is lost if the address is forgotten.
    func isIdle(at now: LoopInstant) -> Bool { inFlight == 0 && waiting.isEmpty && now >= nextStart }

    private var nextStart: LoopInstant { lastStart.at.advanced(byMs: lastStart.delayMs * share.count) }

    private func hasCapacity(_ limits: Limits) -> Bool {
        inFlight < max(limits.hostConcurrency, share.portion(of: limits.concurrency))
    }

    private mutating func started(_ limits: Limits, at now: LoopInstant) {
        inFlight += 1
        lastStart = (now, limits.delayMs)
    }
}
