/// The entries in memory, and how far they are written, committed and applied.
struct RaftLog {
    /// The latest snapshot. The log may still hold entries that it covers.
    private(set) var snapshot: SnapshotMetadata
    /// The index just before the first entry in memory.
    private(set) var baseIndex: UInt64
    private var baseTerm: UInt64
    private var entries: [Entry] = []
    /// Running totals of entry sizes: `offsets[i]` precedes `entries[i]`, and one more follows the last.
    private var offsets = [0]
    /// The snapshot's membership, then that of each later membership entry.
    private var memberships: [(index: UInt64, value: Membership)]

    private(set) var commitIndex: UInt64
    /// The position of the driver's state machine. It is below `baseIndex` while a snapshot is installed.
    private(set) var applied: SnapshotMetadata
    private(set) var durableIndex: UInt64 = 0
    /// The last index handed to the driver in a write.
    private var writtenIndex: UInt64 = 0
    private var unwrittenSnapshot: SnapshotMetadata?
    private var pendingWrites: [(id: UInt64, lastIndex: UInt64, snapshot: SnapshotMetadata?)] = []

    init(_ stored: StoredState) throws(RaftError) {
        snapshot = stored.snapshot
        applied = snapshot
        (baseIndex, baseTerm) = (snapshot.index, snapshot.term)
        memberships = [(snapshot.index, snapshot.membership)]
        commitIndex = max(stored.hardState.commit, snapshot.index)
        guard max(baseIndex, stored.hardState.term) < 2 * Message.counterLimit else {
            throw .corruptState("the term or the snapshot index is out of range")
        }
        for entry in stored.entries where entry.index > baseIndex {
            guard entry.index == lastIndex + 1, entry.term >= max(lastTerm, 1) else {
                throw .corruptState(
                    "entry \(entry.index) of term \(entry.term) follows \(lastIndex) of term \(lastTerm)")
            }
            append(entry)
        }
        guard commitIndex <= lastIndex else {
            throw .corruptState("the log ends at \(lastIndex), before the commit index \(commitIndex)")
        }
        guard lastTerm <= stored.hardState.term else {
            throw .corruptState("the log has term \(lastTerm), above the stored \(stored.hardState.term)")
        }
        (durableIndex, writtenIndex) = (lastIndex, lastIndex)
    }

    // MARK: Queries

    var count: Int { entries.count }
    var lastIndex: UInt64 { baseIndex + UInt64(entries.count) }
    var lastTerm: UInt64 { entries.last?.term ?? baseTerm }
    var membership: Membership { memberships[memberships.count - 1].value }
    var membershipIndex: UInt64 { memberships[memberships.count - 1].index }
    var isMembershipCommitted: Bool { membershipIndex <= commitIndex }
    var hasUnwritten: Bool { writtenIndex < lastIndex || unwrittenSnapshot != nil }

    /// A voter whose removal is uncommitted still campaigns: the others may lack the entries it has.
    func mayCampaign(_ id: MemberID) -> Bool {
        membership.isVoter(id)
            || (!isMembershipCommitted && memberships[memberships.count - 2].value.isVoter(id))
    }

    /// Nil outside `baseIndex...lastIndex`.
    func term(at index: UInt64) -> UInt64? {
        guard index >= baseIndex, index <= lastIndex else { return nil }
        return index == baseIndex ? baseTerm : entries[position(after: index) - 1].term
    }

    /// The election restriction (Raft paper, section 5.4.1).
    func isNoNewer(thanIndex index: UInt64, term: UInt64) -> Bool { (lastTerm, lastIndex) <= (term, index) }

    /// The highest index up to `limit` whose term is at most `term`; nil if that index is compacted.
    func lastIndex(upTo limit: UInt64, withTermUpTo term: UInt64) -> UInt64? {
        guard limit >= baseIndex, baseTerm <= term else { return nil }
        var (low, high) = (0, position(after: min(limit, lastIndex)))
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].term <= term { low = middle + 1 } else { high = middle }
        }
        return baseIndex + UInt64(low)
    }

    func bytes(after index: UInt64, through last: UInt64) -> Int {
        offsets[position(after: last)] - offsets[position(after: index)]
    }

    /// At least one entry, and more while they fit in `bytesMax`. Requires `index < last`.
    func entries(after index: UInt64, through last: UInt64, bytesMax: Int) -> [Entry] {
        let (start, limit) = (position(after: index), position(after: last))
        var end = start + 1
        while end < limit, offsets[end + 1] - offsets[start] <= bytesMax { end += 1 }
        return Array(entries[start..<end])
    }

    // MARK: Changes

    mutating func append(_ entry: Entry) {
        offsets.append(offsets[entries.count] + entry.sizeBytes)
        entries.append(entry)
        if case .membership(let value) = entry.payload { memberships.append((entry.index, value)) }
    }

    /// Adds a leader's entries, whose predecessor matches or is committed, and drops any conflicting suffix.
    /// Returns false, and changes nothing, if the terms in the log would decrease.
    mutating func merge(_ new: [Entry]) -> Bool {
        guard let start = new.firstIndex(where: { $0.index > commitIndex && term(at: $0.index) != $0.term })
        else { return true }
        let previous = new[start].index - 1
        guard let previousTerm = term(at: previous), previousTerm <= new[start].term else { return false }
        if previous < lastIndex { truncate(after: previous) }
        for entry in new[start...] { append(entry) }
        return true
    }

    mutating func commit(through index: UInt64) { commitIndex = max(commitIndex, min(index, lastIndex)) }

    /// Replaces the whole log with a snapshot from the leader.
    mutating func restore(_ new: SnapshotMetadata) {
        forgetWrites(after: 0)
        (snapshot, unwrittenSnapshot) = (new, new)
        baseIndex = new.index
        baseTerm = new.term
        commitIndex = new.index
        writtenIndex = new.index
        entries = []
        offsets = [0]
        memberships = [(new.index, new.membership)]
    }

    mutating func compact(to new: SnapshotMetadata, keeping kept: Int) {
        guard new.index > snapshot.index else { return }
        precondition(new.index <= applied.index, "a snapshot covers applied entries only")
        snapshot = new
        memberships.removeFirst(memberships.count { $0.index <= new.index } - 1)
        let dropped = position(after: new.index) - max(kept, 0)
        guard dropped > 0 else { return }
        (baseIndex, baseTerm) = (entries[dropped - 1].index, entries[dropped - 1].term)
        entries.removeFirst(dropped)
        offsets.removeFirst(dropped)
    }

    /// The next entries to apply.
    mutating func takeCommitted(bytesMax: Int) -> [Entry] {
        let last = min(commitIndex, durableIndex)
        guard applied.index >= baseIndex, applied.index < last else { return [] }
        let batch = entries(after: applied.index, through: last, bytesMax: bytesMax)
        for entry in batch {
            (applied.index, applied.term) = (entry.index, entry.term)
            if case .membership(let value) = entry.payload { applied.membership = value }
        }
        return batch
    }

    /// What the write with this id must store.
    mutating func takeUnwritten(id: UInt64) -> (snapshot: SnapshotMetadata?, entries: [Entry]) {
        defer { (writtenIndex, unwrittenSnapshot) = (lastIndex, nil) }
        pendingWrites.append((id, lastIndex, unwrittenSnapshot))
        return (unwrittenSnapshot, Array(entries[position(after: writtenIndex)...]))
    }

    mutating func didPersist(_ id: UInt64) {
        while let write = pendingWrites.first, write.id <= id {
            durableIndex = write.lastIndex
            if let snapshot = write.snapshot { applied = snapshot }
            pendingWrites.removeFirst()
        }
    }

    private func position(after index: UInt64) -> Int { Int(index - baseIndex) }

    private mutating func truncate(after index: UInt64) {
        let dropped = Int(lastIndex - index)
        entries.removeLast(dropped)
        offsets.removeLast(dropped)
        memberships.removeAll { $0.index > index }
        forgetWrites(after: index)
    }

    /// Marks the entries after `index` as unwritten, because the stored ones no longer match this log.
    private mutating func forgetWrites(after index: UInt64) {
        writtenIndex = min(writtenIndex, index)
        durableIndex = min(durableIndex, index)
        for at in pendingWrites.indices {
            pendingWrites[at].lastIndex = min(pendingWrites[at].lastIndex, index)
        }
    }
}
