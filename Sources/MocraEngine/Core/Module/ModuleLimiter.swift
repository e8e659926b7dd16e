import DequeModule
import Synchronization

/// Limits the concurrent fetches of a module. Those that must wait are served in order.
///
/// Isolation: any thread.
final class ModuleLimiter: Sendable {
    private struct State {
        var limit: Int
        var taken: Int = 0
        /// Includes the tickets of cancelled waiters.
        var tickets: Deque<Int> = Deque()
        var waiters: [Int: TaskWaiter<Bool>] = [:]

        mutating func serve() -> [TaskWaiter<Bool>] {
            var served: [TaskWaiter<Bool>] = []
            while taken < limit, let ticket = tickets.popFirst() {
                guard let waiter = waiters.removeValue(forKey: ticket) else { continue }
                taken += 1
                served.append(waiter)
            }
            return served
        }
    }

    /// The module's `maxInflight`.
    let count: Int
    private let state: Mutex<State>

    init(_ count: Int) {
        self.count = count
        state = Mutex(State(limit: count))
    }

    /// Returns true once the caller has a place, and false if its task is cancelled first.
    func take() async -> Bool {
        await TaskWaiter<Bool>.suspend { waiter in
            change { state -> Bool? in
                if Task.isCancelled { return false }
                state.tickets.append(waiter.ticket)
                state.waiters[waiter.ticket] = waiter
                return nil
            }
        } onCancel: { ticket in
            state.withLock { $0.waiters.removeValue(forKey: ticket) }?.resume(returning: false)
        }
    }

    /// Releases a slot that `take` acquired.
    func leave() { change { $0.taken -= 1 } }

    /// Sets this node's share of `count`. Fetches in flight keep their places.
    func setLimit(_ limit: Int) { change { $0.limit = limit } }

    private func change<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        let (result, served) = state.withLock { state in (body(&state), state.serve()) }
        for waiter in served { waiter.resume(returning: true) }
        return result
    }
}
