// Reads a durable queue as it was left: by `close`, or by a crash.
// Must not write.

import MocraStore

/// The rows of one queue, read once.
struct QueueOpening {
    private let name: String
    private let rows: QueueRows
    private(set) var core: QueueCore
    /// The sequence number of the next message.
    private(set) var next: UInt64 = 0

    init(name: String, limits: MessageQueueLimits) {
        self.name = name
        rows = QueueRows(name: name)
        core = QueueCore(limits)
    }

    mutating func read(_ store: any Store) throws(StoreError) {
        var cursor = try readCursor(store)
        let deliveries = try readDeliveries(store)
        let kind = QueueRows.Kind.message
        var (machine, end) = (core.machine, cursor.acknowledgedBelow)
        try store.scan(
            .queue, from: rows.key(kind, end), below: rows.lowest(kind.rawValue + 1), reversed: false
        ) {
            key, value throws(StoreError) in
            guard let sequence = rows.sequence(kind, key: key), let message = QueueRows.readMessage(value)
            else {
                throw corrupt(store, "message")
            }
            // What is missing in front of it is done.
            for done in end..<sequence { cursor.acknowledgedBefore(done) }
            end = sequence + 1
            var entry = machine.entry(message, sequence)
            entry.deliveries = deliveries[sequence] ?? (sequence < cursor.deliveredBelow ? 1 : 0)
            machine.insert(entry)
            return true
        }
        next = max(end, cursor.deliveredBelow)
        for done in end..<next { cursor.acknowledgedBefore(done) }
        (core.machine, core.journal) = (machine, QueueJournalMachine(cursor))
    }

    private func corrupt(_ store: any Store, _ what: String) -> StoreError {
        .corrupt(path: store.path, reason: "queue \(name): a \(what) cannot be read")
    }

    private func readCursor(_ store: any Store) throws(StoreError) -> AcknowledgementMachine {
        guard let value = try store.value(.queue, rows.cursorKey) else { return AcknowledgementMachine() }
        guard let cursor = QueueRows.readCursor(value) else { throw corrupt(store, "cursor") }
        return cursor
    }

    private func readDeliveries(_ store: any Store) throws(StoreError) -> [UInt64: UInt32] {
        let kind = QueueRows.Kind.delivery
        let (lower, upper) = (rows.lowest(kind.rawValue), rows.lowest(kind.rawValue + 1))
        var found: [UInt64: UInt32] = [:]
        try store.scan(.queue, from: lower, below: upper, reversed: false) { key, value throws(StoreError) in
            let bytes = unsafe value.withUnsafeBytes { unsafe Array($0) }
            guard let sequence = rows.sequence(kind, key: key),
                let delivery = QueueRows.readDelivery(bytes, sequence)
            else { throw corrupt(store, "delivery record") }
            found[sequence] = delivery.deliveries
            return true
        }
        return found
    }
}
