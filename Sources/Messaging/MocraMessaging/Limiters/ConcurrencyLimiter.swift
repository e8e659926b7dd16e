internal import Synchronization

/// An adaptive limit on requests in flight, which tasks wait for in arrival order.
///
/// It drives a `ConcurrencyLimitMachine`, so the limit follows the latency of one target.
///
/// Isolation: any thread or executor.
public final class ConcurrencyLimiter: Sendable {
    /// The right to make one request. Dropping it, as an error does, frees its slot without a measurement.
    public struct Permit: ~Copyable, Sendable {
        fileprivate let limiter: ConcurrencyLimiter
        fileprivate let ticket: ConcurrencyLimitMachine.Ticket
        fileprivate let start = LoopInstant.now()
        fileprivate var outcome = ConcurrencyLimitMachine.Outcome.unknown

        deinit { limiter.release(ticket, outcome) }

        /// Reports that the request has ended. Set `overloaded` for a 429, a 503 or a timeout.
        public consuming func finish(overloaded: Bool = false) {
            let latencyNs = LoopInstant.now().nanoseconds - start.nanoseconds
            outcome = overloaded ? .overload : .answer(latencyNs: latencyNs)
        }
    }

    private typealias Line = WaitingLine<ConcurrencyLimitMachine.Ticket>

    private let machine: Guarded<ConcurrencyLimitMachine>
    /// Tasks wait only while the machine is at its limit, so none can overtake them.
    private let line = Line()

    /// Starts at the configuration's initial limit. Equal bounds give a fixed limit.
    public init(_ configuration: ConcurrencyLimitMachine.Configuration = .init()) {
        machine = Guarded(ConcurrencyLimitMachine(configuration))
    }

    /// The current maximum number of permits.
    public var limit: Int { machine.withLock { $0.limit } }
    /// The number of permits that are held.
    public var inFlight: Int { machine.withLock { $0.inFlight } }
    /// The number of tasks that are waiting.
    public var waitingCount: Int { machine.withLock { _ in line.count } }

    /// Waits for a permit. A cancelled task throws, and takes none.
    public func acquire() async throws(CancellationError) -> Permit {
        guard !Task.isCancelled else { throw CancellationError() }
        let (ticket, waiter) = machine.withLock { machine in
            let ticket = machine.acquire()
            return (ticket, ticket == nil ? line.join() : nil)
        }
        if let waiter { try await line.suspend(waiter) { body in machine.withLock { _ in body() } } }
        guard let ticket = ticket ?? waiter?.element else {
            preconditionFailure("a served waiter has a ticket")
        }
        return Permit(limiter: self, ticket: ticket)
    }

    private func release(_ ticket: ConcurrencyLimitMachine.Ticket, _ outcome: ConcurrencyLimitMachine.Outcome)
    {
        var woken = Line.Woken()
        machine.withLock { machine in
            machine.finished(ticket, outcome, at: .now())
            while let waiter = line.first, let next = machine.acquire() {
                waiter.element = next
                line.end(waiter, .served, &woken)
            }
        }
        woken.resumeAll()
    }
}
