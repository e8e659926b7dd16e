// The one face of all queues, and their limits.
// Must not know any of them.

import MocraStore

/// The queue that `mocra-bench queue --backend rocksdb` and `memory-queue` measure. It delivers each message
/// until it is acknowledged: at least once, and in order except for redeliveries.
///
/// - Isolation: any thread.
package protocol MessageQueue: Sendable {
    /// What metrics and messages call it.
    var name: String { get }

    /// Takes the messages, all or none, and returns when they are as safe as this queue makes them: in
    /// memory, or on the disk.
    ///
    /// Errors: `full`, `tooLarge`, `closed`, `cancelled`: nothing was taken. `store`: see there.
    func publish(_ messages: [QueueMessage]) async throws(QueueError)

    /// Hands out up to `max` messages for `forMs`; what is not acknowledged by then is handed out again.
    ///
    /// With nothing to hand out it waits up to `waitMs`, then gives none; so it does when its task is
    /// cancelled.
    func lease(max: Int, forMs: Int, waitMs: Int) async throws(QueueError) -> [LeasedMessage]

    /// These are done, and gives how many of them were not known to be: a message that ran out and was handed
    /// to somebody else is done all the same, whoever says so first.
    ///
    /// Returns at once. A crash soon after may undo it, unless `flush` returned: the message comes again.
    @discardableResult
    func acknowledge(_ leases: [QueueLease]) -> Int

    /// What is in it. Complexity: O(1).
    var depth: QueueDepth { get }

    /// Returns when no crash can undo an acknowledgement that was made before.
    func flush() async throws(QueueError)

    /// Takes nothing more and hands out nothing more; who waits is told. What is left stays where the queue
    /// keeps it. Returns when all is written.
    func close() async throws(QueueError)
}

extension MessageQueue {
    /// Publishes one message.
    package func publish(_ message: QueueMessage) async throws(QueueError) {
        try await publish([message])
    }

    /// As with a list of one.
    @discardableResult
    package func acknowledge(_ lease: QueueLease) -> Bool {
        acknowledge([lease]) == 1
    }
}

/// The bounds of a queue.
package struct MessageQueueLimits: Sendable, Equatable {
    /// What becomes of a message for which there is no room.
    package enum Overflow: String, Sendable, CaseIterable {
        /// Its publisher waits.
        case queue
        case reject
    }

    /// Messages in the queue, handed out ones included. Each takes about 120 bytes of memory
    /// beside its body.
    package var messagesMax = 1_024
    /// The total size of all bodies.
    package var bytesMax = 64 << 20
    package var overflow = Overflow.queue
    /// Of a queue on the disk: bodies beyond so many bytes are not kept in memory but read when they are
    /// handed out.
    package var memoryBytesMax = 16 << 20
    /// Of a queue on the disk: how long an acknowledgement may wait for a commit to ride along with.
    package var acknowledgeDelayMs = 5

    package init() {}
}
