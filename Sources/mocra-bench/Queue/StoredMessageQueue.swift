// The queue on the disk, over whatever store.
// Must not know RocksDB, nor what is in a message.

import MocraFastPath
package import MocraStore
import Synchronization

/// A bounded queue in the store's table `queue`.
///
/// `publish` returns when the messages are on the disk; calls that come while a commit is under way share the
/// next one. Acknowledgements and delivery counts ride along with it, or go by themselves after
/// `acknowledgeDelayMs`. After a crash everything published is there, what was handed out comes again with
/// its count as of the last commit, and what was acknowledged is not undone if its commit was made.
///
/// - Ownership: one object a queue and store; store and writer are the caller's and outlive it.
/// - Isolation: any thread. `lease` reads the disk where a body is not in memory.
package final class StoredMessageQueue: MessageQueue {
    /// Changes that somebody waits for.
    enum Work {
        case publish([QueueMessage], bytes: Int, Awaiter<QueueError?>)
        case flush(Awaiter<QueueError?>)
    }

    struct Pending {
        var works: [Work] = []
        /// Whether the writer comes for them already.
        var isSubmitted = false
    }

    let waits: QueueWaits
    let store: any Store
    let writer: StoreWriter
    let rows: QueueRows
    let pending: Mutex<Pending>
    let tail: QueueTail

    /// Opens the queue, with what a crash or `close` left of it.
    ///
    /// Complexity: O(messages in it). Errors: `store`; a row that is damaged is `corrupt` and names itself.
    package init(
        name: String, _ store: any Store, writer: StoreWriter,
        limits: MessageQueueLimits = MessageQueueLimits(), clock: any QueueClock = SystemQueueClock()
    ) throws(QueueError) {
        self.store = store
        self.writer = writer
        rows = QueueRows(name: name)
        pending = Mutex(Pending())
        var opening = QueueOpening(name: name, limits: limits)
        do throws(StoreError) {
            try opening.read(store)
        } catch {
            throw .store(error)
        }
        tail = QueueTail(opening.next)
        let submits = CallbackSlot<@Sendable () -> Void>()
        waits = QueueWaits(name: name, opening.core, clock: clock) {
            submits.callback?()
        }
        submits.callback = { [weak self] in self?.submit() }
    }

    package var name: String { waits.name }

    package func publish(_ messages: [QueueMessage]) async throws(QueueError) {
        guard !messages.isEmpty else { return }
        let bytes = messages.reduce(0) { $0 + $1.body.count }
        try await waits.room(messages: messages.count, bytes: bytes)
        let error = await Awaiter.wait { continuation in
            hand(.publish(messages, bytes: bytes, continuation))
        }
        if let error { throw error }
    }

    package func lease(max: Int, forMs: Int, waitMs: Int) async throws(QueueError) -> [LeasedMessage] {
        let handed = try await waits.lease(max: max, forMs: forMs, waitMs: waitMs)
        var messages: [LeasedMessage] = []
        messages.reserveCapacity(handed.count)
        for one in handed {
            messages.append(one.message(body: one.entry.body == nil ? try body(one.entry.sequence) : nil))
        }
        return messages
    }

    @discardableResult
    package func acknowledge(_ leases: [QueueLease]) -> Int { waits.acknowledge(leases) }

    package var depth: QueueDepth { waits.depth }

    package func flush() async throws(QueueError) {
        let error = await Awaiter.wait { continuation in
            hand(.flush(continuation))
        }
        if let error { throw error }
    }

    package func close() async throws(QueueError) {
        waits.end(.closed(queue: name))
        try await flush()
    }

    // MARK: To the writer

    private func hand(_ work: consuming Work) {
        let work = work
        let submits = pending.withLock { pending in
            pending.works.append(work)
            return !pending.isSubmitted
        }
        if submits { submit() }
    }

    /// Calls the writer, unless it comes already.
    func submit() {
        let isNew = pending.withLock { pending in
            defer { pending.isSubmitted = true }
            return !pending.isSubmitted
        }
        guard isNew else { return }
        let commit = QueueCommit()
        writer.submit { [self] batch in
            gather(commit, &batch)
        } then: { [self] error in
            settle(commit, error)
        }
    }

    private func body(_ sequence: UInt64) throws(QueueError) -> [UInt8] {
        let key = rows.key(.message, sequence)
        do throws(StoreError) {
            let message = try unsafe store.read(.queue, key.span.bytes) { value -> QueueMessage? in
                guard let value else { return nil }
                return QueueRows.readMessage(value)
            }
            guard let message else {
                throw StoreError.corrupt(
                    path: store.path,
                    reason: "queue \(name), message \(sequence) cannot be read")
            }
            return message.body
        } catch {
            throw .store(error)
        }
    }
}
