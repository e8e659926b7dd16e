import MocraFastPath

/// The key of a row of table `frontier`.
///
/// ```
/// byte  0        8          12      16         24
///       | host   | priority | depth | sequence |
/// ```
/// All numbers are big-endian, so a host's rows are contiguous and in fetch order: highest priority first,
/// then lowest depth (if breadth-first), then discovery order.
///
/// A key never changes. Finding a shorter path later lowers the depth in the row, not in the key.
package struct FrontierKey: Sendable, Hashable, Comparable {
    package static let byteCount = 24

    /// `KeyLayout.hostKey`.
    package var host: UInt64
    /// The priority, inverted so that the highest is 0.
    package var order: UInt32
    package var depth: UInt32
    /// Increases with every URL added to the store.
    package var sequence: UInt64

    package init(host: UInt64, order: UInt32, depth: UInt32, sequence: UInt64) {
        self.host = host
        self.order = order
        self.depth = depth
        self.sequence = sequence
    }

    /// - Parameter depth: Nil for best-first order, which ignores depth.
    package init(host: UInt64, priority: Int, depth: Int?, sequence: UInt64) {
        self.host = host
        order = Self.order(of: priority)
        self.depth = UInt32(clamping: depth ?? 0)
        self.sequence = sequence
    }

    package init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        host = try reader.sortable64()
        order = try reader.sortable32()
        depth = try reader.sortable32()
        sequence = try reader.sortable64()
        try reader.finish()
    }

    package var bytes: [UInt8] {
        var writer = RowWriter(capacity: Self.byteCount)
        writer.sortable(host)
        writer.sortable(order)
        writer.sortable(depth)
        writer.sortable(sequence)
        return writer.bytes
    }

    /// Clamps a priority to 32 bits and inverts it.
    static func order(of priority: Int) -> UInt32 {
        UInt32(bitPattern: Int32.max &- Int32(clamping: priority))
    }

    /// Replaces `Hasher`, since each page looks up its key several times. No input chooses a sequence.
    package func _rawHashValue(seed: Int) -> Int {
        let product = (sequence ^ UInt64(truncatingIfNeeded: seed)).multipliedFullWidth(
            by: 0x9E37_79B9_7F4A_7C15)
        return Int(truncatingIfNeeded: product.high ^ product.low ^ host)
    }

    package static func < (left: FrontierKey, right: FrontierKey) -> Bool {
        if left.host != right.host { return left.host < right.host }
        if left.order != right.order { return left.order < right.order }
        if left.depth != right.depth { return left.depth < right.depth }
        return left.sequence < right.sequence
    }
}
