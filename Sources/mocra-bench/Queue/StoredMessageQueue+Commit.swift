// What a durable queue does on the writer's thread: gathers a commit, and tells who waited for it.
// Must not know what a batch is written to.

import MocraFastPath
import MocraStore
import Synchronization

/// One commit on its way. Unchecked: touched by the writer's thread only.
final class QueueCommit: @unchecked Sendable {
    fileprivate var isGathered = false
    fileprivate var works: [StoredMessageQueue.Work] = []
    /// Of the messages published, in order.
    fileprivate var sequences: [UInt64] = []
}

/// Where the queue ends, and memory that is used again. Unchecked: touched by the writer's thread only, once
/// the queue is open.
final class QueueTail: @unchecked Sendable {
    fileprivate var next: UInt64
    fileprivate var value: [UInt8] = []

    init(_ next: UInt64) {
        self.next = next
    }
}

extension StoredMessageQueue {
    /// Adds all that waits to the batch.
    func gather(_ commit: QueueCommit, _ batch: inout StoreBatch) {
        take(commit)
        let changes = waits.update { core, _, _ in core.journal?.take() }
        if let changes { write(changes, to: &batch) }
        for work in commit.works {
            guard case .publish(let messages, _, _) = work else { continue }
            write(messages, commit, to: &batch)
        }
    }

    /// The commit is on the disk, or failed.
    func settle(_ commit: QueueCommit, _ error: StoreError?) {
        if let error {
            // Where the writer had failed before, nobody came for what waits.
            if !commit.isGathered { take(commit) }
            return fail(commit, .store(error))
        }
        // After a failed commit nothing here can be promised any more, whatever became of a later one.
        if case .store(let earlier) = waits.ended { return fail(commit, .store(earlier)) }
        insert(commit)
        for work in commit.works {
            switch work {
            case .publish(_, _, let continuation): continuation.resume(nil)
            case .flush(let continuation): continuation.resume(nil)
            }
        }
    }

    private func take(_ commit: QueueCommit) {
        commit.isGathered = true
        commit.works = pending.withLock { pending in
            defer { pending = Pending() }
            return pending.works
        }
    }

    private func fail(_ commit: QueueCommit, _ error: QueueError) {
        waits.update { core, _, wakes in
            for work in commit.works {
                guard case .publish(let messages, let bytes, _) = work else { continue }
                core.machine.release(messages: messages.count, bytes: bytes)
            }
            core.end(error, &wakes)
        }
        for work in commit.works {
            switch work {
            case .publish(_, _, let continuation): continuation.resume(error)
            case .flush(let continuation): continuation.resume(error)
            }
        }
    }

    /// What was published can be handed out from now on.
    private func insert(_ commit: QueueCommit) {
        guard !commit.sequences.isEmpty else { return }
        waits.update { core, now, wakes in
            core.machine.advance(to: now)
            var index = 0
            for work in commit.works {
                guard case .publish(let messages, let bytes, _) = work else { continue }
                core.machine.release(messages: messages.count, bytes: bytes)
                for message in messages {
                    core.machine.insert(core.machine.entry(message, commit.sequences[index]))
                    index += 1
                }
            }
            core.serve(at: now, &wakes)
        }
    }

    // MARK: Rows

    private func write(_ messages: [QueueMessage], _ commit: QueueCommit, to batch: inout StoreBatch) {
        for message in messages {
            QueueRows.write(message, to: &tail.value)
            batch.put(.queue, rows.key(.message, tail.next), tail.value)
            commit.sequences.append(tail.next)
            tail.next += 1
        }
    }

    private func write(_ changes: QueueJournalMachine.Changes, to batch: inout StoreBatch) {
        for delivery in changes.deliveries {
            batch.put(.queue, rows.key(.delivery, delivery.sequence), QueueRows.delivery(delivery))
        }
        for sequence in changes.deliveriesDone { batch.delete(.queue, rows.key(.delivery, sequence)) }
        guard let cursor = changes.cursor else { return }
        batch.put(.queue, rows.cursorKey, QueueRows.cursor(cursor))
        for sequence in cursor.gaps { batch.delete(.queue, rows.key(.message, sequence)) }
        if let range = cursor.trimmed {
            batch.deleteRange(
                .queue, from: rows.key(.message, range.lowerBound),
                below: rows.key(.message, range.upperBound))
        }
    }
}

extension LeaseMachine {
    /// The entry of a message, its body in memory as far as there is room.
    func entry(_ message: QueueMessage, _ sequence: UInt64) -> Entry {
        let isHeld = memoryBytes + message.body.count <= limits.memoryBytesMax
        return Entry(
            id: message.id, body: isHeld ? message.body : nil, bodyBytes: message.body.count,
            sequence: sequence)
    }
}
