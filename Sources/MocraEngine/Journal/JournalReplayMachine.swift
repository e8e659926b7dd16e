/// Decides which records of a journal count. Owners and later readers apply the same rules, so they agree.
///
/// A marker counts if its epoch is higher than any before. Another record counts if it has the current epoch
/// and the next sequence number. That excludes the writes of a former owner, and repeated appends.
struct JournalReplayMachine {
    enum Action: Equatable {
        /// Nothing to store: the record does not count, or its commit is not complete.
        case none
        /// Store the position, with these changes.
        case save(payload: [UInt8])
    }

    /// What the broker stores beside a record's payload, roughly. Units: bytes.
    private static let overheadBytes: Int = 128

    private(set) var position: JournalPosition
    private var chunks: [UInt8] = []

    init(_ position: JournalPosition) { self.position = position }

    /// Takes the record at `position.offset`.
    mutating func read(_ record: JournalRecord) throws(JournalError) -> Action {
        let offset = position.offset
        if position.epoch == nil { try begin(with: record) }
        guard try counts(record) else {
            position.offset += 1
            return .none
        }
        position.offset += 1
        position.sequence += 1
        position.bytesSinceSnapshot += record.payload.count + Self.overheadBytes
        switch record.kind {
        case .marker:
            (position.epoch, position.snapshotOffset, chunks) = (record.epoch, nil, [])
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
            (position.snapshotOffset, position.isPartial, position.bytesSinceSnapshot) = (nil, false, 0)
        }
        return .save(payload: [])
    }

    /// A journal begins with its first marker, or with a snapshot once it has been trimmed.
    private mutating func begin(with record: JournalRecord) throws(JournalError) {
        if position.offset == 0, record.kind == .marker { return }
        guard record.kind == .snapshotStart, record.sequence > 0 else {
            throw .damaged(
                "the journal was truncated: it begins at offset \(position.offset) with no snapshot")
        }
        (position.epoch, position.sequence, position.isPartial) = (record.epoch, record.sequence - 1, true)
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

    static let incompleteSnapshot: JournalError = .damaged(
        "the journal was truncated: it begins with a snapshot that is incomplete")

    private mutating func takePayload(endingWith record: JournalRecord) -> [UInt8] {
        defer { chunks = [] }
        return chunks.isEmpty ? record.payload : chunks + record.payload
    }
}
