import MocraFastPath

/// Finds a URL in the *sealed* rows of a large host's log, which stay on disk and are never rewritten.
///
/// Filters rule out almost every new URL in memory. They and the hashes only point to log rows, and the whole
/// fingerprint there decides. Runs of similar size are merged, and a large run is split by hash, so a lookup
/// reads O(log n) filters and no merge grows with the host.
///
/// ```
/// row 0 of the log: 0 (1 byte) | seed (8 bytes) | sealed rows | last run number |
///                   runs, each: number | depth | prefix | entries
/// ```
struct LogIndex {
    static let marker: UInt8 = 0
    private static let runsPerMerge: Int = 4
    private static let mergesPerSealMax: Int = 3

    let host: UInt64
    /// A merge with more entries is split.
    var runEntriesMax: Int = 1 << 17
    /// The log rows before this one are sealed.
    private(set) var sealedRows: UInt32 = 0
    private(set) var runs: [IndexRun] = []
    /// Random, so that a site cannot choose URLs with equal hashes.
    private let seed: UInt64
    private var lastRun: UInt32 = 0

    init(host: UInt64, seed: UInt64) {
        self.host = host
        self.seed = seed
    }

    init(host: UInt64, _ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        _ = try reader.byte()
        self.init(host: host, seed: try reader.sortable64())
        sealedRows = UInt32(clamping: try reader.number())
        lastRun = UInt32(clamping: try reader.number())
        while !reader.isAtEnd {
            let run = IndexRun(
                number: UInt32(clamping: try reader.number()), depth: try reader.count(),
                prefix: UInt32(clamping: try reader.number()), count: try reader.count())
            guard run.depth <= IndexRun.depthMax, 1..<1 << 31 ~= run.count else {
                throw RowError(reason: "a run of seen URLs is out of range", offset: reader.offset)
            }
            runs.append(run)
        }
        guard 1..<UInt32.max ~= sealedRows, lastRun < 1 << 31 else {
            throw RowError(reason: "an index of seen URLs is out of range", offset: 0)
        }
    }

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: 16 + 8 * runs.count)
        writer.byte(Self.marker)
        writer.sortable(seed)
        writer.number(Int(sealedRows))
        writer.number(Int(lastRun))
        for run in runs {
            for number in [Int(run.number), run.depth, Int(run.prefix), run.count] { writer.number(number) }
        }
        return writer.bytes
    }

    func entry(_ identity: URLFingerprint, row: UInt32) -> UInt64 {
        IndexRun.mix(IndexRun.mix(identity.low ^ seed) ^ identity.high) << 32 | UInt64(row)
    }

    /// The URL's latest entry in the sealed rows from number `first` on.
    func find(_ identity: URLFingerprint, from first: UInt32 = 0, _ rows: SealedRows) throws(StoreError)
        -> SeenRow?
    {
        let hash = UInt32(entry(identity, row: 0) >> 32)
        var numbers: [UInt32] = []
        for run in runs where IndexRun.prefix(of: hash, depth: run.depth) == run.prefix {
            try run.find(hash, host: host, rows, into: &numbers)
        }
        guard !numbers.isEmpty else { return nil }
        for number in numbers.sorted(by: >) where number >= first {
            let groups = try rows.value(SealedRows.Key(host: host, kind: .log, number: number))
            do throws(RowError) {
                if let row = try HostLog.lastRow(of: identity, in: groups) { return row }
            } catch {
                throw rows.corrupt("\(error)")
            }
        }
        return nil
    }

    /// Seals the log rows before `end`, whose `entries` these are.
    mutating func seal(_ entries: [UInt64], below end: UInt32, _ rows: SealedRows, _ batch: inout StoreBatch)
        throws(StoreError)
    {
        sealedRows = end
        add(entries.sorted()[...], depth: 0, rows, &batch)
        for _ in 0..<Self.mergesPerSealMax {
            guard let parts = nextMerge() else { return }
            var merged: [UInt64] = []
            merged.reserveCapacity(parts.reduce(0) { $0 + $1.count })
            for part in parts { try part.drain(into: &merged, host: host, rows, &batch) }
            runs.removeAll { run in parts.contains { $0.number == run.number } }
            merged.sort()
            let depth = min(parts[0].depth + (merged.count > runEntriesMax ? 1 : 0), IndexRun.depthMax)
            add(merged[...], depth: depth, rows, &batch)
        }
    }

    /// Writes sorted entries as one run for each range of hashes at this depth.
    private mutating func add(
        _ entries: ArraySlice<UInt64>, depth: Int, _ rows: SealedRows, _ batch: inout StoreBatch
    ) {
        var rest = entries
        while let first = rest.first {
            let prefix = IndexRun.prefix(of: UInt32(first >> 32), depth: depth)
            let own = rest.prefix { IndexRun.prefix(of: UInt32($0 >> 32), depth: depth) == prefix }
            rest = rest.dropFirst(own.count)
            lastRun += 1
            let run = IndexRun(number: lastRun, depth: depth, prefix: prefix, count: own.count)
            run.write(own, host: host, rows, &batch)
            runs.append(run)
        }
    }

    /// The smallest runs of one range, if there are enough and the largest has at most half of their entries.
    private func nextMerge() -> [IndexRun]? {
        var rest = runs.sorted { ($0.depth, $0.prefix, $0.count) < ($1.depth, $1.prefix, $1.count) }[...]
        while let first = rest.first {
            var parts = rest.prefix { $0.depth == first.depth && $0.prefix == first.prefix }
            rest = rest.dropFirst(parts.count)
            while parts.count >= Self.runsPerMerge, let largest = parts.last {
                if 2 * largest.count <= parts.reduce(0, { $0 + $1.count }) { return Array(parts) }
                parts.removeLast()
            }
        }
        return nil
    }
}
