/// Decides which records of a journal count. Owners and later readers apply the same rules, so they agree.
///
/// A marker counts if its epoch is higher than any before. Another record counts if it has the current epoch
/// and the next sequence number. That excludes the writes of a former owner, and repeated appends.
///
/// A reader that starts after offset 0 looks for the first complete snapshot. Other records can precede it,
/// because a Kafka broker that crashes after a trim restores the rest of the trimmed segment.
struct JournalReplayMachine {
    enum Action: Equatable {
        /// Nothing to store: the record does not count, or its commit is not complete.
        case none
        /// Store the position, with these changes.
        case save(payload: [UInt8])
        /// Delete the rows stored so far, which are of a snapshot that has no end.
        case discard
    }

    /// What the broker stores beside a record's payload, roughly. Units: bytes.
    private static let overheadBytes: Int = 128

    private(set) var position: JournalPosition
    private var chunks: [UInt8] = []
    /// The newest record that the search for a snapshot has passed. An older snapshot start is a late append.
    private var passed: (epoch: FencingToken, sequence: UInt64)?
    /// Why the last snapshot was discarded.
    private var defect: JournalError?

    init(_ position: JournalPosition) { self.position = position }

    /// What is wrong with the journal if it ends here.
    var damage: JournalError? {
        guard position.isPartial else { return nil }
        guard position.epoch == nil else { return Self.incompleteSnapshot }
        return defect
            ?? .damaged("the journal was truncated: it lacks its first records, and has no snapshot")
    }

    /// Takes the record at `position.offset`.
    mutating func read(_ record: JournalRecord) throws(JournalError) -> Action {
        let offset = position.offset
        do throws(JournalError) {
            guard position.epoch != nil || begin(with: record), try counts(record) else {
                position.offset += 1
                return .none
            }
        } catch {
            guard position.isPartial else { throw error }
            position = JournalPosition(offset: offset)
            chunks = []
            defect = error
            // The record may start the next snapshot.
            _ = try self.read(record)
            return .discard
        }
        position.offset += 1
        position.sequence += 1
        position.bytesSinceSnapshot += record.payload.count + Self.overheadBytes
        switch record.kind {
        case .marker:
            position.epoch = record.epoch
            position.snapshotOffset = nil
            chunks = []
        case .chunk:
            chunks += record.payload
            return .none
        case .commit:
            return .save(payload: takePayload(endingWith: record))
        case .snapshotStart:
            (position.snapshotOffset, position.snapshotBytes) = (offset, 0)
        case .snapshotRows:
            let rows = takePayload(endingWith: record)
            position.snapshotBytes += rows.count
            if position.isPartial { return .save(payload: rows) }
        case .snapshotEnd:
            position.baseOffset = position.snapshotOffset ?? position.baseOffset
            position.snapshotOffset = nil
            position.isPartial = false
            position.bytesSinceSnapshot = 0
        }
        return .save(payload: [])
    }

    /// Returns whether a replay can begin with this record: the first marker, or the start of a snapshot.
    private mutating func begin(with record: JournalRecord) -> Bool {
        if position.offset == 0, record.kind == .marker { return true }
        position.isPartial = true
        if let passed, (record.epoch, record.sequence) <= passed { return false }
        passed = (record.epoch, record.sequence)
        guard record.kind == .snapshotStart, record.sequence > 0 else { return false }
        (position.epoch, position.sequence) = (record.epoch, record.sequence - 1)
        return true
    }

    private func counts(_ record: JournalRecord) throws(JournalError) -> Bool {
        guard let epoch = position.epoch else { return true }
        if record.kind == .marker {
            guard record.epoch > epoch else { return false }
            guard !position.isPartial else { throw Self.incompleteSnapshot }
            return true
        }
        if record.epoch < epoch || record.sequence <= position.sequence { return false }
        guard record.epoch == epoch, record.sequence == position.sequence + 1 else {
            throw .damaged("records are missing from the journal before offset \(position.offset)")
        }
        return true
    }

    private static let incompleteSnapshot: JournalError = .damaged(
        "the journal was truncated: it begins with a snapshot that is incomplete")

    private mutating func takePayload(endingWith record: JournalRecord) -> [UInt8] {
        defer { chunks = [] }
        return chunks.isEmpty ? record.payload : chunks + record.payload
    }
}
