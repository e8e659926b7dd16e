// The queue that lives and ends with its process.
// Must not know a disk.

import MocraFastPath
import MocraStore

/// A bounded queue in memory. `publish` returns when the message can be handed out; nothing outlives a crash.
package final class MemoryMessageQueue: MessageQueue {
    let waits: QueueWaits

    package init(
        name: String, limits: MessageQueueLimits = MessageQueueLimits(),
        clock: any QueueClock = SystemQueueClock()
    ) {
        waits = QueueWaits(name: name, QueueCore(limits), clock: clock)
    }

    package var name: String { waits.name }

    package func publish(_ messages: [QueueMessage]) async throws(QueueError) {
        guard !messages.isEmpty else { return }
        let bytes = messages.reduce(0) { $0 + $1.body.count }
        try await waits.room(messages: messages.count, bytes: bytes)
        let ended = waits.update { core, now, wakes -> QueueError? in
            core.machine.release(messages: messages.count, bytes: bytes)
            if let ended = core.ended { return ended }
            core.machine.advance(to: now)
            for message in messages {
                core.machine.insert(
                    LeaseMachine.Entry(id: message.id, body: message.body, bodyBytes: message.body.count))
            }
            core.serve(at: now, &wakes)
            return nil
        }
        if let ended { throw ended }
    }

    package func lease(max: Int, forMs: Int, waitMs: Int) async throws(QueueError) -> [LeasedMessage] {
        try await waits.lease(max: max, forMs: forMs, waitMs: waitMs).map { $0.message(body: nil) }
    }

    @discardableResult
    package func acknowledge(_ leases: [QueueLease]) -> Int { waits.acknowledge(leases) }

    package var depth: QueueDepth { waits.depth }

    package func flush() async throws(QueueError) {}

    package func close() async throws(QueueError) { waits.end(.closed(queue: name)) }
}

extension LeaseMachine.Handed {
    /// The message as its consumer gets it, its body from the entry or else `body`.
    func message(body: [UInt8]?) -> LeasedMessage {
        LeasedMessage(lease: lease, message: QueueMessage(id: entry.id, body: entry.body ?? body ?? []))
    }
}
