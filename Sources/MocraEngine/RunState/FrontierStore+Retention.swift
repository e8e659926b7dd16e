// What the crawl log has had for long enough: its oldest rows go, some at a time.
// Must not know a clock, nor who asks.

import MocraFastPath

/// How far the crawl log was cut: the value of the meta row "log_cut".
///
/// ```
/// format (1 byte, 1) | the last row that was dropped | how many were
/// ```
struct LogCut: Sendable, Equatable {
    static let key = Array("log_cut".utf8)

    var through: UInt64 = 0
    var count = 0

    init() {}

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: 16)
        writer.byte(1)
        writer.number(through)
        writer.number(count)
        return writer.bytes
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        guard try reader.byte() == 1 else { throw RowError(reason: "an unknown log cut format", offset: 0) }
        through = try reader.number()
        count = try reader.count()
        try reader.finish()
    }
}

extension FrontierStore {
    /// Rows that one change drops at most: a page that is committed meanwhile waits a millisecond or two.
    static let logRowsMax = 500

    /// Drops the oldest rows of fetches that ended before a moment, and says whether there may be more.
    ///
    /// It begins where the last cut ended, so as not to pass over what the store has yet to clear away.
    /// Rows of table `seen` stay: without them a URL would be fetched again where it is found again.
    ///
    /// - Parameter latest: a row from after it was written while the clock was wrong, and must not keep all
    ///   that follow it.
    func cutLog(
        before moment: WallClockInstant, latest: WallClockInstant = WallClockInstant(milliseconds: .max),
        _ batch: inout StoreBatch
    ) throws(StoreError) -> Bool {
        var cut: LogCut
        if let logCut { cut = logCut } else { cut = try readLogCut() }
        // Where the last row is later than that as well, it is this process's clock that is behind.
        var latest = latest
        try store.scan(.log, from: [], below: nil, reversed: true) { _, value throws(StoreError) in
            // A row that cannot be read tells no time; `mocra verify` names it.
            if let at = try? LogRow.moment(value), at > latest {
                latest = WallClockInstant(milliseconds: .max)
            }
            return false
        }
        var rows = 0
        try store.scan(.log, from: LogRow.key(cut.through + 1), below: nil, reversed: false) {
            key, value throws(StoreError) in
            guard rows < Self.logRowsMax else { return false }
            do throws(RowError) {
                let at = try LogRow.moment(value)
                guard at < moment || at > latest else { return false }
                var reader = RowReader(key)
                cut.through = try reader.sortable64()
            } catch {
                throw .corrupt(path: store.path, reason: "a log row after \(cut.through): \(error)")
            }
            batch.delete(.log, LogRow.key(cut.through))
            rows += 1
            return true
        }
        guard rows > 0 else { return false }
        cut.count += rows
        batch.put(.meta, LogCut.key, cut.bytes)
        logCut = cut
        return rows == Self.logRowsMax
    }

    /// How far the log was cut, as the disk has it.
    func readLogCut() throws(StoreError) -> LogCut {
        guard let value = try store.value(.meta, LogCut.key) else { return LogCut() }
        do throws(RowError) {
            return unsafe try LogCut(value.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"log_cut\": \(error)")
        }
    }
}
