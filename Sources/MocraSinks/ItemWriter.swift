// Items on their way to a file: a queue that loops fill, and the one thread that writes.
// Must not know what the file looks like: ItemFile does.

import MocraFastPath
import Synchronization

/// The file behind an `ItemWriter`. Its calls may block.
package protocol ItemOutput: Sendable {
    var path: String { get }
    func write(_ lines: [UInt8]) throws(SinkError)
    /// Called whenever the queue is empty.
    func flush() throws(SinkError)
    func commit() throws(SinkError) -> UInt64?
    /// Also called after a failure.
    func close() throws(SinkError)
}

/// What the sinks that write files have in common.
///
/// Shape: loops put batches into a bounded queue; a thread takes them out, in order, and writes. A disk or a
/// reader that is slow fills the queue, and then the loops' workers wait.
package final class ItemWriter<File: ItemOutput>: Sendable {
    package let file: File
    private let queue: BoundedQueue<Order>
    private let writer: Writer
    private let writing: Task<Void, Never>

    /// - Parameter capacity: Batches in the queue; one batch has the items of one page.
    package init(_ file: File, capacity: Int) {
        let queue = BoundedQueue<Order>(capacity: capacity)
        let writer = Writer(file)
        self.file = file
        self.queue = queue
        self.writer = writer
        writing = Task.detached(executorPreference: NamedThreadTasks(writer.thread)) {
            await writer.run(queue, gathers: capacity >= Writer.gatherCapacity)
        }
    }

    package func write(_ items: ItemBatch) async throws(SinkError) {
        guard !items.isEmpty else { return }
        do {
            try await queue.send(.write(items))
        } catch {
            // Closed by a failed write, by `close`, or because the run was cancelled while it waited for
            // room.
            throw writer.failure ?? .closed(path: file.path)
        }
    }

    package func commit() async throws(SinkError) -> UInt64? {
        let (answers, answer) = AsyncStream.makeStream(of: Result<UInt64?, SinkError>.self)
        do {
            try await queue.send(.commit(answer))
        } catch {
            throw writer.failure ?? .closed(path: file.path)
        }
        for await result in answers { return try result.get() }
        // Unanswered, because this task was cancelled, or because a write failed, which the thread notes
        // before it drops the answer.
        if !Task.isCancelled { await writing.value }
        throw writer.failure ?? .closed(path: file.path)
    }

    package func close() async throws(SinkError) {
        queue.close()
        await writing.value
        if let failure = writer.failure { throw failure }
    }
}

extension ItemFile: ItemOutput {}

/// What the thread is to do next.
private enum Order: Sendable {
    case write(ItemBatch)
    /// Make everything before this durable, and say up to where.
    case commit(AsyncStream<Result<UInt64?, SinkError>>.Continuation)

    /// Nothing comes of it: a stream whose writer is merely gone would be waited for without end.
    func drop() {
        if case .commit(let answer) = self { answer.finish() }
    }
}

/// The thread's side.
private actor Writer {
    /// How long items gather after a write. A twentieth of what a person sees as a delay.
    private static let gatherUs: UInt32 = 5_000
    /// A queue with room for fewer batches would be full before that is over.
    static let gatherCapacity = 256

    nonisolated let thread: NamedThread
    private nonisolated let failed = Mutex<SinkError?>(nil)
    private let file: any ItemOutput

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe thread.asUnownedSerialExecutor() }
    nonisolated var failure: SinkError? { failed.withLock { $0 } }

    init(_ file: any ItemOutput) {
        self.file = file
        thread = NamedThread(name: "mocra-sink")
    }

    /// Writes what the queue gives until it is closed and empty, or until a write fails.
    /// `gathers`: the queue has room for what comes meanwhile.
    func run(_ queue: BoundedQueue<Order>, gathers: Bool) async {
        defer { thread.stop() }
        var orders: [Order] = []
        do throws(SinkError) {
            while true {
                preconditionIsolated()
                orders = await queue.receiveBatch(max: 64)
                if orders.isEmpty { break }
                for order in orders {
                    switch order {
                    case .write(let items):
                        try file.write(items.lines)
                    case .commit(let answer):
                        // An answer that never comes would hold its asker up; dropped, it ends the wait.
                        defer { answer.finish() }
                        answer.yield(.success(try file.commit()))
                    }
                }
                // Whoever watches the output sees an item as soon as nothing else is to be written.
                guard queue.count == 0 else { continue }
                try file.flush()
                // Under load the next items come at once, and each would wake this thread for itself.
                if gathers { thread.pause(us: Self.gatherUs) }
            }
            try file.close()
        } catch {
            failed.withLock { $0 = error }
            // Senders that wait, and all later ones, learn of it from the closed queue.
            queue.close()
            while !orders.isEmpty {
                for order in orders { order.drop() }
                orders = await queue.receiveBatch(max: 64)
            }
            do {
                try file.close()
            } catch {
                // The first failure is the one to report; closing only gives the descriptor back.
            }
        }
    }
}
