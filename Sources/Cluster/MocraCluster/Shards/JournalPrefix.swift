import MocraEngine

/// A journal up to where it ended when this value was made.
///
/// A replay stops at its first empty read. While the owner commits more often than a read takes, a node that
/// follows the journal itself would never get one.
struct JournalPrefix: JournalLog {
    private let base: any JournalLog
    private let stored: Range<Int64>

    init(of base: any JournalLog) throws(JournalError) { (self.base, stored) = (base, try base.offsets()) }

    func offsets() -> Range<Int64> { stored }

    func read(from offset: Int64) throws(JournalError) -> [[UInt8]] {
        offset < stored.upperBound ? try base.read(from: offset) : []
    }

    func append(_ record: [UInt8]) -> Int64 { preconditionFailure("a follower appends to a journal") }

    func trim(before offset: Int64) { preconditionFailure("a follower trims a journal") }
}
