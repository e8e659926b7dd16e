internal import Synchronization

/// The clock of the tasks that wait at `Gates`.
package protocol GateClock: Sendable {
    var now: LoopInstant { get }
    /// Throws once the clock's owner has shut down.
    func wait(until time: LoopInstant) async throws
}

/// Drives one `GateMachine` for each key. Tasks wait for a key in arrival order, each until its own deadline.
///
/// Isolation: any thread or executor. It runs timer tasks for the keys that have waiters.
package final class Gates: Sendable {
    /// What a task tells the gate when it arrives.
    package struct Visit: Sendable {
        let arrival: LoopInstant
        let deadline: LoopInstant?
        /// If a pause lasts beyond this time, the task does not wait for it.
        let pauseEndMax: LoopInstant
        let clock: any GateClock
        /// Identifies the clock's owner, whose shutdown ends only its own tasks' waits.
        let owner: ObjectIdentifier
        fileprivate var result: Result<ConcurrencyLimitMachine.Ticket, Refusal> = .failure(.cancelled)

        package init(
            at arrival: LoopInstant, deadline: LoopInstant?, pauseEndMax: LoopInstant, clock: any GateClock,
            owner: AnyObject
        ) {
            self.arrival = arrival
            self.deadline = deadline
            self.pauseEndMax = pauseEndMax
            self.clock = clock
            self.owner = ObjectIdentifier(owner)
        }
    }

    /// Why a task got no pass.
    package enum Refusal: Error {
        /// The task was cancelled, or the owner of its clock shut down.
        case cancelled
        case deadline
        case paused(until: LoopInstant)
    }

    /// The right to make one request. Give it to `leave` exactly once.
    package struct Pass: Sendable {
        fileprivate let gate: Gate
        fileprivate let ticket: ConcurrencyLimitMachine.Ticket
    }

    fileprivate typealias Line = WaitingLine<Visit>

    /// Unchecked: the lock of `state` guards it.
    fileprivate final class Gate: @unchecked Sendable {
        var machine: GateMachine
        let line: Line = Line()
        /// When to look for waiters whose deadlines have passed.
        var expiryAt: LoopInstant?
        /// When the earliest timer fires. Timers are never cancelled, and a needless one does no harm.
        var timerAt: LoopInstant?

        init(_ machine: GateMachine) { self.machine = machine }

        var isInUse: Bool { machine.concurrency.inFlight > 0 || line.first != nil }
    }

    private struct State {
        var gates: [String: Gate] = [:]
        var evictAt: Int
    }

    /// The least time between two searches of a line for passed deadlines.
    private static var expiryStepMs: Int { 10 }
    /// The longest sleep of a timer, which keeps its clock alive.
    private static var timerMsMax: Int { 1_000 }

    private let fresh: GateMachine
    private let keysMax: Int
    private let state: Guarded<State>

    package init(rate: GateMachine.Rate?, concurrency: ConcurrencyLimitMachine.Configuration, keysMax: Int) {
        fresh = GateMachine(rate: rate, concurrency: concurrency)
        self.keysMax = keysMax
        state = Guarded(State(evictAt: keysMax))
    }

    package var keyCount: Int { state.withLock { $0.gates.count } }
    package var waitingCount: Int { state.withLock { $0.gates.values.reduce(0) { $0 + $1.line.count } } }

    package func limit(for key: String) -> Int {
        state.withLock { ($0.gates[key]?.machine ?? fresh).concurrency.limit }
    }

    /// Returns a pass if no task is waiting and a request may start now.
    package func tryEnter(_ key: String, at now: LoopInstant) -> Pass? {
        state.withLock { state in
            let gate = self.gate(for: key, in: &state)
            guard gate.line.first == nil, case .go(let ticket) = gate.machine.admit(arrival: now, at: now)
            else { return nil }
            return Pass(gate: gate, ticket: ticket)
        }
    }

    /// Waits for a pass.
    package func enter(_ key: String, _ visit: Visit) async throws(Refusal) -> Pass {
        guard !Task.isCancelled else { throw .cancelled }
        var woken = Line.Woken()
        let (gate, waiter) = state.withLock { state -> (Gate, Line.Waiter) in
            let gate = self.gate(for: key, in: &state)
            let waiter = gate.line.join(visit)
            let pausedUntil = gate.machine.pausedUntil
            guard pausedUntil < visit.pauseEndMax else {
                end(waiter, with: .failure(.paused(until: pausedUntil)), at: gate, &woken)
                return (gate, waiter)
            }
            if let deadline = visit.deadline { gate.expiryAt = min(gate.expiryAt ?? deadline, deadline) }
            serve(gate, at: visit.clock.now, &woken)
            return (gate, waiter)
        }
        woken.resumeAll()
        try? await gate.line.suspend(waiter) { body in state.withLock { _ in body() } }
        return Pass(gate: gate, ticket: try (waiter.element ?? visit).result.get())
    }

    /// Reports how a request ended. `pauseMs` is the time for which its target wants no more.
    package func leave(
        _ pass: Pass, _ outcome: ConcurrencyLimitMachine.Outcome, pauseMs: Int? = nil, at now: LoopInstant
    ) {
        let gate = pass.gate
        var woken = Line.Woken()
        state.withLock { _ in
            gate.machine.finished(pass.ticket, outcome, pauseMs: pauseMs, at: now)
            guard gate.line.first != nil else { return }
            if pauseMs != nil {
                let until = gate.machine.pausedUntil
                refuse(.paused(until: until), at: gate, &woken) { until >= $0.pauseEndMax }
            }
            serve(gate, at: now, &woken)
        }
        woken.resumeAll()
    }

    // MARK: Under the lock

    private func gate(for key: String, in state: inout State) -> Gate {
        if let gate = state.gates[key] { return gate }
        if state.gates.count >= state.evictAt { evict(&state) }
        let gate = Gate(fresh)
        state.gates[key] = gate
        return gate
    }

    /// Forgets a quarter of the keys, so that the sort is rare. Those that delay no request go first.
    private func evict(_ state: inout State) {
        let unused = state.gates.filter { !$0.value.isInUse }.map { ($0.value.machine.idleAt, $0.key) }
        let excess = state.gates.count - (keysMax - 1 - keysMax / 4)
        for (_, key) in unused.sorted(by: { $0.0 < $1.0 }).prefix(excess) { state.gates[key] = nil }
        state.evictAt = max(keysMax, state.gates.count + state.gates.count / 4)
    }

    /// Ends the waits that can end now, and makes sure that a timer covers the others.
    private func serve(_ gate: Gate, at now: LoopInstant, _ woken: inout Line.Woken) {
        if let expiryAt = gate.expiryAt, expiryAt <= now { expire(gate, at: now, &woken) }
        while let waiter = gate.line.first, let visit = waiter.element {
            if let deadline = visit.deadline, deadline <= now {
                end(waiter, with: .failure(.deadline), at: gate, &woken)
                continue
            }
            // Without a deadline or a turn to wait for, the timer only notices a shutdown.
            var wakeAt = now.advanced(byMs: Self.timerMsMax)
            // Another thread may have read the clock later, but taken the lock earlier.
            switch gate.machine.admit(arrival: min(visit.arrival, now), at: now) {
            case .go(let ticket):
                end(waiter, with: .success(ticket), at: gate, &woken)
                continue
            case .wait(let turn): wakeAt = min(wakeAt, turn)
            case .full: break
            }
            return startTimer(gate, at: min(wakeAt, gate.expiryAt ?? wakeAt), for: visit)
        }
        gate.expiryAt = nil
    }

    private func expire(_ gate: Gate, at now: LoopInstant, _ woken: inout Line.Woken) {
        var earliest: LoopInstant?
        refuse(.deadline, at: gate, &woken) { visit in
            guard let deadline = visit.deadline else { return false }
            if deadline > now { earliest = min(earliest ?? deadline, deadline) }
            return deadline <= now
        }
        gate.expiryAt = earliest.map { max($0, now.advanced(byMs: Self.expiryStepMs)) }
    }

    private func refuse(
        _ refusal: Refusal, at gate: Gate, _ woken: inout Line.Woken, where isRefused: (Visit) -> Bool
    ) {
        gate.line.visit { waiter in
            guard let visit = waiter.element, isRefused(visit) else { return }
            end(waiter, with: .failure(refusal), at: gate, &woken)
        }
    }

    private func end(
        _ waiter: Line.Waiter, with result: Result<ConcurrencyLimitMachine.Ticket, Refusal>, at gate: Gate,
        _ woken: inout Line.Woken
    ) {
        waiter.element?.result = result
        gate.line.end(waiter, .served, &woken)
    }

    private func startTimer(_ gate: Gate, at time: LoopInstant, for visit: Visit) {
        if let timerAt = gate.timerAt, timerAt <= time { return }
        gate.timerAt = time
        Task.detached(priority: .high) { [self] in
            let clock = visit.clock
            let isShutDown = (try? await clock.wait(until: time)) == nil
            var woken = Line.Woken()
            state.withLock { _ in
                if gate.timerAt == time { gate.timerAt = nil }
                if isShutDown { refuse(.cancelled, at: gate, &woken) { $0.owner == visit.owner } }
                serve(gate, at: clock.now, &woken)
            }
            woken.resumeAll()
        }
    }
}
