// Reads a durable queue as it was left: by `close`, or by a crash.
// Must not write.

import MocraFastPath

/// The rows of one queue, read once.
struct QueueOpening {
    private let name: String
    private let rows: QueueRows
    private let clock: any QueueClock
    private(set) var core: QueueCore
    /// The next number of each stream.
    private(set) var next: [UInt64]
    private var streams: [AcknowledgementMachine]
    private var deliveries: [QueuePlace: QueueJournalMachine.Delivery] = [:]

    init(name: String, limits: MessageQueueLimits, clock: any QueueClock) {
        self.name = name
        rows = QueueRows(name: name)
        self.clock = clock
        core = QueueCore(limits)
        streams = Array(repeating: AcknowledgementMachine(), count: QueuePlace.streams)
        next = Array(repeating: 0, count: QueuePlace.streams)
    }

    mutating func read(_ store: any Store) throws(StoreError) {
        try readCursors(store)
        try readDeliveries(store)
        core.machine.advance(to: clock.now())
        for stream in 0..<QueuePlace.streams { try readMessages(store, stream) }
        core.journal = QueueJournalMachine(streams)
    }

    private func corrupt(_ store: any Store, _ what: String) -> StoreError {
        .corrupt(path: store.path, reason: "queue \(name): a \(what) cannot be read")
    }

    private mutating func readCursors(_ store: any Store) throws(StoreError) {
        for stream in 0..<QueuePlace.streams {
            guard let value = try store.value(.queue, rows.key(cursor: stream)) else { continue }
            guard let cursor = QueueRows.readCursor(value) else { throw corrupt(store, "cursor \(stream)") }
            streams[stream] = cursor
        }
    }

    private mutating func readDeliveries(_ store: any Store) throws(StoreError) {
        let kind = QueueRows.Kind.delivery
        let (lower, upper) = (rows.lowest(kind.rawValue), rows.lowest(kind.rawValue + 1))
        var found: [QueuePlace: QueueJournalMachine.Delivery] = [:]
        try store.scan(.queue, from: lower, below: upper, reversed: false) { key, value throws(StoreError) in
            let bytes = unsafe value.withUnsafeBytes { unsafe Array($0) }
            guard let place = rows.place(kind, key: key),
                let delivery = QueueRows.readDelivery(bytes, place)
            else { throw corrupt(store, "delivery record") }
            found[place] = delivery
            return true
        }
        deliveries = found
    }

    private mutating func readMessages(_ store: any Store, _ stream: Int) throws(StoreError) {
        let kind = QueueRows.Kind.message
        var cursor = streams[stream]
        let first = QueuePlace(stream: UInt8(stream), sequence: cursor.acknowledgedBelow)
        let upper =
            stream + 1 < QueuePlace.streams
            ? rows.key(kind, QueuePlace(stream: UInt8(stream + 1), sequence: 0))
            : rows.lowest(kind.rawValue + 1)
        var (opening, end) = (self, first.sequence)
        try store.scan(.queue, from: rows.key(kind, first), below: upper, reversed: false) {
            key, value throws(StoreError) in
            guard let place = rows.place(kind, key: key), let message = QueueRows.readMessage(value) else {
                throw corrupt(store, "message")
            }
            // What is missing in front of it is done.
            while end < place.sequence {
                cursor.acknowledgedBefore(end)
                end += 1
            }
            end += 1
            opening.insert(message, place, isDelivered: place.sequence < cursor.deliveredBelow)
            return true
        }
        core = opening.core
        next[stream] = max(end, cursor.deliveredBelow)
        // Gaps at the end of the stream, up to where it went on.
        while end < next[stream] {
            cursor.acknowledgedBefore(end)
            end += 1
        }
        streams[stream] = cursor
    }

    private mutating func insert(_ message: QueueMessage, _ place: QueuePlace, isDelivered: Bool) {
        var entry = core.machine.entry(message, place)
        let (now, wallMs) = (clock.now(), clock.wallMs())
        var again = message
        if let delivery = deliveries[place] {
            entry.deliveries = delivery.deliveries
            entry.hasDeliveryRow = true
            again.notBeforeMs = delivery.notBeforeMs
        } else if isDelivered, place.stream != QueuePlace.delayed {
            entry.deliveries = 1
        }
        core.machine.insert(entry, notBefore: again.notBefore(now: now, wallMs: wallMs))
    }
}
