import MocraFastPath

/// Reads and writes table `frontier`, one queued URL at a time, whichever way its rows group them.
///
/// Reads of a single URL include the batch that is not written yet; scans do not.
package struct FrontierTable {
    /// A segment that more URLs may join, and what they must have in common with its first.
    private final class Open {
        var key: FrontierKey
        let first: FrontierStore.Candidate
        let parentLog: UInt64
        var segment: FrontierSegment
        /// Links that are known to be siblings of `first`.
        var siblings: PlainLinks?

        init(
            _ row: FrontierRow, like first: FrontierStore.Candidate, at key: FrontierKey,
            omitsFingerprints: Bool, _ scratch: inout RowWriter
        ) {
            self.key = key
            self.first = first
            parentLog = row.parentLog
            segment = FrontierSegment(row, omitsFingerprints: omitsFingerprints, &scratch)
        }
    }

    /// Written rows stay in `recent` until about this much was written, which saves a site crawl most
    /// reads. Units: bytes.
    private static let recentBytesMax = 1 << 20
    private static let settlingBytesMax: Int = 8 << 20

    private let store: any Store
    private let layout: KeyLayout
    private let omitsFingerprints: Bool
    /// The segment that `append` is filling.
    private var appendedKey: FrontierKey?
    private var appended: RowWriter = RowWriter()
    /// By host key.
    private var open: [UInt64: Open] = [:]
    /// One of `open`, which saves a page's links their lookups.
    private var lastJoined: Open?
    /// The last values of rows in `recentValues`, among them all of the current batch. Empty: deleted.
    private var recent: [FrontierKey: Range<Int>] = [:]
    private var recentValues: RowWriter = RowWriter()
    /// Caches the segments whose URLs are being settled: a host's consecutive pages change the same one.
    private var settling: [FrontierKey: [UInt8]] = [:]
    private var settlingBytes: Int = 0
    /// The values that wait for `flushRemovals`. Empty: deleted.
    private var changed: [FrontierKey: [UInt8]] = [:]
    private var scratch: RowWriter = RowWriter()
    private var generation: UInt64 = 0

    /// - Parameter omitsFingerprints: Needs store format 5.
    package init(_ store: any Store, _ layout: KeyLayout, omitsFingerprints: Bool = false) {
        self.omitsFingerprints = omitsFingerprints
        self.store = store
        self.layout = layout
    }

    // MARK: Writing

    /// Queues a new URL after those that `add` began with for its host, and returns its key. Nil if it
    /// differs from them in more than its URL.
    ///
    /// - Parameter number: As for `add`. Called if the segment is full.
    mutating func join(
        _ candidate: borrowing FrontierStore.Candidate, parentLog: UInt64, host: UInt64,
        _ number: () -> UInt64,
        _ batch: inout StoreBatch
    ) -> FrontierKey? {
        guard let identity = candidate.identity, let open = open[host], open.parentLog == parentLog,
            candidate.isSibling(of: open.first)
        else { return nil }
        let url = candidate.subject.url.href.utf8
        return append(url.span, identity, to: open, number, &batch)
    }

    /// As the other `join`, for a plain link that has not been parsed into a candidate.
    mutating func join(
        _ links: PlainLinks, _ index: Int, parentLog: UInt64, host: UInt64, _ number: () -> UInt64,
        _ batch: inout StoreBatch
    ) -> FrontierKey? {
        if lastJoined?.key.host != host { lastJoined = open[host] }
        guard let open = lastJoined, open.parentLog == parentLog else { return nil }
        if open.siblings !== links {
            guard links.completion == nil, links.template.isSibling(of: open.first) else { return nil }
            open.siblings = links
        }
        let (link, urls) = (links.links[index], links.urls)
        return append(
            urls.span.extracting(Int(link.start)..<Int(link.end)), link.identity, to: open, number, &batch)
    }

    private mutating func append(
        _ url: Span<UInt8>, _ identity: URLFingerprint, to open: Open, _ number: () -> UInt64,
        _ batch: inout StoreBatch
    ) -> FrontierKey {
        if open.segment.count == FrontierSegment.membersMax {
            write(open, &batch)
            open.segment.removeMembers()
            open.key.sequence = number() * UInt64(FrontierSegment.membersMax)
        }
        var key = open.key
        key.sequence += UInt64(open.segment.count)
        open.segment.append(url, identity)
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
        lastJoined = nil
        // Later URLs of the host must sort after this one.
        if let closed = open.removeValue(forKey: host) { write(closed, &batch) }
        let sequence = layout == .sharded ? number * UInt64(FrontierSegment.membersMax) : number
        let key = FrontierKey(host: host, priority: row.priority, depth: depth, sequence: sequence)
        if layout == .sharded, let candidate, candidate.identity != nil, candidate.payload.isStoredBare {
            open[host] = Open(row, like: candidate, at: key, omitsFingerprints: omitsFingerprints, &scratch)
        } else {
            write(key, Self.bytes(of: row), &batch)
        }
        return key
    }

    /// Queues the bytes of a `FrontierRow` under a new key. The keys of one segment must come together, and
    /// in order.
    mutating func append(_ row: [UInt8], at key: FrontierKey, _ batch: inout StoreBatch) {
        let (rowKey, index) = locate(key)
        if rowKey != appendedKey { flush(&batch) }
        appendedKey = rowKey
        unsafe FrontierSegment.append(row.span.bytes, at: index, to: &appended)
    }

    /// The `number` of the row that a key belongs to.
    static func number(of key: FrontierKey, in layout: KeyLayout) -> UInt64 {
        layout == .sharded ? key.sequence / UInt64(FrontierSegment.membersMax) : key.sequence
    }

    /// Adds the segments that `add` and `append` began to the batch.
    mutating func flush(_ batch: inout StoreBatch) {
        if let key = appendedKey.take() {
            write(key, appended.bytes, &batch)
            appended.removeAll()
        }
        guard !open.isEmpty else { return }
        lastJoined = nil
        for closed in open.values { write(closed, &batch) }
        open.removeAll(keepingCapacity: open.capacity < 64)
    }

    /// Sets the row of a URL under a key that `add` gave out, or removes it if `row` is nil.
    mutating func set(_ key: FrontierKey, _ row: FrontierRow?, _ batch: inout StoreBatch) throws(StoreError) {
        try change(key, to: row.map(Self.bytes))
        flushRemovals(&batch)
    }

    /// Removes a URL. Its segment reaches the batch with `flushRemovals`, once for all URLs that it has lost.
    mutating func remove(_ key: FrontierKey) throws(StoreError) { try change(key, to: nil) }

    mutating func flushRemovals(_ batch: inout StoreBatch) {
        guard !changed.isEmpty else { return }
        // Segments of hosts whose visits have ended are never removed, so the cache is cleared when full.
        if settlingBytes > Self.settlingBytesMax { (settling, settlingBytes) = ([:], 0) }
        for (rowKey, value) in changed {
            write(rowKey, value, &batch)
            guard layout == .sharded else { continue }
            let old =
                value.isEmpty
                ? settling.removeValue(forKey: rowKey) : settling.updateValue(value, forKey: rowKey)
            settlingBytes += value.count - (old?.count ?? 0)
        }
        changed.removeAll(keepingCapacity: changed.capacity < 256)
    }

    private mutating func change(_ key: FrontierKey, to row: [UInt8]?) throws(StoreError) {
        guard layout == .sharded else {
            changed[key] = row ?? []
            return
        }
        let (rowKey, index) = locate(key)
        let old = try value(rowKey)
        do throws(RowError) {
            changed[rowKey] = unsafe try FrontierSegment.replacing(index, with: row, in: old.span.bytes)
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
        if let value = changed[rowKey] ?? settling[rowKey] { return value }
        if let range = recent[rowKey] { return Array(recentValues.bytes[range]) }
        return try store.value(.frontier, rowKey.bytes) ?? []
    }

    private mutating func write(_ closed: Open, _ batch: inout StoreBatch) {
        closed.segment.withValue { write(closed.key, $0, &batch) }
    }

    private mutating func write(_ rowKey: FrontierKey, _ value: [UInt8], _ batch: inout StoreBatch) {
        unsafe write(rowKey, value.span.bytes, &batch)
    }

    private mutating func write(_ rowKey: FrontierKey, _ value: RawSpan, _ batch: inout StoreBatch) {
        if batch.generation != generation {
            if recentValues.bytes.count + recent.count * 64 > Self.recentBytesMax {
                // A batch of seeds can grow the buffers far beyond the limit, and their memory is then freed.
                let keeps = recentValues.bytes.count < 2 * Self.recentBytesMax
                recent.removeAll(keepingCapacity: keeps)
                if keeps { recentValues.removeAll() } else { recentValues = RowWriter() }
            }
            generation = batch.generation
        }
        let start = recentValues.bytes.count
        recentValues.append(value)
        recent[rowKey] = start..<recentValues.bytes.count
        let words: [3 of UInt64] = [
            rowKey.host.bigEndian, (UInt64(rowKey.order) << 32 | UInt64(rowKey.depth)).bigEndian,
            rowKey.sequence.bigEndian,
        ]
        if value.isEmpty {
            unsafe batch.delete(.frontier, words.span.bytes)
        } else {
            unsafe batch.put(.frontier, words.span.bytes, value)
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
        return depth == other.depth && priority == other.priority && new.payload.isStoredBare
            && new.payload.moduleIndex == old.payload.moduleIndex
            && new.payload.nodeIndex == old.payload.nodeIndex && new.payload.laps == old.payload.laps
            && new.payload.parent?.href == old.payload.parent?.href
    }
}
