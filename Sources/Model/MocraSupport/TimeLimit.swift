import Synchronization

/// Waits for work that may ignore cancellation.
package enum TimeLimit {
    /// Returns the result of `work`, or nil if it takes longer. The work is not cancelled.
    package static func result<Result: Sendable>(
        withinMs ms: Int, _ work: @escaping @Sendable () async -> Result
    ) async -> Result? {
        await withCheckedContinuation { (continuation: CheckedContinuation<Result?, Never>) in
            let first = FirstResult(continuation)
            Task { first.give(await work()) }
            Task {
                // `sleep` throws only on cancellation, and this task is never cancelled.
                try? await Task.sleep(for: .milliseconds(ms))
                first.give(nil)
            }
        }
    }
}

/// A continuation that the first of several tasks resumes.
package final class FirstResult<Result: Sendable>: Sendable {
    private let continuation: Mutex<CheckedContinuation<Result?, Never>?>

    package init(_ continuation: CheckedContinuation<Result?, Never>) {
        self.continuation = Mutex(continuation)
    }

    package func give(_ result: Result?) {
        continuation.withLock { $0.take() }?.resume(returning: result)
    }
}
