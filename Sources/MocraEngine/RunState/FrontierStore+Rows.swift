// Queued URLs on their way from the store into memory, some of each host at a time.

import MocraFastPath

extension FrontierStore {
    /// A queued URL that a lane is to have.
    struct Queued: Sendable {
        var candidate: Candidate
        var tries = RequestTries()
        var notBefore: WallClockInstant?
        /// It was queued before, and a shorter way to it was found.
        var isMoved = false

        var key: FrontierKey {
            guard let place = candidate.payload.place else {
                preconditionFailure("a queued URL without a place in the store")
            }
            return place.key
        }
    }

    /// The rows of a host that were read.
    struct Rows: Sendable {
        /// The host, as keys have it.
        var host: UInt64
        var queued: [Queued] = []
        /// The first row of the host behind them; nil when there is none.
        var next: FrontierKey?

        /// The same with all rows left where they are.
        var unread: Rows { Rows(host: host, next: queued.first?.key ?? next) }
    }

    /// Reads rows of a host, in the order in which they go.
    func rows(_ reading: FrontierWindowMachine.Reading) throws(StoreError) -> Rows {
        var rows = Rows(host: reading.host)
        try scanRows(from: reading.from) { key, value throws(StoreError) in
            guard key.host == reading.host else { return false }
            guard rows.queued.count < reading.count else {
                rows.next = key
                return false
            }
            rows.queued.append(try queued(key, value))
            return true
        }
        return rows
    }

    /// Visits the first rows of every host, `countMax` of each, which `visit` may change for those to come.
    ///
    /// - Parameter expecting: how many rows there are in all, which is then checked; nil: rows behind the
    ///   first are passed over unread.
    /// - Errors: `corrupt` when their number is another.
    func forEachHost(
        countMax: Int, expecting expected: Int?, _ visit: (Rows, inout Int) throws(StoreError) -> Void
    ) throws(StoreError) {
        var countMax = countMax
        var start: FrontierKey? = FrontierKey(host: 0, order: 0, depth: 0, sequence: 0)
        var rows: Rows?
        var count = 0
        while let from = start {
            start = nil
            try scanRows(from: from) { key, value throws(StoreError) in
                count += 1
                if let known = rows, known.host != key.host {
                    try visit(known, &countMax)
                    rows = nil
                }
                if rows == nil { rows = Rows(host: key.host) }
                if let known = rows, known.queued.count < countMax {
                    rows?.queued.append(try queued(key, value))
                    return true
                }
                if rows?.next == nil { rows?.next = key }
                guard expected == nil else { return true }
                // On to the next host, by a search instead of a walk.
                if key.host < .max {
                    start = FrontierKey(host: key.host + 1, order: 0, depth: 0, sequence: 0)
                }
                return false
            }
        }
        if let rows { try visit(rows, &countMax) }
        if let expected, count != expected {
            throw .corrupt(
                path: store.path,
                reason: "the ledger counts \(expected) queued URLs, the frontier holds \(count)")
        }
    }

    func scanRows(
        from start: FrontierKey, _ visit: (FrontierKey, RawSpan) throws(StoreError) -> Bool
    ) throws(StoreError) {
        try table.scan(from: start, visit)
    }

    private func queued(_ key: FrontierKey, _ value: RawSpan) throws(StoreError) -> Queued {
        do throws(RowError) {
            let row = try FrontierRow(value)
            return Queued(candidate: try candidate(row, key), tries: row.tries, notBefore: row.notBefore)
        } catch {
            throw .corrupt(path: store.path, reason: "table frontier: \(error)")
        }
    }
}
