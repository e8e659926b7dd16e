/// Continues a damaged journal with a snapshot of this node's copy.
///
/// The snapshot counts only once the control state names it as the journal's restart. The copy does not
/// change until then, so a rewrite that fails can be repeated. Calls block.
package struct JournalRewrite: Sendable {
    private static let attemptsMax: Int = 4

    package let restart: JournalHistory.Restart
    private let journal: ShardJournal
    private let position: JournalPosition
    private let keepsCopy: Bool

    package var sequence: UInt64 { position.sequence }

    /// Appends the snapshot. Without a copy, the shard becomes empty.
    package init(_ journal: ShardJournal, epoch: FencingToken, history: JournalHistory) throws(JournalError) {
        let copy = try journal.copy(history)
        var position = JournalPosition(offset: 0, epoch: epoch)
        position.sequence = max(history.sequence, copy?.sequence ?? 0)
        let start = try Self.append(.snapshotStart, [], to: journal, &position)
        var scan = ShardScan(journal.keys)
        while copy != nil, !scan.isAtEnd {
            let rows: StoreBatch
            do throws(StoreError) {
                rows = try scan.read(from: journal.local, bytes: journal.options.chunkBytes / 2)
            } catch {
                throw .store(error)
            }
            if !rows.isEmpty { try Self.append(.snapshotRows, rows.journalPayload, to: journal, &position) }
        }
        try Self.append(.snapshotEnd, [], to: journal, &position)
        position.baseOffset = start
        restart = JournalHistory.Restart(epoch: epoch, offset: start)
        self.journal = journal
        self.position = position
        keepsCopy = copy != nil
    }

    /// Moves the copy to the end of the snapshot. Call it once the control state has the restart.
    package func finish() throws(JournalError) {
        do throws(StoreError) {
            if !keepsCopy { try ShardJournal.discard(shard: journal.keys.shard, in: journal.local) }
            var batch = StoreBatch()
            batch.put(.meta, journal.keys.positionKey, position.row(cluster: journal.cluster))
            ShardCopy.markOwned(journal.keys.shard, in: restart.epoch, &batch)
            try journal.local.write(batch, durably: true)
        } catch {
            throw .store(error)
        }
        // Readers skip the invalid records, and the next snapshot trims them too.
        try? journal.log.trim(before: restart.offset)
    }

    /// Returns the offset of the last record. Readers skip one that was stored twice.
    @discardableResult
    private static func append(
        _ kind: JournalRecord.Kind, _ payload: [UInt8], to journal: ShardJournal,
        _ position: inout JournalPosition
    ) throws(JournalError) -> Int64 {
        guard let epoch = position.epoch else { preconditionFailure("a rewrite has an epoch") }
        let records = JournalRecord.pieces(
            kind, payload, epoch: epoch, after: position.sequence, bytesMax: journal.options.chunkBytes)
        for record in records {
            let offset = try append(record.bytes, to: journal)
            guard offset >= position.offset else { throw ShardJournal.lostTail }
            (position.offset, position.sequence) = (offset + 1, record.sequence)
        }
        position.snapshotBytes += payload.count
        return position.offset - 1
    }

    private static func append(_ bytes: [UInt8], to journal: ShardJournal) throws(JournalError) -> Int64 {
        for _ in 1..<attemptsMax {
            try journal.checkCancellation()
            // The last attempt reports the error.
            if let offset = try? journal.log.append(bytes) { return offset }
            journal.options.pause()
        }
        return try journal.log.append(bytes)
    }
}
