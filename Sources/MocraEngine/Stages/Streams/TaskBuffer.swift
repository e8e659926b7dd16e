import Synchronization

/// Turns a sequence of tasks into batches. A batch has the tasks that came while the one before was stored,
/// so a single task does not wait for others.
///
/// Isolation: one task fills it, and one takes from it.
final class TaskBuffer: Sendable {
    private static let countMax: Int = 1_000

    private let tasks: Mutex<[StreamTask]> = Mutex([])
    /// `filled` wakes the reader, and `emptied` the writer. A signal without a waiter is kept for the next
    /// one.
    private let filled: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation) =
        AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    private let emptied: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation) =
        AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))

    /// Reads the sequence to its end or its error, and waits while the buffer is full.
    func fill<Tasks: AsyncSequence & Sendable>(from sequence: Tasks) async throws
    where Tasks.Element == StreamTask {
        defer { filled.continuation.finish() }
        var signals = emptied.stream.makeAsyncIterator()
        for try await task in sequence {
            tasks.withLock { $0.append(task) }
            filled.continuation.yield()
            while tasks.withLock({ $0.count >= Self.countMax }) {
                guard await signals.next() != nil else { return }
            }
            try Task.checkCancellation()
        }
    }

    /// Nil after the last batch, or if the calling task is cancelled.
    func next() async -> [StreamTask]? {
        for await _ in filled.stream {
            let batch = tasks.withLock { exchange(&$0, with: []) }
            emptied.continuation.yield()
            if !batch.isEmpty { return batch }
        }
        return nil
    }
}
