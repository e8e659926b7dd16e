import Glibc
import MocraFastPath
import Synchronization

/// The file behind an `ItemWriter`. Its calls may block.
package protocol ItemOutput: Sendable {
    var files: OutputFiles { get }
    func write(_ lines: [UInt8], count: Int?) throws(SinkError)
    /// Called whenever the queue is empty.
    func flush() throws(SinkError)
    func commit() throws(SinkError) -> UInt64?
    /// Also called after a failure.
    func close() throws(SinkError)
}

/// Not nested in the generic `ItemWriter`, where each copy would go through run-time metadata.
private enum WriterOrder: Sendable {
    /// Yields one result, or ends without one after a failure.
    typealias Reply = AsyncStream<UInt64?>.Continuation

    case write([UInt8], count: Int)
    /// Makes all earlier items durable, and replies with their position.
    indirect case commit(Reply)
    case close
}

/// A class, so that a write that need not wait allocates nothing for a stream and its iterator.
private final class QueueSpace: Sendable {
    /// Ends when the queue has space.
    private let stream: AsyncStream<UInt64?>

    init(_ stream: AsyncStream<UInt64?>) { self.stream = stream }

    @inline(never)
    func wait() async { for await _ in stream {} }
}

/// What the sinks that write files have in common.
///
/// Shape: loops put batches into a bounded queue, and one of the `WriterThreads` writes them in order. A slow
/// disk or reader fills the queue, and then the loops' workers wait.
package final class ItemWriter<File: ItemOutput>: Sendable {
    private typealias Reply = WriterOrder.Reply
    private typealias Order = WriterOrder

    private struct State {
        var orders: [Order] = []
        /// Whether a writer thread is working on the file, or has been requested.
        var isScheduled = false
        var isClosing = false
        var isClosed = false
        var failure: SinkError?
        /// Writers that wait for space in the queue.
        var writers: [Reply] = []
        var closers: [CheckedContinuation<Void, Never>] = []
        var flushedAt = LoopInstant(nanoseconds: 0)
    }

    /// How long items gather under load, where each would otherwise wake a thread for itself.
    private static var gatherMs: Int { 5 }
    /// A smaller queue would be full before that time is over.
    private static var gatherCapacity: Int { 256 }

    package let file: File
    private let capacity: Int
    private let state = Mutex(State())

    /// - Parameter capacity: Batches in the queue; one batch has the items of one page.
    package init(_ file: File, capacity: Int) {
        precondition(capacity > 0, "a queue needs a capacity")
        (self.file, self.capacity) = (file, capacity)
        // Without commits, the flush after this empty write ends the part. A closed file has none.
        file.files.onDue.callback = { [weak self] in _ = try? self?.add(.write([], count: 0), limit: .max) }
    }

    package func write(_ items: ItemBatch) async throws(SinkError) {
        guard !items.isEmpty else { return }
        while let space = try add(.write(items.lines, count: items.count), limit: capacity) {
            await space.wait()
            if Task.isCancelled { throw error }
        }
    }

    package func commit() async throws(SinkError) -> UInt64? {
        let (replies, reply) = AsyncStream.makeStream(of: UInt64?.self)
        _ = try add(.commit(reply), limit: .max)
        for await position in replies { return position }
        throw error
    }

    package func close() async throws(SinkError) {
        // It fails if the file is closing already.
        _ = try? add(.close, limit: .max)
        await withCheckedContinuation { closer in
            let isClosed = state.withLock { state in
                if !state.isClosed { state.closers.append(closer) }
                return state.isClosed
            }
            if isClosed { closer.resume() }
        }
        if let failure = state.withLock({ $0.failure }) { throw failure }
    }

    /// The error for a call that was ended by a failed write, by `close` or by its own cancellation.
    private var error: SinkError { state.withLock { $0.failure } ?? .closed(path: file.files.path) }

    /// Queues an order. If the queue has `limit` already, returns what to wait for.
    private func add(_ order: Order, limit: Int) throws(SinkError) -> QueueSpace? {
        var space: QueueSpace?
        let schedules = try state.withLock { state throws(SinkError) in
            guard !state.isClosing else { throw state.failure ?? .closed(path: file.files.path) }
            guard state.orders.count < limit else {
                let (stream, writer) = AsyncStream.makeStream(of: UInt64?.self)
                space = QueueSpace(stream)
                state.writers.append(writer)
                return false
            }
            state.orders.append(order)
            if case .close = order { state.isClosing = true }
            return !exchange(&state.isScheduled, with: true)
        }
        if schedules { WriterThreads.shared.run(work) }
        return space
    }

    // MARK: On a writer thread

    /// Performs the queued orders. Returns whether more have come.
    @Sendable private func work() -> Bool {
        let (orders, writers) = state.withLock {
            (exchange(&$0.orders, with: []), exchange(&$0.writers, with: []))
        }
        for writer in writers { writer.finish() }
        do throws(SinkError) {
            for order in orders {
                switch order {
                case .write(let lines, let count): try file.write(lines, count: count)
                case .commit(let reply):
                    reply.yield(try file.commit())
                    reply.finish()
                case .close:
                    try file.close()
                    end(nil, dropping: [])
                    return false
                }
            }
            try flushIfIdle(mayGather: orders.allSatisfy { if case .write = $0 { true } else { false } })
        } catch {
            file.files.setComplete(false)
            // The first failure is the one to report. Closing only frees the descriptor.
            try? file.close()
            end(error, dropping: orders)
            return false
        }
        return state.withLock { state in
            state.isScheduled = !state.orders.isEmpty
            return state.isScheduled
        }
    }

    /// Flushes if the queue is empty, so that readers see items promptly. Under load it then sleeps briefly
    /// to let more items gather.
    private func flushIfIdle(mayGather: Bool) throws(SinkError) {
        guard state.withLock({ $0.orders.isEmpty }) else { return }
        try file.flush()
        guard mayGather, capacity >= Self.gatherCapacity else { return }
        let now = LoopInstant.now()
        let last = state.withLock { exchange(&$0.flushedAt, with: now) }
        if last.milliseconds(to: now) < 2 * Self.gatherMs { usleep(UInt32(Self.gatherMs) * 1_000) }
    }

    private func end(_ failure: SinkError?, dropping taken: [Order]) {
        let last = state.withLock {
            exchange(&$0, with: State(isClosing: true, isClosed: true, failure: failure))
        }
        for case .commit(let reply) in taken + last.orders { reply.finish() }
        for writer in last.writers { writer.finish() }
        for closer in last.closers { closer.resume() }
    }
}

extension ItemFile: ItemOutput {}
