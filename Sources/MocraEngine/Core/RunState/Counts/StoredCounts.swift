import MocraFastPath

/// The ledger, counters and row sequence numbers of a persistent run, since its first start. They are written
/// in the same batch as what they count.
///
/// ```
/// meta row "counts": format (1 byte, 1) | last frontier sequence | last log row | last outbox row |
///   discovered | done | queued | filtered | dead | duplicates |
///   pages | requests | retries | items | bytes | bytes on the wire | six status classes |
///   three times: count, per name: name, count (skip reasons, kinds of error, what modules left out) |
///   URLs that ended with a fetch | bytes received with all responses | rendered pages |
///   entries of the seen set | URLs of small hosts | waiting links
/// ```
/// The last three are left out if all are 0, and then so are the rendered pages if there is none.
/// With several partitions, the row holds one partition's share (see `PartitionRows`). A share can be
/// negative, which is written in two's complement.
package struct StoredCounts: Sendable, Equatable {
    static let key = Array("counts".utf8)

    var frontierSequence: UInt64 = 0
    var logSequence: UInt64 = 0
    var outboxSequence: UInt64 = 0
    /// `queued` includes leased URLs, because leases do not survive the process, and those of held hosts.
    package var ledger = LedgerCounts()
    package var skips: [SkipReason: Int] = [:]
    package var counters = RunCounters()
    /// URLs that were fetched and ended as done or dead.
    var fetched = 0
    /// Bytes on the wire, including those of retried and dead-lettered fetches.
    var receivedBytes = 0
    /// All entries of hosts' logs and small hosts, in the indexed layout. Verification compares them.
    package var seenEntries: Int = 0
    /// The queued URLs that are in a `SmallHost`, and not in table `frontier`.
    package var smallURLs: Int = 0
    /// The `WaitingLinks` that the ledger does not count yet.
    package var waitingLinks: Int = 0
    /// Stored in rows of its own, like the warnings in `counters`.
    var outOfScope = OutOfScopeHosts()

    package init() {}

    mutating func skip(_ reason: SkipReason) {
        ledger.filtered += 1
        skips[reason, default: 0] += 1
    }

    /// Counts a URL that is requeued, or imported from another run's dead letters.
    ///
    /// - Parameter earlier: What was counted before this share began.
    mutating func reopen(wasDead: Bool, wasFetched: Bool, after earlier: StoredCounts) {
        if wasDead, earlier.ledger.dead + ledger.dead > 0 {
            ledger.dead -= 1
            if wasFetched, earlier.fetched + fetched > 0 { fetched -= 1 }
        } else {
            ledger.discovered += 1
        }
        ledger.queued += 1
    }

    /// Adds another partition's share.
    mutating func add(_ other: StoredCounts) {
        frontierSequence = max(frontierSequence, other.frontierSequence)
        logSequence = max(logSequence, other.logSequence)
        outboxSequence = max(outboxSequence, other.outboxSequence)
        ledger = ledger + other.ledger
        skips.merge(other.skips) { $0 + $1 }
        counters = counters + other.counters
        fetched += other.fetched
        receivedBytes += other.receivedBytes
        seenEntries += other.seenEntries
        smallURLs += other.smallURLs
        waitingLinks += other.waitingLinks
        outOfScope.add(other.outOfScope)
    }

    package func write(to writer: inout RowWriter) {
        writer.byte(1)
        for number in [frontierSequence, logSequence, outboxSequence] { writer.number(number) }
        for count in [
            ledger.discovered, ledger.done, ledger.queued, ledger.filtered, ledger.dead, ledger.duplicates,
            counters.pages, counters.requests, counters.retries, counters.items, counters.bytes,
            counters.wireBytes,
        ] { writer.share(count) }
        for index in 0..<6 { writer.number(counters.statusClasses[index]) }
        writer.number(skips.count)
        for (reason, count) in skips {
            writer.text(reason.rawValue)
            writer.share(count)
        }
        writer.number(counters.errors.count)
        for (kind, count) in counters.errors {
            writer.text(kind.rawValue)
            writer.number(count)
        }
        writer.number(counters.skips.count)
        for (reason, count) in counters.skips {
            writer.text(reason.rawValue)
            writer.number(count)
        }
        writer.share(fetched)
        writer.number(receivedBytes)
        let hasIndexedRows = seenEntries != 0 || smallURLs != 0 || waitingLinks != 0
        if counters.rendered > 0 || hasIndexedRows { writer.number(counters.rendered) }
        if hasIndexedRows { for count in [seenEntries, smallURLs, waitingLinks] { writer.share(count) } }
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        guard try reader.byte() == 1 else { throw RowError(reason: "counts in an unknown format", offset: 0) }
        frontierSequence = try reader.number()
        logSequence = try reader.number()
        outboxSequence = try reader.number()
        ledger.discovered = try reader.share()
        ledger.done = try reader.share()
        ledger.queued = try reader.share()
        ledger.filtered = try reader.share()
        ledger.dead = try reader.share()
        ledger.duplicates = try reader.count()
        counters.pages = try reader.count()
        counters.requests = try reader.count()
        counters.retries = try reader.count()
        counters.items = try reader.count()
        counters.bytes = try reader.count()
        counters.wireBytes = try reader.count()
        for index in 0..<6 { counters.statusClasses[index] = try reader.count() }
        skips = try Self.skips(&reader)
        for _ in 0..<(try reader.count()) {
            guard let kind = ErrorKind(rawValue: try reader.text()) else {
                throw RowError(reason: "an unknown kind of error", offset: reader.offset)
            }
            counters.errors[kind] = try reader.count()
        }
        counters.skips = try Self.skips(&reader)
        // Rows of earlier versions end here.
        fetched = reader.isAtEnd ? ledger.done + ledger.dead : try reader.share()
        receivedBytes = reader.isAtEnd ? counters.wireBytes : try reader.count()
        counters.rendered = reader.isAtEnd ? 0 : try reader.count()
        guard !reader.isAtEnd else { return }
        seenEntries = try reader.share()
        smallURLs = try reader.share()
        waitingLinks = try reader.share()
        try reader.finish()
    }

    private static func skips(_ reader: inout RowReader) throws(RowError) -> [SkipReason: Int] {
        var skips: [SkipReason: Int] = [:]
        for _ in 0..<(try reader.count()) {
            guard let reason = SkipReason(rawValue: try reader.text()) else {
                throw RowError(reason: "an unknown reason", offset: reader.offset)
            }
            skips[reason] = try reader.share()
        }
        return skips
    }
}

extension RowWriter {
    mutating func share(_ count: Int) { number(UInt64(truncatingIfNeeded: count)) }
}

extension RowReader {
    @_lifetime(self: copy self)
    mutating func share() throws(RowError) -> Int {
        let count = Int(truncatingIfNeeded: try number())
        // No run counts that far, and sums of such values could overflow.
        guard count.magnitude < 1 << 48 else { throw RowError(reason: "count out of range", offset: offset) }
        return count
    }
}
