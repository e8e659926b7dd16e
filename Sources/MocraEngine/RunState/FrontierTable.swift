import MocraFastPath

/// Reads and writes table `frontier`, one queued URL at a time, whichever way its rows group them.
///
/// Reads of a single URL include the batch that is not written yet; scans do not.
package struct FrontierTable {
    /// A segment that more URLs may join, and what they must have in common with its first.
    private final class Open {
        let key: FrontierKey
        let first: FrontierStore.Candidate
        let parentLog: UInt64
        var segment: FrontierSegment

        init(_ row: FrontierRow, like first: FrontierStore.Candidate, at key: FrontierKey) {
            (self.key, self.first, parentLog) = (key, first, row.parentLog)
            segment = FrontierSegment(row)
        }

        func accepts(_ candidate: borrowing FrontierStore.Candidate, parentLog: UInt64) -> Bool {
            segment.count < FrontierSegment.membersMax && parentLog == self.parentLog
                && candidate.isSibling(of: first)
        }
    }

    /// Written rows stay in `recent` until about this much was written, which saves a site crawl most
    /// reads. Units: bytes.
    private static let recentBytesMax = 1 << 20

    private let store: any Store
    private let layout: KeyLayout
    /// By host key.
    private var open: [UInt64: Open] = [:]
    /// The last values of rows, among them all of the current batch. Empty: deleted.
    private var recent: [FrontierKey: [UInt8]] = [:]
    private var recentBytes = 0
    private var generation: UInt64 = 0

    package init(_ store: any Store, _ layout: KeyLayout) {
        self.store = store
        self.layout = layout
    }

    // MARK: Writing

    /// Queues a new URL in the segment that `add` began for its host, and returns its key. Nil if the URL
    /// does not fit in there.
    mutating func join(
        _ candidate: borrowing FrontierStore.Candidate, parentLog: UInt64, host: UInt64
    ) -> FrontierKey? {
        guard let identity = candidate.identity, let open = open[host],
            open.accepts(candidate, parentLog: parentLog)
        else { return nil }
        var key = open.key
        key.sequence += UInt64(open.segment.count)
        open.segment.append(candidate.subject.url, identity)
        return key
    }

    /// Queues a new URL in a new row, and returns its key. Only `join` and `add` may follow before `flush`.
    ///
    /// - Parameters:
    ///   - candidate: What `row` was made of, if others may join it.
    ///   - depth: The depth in the key; nil where depth does not decide the order.
    ///   - number: One that no other row of the run has, and larger than the host's earlier ones.
    mutating func add(
        _ row: FrontierRow, like candidate: FrontierStore.Candidate?, host: UInt64, depth: Int?,
        number: UInt64, _ batch: inout StoreBatch
    ) -> FrontierKey {
        // Later URLs of the host must sort after this one.
        if let closed = open.removeValue(forKey: host) { write(closed.key, closed.segment.value, &batch) }
        let sequence = layout == .sharded ? number * UInt64(FrontierSegment.membersMax) : number
        let key = FrontierKey(host: host, priority: row.priority, depth: depth, sequence: sequence)
        if layout == .sharded, let candidate, candidate.identity != nil, candidate.payload.isBare {
            open[host] = Open(row, like: candidate, at: key)
        } else {
            write(key, Self.bytes(of: row), &batch)
        }
        return key
    }

    /// Adds the segments that `add` began to the batch.
    mutating func flush(_ batch: inout StoreBatch) {
        guard !open.isEmpty else { return }
        for closed in open.values { write(closed.key, closed.segment.value, &batch) }
        open.removeAll(keepingCapacity: open.capacity < 64)
    }

    /// Sets the row of a URL under a key that `add` gave out, or removes it if `row` is nil.
    mutating func set(_ key: FrontierKey, _ row: FrontierRow?, _ batch: inout StoreBatch) throws(StoreError) {
        let bytes = row.map(Self.bytes)
        guard layout == .sharded else { return write(key, bytes ?? [], &batch) }
        let (rowKey, index) = locate(key)
        let old = try value(rowKey)
        do throws(RowError) {
            write(
                rowKey, unsafe try FrontierSegment.replacing(index, with: bytes, in: old.span.bytes), &batch)
        } catch {
            throw corrupt(error)
        }
    }

    // MARK: Reading

    /// A queued URL as it was last written; nil where there is none.
    func row(_ key: FrontierKey) throws(StoreError) -> FrontierRow? {
        let (rowKey, wanted) = locate(key)
        let value = try value(rowKey)
        guard !value.isEmpty else { return nil }
        var row: FrontierRow?
        do {
            _ = unsafe try FrontierSegment.forEach(in: value.span.bytes, from: wanted) { index, bytes in
                if index == wanted { row = try FrontierRow(bytes) }
                return false
            }
        } catch {
            throw corrupt(error)
        }
        return row
    }

    /// Visits the key and the `FrontierRow` bytes of each queued URL from `start` on, until `visit` returns
    /// false.
    package func scan(
        from start: FrontierKey, _ visit: (FrontierKey, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        let (firstKey, firstIndex) = locate(start)
        try store.scan(.frontier, from: firstKey.bytes, below: nil, reversed: false) {
            keyBytes, value throws(StoreError) in
            do {
                let rowKey = try FrontierKey(keyBytes)
                return try FrontierSegment.forEach(in: value, from: rowKey == firstKey ? firstIndex : 0) {
                    var key = rowKey
                    key.sequence &+= UInt64($0)
                    return try visit(key, $1)
                }
            } catch {
                throw error as? StoreError ?? corrupt(error)
            }
        }
    }

    // MARK: Helpers

    /// The key of the row that has a URL, and the URL's index in it.
    private func locate(_ key: FrontierKey) -> (rowKey: FrontierKey, index: Int) {
        guard layout == .sharded else { return (key, 0) }
        let index = key.sequence % UInt64(FrontierSegment.membersMax)
        var rowKey = key
        rowKey.sequence -= index
        return (rowKey, Int(index))
    }

    private func value(_ rowKey: FrontierKey) throws(StoreError) -> [UInt8] {
        precondition(open.isEmpty, "the frontier table is read before a flush")
        if let value = recent[rowKey] { return value }
        return try store.value(.frontier, rowKey.bytes) ?? []
    }

    private mutating func write(_ rowKey: FrontierKey, _ value: [UInt8], _ batch: inout StoreBatch) {
        if batch.generation != generation {
            if recentBytes > Self.recentBytesMax { (recent, recentBytes) = ([:], 0) }
            generation = batch.generation
        }
        recent[rowKey] = value
        recentBytes += value.count + 64
        if value.isEmpty {
            batch.delete(.frontier, rowKey.bytes)
        } else {
            batch.put(.frontier, rowKey.bytes, value)
        }
    }

    private static func bytes(of row: FrontierRow) -> [UInt8] {
        var writer = RowWriter(capacity: 192)
        row.write(to: &writer)
        return writer.bytes
    }

    private func corrupt(_ error: any Error) -> StoreError {
        .corrupt(path: store.path, reason: "table frontier: \(error)")
    }
}

extension FrontierCandidate where Payload == PendingRequest {
    /// Whether this is an ordinary link that differs from the ordinary link `other` only in its URL.
    borrowing func isSibling(of other: borrowing Self) -> Bool {
        let (new, old) = (subject, other.subject)
        return depth == other.depth && priority == other.priority && new.payload.isBare
            && new.payload.moduleIndex == old.payload.moduleIndex
            && new.payload.nodeIndex == old.payload.nodeIndex && new.payload.laps == old.payload.laps
            && new.payload.parent?.href == old.payload.parent?.href
    }
}
