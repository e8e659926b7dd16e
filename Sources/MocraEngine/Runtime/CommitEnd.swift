import MocraFastPath
import Synchronization

/// How a commit ended, on its way from the writer's thread to whoever waits for that.
final class CommitEnd: Sendable {
    typealias Outcome = Result<FrontierStore.Admission, StoreError>

    private enum State: Sendable {
        case running
        case awaited(Awaiter<Outcome>)
        case over(Outcome)
    }

    private let state = Mutex(State.running)

    func tell(_ outcome: Outcome) {
        let awaiter = state.withLock { state -> Awaiter<Outcome>? in
            if case .awaited(let awaiter) = state { return awaiter }
            state = .over(outcome)
            return nil
        }
        awaiter?.resume(outcome)
    }

    /// - Parameter executor: The caller's. Without a preference, it would resume by way of the shared pool.
    func wait(on executor: (any TaskExecutor)?) async throws(StoreError) -> FrontierStore.Admission {
        guard let executor else { return try await wait().get() }
        return try await withTaskExecutorPreference(executor) { await wait() }.get()
    }

    private func wait() async -> Outcome {
        await Awaiter.wait { awaiter in
            let known = state.withLock { state -> Outcome? in
                if case .over(let outcome) = state { return outcome }
                state = .awaited(awaiter)
                return nil
            }
            if let outcome = known { awaiter.resume(outcome) }
        }
    }
}
