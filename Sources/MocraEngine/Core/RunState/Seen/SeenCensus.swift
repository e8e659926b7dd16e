import MocraFastPath

/// Counts what table `seen` holds, and finds the hosts that lack rows. Add all rows in key order, and then
/// call `finish`.
struct SeenCensus: Sendable {
    private struct Host {
        var key: UInt64 = 0
        var loaded: HostLogRows.Loaded = HostLogRows.Loaded()
        var logRows: Int = 0
        var lastRow: Int = -1
        var indexPages: Int = 0
        var urlRows: Int = 0
        var isSmall: Bool = false

        var isWhole: Bool {
            let rows = loaded.index.map { max(lastRow + 1, Int($0.sealedRows)) + 1 } ?? lastRow + 1
            if isSmall { return logRows == 1 && indexPages == 0 }
            return logRows == rows && indexPages == loaded.index?.runs.reduce(0) { $0 + $1.rowCount } ?? 0
                && (!loaded.hasSpilled || urlRows > 0)
        }
    }

    /// Entries of logs and small hosts, including those that later ones replace.
    private(set) var entries: Int = 0
    /// Queued URLs outside small hosts. Replaced entries of sealed rows count too.
    private(set) var queued: Int = 0
    private(set) var smallURLs: Int = 0
    private(set) var damagedHosts: [(key: UInt64, hasURLRows: Bool)] = []
    private var host: Host = Host()

    init() {}

    /// Reads a whole table. An unreadable row counts as missing.
    init(_ store: any Store) throws(StoreError) {
        try store.scan(.seen, from: [], below: nil, reversed: false) { key, value in
            try? add(key, value)
            return true
        }
        finish()
    }

    /// Errors: `RowError` for an unreadable row.
    mutating func add(_ key: RawSpan, _ value: RawSpan) throws(RowError) {
        let (hostKey, kind) = try HostLogRows.decode(key)
        if hostKey != host.key { finish() }
        host.key = hostKey
        switch kind {
        case .indexPage: host.indexPages += 1
        case .url(let identity):
            host.urlRows += 1
            if case .queued = try SeenRow(value).fate, host.loaded.log.find(identity) == nil { queued += 1 }
        case .log(let number):
            if number != HostLogRows.movedRow { host.lastRow = Int(number) }
            if host.loaded.index != nil || host.logRows != number { countLog() }
            do throws(RowError) {
                try host.loaded.add(value, number: number, host: hostKey)
                if let small = host.loaded.small {
                    for index in small.links.indices { _ = try small.row(at: index) }
                }
            } catch {
                host.loaded.log = HostLog()
                throw error
            }
            host.logRows += 1
        }
    }

    mutating func finish() {
        countLog()
        if !host.isWhole { damagedHosts.append((host.key, host.urlRows > 0)) }
        host = Host()
    }

    private mutating func countLog() {
        let log = exchange(&host.loaded.log, with: HostLog())
        host.loaded.rowEnds = []
        log.forEachFingerprint(in: 0..<log.byteCount) { _ in entries += 1 }
        if let small = host.loaded.small.take() {
            host.isSmall = true
            smallURLs += small.links.count
        } else {
            log.forEachURL { if case .queued = $1.fate { queued += 1 } }
        }
    }
}
