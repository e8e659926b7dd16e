package import MocraFastPath
import Synchronization

/// What an import does with an invalid record.
package enum DeadLetterImportPolicy: Sendable, Equatable {
    /// Stop. The earlier records stay imported, and importing them again changes nothing.
    case refuse
    /// Continue with the next record.
    case skip
}

/// The result of an import.
package struct DeadLetterImport: Sendable, Equatable {
    /// A record that was not imported.
    package struct Fault: Sendable, Equatable, CustomStringConvertible {
        /// The line, or the number of the record, from 1.
        package var number: Int
        package var reason: String

        package var description: String { "record \(number): \(reason)" }
    }

    package var added = 0
    /// Records that were skipped because their id was already stored, or repeated in the stream.
    package var present = 0
    package var faults: [Fault] = []
    /// Whether the import stopped at an invalid record.
    package var isRefused = false

    package init() {}
}

/// The result of an export.
package struct DeadLetterExport: Sendable, Equatable {
    package var written = 0
    /// Rows that could not be read: key and reason.
    package var damaged: [String] = []

    package init() {}
}

extension DeadLetterStore {
    /// An import commits whenever it has this many bytes.
    private static let importBytes = 1 << 20

    /// Passes each matching record to `write`, oldest first. `filter.limit` selects the newest N.
    ///
    /// Corrupt rows are skipped, and listed in the result.
    package func export(
        _ filter: DeadLetter.Filter, _ codec: EnvelopeCodec, write: ([UInt8]) throws -> Void
    ) throws -> DeadLetterExport {
        var result = DeadLetterExport()
        var failure: (any Error)?
        func hand(_ entry: Entry) -> Bool {
            switch entry {
            case .letter(let letter):
                do {
                    try write(letter.record(codec))
                    result.written += 1
                } catch {
                    failure = error
                }
            case .damaged(let key, let reason): result.damaged.append("\(key): \(reason)")
            }
            return failure == nil
        }
        if filter.limit == nil {
            try forEach(filter) { hand($0) }
        } else {
            for entry in try list(filter).reversed() where !hand(entry) { break }
        }
        if let failure { throw failure }
        return result
    }

    /// Imports the dead letters of a stream. Existing ones are not overwritten.
    ///
    /// - Parameter read: Returns the stream's next chunk, or nil at its end.
    /// - Errors: those of `read` and the store. Invalid records are listed in the result.
    package func importDeadLetters(
        _ policy: DeadLetterImportPolicy, by writer: StoreWriter, stream: DeadLetterStream = .init(),
        read: () async throws -> [UInt8]?
    ) async throws -> DeadLetterImport {
        var (stream, result, rows) = (stream, DeadLetterImport(), [DeadLetterRow]())
        var bytes = 0
        while !result.isRefused {
            let piece = try await read()
            for record in piece.map({ stream.feed($0) }) ?? stream.finish() {
                do throws(DeadLetterImport.Refusal) {
                    let row = try importedRow(record)
                    bytes += row.value.count
                    rows.append(row)
                } catch {
                    result.faults.append(.init(number: record.number, reason: error.reason))
                    result.isRefused = policy == .refuse
                }
                if result.isRefused { break }
                if bytes >= Self.importBytes {
                    try await commit(&rows, by: writer, &result)
                    bytes = 0
                }
            }
            if piece == nil { break }
        }
        try await commit(&rows, by: writer, &result)
        return result
    }

    private func importedRow(
        _ record: DeadLetterStream.Numbered
    ) throws(DeadLetterImport.Refusal) -> DeadLetterRow {
        switch record.piece {
        case .fault(let reason): throw .init(reason: reason)
        case .record(let bytes):
            do throws(EnvelopeError) {
                let letter = try DeadLetter(record: bytes, limits: limits)
                return try DeadLetterRow(letter, limits: limits, blobs: blobs)
            } catch {
                throw .init(reason: "\(error)")
            }
        }
    }

    private func commit(
        _ rows: inout [DeadLetterRow], by writer: StoreWriter, _ result: inout DeadLetterImport
    ) async throws(StoreError) {
        guard !rows.isEmpty else { return }
        let added = Mutex(0)
        try await writer.commit { [rows, store] batch throws(StoreError) in
            var seen: Set<[UInt8]> = []
            for row in rows where seen.insert(row.key).inserted {
                let isThere = try unsafe store.read(.dead, row.key.span.bytes) { $0 != nil }
                if isThere { continue }
                Self.add(row, to: &batch)
                added.withLock { $0 += 1 }
            }
        }
        result.added += added.withLock { $0 }
        result.present += rows.count - added.withLock { $0 }
        rows.removeAll()
    }
}

extension DeadLetterImport {
    /// Why a record is not imported.
    struct Refusal: Error {
        var reason: String
    }
}
