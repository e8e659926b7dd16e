// Deadlines, and the ways in which a queue ends other than `close()`.

internal import Synchronization

/// The deadline of `BoundedQueue.receive(until:)` passed before an element arrived.
public struct QueueTimeout: Error, Equatable {}

extension BoundedQueue where Element: ~Copyable {
    /// The error that the queue was closed with, if any.
    public var failure: (any Error)? { state.withLock { $0.failure } }

    /// Closes the queue because a producer failed. It has no effect on a closed queue.
    ///
    /// After the remaining elements, `receive(until:)` throws the error. The calls that cannot throw just
    /// end, so check `failure` after them.
    public func close(throwing error: any Error) {
        let woken = state.withLock { state in
            if !state.machine.isClosed { state.failure = error }
            return state.close()
        }
        woken.resumeAll()
    }

    /// Closes the queue from the consumer's side, and returns the elements that nobody received.
    ///
    /// Waiting and later sends fail as `closed`.
    public func abandon() async -> RingBuffer<Element> {
        close()
        // A batch that was accepted before the close may still be moving in.
        while state.withLock({ $0.machine.reserved > 0 }) { await Task.yield() }
        return drain()
    }

    /// Returns the next element, waiting until `deadline`, or without limit if that is nil.
    ///
    /// Nil means only that the queue was closed without an error, and is drained. An element that is ready is
    /// returned even after the deadline.
    ///
    /// Errors: `QueueTimeout`, `CancellationError`, or the error given to `close(throwing:)`. A call that
    /// throws takes nothing from the queue.
    public func receive(until deadline: ContinuousClock.Instant?) async throws -> Element? {
        try Task.checkCancellation()
        if let element = tryReceive() { return element }
        let wait = state.withLock { $0.begin(.receiver) }
        let timer = deadline.map { deadline in
            Task {
                // `Task.sleep` traps on a deadline that is centuries away.
                try await Task.sleep(until: Swift.min(deadline, .now + .seconds(100 * 365 * 86_400)))
                state.withLock { $0.cancel(wait) }.resumeAll()
            }
        }
        await suspend(wait)
        timer?.cancel()
        var element: Element?
        let hasEnded = state.withLock { state in
            element = wait.waiter.element.take()
            state.recycle(wait.waiter)
            return state.machine.isClosed && state.machine.readyCount + state.machine.reserved == 0
        }
        if let element { return element }
        try Task.checkCancellation()
        guard hasEnded else { throw QueueTimeout() }
        if let failure { throw failure }
        return nil
    }
}
