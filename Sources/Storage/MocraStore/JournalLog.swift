/// The replicated log that holds one shard's journal. Offsets start at 0 and have no gaps.
///
/// Every call blocks, and comes from one thread at a time.
package protocol JournalLog: Sendable {
    /// The stored offsets. The upper bound is that of the next append.
    func offsets() throws(JournalError) -> Range<Int64>

    /// Returns the record's offset. After an error the record may still be stored, now or later.
    func append(_ record: [UInt8]) throws(JournalError) -> Int64

    /// Some consecutive records from `offset` on. Empty only at the end.
    func read(from offset: Int64) throws(JournalError) -> [[UInt8]]

    /// Deletes the records below `offset`.
    func trim(before offset: Int64) throws(JournalError)
}

/// Why a journal cannot be read or written.
package enum JournalError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The broker did not respond, or refused. A later attempt may succeed.
    case unavailable(String)
    /// Another owner has appended a marker with a higher epoch.
    case fenced
    /// A record was written by another cluster.
    case foreign
    /// Records are missing or unreadable, so the shard's state is not known.
    case damaged(String)
    /// The local copy cannot be read or written.
    case store(StoreError)

    package var description: String {
        switch self {
        case .unavailable(let reason): reason
        case .fenced: "another node has taken over the shard"
        case .foreign:
            "the journal belongs to another cluster with the same name: give each cluster its own name"
        case .damaged(let reason):
            "\(reason). Restore the broker's data, or see mocra cluster recover-shard"
        case .store(let error): "\(error)"
        }
    }
}
