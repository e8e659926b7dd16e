import DequeModule
internal import MocraConfiguration
internal import Synchronization

/// Limits the chunks that a client uploads at once, in the order of their arrival.
final class UploadSlots: Sendable {
    private struct State {
        var free: Int
        var waiters: Deque<AsyncStream<Void>.Continuation> = Deque()
    }

    private let state: Mutex<State>

    init(count: Int) { state = Mutex(State(free: count)) }

    /// Waits for a slot, which the caller must `release`. Returns false without one if the task is cancelled.
    func acquire() async -> Bool {
        let (grants, waiter) = AsyncStream<Void>.makeStream()
        state.withLock { state in
            guard state.free > 0 else { return state.waiters.append(waiter) }
            state.free -= 1
            waiter.yield()
        }
        for await _ in grants { return true }
        return false
    }

    func release() {
        state.withLock { state in
            while let waiter = state.waiters.popFirst() {
                if case .enqueued = waiter.yield() { return }
            }
            state.free += 1
        }
    }
}
