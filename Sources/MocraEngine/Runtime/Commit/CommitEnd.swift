import MocraFastPath
import Synchronization

/// How a commit ended, on its way from the store thread to the task that waits for it.
final class CommitEnd: Sendable {
    private enum State: Sendable {
        case running
        case awaited(Awaiter<Void>)
        case over(StoreError?)
    }

    private let state = Mutex(State.running)

    /// - Parameter error: Nil if the commit is durable.
    func tell(_ error: StoreError?) {
        guard case .awaited(let awaiter) = state.withLock({ exchange(&$0, with: .over(error)) }) else {
            return
        }
        awaiter.resume(())
    }

    /// - Parameter executor: The caller's. Without a preference, it would resume by way of the shared pool.
    func wait(on executor: (any TaskExecutor)?) async throws(StoreError) {
        if let executor { await withTaskExecutorPreference(executor) { await wait() } } else { await wait() }
        if case .over(let error?) = state.withLock({ $0 }) { throw error }
    }

    private func wait() async {
        await Awaiter<Void>.wait { awaiter in
            let isOver = state.withLock { state in
                if case .over = state { return true }
                state = .awaited(awaiter)
                return false
            }
            if isOver { awaiter.resume(()) }
        }
    }
}
