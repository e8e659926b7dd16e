import DequeModule

/// Recently read values, for callers that accept stale ones. The oldest are evicted first.
struct L1Cache: Sendable {
    private struct Slot: Sendable {
        var key: [UInt8]
        var number: Int
        var bytes: Int
    }

    /// Bounds memory whatever `l1_max_entries` is.
    static let bytesMax = 64 << 20

    private let ttlMs: Int64
    private let entriesMax: Int
    private var entries: [[UInt8]: (value: [UInt8], expiresAtMs: Int64, number: Int)] = [:]
    /// One slot per insertion. A replaced or removed entry keeps its slot until the slot is evicted.
    private var slots = Deque<Slot>()
    private var slotBytes = 0
    private var insertions = 0

    init(ttlMs: Int, entriesMax: Int) {
        self.ttlMs = Int64(ttlMs)
        self.entriesMax = entriesMax
    }

    func value(of key: String, atMs nowMs: Int64) -> [UInt8]? {
        entries[Array(key.utf8)].flatMap { $0.expiresAtMs > nowMs ? $0.value : nil }
    }

    /// - Parameter readAtMs: When the read began, so that a slow read does not extend the staleness.
    mutating func insert(_ value: [UInt8], for key: String, readAtMs: Int64) {
        insertions += 1
        let slot = Slot(key: Array(key.utf8), number: insertions, bytes: key.utf8.count + value.count)
        entries[slot.key] = (value, readAtMs + ttlMs, slot.number)
        slots.append(slot)
        slotBytes += slot.bytes
        while slots.count > entriesMax || slotBytes > Self.bytesMax, let oldest = slots.popFirst() {
            slotBytes -= oldest.bytes
            if entries[oldest.key]?.number == oldest.number { entries[oldest.key] = nil }
        }
    }

    mutating func remove(_ key: String) { entries[Array(key.utf8)] = nil }
}
