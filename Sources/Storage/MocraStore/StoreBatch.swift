import Glibc

/// Puts and deletes, applied in order and atomically by `Store.write`.
///
/// Shape: one byte buffer, so a reused batch does not allocate.
package struct StoreBatch: Sendable {
    /// One change.
    package enum Kind: UInt8, Sendable {
        case put
        case delete
        /// Deletes a half-open range of keys.
        case deleteRange
    }

    /// A position in a batch, for `rewind`.
    package struct Mark: Sendable, Equatable {
        fileprivate var bytes: Int
        fileprivate var count: Int
    }

    /// Each change is a header, the key and the value. The header is little-endian:
    ///
    ///     | kind, 1 byte | table, 1 byte | length of the key's prefix, 1 byte | 0, 1 byte |
    ///     | length of key with prefix, 4 bytes | length of value, 4 bytes |
    private var bytes: [UInt8] = []
    /// How many changes there are.
    package private(set) var count = 0
    /// Changes whenever the batch is emptied, which its writer does after writing it.
    package private(set) var generation: UInt64 = 0
    /// The tables that were changed since `beginChanges`, as bits of `StoreTable.mask`.
    private(set) var changedTables: UInt32 = 0
    private var keyPrefix: KeyPrefix?

    private static let headerBytes = 12
    private static let tables = StoreTable.allCases

    package init() {}

    package var isEmpty: Bool { count == 0 }

    /// The batch's size in memory, and roughly in the log. Units: bytes.
    package var byteCount: Int { bytes.count }

    /// Puts `prefix` before the keys of the changes that follow.
    package mutating func beginChanges(under prefix: KeyPrefix?) {
        keyPrefix = prefix
        changedTables = 0
    }

    /// Adds the changes of another batch.
    package mutating func append(contentsOf other: StoreBatch) {
        other.forEach { kind, table, key, value in append(kind, table, key, value) }
    }

    /// Adds the changes of another batch without the key prefix, for rows that outlive their run.
    package mutating func append(unprefixed other: StoreBatch) {
        let prefix = keyPrefix.take()
        append(contentsOf: other)
        keyPrefix = prefix
    }

    /// Sets the value under `key`.
    package mutating func put(_ table: StoreTable, _ key: borrowing RawSpan, _ value: borrowing RawSpan) {
        append(.put, table, key, value)
    }

    /// Sets the value under `key`.
    package mutating func put(_ table: StoreTable, _ key: [UInt8], _ value: [UInt8]) {
        unsafe append(.put, table, key.span.bytes, value.span.bytes)
    }

    /// Removes `key`; no error when it is not there.
    package mutating func delete(_ table: StoreTable, _ key: borrowing RawSpan) {
        append(.delete, table, key, RawSpan())
    }

    /// Removes `key`, if it exists.
    package mutating func delete(_ table: StoreTable, _ key: [UInt8]) {
        unsafe append(.delete, table, key.span.bytes, RawSpan())
    }

    /// Removes the keys in `lower..<upper`.
    package mutating func deleteRange(_ table: StoreTable, from lower: [UInt8], below upper: [UInt8]) {
        unsafe append(.deleteRange, table, lower.span.bytes, upper.span.bytes)
    }

    /// The current end of the batch, for `rewind`.
    package var mark: Mark { Mark(bytes: bytes.count, count: count) }

    /// Drops what came after `mark`.
    package mutating func rewind(to mark: Mark) {
        precondition(mark.bytes <= bytes.count && mark.count <= count, "a mark of another batch")
        bytes.removeLast(bytes.count - mark.bytes)
        count = mark.count
    }

    /// - Parameter keptBytesMax: A larger buffer is freed.
    package mutating func removeAll(keptBytesMax: Int = .max) {
        bytes.removeAll(keepingCapacity: bytes.capacity <= keptBytesMax)
        count = 0
        generation &+= 1
    }

    /// Visits the changes in order. For a range deletion, the key and value are its lower and upper bounds.
    package func forEach<E: Error>(
        _ visit: (Kind, StoreTable, RawSpan, RawSpan) throws(E) -> Void
    ) throws(E) {
        var offset = 0
        while offset < bytes.count { offset = try change(at: offset, visit) }
    }

    /// Like `forEach`, but ordered by table and roughly by key, so that each memtable insert is near the
    /// previous one. Changes to one key keep their order. A change is skipped if the next one replaces it, as
    /// with the counters that every page writes.
    ///
    /// - Parameter places: Scratch memory for sorting, reused between batches.
    func forEachByKey<E: Error>(
        _ places: inout [UInt128], _ visit: (Kind, StoreTable, RawSpan, RawSpan) throws(E) -> Void
    ) throws(E) {
        places.removeAll(keepingCapacity: true)
        var tablesWithRanges: UInt32 = 0
        var offset = 0
        while offset < bytes.count {
            let (start, prefixBytes) = (offset, Int(bytes[offset + 2]))
            offset = change(at: offset) { kind, table, key, _ in
                if kind == .deleteRange { tablesWithRanges |= table.mask }
                // Table, the last two bytes of the prefix, eight bytes of the key, the offset in the batch.
                let run = prefixBytes == 0 ? 0 : Self.prefix(key) >> 16 & 0xffff
                let head = Self.prefix(key.extracting(droppingFirst: prefixBytes))
                places.append(
                    UInt128(table.index) << 120 | UInt128(run) << 104 | UInt128(head) << 40 | UInt128(start))
            }
        }
        // A range deletion affects only earlier changes, so a table that has one keeps the batch's order.
        if tablesWithRanges != 0 {
            for index in places.indices where tablesWithRanges >> UInt32(places[index] >> 120) & 1 == 1 {
                places[index] &= 0xff << 120 | (1 << 40 - 1)
            }
        }
        places.sort()
        for index in places.indices {
            let start = Int(truncatingIfNeeded: places[index] & (1 << 40 - 1))
            if index + 1 < places.count, places[index] >> 40 == places[index + 1] >> 40,
                isReplaced(start, by: Int(truncatingIfNeeded: places[index + 1] & (1 << 40 - 1)))
            {
                continue
            }
            _ = try change(at: start, visit)
        }
    }

    /// Whether a change and a later one of its table are puts or deletes of the same key.
    private func isReplaced(_ first: Int, by second: Int) -> Bool {
        let all = unsafe bytes.span.bytes
        let count = unsafe all.unsafeLoadUnaligned(fromByteOffset: first + 4, as: UInt32.self)
        guard bytes[first] != Kind.deleteRange.rawValue, bytes[second] != Kind.deleteRange.rawValue,
            unsafe count == all.unsafeLoadUnaligned(fromByteOffset: second + 4, as: UInt32.self)
        else { return false }
        return unsafe all.extracting(first + Self.headerBytes..<second + Self.headerBytes + Int(count))
            .withUnsafeBytes { keys in
                guard let start = keys.baseAddress else { return true }
                return unsafe memcmp(start, start + (second - first), Int(count)) == 0
            }
    }

    private static func prefix(_ key: RawSpan) -> UInt64 {
        if key.byteCount >= 8 {
            return unsafe UInt64(bigEndian: key.unsafeLoadUnaligned(as: UInt64.self))
        }
        var prefix: UInt64 = 0
        for index in 0..<key.byteCount {
            prefix |= UInt64(unsafe key.unsafeLoad(fromByteOffset: index, as: UInt8.self)) << (56 - 8 * index)
        }
        return prefix
    }

    /// Visits the change at `start`, and returns the offset of the next one.
    private func change<E: Error>(
        at start: Int, _ visit: (Kind, StoreTable, RawSpan, RawSpan) throws(E) -> Void
    ) throws(E) -> Int {
        let all = unsafe bytes.span.bytes
        let first = unsafe all.unsafeLoadUnaligned(fromByteOffset: start, as: UInt64.self)
        let valueBytes = Int(unsafe all.unsafeLoadUnaligned(fromByteOffset: start + 8, as: UInt32.self))
        let keyStart = start + Self.headerBytes
        let keyEnd = keyStart + Int(first >> 32)
        guard let kind = Kind(rawValue: UInt8(truncatingIfNeeded: first)) else {
            preconditionFailure("a torn batch")
        }
        try visit(
            kind, Self.tables[Int(first >> 8 & 0xff)], all.extracting(keyStart..<keyEnd),
            all.extracting(keyEnd..<keyEnd + valueBytes))
        return keyEnd + valueBytes
    }

    private mutating func append(
        _ kind: Kind, _ table: StoreTable, _ key: borrowing RawSpan, _ value: borrowing RawSpan
    ) {
        let prefixBytes = keyPrefix == nil ? 0 : KeyPrefix.byteCount
        guard let keyBytes = UInt32(exactly: prefixBytes + key.byteCount),
            let valueBytes = UInt32(exactly: value.byteCount + (kind == .deleteRange ? prefixBytes : 0))
        else { preconditionFailure("keys and values must be under 4 GiB") }
        let first = UInt64(kind.rawValue) | UInt64(table.index) << 8 | UInt64(prefixBytes) << 16
        let header: [2 of UInt64] = [first | UInt64(keyBytes) << 32, UInt64(valueBytes)]
        let number: [1 of UInt64] = [keyPrefix?.number.bigEndian ?? 0]
        let prefix = unsafe number.span.bytes.extracting(last: prefixBytes)
        bytes.append(addingCapacity: Self.headerBytes + Int(keyBytes) + Int(valueBytes)) { output in
            unsafe output.append(bytes: header.span.bytes.extracting(first: Self.headerBytes))
            if prefixBytes > 0 { output.append(bytes: prefix) }
            output.append(bytes: key)
            if kind == .deleteRange { output.append(bytes: prefix) }
            output.append(bytes: value)
        }
        changedTables |= table.mask
        count += 1
    }
}
