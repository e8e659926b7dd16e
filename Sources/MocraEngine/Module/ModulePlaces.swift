// How many fetches of a module may run at a time, over all lanes.

import Synchronization

/// Gives out so many places; whoever finds none waits for one, the first one first.
///
/// Isolation: any thread.
final class ModulePlaces: Sendable {
    private struct State {
        var free: Int
        var waiting = FirstInFirstOut<CheckedContinuation<Void, Never>>()
    }

    private let state: Mutex<State>

    init(_ count: Int) { state = Mutex(State(free: count)) }

    /// Returns once the caller has a place. A fetch that is broken off gives its place back, so those of a
    /// run that ends come to their turn as well.
    func take() async {
        await withCheckedContinuation { continuation in
            let isFree = state.withLock { state in
                if state.free == 0 {
                    state.waiting.append(continuation)
                    return false
                }
                state.free -= 1
                return true
            }
            if isFree { continuation.resume() }
        }
    }

    /// A place is free again.
    func leave() {
        let next = state.withLock { state in
            let next = state.waiting.popFirst()
            if next == nil { state.free += 1 }
            return next
        }
        next?.resume()
    }
}
