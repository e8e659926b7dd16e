import Synchronization

/// The driver of `FetchShareMachine`: fetches wait here for a slot.
///
/// Isolation: used on one loop; the lock is for cancellation, which comes from any thread.
final class FetchLimiter: Sendable {
    private struct State {
        var machine: FetchShareMachine
        var waiters: [Int: TaskWaiter<Bool>] = [:]
    }

    private let state: Mutex<State>
    private let lastNumber = Atomic<Int>(0)

    init(_ machine: FetchShareMachine) { state = Mutex(State(machine: machine)) }

    /// A number for a run that starts to use the loop.
    func newRun() -> Int { lastNumber.add(1, ordering: .relaxed).newValue }

    /// Returns true with a slot, and false if the task is cancelled first.
    func acquire(for run: Int) async -> Bool {
        if state.withLock({ $0.machine.start(run) }) { return true }
        return await TaskWaiter<Bool>.suspend { waiter in
            state.withLock { state -> Bool? in
                if Task.isCancelled { return false }
                if state.machine.start(run) { return true }
                state.machine.wait(run, ticket: waiter.ticket)
                state.waiters[waiter.ticket] = waiter
                return nil
            }
        } onCancel: { ticket in
            state.withLock { state in
                state.machine.cancel(run, ticket: ticket) ? state.waiters.removeValue(forKey: ticket) : nil
            }?.resume(returning: false)
        }
    }

    func release(for run: Int) {
        state.withLock { state in
            state.machine.end(run).flatMap { state.waiters.removeValue(forKey: $0) }
        }?.resume(returning: true)
    }
}

/// One run's use of a `FetchLimiter`.
struct FetchSlots: Sendable {
    private let limiter: FetchLimiter
    private let run: Int

    init(_ limiter: FetchLimiter) {
        self.limiter = limiter
        run = limiter.newRun()
    }

    /// Returns true with a slot, and false if the task is cancelled first.
    func acquire() async -> Bool { await limiter.acquire(for: run) }

    func release() { limiter.release(for: run) }
}
