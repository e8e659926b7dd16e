// What a queue on the disk has to write with its next commit, and when that is due.
// Must not know the store, nor how rows look.

import MocraFastPath
import MocraStore

/// Gathers the changes of acknowledgements and deliveries between two commits.
struct QueueJournalMachine: Sendable {
    /// The deliveries of one message.
    struct Delivery: Sendable, Equatable {
        var sequence: UInt64
        var deliveries: UInt32
    }

    /// What one commit writes.
    struct Changes: Sendable, Equatable {
        /// Nil if it has not changed.
        var cursor: AcknowledgementMachine.Changes?
        /// To be written first, in order.
        var deliveries: [Delivery]
        /// To be deleted then.
        var deliveriesDone: [UInt64]
    }

    /// Of the acknowledgements gathered; more are not let wait.
    static let waitingMax = 4_096

    private var cursor: AcknowledgementMachine
    private var deliveries: [Delivery] = []
    private var deliveriesDone: [UInt64] = []
    private var waiting = 0
    /// When what is gathered has to be written, if nothing takes it along before.
    private(set) var dueAt: LoopInstant?

    init(_ cursor: AcknowledgementMachine) { self.cursor = cursor }

    mutating func handedOut(_ entry: LeaseMachine.Entry) {
        waiting += 1
        if entry.hasDeliveryRow {
            deliveries.append(Delivery(sequence: entry.sequence, deliveries: entry.deliveries))
        } else {
            cursor.delivered(entry.sequence)
        }
    }

    mutating func acknowledged(_ entry: LeaseMachine.Entry) {
        waiting += 1
        cursor.acknowledge(entry.sequence)
        if entry.hasDeliveryRow { deliveriesDone.append(entry.sequence) }
    }

    /// Says when to write what is gathered, if that is not set already.
    mutating func schedule(at now: LoopInstant, delayMs: Int) {
        guard waiting > 0, dueAt == nil else { return }
        dueAt = now.advanced(byMs: delayMs)
    }

    /// Whether what is gathered should be written now.
    func isDue(at now: LoopInstant) -> Bool {
        waiting >= Self.waitingMax || dueAt.map { $0 <= now } ?? false
    }

    /// What is to be written now; nil: nothing. Its owner writes it, or never anything again.
    mutating func take() -> Changes? {
        guard waiting > 0 else { return nil }
        (waiting, dueAt) = (0, nil)
        defer {
            deliveries.removeAll(keepingCapacity: true)
            deliveriesDone.removeAll(keepingCapacity: true)
        }
        return Changes(cursor: cursor.take(), deliveries: deliveries, deliveriesDone: deliveriesDone)
    }
}
