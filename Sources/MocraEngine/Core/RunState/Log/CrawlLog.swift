import MocraFastPath

/// The meta row "log_cut", which records how much of the crawl log retention has deleted.
///
/// ```
/// format (1 byte, 1) | last deleted row | number of deleted rows
/// ```
package struct LogCut: Sendable, Equatable {
    static let key = Array("log_cut".utf8)

    var through: UInt64 = 0
    package var count = 0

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

/// Table `log` of a run: one row per fetch, which refers to the fetch before and to its parent page.
///
/// Isolation: the partition's store thread. Any thread may read.
package final class CrawlLog {
    /// The most rows deleted in one batch, so that a page's commit waits only a millisecond or two.
    static let cutRowsMax: Int = 500

    private let store: any Store
    /// The latest log row of each URL that awaits a retry, if this process wrote it.
    private var lastRows: [FrontierKey: UInt64] = [:]
    /// Nil until this process has cut the log.
    private var lastCut: LogCut?
    private var writer: RowWriter = RowWriter()

    init(_ store: any Store) { self.store = store }

    func add(_ entry: LogRow, number: UInt64, of place: StoredPlace, _ batch: inout StoreBatch) {
        var entry = entry
        (entry.parentLog, entry.previousLog) = (place.parentLog, lastRow(of: place))
        if entry.end == .retried { lastRows[place.key] = number }
        writer.removeAll()
        entry.write(to: &writer)
        let key: [1 of UInt64] = [number.bigEndian]
        let value = writer.bytes
        unsafe batch.put(.log, key.span.bytes, value.span.bytes)
    }

    func settled(_ place: StoredPlace) {
        if !lastRows.isEmpty { lastRows[place.key] = nil }
    }

    /// The row of a queued URL's last try; 0 if it had none.
    func lastRow(of place: StoredPlace) -> UInt64 { lastRows[place.key] ?? place.lastLog }

    /// A row of the log; nil when it is not there any more.
    package func row(_ number: UInt64) throws(StoreError) -> LogRow? {
        guard let value = try store.value(.log, LogRow.key(number)) else { return nil }
        do throws(RowError) {
            return unsafe try LogRow(value.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "log row \(number): \(error)")
        }
    }

    /// Visits the log's rows in the order of their fetches, until `visit` returns false.
    package func scan(reversed: Bool, _ visit: (LogRow) -> Bool) throws(StoreError) {
        try scan(after: 0, reversed: reversed) { visit($1) }
    }

    /// The same for the rows after one, each with its number.
    package func scan(after first: UInt64, reversed: Bool = false, _ visit: (UInt64, LogRow) -> Bool)
        throws(StoreError)
    {
        try store.scan(.log, from: LogRow.key(first) + [0], below: nil, reversed: reversed) {
            key, value throws(StoreError) in
            do throws(RowError) {
                var reader = RowReader(key)
                return visit(try reader.sortable64(), try LogRow(value))
            } catch {
                throw .corrupt(path: store.path, reason: "a log row: \(error)")
            }
        }
    }

    /// Deletes the oldest rows from before `moment`. Returns whether there may be more.
    ///
    /// It starts where the last cut ended, to avoid scanning tombstones. Rows of the table `seen` stay, or a
    /// URL would be refetched when it is found again.
    ///
    /// - Parameter latest: Rows dated after this were written with a wrong clock. They are deleted too, since
    ///   they would otherwise retain all rows behind them.
    func cut(
        before moment: WallClockInstant, latest: WallClockInstant = WallClockInstant(milliseconds: .max),
        _ batch: inout StoreBatch
    ) throws(StoreError) -> Bool {
        var cut: LogCut
        if let lastCut { cut = lastCut } else { cut = try readCut() }
        // If even the newest row is after `latest`, it is this process's clock that is behind.
        var latest = latest
        try store.scan(.log, from: [], below: nil, reversed: true) { _, value throws(StoreError) in
            // An unreadable row is ignored here; `mocra verify` reports it.
            if let at = try? LogRow.moment(value), at > latest {
                latest = WallClockInstant(milliseconds: .max)
            }
            return false
        }
        var rows = 0
        try store.scan(.log, from: LogRow.key(cut.through + 1), below: nil, reversed: false) {
            key, value throws(StoreError) in
            guard rows < Self.cutRowsMax else { return false }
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
        lastCut = cut
        return rows == Self.cutRowsMax
    }

    /// Reads the stored `LogCut`.
    package func readCut() throws(StoreError) -> LogCut {
        guard let value = try store.value(.meta, LogCut.key) else { return LogCut() }
        do throws(RowError) {
            return unsafe try LogCut(value.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"log_cut\": \(error)")
        }
    }
}

extension LogRow {
    /// The message in the log row of a URL whose host's robots.txt is unknown.
    package static let unreadRobots: String = "the host's robots.txt could not be read"
}
