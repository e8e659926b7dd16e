import MocraEngine
import MocraFastPath

/// An index of the dead-letter topic, built by reading the topic in order.
///
/// The topic holds dead letters, and a tombstone for each one that was requeued or deleted. The index keeps
/// the oldest `capacity` open dead letters. It counts the rest, and asks to read them again once it has free
/// space.
struct TaskDeadLetterMachine: Sendable {
    struct Entry: Sendable, Equatable {
        let offset: Int64
        /// Without the task's message, which stays in the topic.
        let summary: DeadLetter
    }

    enum Record: Sendable {
        case letter(DeadLetter)
        case tombstone(UUIDv7)
        /// Something that another program published.
        case unknown
    }

    let capacity: Int
    private(set) var entries: [UUIDv7: Entry] = [:]
    /// The next offset to read.
    private(set) var next: Int64 = 0
    /// The first dead letter that did not fit, and how many there were from there on.
    private var overflow: (offset: Int64, count: Int)?

    init(capacity: Int = 10_000) { self.capacity = capacity }

    /// Dead letters beyond the capacity.
    var unlisted: Int { overflow?.count ?? 0 }

    /// Everything below this offset has been requeued or deleted.
    var trimOffset: Int64 { min(entries.values.lazy.map(\.offset).min() ?? next, overflow?.offset ?? next) }

    /// Follows trimming, retention, and a topic that was recreated.
    mutating func observe(stored: Range<Int64>) {
        if stored.upperBound < next { self = Self(capacity: capacity) }
        entries = entries.filter { $0.value.offset >= stored.lowerBound }
        if let overflow, overflow.offset < stored.lowerBound { (next, self.overflow) = (0, nil) }
        next = max(next, stored.lowerBound)
    }

    mutating func apply(_ record: Record, at offset: Int64) {
        next = offset + 1
        switch record {
        case .letter(let letter):
            // An append that timed out may have been stored twice.
            guard entries[letter.id] == nil else { return }
            if overflow == nil, entries.count < capacity {
                entries[letter.id] = Entry(offset: offset, summary: letter)
            } else {
                overflow = (overflow?.offset ?? offset, unlisted + 1)
            }
        case .tombstone(let id): entries[id] = nil
        case .unknown: break
        }
    }

    /// The offsets below `end` hold nothing more: only transaction markers, or other subjects of a stream.
    mutating func skip(to end: Int64) { next = max(next, end) }

    /// Moves `next` back to the unlisted dead letters, if half of the index is free. Call it at the end of
    /// the topic.
    mutating func rewind() -> Bool {
        guard let overflow, entries.count <= capacity / 2 else { return false }
        (next, self.overflow) = (overflow.offset, nil)
        return true
    }

    /// The matching dead letters, newest first.
    func list(_ filter: DeadLetter.Filter, of accounts: AccountScope = .all) -> [DeadLetter] {
        let found = entries.values.map(\.summary).filter { letter in
            let (id, carrier) = (letter.id, letter.carrier)
            return filter.host == nil && (filter.kind ?? letter.kind) == letter.kind
                && (filter.module ?? carrier.module) == carrier.module && accounts.includes(carrier.account)
                && (filter.run == nil || filter.run == carrier.run)
                && id.milliseconds >= filter.sinceMs ?? 0 && id.milliseconds < filter.untilMs ?? .max
                && (filter.before.map { id < $0 } ?? true)
        }
        return Array(found.sorted { $0.id > $1.id }.prefix(filter.limit ?? .max))
    }
}
