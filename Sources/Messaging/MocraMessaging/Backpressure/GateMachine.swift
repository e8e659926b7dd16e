/// Decides when a request to one target may start, under a concurrency limit, a rate and a pause.
///
/// A request takes its permit and its turn together. If it took the turn first, all the requests that waited
/// through a stall would start at once when permits became free.
package struct GateMachine: Sendable {
    package typealias Rate = RateLimitMachine<String>.Limit

    enum Decision: Equatable {
        case go(ConcurrencyLimitMachine.Ticket)
        /// Ask again at this time.
        case wait(until: LoopInstant)
        /// Ask again when a request has finished.
        case full
    }

    private(set) var concurrency: ConcurrencyLimitMachine
    /// No request starts before this time.
    private(set) var pausedUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    private let rate: Rate?
    /// When the rate's bucket is full again, as in `RateLimitMachine`. Without a rate, the latest start.
    private var due: UInt64 = 0

    init(rate: Rate?, concurrency: ConcurrencyLimitMachine.Configuration) {
        self.rate = rate
        self.concurrency = ConcurrencyLimitMachine(concurrency)
    }

    /// From this time, the machine's past delays no request.
    var idleAt: LoopInstant { max(pausedUntil, LoopInstant(nanoseconds: due)) }

    /// Admits a request that has waited since `arrival`, if it may start.
    mutating func admit(arrival: LoopInstant, at now: LoopInstant) -> Decision {
        guard concurrency.inFlight < concurrency.limit else { return .full }
        let allowed = rate.map { due - min(due, $0.toleranceNs) } ?? 0
        let turn = max(
            arrival, now.advanced(byMs: -turnCatchUpMsMax), pausedUntil, LoopInstant(nanoseconds: allowed))
        guard turn <= now else { return .wait(until: turn) }
        guard let ticket = concurrency.acquire() else { return .full }
        let (next, overflow) = max(due, turn.nanoseconds).addingReportingOverflow(rate?.intervalNs ?? 0)
        due = overflow ? .max : next
        return .go(ticket)
    }

    /// Records how a request ended. `pauseMs` is the time for which the target wants no more.
    mutating func finished(
        _ ticket: ConcurrencyLimitMachine.Ticket, _ outcome: ConcurrencyLimitMachine.Outcome, pauseMs: Int?,
        at now: LoopInstant
    ) {
        concurrency.finished(ticket, outcome, at: now)
        if let pauseMs { pausedUntil = max(pausedUntil, now.advanced(byMs: pauseMs)) }
    }
}
