/// The distinct values of a column chunk, and the index of each of its values among them.
struct ValueDictionary: ~Copyable {
    private static let entriesMax: Int = 1 << 16
    /// Crafted values could otherwise make the hash table quadratic.
    private static let probesMax: Int = 128

    /// In the plain encoding.
    private(set) var entries = ByteBuffer()
    private(set) var indexes: [UInt16] = []
    /// 0 if too few values repeat for a dictionary to pay.
    private(set) var count: Int = 0

    init(of column: borrowing Column, valueCount: Int, bytesMax: Int) {
        let most = min(valueCount / 2, Self.entriesMax)
        guard column.type != .bool, most > 0 else { return }
        var slotCount = 16
        while slotCount < 4 * most { slotCount *= 2 }
        // Each slot has an entry's index plus one, or 0.
        var slotStorage = [UInt32](repeating: 0, count: slotCount)
        var offsetStorage = [UInt32](repeating: 0, count: most + 1)
        var indexStorage = [UInt16](repeating: 0, count: valueCount)
        var slots = slotStorage.mutableSpan
        var offsets = offsetStorage.mutableSpan
        var indexes = indexStorage.mutableSpan
        var found = 0
        let type = column.type
        let values = column.values.span
        var start = 0
        for index in 0..<valueCount {
            let value = values.extracting(start..<type.content(in: values, at: start).upperBound)
            start += value.count
            var slot = value.hash & (slotCount - 1)
            var probes = 0
            while case let entry = Int(slots[slot]), entry > 0,
                !entries.span.extracting(Int(offsets[entry - 1])..<Int(offsets[entry])).equals(value)
            {
                guard probes < Self.probesMax else { return }
                probes += 1
                slot = (slot + 1) & (slotCount - 1)
            }
            if slots[slot] == 0 {
                guard found < most, entries.count + value.count <= bytesMax else { return }
                entries.append(value)
                found += 1
                slots[slot] = UInt32(found)
                offsets[found] = UInt32(entries.count)
            }
            indexes[index] = UInt16(slots[slot] - 1)
        }
        self.indexes = indexStorage
        count = found
    }

    /// Indexes of more than 4 bits take whole bytes, which zstd compresses better than packed ones.
    var indexWidth: Int { [1, 2, 4, 8].first { count <= 1 << $0 } ?? 16 }
}
