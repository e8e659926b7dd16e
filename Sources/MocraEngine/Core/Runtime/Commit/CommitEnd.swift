import MocraFastPath
import Synchronization

/// How a commit ended, on its way from the store thread to the task that waits for it.
final class CommitEnd<Value: Sendable>: Sendable {
    private enum State: Sendable {
        case running
        case awaited(Awaiter<Void>)
        case over(Result<Value, StoreError>)
    }

    private let state = Mutex(State.running)

    /// - Parameter result: A success once the commit is durable.
    @Sendable func tell(_ result: Result<Value, StoreError>) {
        guard case .awaited(let awaiter) = state.withLock({ exchange(&$0, with: .over(result)) }) else {
            return
        }
        awaiter.resume(())
    }

    /// - Parameter executor: The caller's. Without a preference, it would resume by way of the shared pool.
    func wait(on executor: (any TaskExecutor)?) async throws(StoreError) -> Value {
        if let executor { await withTaskExecutorPreference(executor) { await wait() } } else { await wait() }
        guard case .over(let result) = state.withLock({ $0 }) else {
            preconditionFailure("a commit without an end")
        }
        return try result.get()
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
