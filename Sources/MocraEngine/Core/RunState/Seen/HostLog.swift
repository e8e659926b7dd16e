import MocraFastPath

/// The fates of one host's URLs in the order in which they were recorded, with a hash index. A later entry
/// replaces an earlier one for the same URL.
///
/// ```
/// groups, each: length of the row (1 byte) | members (1 byte) | a `SeenRow` | fingerprints (16 bytes each)
/// ```
/// The members of a group share its `SeenRow`. If they are queued, their sequences ascend by one, as in a
/// `FrontierSegment`. A page's new links therefore take little more than their fingerprints.
struct HostLog {
    /// Where a URL is in the log.
    struct Entry: Equatable {
        /// The group's offset (21 bits) | the member's index (5 bits) | a part of the hash, never 0 (6 bits).
        fileprivate let slot: UInt32

        fileprivate var group: Int { Int(slot >> 11) }
        fileprivate var member: Int { Int(slot >> 6 & 31) }
    }

    /// The largest log that the index can address.
    static let bytesMax: Int = 1 << 21
    private static let membersMax: Int = 32
    /// Set in the member count of a group that only caches a stored row, and is never written.
    private static let copyFlag: UInt8 = 0x80

    private var bytes: [UInt8] = []
    /// Open addressing with linear probing. Zero is a free slot.
    private var slots: [UInt32] = []
    private var used: Int = 0
    /// The group that can take more members, and the row that its next member must have.
    private var open: (group: Int, next: SeenRow)?

    var byteCount: Int { bytes.count }
    var memoryBytes: Int { bytes.capacity + slots.count * 4 }

    // MARK: Reading

    /// Complexity: O(1). It is inlined, because a call copies the whole log's struct out of its host.
    @inline(__always)
    func find(_ identity: URLFingerprint) -> Entry? {
        guard used > 0 else { return nil }
        let slot = slots[probe(identity).index]
        return slot == 0 ? nil : Entry(slot: slot)
    }

    /// Fills the empty `selected` with the indices of the links that are unknown, or in a `wanted` state.
    ///
    /// A host's log has usually left the processor's cache since its last page. The first two passes load
    /// what the lookups will need, without branches, so that the cache misses overlap.
    ///
    /// - Returns: A sum of those loads, which keeps the optimizer from removing them.
    @inline(never)
    func select(
        _ links: Span<PlainLinks.Link>, wanted: SeenRow.States, into selected: inout [UInt32]
    ) -> UInt8 {
        guard used > 0 else {
            selected.append(contentsOf: 0..<UInt32(links.count))
            return 0
        }
        let (table, log) = (slots.span, bytes.span)
        var sum: UInt8 = 0
        for index in links.indices {
            selected.append(table[links[index].identity._rawHashValue(seed: 0) & (table.count - 1)])
        }
        for slot in selected {
            let entry = Entry(slot: slot)
            sum &+= log[entry.group] &+ log[min(entry.group + 24 + 16 * entry.member, log.count - 1)]
        }
        selected.removeAll(keepingCapacity: true)
        for index in links.indices {
            if let entry = find(links[index].identity), wanted.isDisjoint(with: state(of: entry)) { continue }
            selected.append(UInt32(index))
        }
        return sum
    }

    /// The kind of an entry's fate. Unlike `row`, it decodes nothing.
    func state(of entry: Entry) -> SeenRow.States { SeenRow.States(firstByte: bytes[entry.group + 2]) }

    func row(of entry: Entry) -> SeenRow {
        do throws(RowError) {
            return try row(ofGroup: entry.group).advanced(by: entry.member)
        } catch {
            preconditionFailure("a group was not checked when it was loaded: \(error)")
        }
    }

    /// Visits the current entry of each URL that was recorded at or after `offset`, except copies.
    func forEachURL<Failure>(from offset: Int = 0, _ visit: (URLFingerprint, SeenRow) throws(Failure) -> Void)
        throws(Failure)
    {
        var group = offset
        while group < bytes.count {
            for member in 0..<(isCopy(group) ? 0 : memberCount(group)) {
                let identity = fingerprint(group, member)
                guard let entry = find(identity), (entry.group, entry.member) == (group, member) else {
                    continue
                }
                try visit(identity, row(of: entry))
            }
            group = end(of: group)
        }
    }

    /// Visits every entry of the groups in a range of bytes, except copies.
    func forEachFingerprint(in range: Range<Int>, _ visit: (URLFingerprint) -> Void) {
        var group = range.lowerBound
        while group < range.upperBound {
            for member in 0..<(isCopy(group) ? 0 : memberCount(group)) { visit(fingerprint(group, member)) }
            group = end(of: group)
        }
    }

    /// Searches stored groups without indexing them.
    static func lastRow(of identity: URLFingerprint, in groups: [UInt8]) throws(RowError) -> SeenRow? {
        var log = HostLog()
        log.bytes = groups
        var found: SeenRow?
        var group = 0
        while group < groups.count {
            try log.check(group, from: 0)
            for member in 0..<log.memberCount(group) {
                let other = log.fingerprint(group, member)
                guard other.low == identity.low, other.high == identity.high else { continue }
                found = try log.row(ofGroup: group).advanced(by: member)
            }
            group = log.end(of: group)
        }
        return found
    }

    // MARK: Writing

    /// - Parameter scratch: Memory to reuse between calls.
    mutating func record(_ identity: URLFingerprint, _ row: SeenRow, _ scratch: inout RowWriter) {
        var group = bytes.count
        if let open, memberCount(open.group) < Self.membersMax, open.next == row {
            group = open.group
        } else {
            beginGroup(row, flags: 0, &scratch)
        }
        addMember(identity, to: group)
        open = (group, row.advanced(by: 1))
    }

    /// Remembers a row that is stored elsewhere.
    mutating func cache(_ identity: URLFingerprint, _ row: SeenRow, _ scratch: inout RowWriter) {
        let group = bytes.count
        beginGroup(row, flags: Self.copyFlag, &scratch)
        addMember(identity, to: group)
        open = nil
    }

    /// Appends the groups that begin in a range of bytes to `writer`, except copies, and returns their end.
    /// They take no more members.
    @discardableResult
    mutating func closeGroups(in range: Range<Int>, writingTo writer: inout RowWriter) -> Int {
        open = nil
        var group = range.lowerBound
        while group < min(range.upperBound, bytes.count) {
            let end = end(of: group)
            if !isCopy(group) { unsafe writer.append(bytes.span.bytes.extracting(group..<end)) }
            group = end
        }
        return group
    }

    /// Appends groups that `closeGroups` wrote.
    ///
    /// Errors: `RowError` if they are malformed. The log is then unusable.
    mutating func load(_ groups: RawSpan) throws(RowError) {
        let start = bytes.count
        guard start + groups.byteCount <= Self.bytesMax else {
            throw RowError(reason: "a host log that is too long", offset: 0)
        }
        reserve(groups.byteCount)
        unsafe groups.withUnsafeBytes { unsafe bytes.append(contentsOf: $0) }
        var group = start
        while group < bytes.count {
            try check(group, from: start)
            _ = try row(ofGroup: group)
            for member in 0..<memberCount(group) { index(fingerprint(group, member), group, member) }
            group = end(of: group)
        }
    }

    private mutating func beginGroup(_ row: SeenRow, flags: UInt8, _ scratch: inout RowWriter) {
        scratch.removeAll()
        row.write(to: &scratch)
        reserve(scratch.bytes.count + 2)
        bytes.append(UInt8(scratch.bytes.count))
        bytes.append(flags)
        bytes.append(contentsOf: scratch.bytes)
    }

    private mutating func addMember(_ identity: URLFingerprint, to group: Int) {
        precondition(bytes.count + 16 <= Self.bytesMax, "a host log was not spilled in time")
        let member = memberCount(group)
        bytes[group + 1] += 1
        reserve(16)
        unsafe withUnsafeBytes(of: (identity.high.bigEndian, identity.low.bigEndian)) {
            unsafe bytes.append(contentsOf: $0)
        }
        index(identity, group, member)
    }

    /// Grows by a quarter, since thousands of logs are in memory at once.
    private mutating func reserve(_ count: Int) {
        guard bytes.count + count > bytes.capacity else { return }
        var grown: [UInt8] = []
        grown.reserveCapacity(bytes.count + count + bytes.count / 4 + 32)
        grown.append(contentsOf: bytes)
        bytes = grown
    }

    // MARK: Groups

    private func check(_ group: Int, from start: Int) throws(RowError) {
        guard group + 2 < bytes.count, 1...Self.membersMax ~= Int(bytes[group + 1]),
            end(of: group) <= bytes.count
        else { throw RowError(reason: "a malformed group of URLs", offset: group - start) }
    }

    private func isCopy(_ group: Int) -> Bool { bytes[group + 1] & Self.copyFlag != 0 }

    private func memberCount(_ group: Int) -> Int { Int(bytes[group + 1] & ~Self.copyFlag) }

    private func end(of group: Int) -> Int { group + 2 + Int(bytes[group]) + 16 * memberCount(group) }

    private func row(ofGroup group: Int) throws(RowError) -> SeenRow {
        unsafe try SeenRow(bytes.span.bytes.extracting(group + 2..<group + 2 + Int(bytes[group])))
    }

    private func fingerprint(_ group: Int, _ member: Int) -> URLFingerprint {
        let offset = group + 2 + Int(bytes[group]) + 16 * member
        let words = unsafe bytes.span.bytes.unsafeLoadUnaligned(
            fromByteOffset: offset, as: (UInt64, UInt64).self)
        return URLFingerprint(high: UInt64(bigEndian: words.0), low: UInt64(bigEndian: words.1))
    }

    // MARK: Index

    /// The slot that has the URL, or the free one where it belongs.
    @inline(__always)
    private func probe(_ identity: URLFingerprint) -> (index: Int, tag: UInt32) {
        let hash = UInt(bitPattern: identity._rawHashValue(seed: 0))
        let tag = max(1, UInt32(hash >> 58))
        var index = Int(hash & UInt(slots.count - 1))
        while case let slot = slots[index], slot != 0 {
            let entry = Entry(slot: slot)
            if slot & 63 == tag, fingerprint(entry.group, entry.member) == identity { break }
            index = (index + 1) & (slots.count - 1)
        }
        return (index, tag)
    }

    private mutating func index(_ identity: URLFingerprint, _ group: Int, _ member: Int) {
        if used * 4 >= slots.count * 3 { grow() }
        let (index, tag) = probe(identity)
        if slots[index] == 0 { used += 1 }
        slots[index] = UInt32(group) << 11 | UInt32(member) << 6 | tag
    }

    private mutating func grow() {
        let old = slots
        // Small tables grow faster, because most hosts that get a second URL get many.
        slots = [UInt32](
            repeating: 0, count: old.isEmpty ? 4 : old.count < 256 ? old.count * 8 : old.count * 2)
        for slot in old where slot != 0 {
            let entry = Entry(slot: slot)
            slots[probe(fingerprint(entry.group, entry.member)).index] = slot
        }
    }
}
