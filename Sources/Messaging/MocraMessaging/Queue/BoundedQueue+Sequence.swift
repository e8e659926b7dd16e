extension BoundedQueue: AsyncSequence where Element: Copyable {
    /// Receives elements until the queue is closed and drained, or the task is cancelled.
    ///
    /// Any number of tasks may iterate at once, and each element goes to one of them. Ending a loop leaves
    /// the queue open, with its remaining elements.
    public struct AsyncIterator: AsyncIteratorProtocol {
        @usableFromInline let queue: BoundedQueue

        @inlinable
        init(_ queue: BoundedQueue) {
            self.queue = queue
        }

        /// Returns the next element, waiting while the queue is empty and open.
        @inlinable
        public mutating func next(isolation actor: isolated (any Actor)? = #isolation) async -> Element? {
            let element = await queue.receive()
            keepCallerIsolation()
            return element
        }
    }

    /// Returns an iterator that takes elements from the queue.
    @inlinable
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }
}
