import Synchronization

private let lastTicket: Atomic<Int> = Atomic(0)

/// A suspended task in a wait queue. The queue's owner holds the lock and decides the order.
struct TaskWaiter<Answer: Sendable>: Sendable {
    /// Unique in the process, and larger for a later wait.
    let ticket: Int
    private let continuation: CheckedContinuation<Answer, Never>

    /// Call it once, after removing the waiter from its queue and releasing the lock.
    func resume(returning answer: Answer) { continuation.resume(returning: answer) }

    /// Suspends the calling task until it has an answer.
    /// - Parameters:
    ///   - join: Returns an answer, or queues the waiter and returns nil. It must check `Task.isCancelled`
    ///     under the queue's lock, because `onCancel` may already have found nothing to cancel.
    ///   - onCancel: Removes and resumes the waiter with this ticket, if it is queued. Runs on any thread.
    static func suspend(
        _ join: @Sendable (Self) -> Answer?, onCancel: @Sendable (_ ticket: Int) -> Void
    ) async -> Answer {
        let ticket: Int = lastTicket.add(1, ordering: .relaxed).newValue
        return await withTaskCancellationHandler {
            await withCheckedContinuation { (continuation: CheckedContinuation<Answer, Never>) in
                let waiter: Self = Self(ticket: ticket, continuation: continuation)
                if let answer = join(waiter) { waiter.resume(returning: answer) }
            }
        } onCancel: {
            onCancel(ticket)
        }
    }
}
