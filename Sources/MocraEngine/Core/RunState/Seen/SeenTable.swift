import DequeModule
import MocraFastPath

/// The seen set of one partition: the fate of every URL that it has found.
///
/// A host's `HostLog` is read once and then answers from memory, and a `flush` appends one row to it. A log
/// that is too large for that is *sealed*: its rows stay where they are, and a `LogIndex` finds their URLs.
/// In older layouts it *spills* into `SeenRows` instead, one row per URL. Idempotency keys belong to no host,
/// and are always in `SeenRows`.
///
/// Isolation: the partition's store thread. `row` and `forms` alone may read any host.
final class SeenTable {
    struct Key: Sendable {
        let host: UInt64
        let identity: URLFingerprint
        let isIdempotencyKey: Bool

        init(_ identity: URLFingerprint, host: UInt64) {
            self.host = host
            self.identity = identity
            isIdempotencyKey = false
        }

        /// - Parameter host: The host key of the request's URL.
        init(_ identity: URLFingerprint, of request: borrowing Request, host: UInt64) {
            isIdempotencyKey = request.idempotencyKey != nil
            // An idempotency key names the same request on every host.
            self.host = isIdempotencyKey ? identity.low : host
            self.identity = identity
        }
    }

    /// How a host's URLs are stored.
    enum Form {
        case unknown
        case small(SmallHost)
        case log
    }

    private final class Host {
        let key: UInt64
        var log: HostLog
        /// How much of the log is in the store or the batch.
        var writtenBytes: Int
        /// Where each row that is not sealed ends in `log`.
        var rowEnds: [UInt32]
        var index: LogIndex?
        /// Set until `takeSmallHost`.
        var small: Box<SmallHost>?
        /// Whether a URL that the log lacks may be in `SeenRows`.
        var hasSpilled: Bool
        /// The URLs announced by `expect` have been looked up there.
        var isPrefetched: Bool = false
        var isTouched: Bool = false
        var wasUsed: Bool = true
        /// The batch of its last write. The host cannot be evicted before that batch is in the store.
        var generation: UInt64?
        /// What reading the log has cost beyond what it has saved since, in bytes read.
        var debt: Int
        var accountedBytes: Int = 0

        init(_ key: UInt64, _ loaded: HostLogRows.Loaded) {
            self.key = key
            log = loaded.log
            rowEnds = loaded.rowEnds
            index = loaded.index
            hasSpilled = loaded.hasSpilled
            writtenBytes = log.byteCount
            debt = log.byteCount + rowEnds.count * SeenTable.rowCostBytes
            if loaded.small != nil { small = Box() }
            small?.value = loaded.small
        }

        var sealedRows: UInt32 { index?.sealedRows ?? 0 }
    }

    /// A longer log is sealed or spills. That is after 15,000 to 60,000 URLs.
    static let logBytesMax: Int = HostLog.bytesMax / 2
    /// When memory is short, a log of this size is sealed. So is one that is evicted, from half of it.
    private static let sealBytesMin: Int = 32 << 10
    /// A lookup reads one sealed row.
    private static let rowBytes: Int = 8 << 10
    /// The most lookups that are prefetched. Their cached rows still fit into a log that is about to spill.
    private static let expectedMax: Int = 8_192
    /// The most hosts that are loaded while `trim` waits for a `flush`.
    private static let loadedMax: Int = 16
    private static let hostOverheadBytes: Int = 320
    /// The cost of reading a row and of a lookup in `SeenRows`, as bytes of a log that take as long to read.
    private static let rowCostBytes: Int = 256
    private static let lookupCostBytes: Int = 2_048
    /// A host with more debt spills when it is evicted, so that a large log is not read for a few links again
    /// and again.
    private static let debtMax: Int = 96 << 10

    let layout: SeenLayout
    /// The memory for logs and their indexes.
    var bytesMax: Int = 64 << 20
    /// A budget that this table shares with those of other runs, and its size in bytes.
    var sharedBudget: (share: MemoryBudget.Share, bytes: Int)?
    private let store: any Store
    private var rows: SeenRows
    private var sealed: SealedRows
    /// The small hosts of the batch with this generation.
    private var unwritten: (hosts: [UInt64: SmallHost], generation: UInt64) = ([:], 0)
    private var newEntries: Int = 0
    private var hosts: [UInt64: Host] = [:]
    /// The order of eviction, in which a host that was used gets a second chance.
    private var order: Deque<Host> = Deque()
    private var last: Host?
    private var touched: [Host] = []
    private var expected: [Key] = []
    private var hasPrefetched: Bool = false
    private var logBytes: Int = 0
    /// The hosts that were loaded since the last eviction.
    private var loadedCount: Int = 0
    /// Only stored, so that `HostLog.select` keeps its loads.
    private var loadedSum: UInt8 = 0
    private var scratch: RowWriter = RowWriter()

    var memoryBytes: Int { logBytes + sealed.memoryBytes }

    /// If false, logs are only a cache of `SeenRows`.
    private var storesLogs: Bool { layout != .rows }

    init(_ store: any Store, _ keys: KeyLayout, _ layout: SeenLayout) {
        self.store = store
        self.layout = layout
        rows = SeenRows(store, keys)
        sealed = SealedRows(store, bytesMax: HostLog.bytesMax)
    }

    // MARK: Reading

    /// What is known of a URL; nil if it was never found. Reads the host's log unless that is in memory.
    func row(_ key: Key) throws(StoreError) -> SeenRow? {
        guard !key.isIdempotencyKey else { return try rows.row(key) }
        if let host = hosts[key.host] { return try row(key, in: host, sealed) }
        do throws(StoreError) {
            return try row(key, in: try load(key.host), SealedRows(store, bytesMax: 0))
        } catch {
            // The host's own thread may have merged its index between two of those reads.
            return try row(key, in: try load(key.host), SealedRows(store, bytesMax: 0))
        }
    }

    /// Reads the hosts together, which is cheapest in key order.
    func forms(of keys: [UInt64]) throws(StoreError) -> [Form] {
        var forms: [Form] = []
        var missing: [Int] = []
        var names = RowWriter(capacity: keys.count * HostLogRows.Key.count)
        for key in keys {
            let known = hosts[key] != nil ? .log : unwritten.hosts[key].map(Form.small)
            forms.append(known ?? .unknown)
            guard known == nil else { continue }
            let name = HostLogRows.key(host: key, row: 0)
            unsafe names.append(name.span.bytes)
            missing.append(forms.count - 1)
        }
        let bytes = names.bytes
        unsafe try store.read(.seen, keys: bytes.span.bytes, keyBytes: HostLogRows.Key.count) {
            index, value in
            guard let value else { return }
            // Loading the log reports a malformed row.
            forms[missing[index]] = (try? SmallHost(key: keys[missing[index]], value)).map(Form.small) ?? .log
        }
        return forms
    }

    /// As `row`, for a host of this partition, whose log then stays in memory.
    ///
    /// - Parameter wanted: The states whose rows the caller needs.
    func lookUp(_ key: Key, wanted: SeenRow.States) throws(StoreError) -> (isKnown: Bool, row: SeenRow?) {
        guard !key.isIdempotencyKey else { return try rows.row(key).map { (true, $0) } ?? (false, nil) }
        let host = try host(key.host)
        host.debt -= Self.lookupCostBytes
        if let entry = host.log.find(key.identity) {
            if wanted.isDisjoint(with: host.log.state(of: entry)) { return (true, nil) }
        } else if let index = host.index {
            guard let row = try index.find(key.identity, sealed) else { return (false, nil) }
            if host.log.byteCount <= Self.logBytesMax { host.log.cache(key.identity, row, &scratch) }
            return (true, row)
        } else if !host.hasSpilled || host.isPrefetched {
            return (false, nil)
        }
        return try row(key, in: host, sealed).map { (true, $0) } ?? (false, nil)
    }

    /// The indices of the links that need a `lookUp`, which this announces. The others are duplicates.
    func select(_ plain: PlainLinks, host key: UInt64, wanted: SeenRow.States) throws(StoreError) -> [UInt32]
    {
        let (host, links) = (try host(key), plain.links)
        var selected: [UInt32] = []
        selected.reserveCapacity(links.count)
        loadedSum = host.log.select(links.span, wanted: wanted, into: &selected)
        host.debt -= Self.lookupCostBytes * (links.count - selected.count)
        guard host.hasSpilled else { return selected }
        for index in selected { try expect(Key(links[Int(index)].identity, host: key)) }
        return selected
    }

    /// Announces a lookup. If any lookup of a host is announced before `prefetch`, all must be, until
    /// `endLookups`.
    func expect(_ key: Key) throws(StoreError) {
        guard !key.isIdempotencyKey else { return }
        let host = try host(key.host)
        if host.hasSpilled, host.log.find(key.identity) == nil { expected.append(key) }
    }

    /// Reads the announced URLs of spilled hosts together.
    func prefetch(_ batch: borrowing StoreBatch) throws(StoreError) {
        rows.forgetWrittenRows(batch)
        defer { expected.removeAll(keepingCapacity: expected.count <= Self.expectedMax) }
        guard !expected.isEmpty, expected.count <= Self.expectedMax else { return }
        hasPrefetched = true
        for (key, written) in zip(expected, try rows.writtenRows(expected)) {
            let host = try host(key.host)
            host.isPrefetched = true
            guard let row = rows.unwrittenRow(key) ?? written else { continue }
            host.log.cache(key.identity, row, &scratch)
        }
    }

    private func row(_ key: Key, in host: Host, _ sealed: SealedRows) throws(StoreError) -> SeenRow? {
        guard let entry = host.log.find(key.identity) else {
            return host.hasSpilled ? try rows.row(key) : try host.index?.find(key.identity, sealed)
        }
        return host.log.row(of: entry)
    }

    // MARK: Writing

    /// Records a URL's fate. It may reach the batch only with `flush`.
    func put(_ key: Key, _ row: SeenRow, _ batch: inout StoreBatch) throws(StoreError) {
        guard !key.isIdempotencyKey else { return rows.stage(key, row, batch) }
        let host = try host(key.host)
        precondition(host.small == nil, "a small host was changed before its expansion")
        host.log.record(key.identity, row, &scratch)
        if layout == .indexed { newEntries += 1 }
        if host.log.byteCount > Self.logBytesMax { try shrink(host, &batch) }
    }

    /// Writes a host whose form is not `log`.
    func put(_ small: SmallHost, _ batch: inout StoreBatch) {
        let key = HostLogRows.key(host: small.key, row: 0)
        let value = small.bytes
        unsafe batch.put(.seen, key.span.bytes, value.span.bytes)
        forgetWrittenRows(batch)
        unwritten.hosts[small.key] = small
    }

    /// If the host is small, turns its row into a log and returns it. The caller must queue its links.
    func takeSmallHost(_ key: UInt64) throws(StoreError) -> SmallHost? {
        guard layout == .indexed, case let host = try host(key), let small = host.small.take() else {
            return nil
        }
        host.writtenBytes = 0
        unwritten.hosts[key] = nil
        return small.value
    }

    /// Begins an empty log for a host that is not in memory, without reading the store.
    func beginLog(of key: UInt64, hasSpilled: Bool = false, _ batch: inout StoreBatch) {
        let host = Host(key, HostLogRows.Loaded(hasSpilled: hasSpilled))
        hosts[key] = host
        order.append(host)
        if hasSpilled { appendRow([], to: host, &batch) }
    }

    /// The log entries that `put` has added since the last call. Only the indexed layout counts them.
    func takeEntryCount() -> Int { exchange(&newEntries, with: 0) }

    /// Ends the lookups that `expect` has announced.
    func endLookups(_ batch: inout StoreBatch) {
        // Prefetched rows are cached in the logs, which may have to spill before the next ones.
        if hasPrefetched { flush(&batch) }
    }

    /// Adds the new rows of the changed hosts to the batch.
    func flush(_ batch: inout StoreBatch) {
        for host in touched {
            write(host, &batch)
            if layout != .indexed, host.log.byteCount > Self.logBytesMax { spill(host, &batch) }
            (host.isTouched, host.isPrefetched) = (false, false)
            account(for: host)
        }
        touched.removeAll(keepingCapacity: true)
        last = nil
        hasPrefetched = false
        rows.flush(&batch)
    }

    /// Frees the memory beyond the budget. Call it before a change. Until that is flushed it does nothing,
    /// unless many hosts were loaded.
    func trim(_ batch: inout StoreBatch) throws(StoreError) {
        if loadedCount > Self.loadedMax, !hasPrefetched { flush(&batch) }
        guard touched.isEmpty else { return }
        // Waiting links take the rest.
        let limit = layout == .indexed ? currentBytesMax() / 4 * 3 : currentBytesMax()
        sealed.bytesMax = limit - limit / 3
        forgetWrittenRows(batch)
        try evict(downTo: max(limit / 3, limit - sealed.memoryBytes), &batch)
        rows.flush(&batch)
    }

    /// Forgets all logs, because other partitions may change them from now on. No batch may be unwritten.
    func dropLogs() {
        precondition(touched.isEmpty, "the seen set was not flushed")
        hosts = [:]
        order = Deque()
        logBytes = 0
        unwritten.hosts = [:]
        sealed = SealedRows(store, bytesMax: HostLog.bytesMax)
    }

    private func forgetWrittenRows(_ batch: borrowing StoreBatch) {
        sealed.forgetWrittenRows(batch)
        if unwritten.generation != batch.generation { unwritten = ([:], batch.generation) }
    }

    private func write(_ host: Host, _ batch: inout StoreBatch) {
        if !storesLogs { stageRows(of: host, from: host.writtenBytes, batch) }
        while case let start = host.writtenBytes, start < host.log.byteCount {
            scratch.removeAll()
            host.writtenBytes = host.log.closeGroups(in: start..<start + Self.rowBytes, writingTo: &scratch)
            if storesLogs, !scratch.bytes.isEmpty { appendRow(scratch.bytes, to: host, &batch) }
        }
    }

    /// Empties a host's log in memory.
    private func shrink(_ host: Host, _ batch: inout StoreBatch) throws(StoreError) {
        if layout == .indexed { try seal(host, &batch) } else { spill(host, &batch) }
        account(for: host)
    }

    private func seal(_ host: Host, _ batch: inout StoreBatch) throws(StoreError) {
        write(host, &batch)
        var log = exchange(&host.log, with: HostLog())
        host.writtenBytes = 0
        guard !host.rowEnds.isEmpty else { return }
        var index = host.index ?? LogIndex(host: host.key, seed: .random(in: 0 ... .max))
        var entries: [UInt64] = []
        entries.reserveCapacity(log.byteCount / 16)
        var number = host.sealedRows
        var start = 0
        for end in exchange(&host.rowEnds, with: []) {
            let range = exchange(&start, with: Int(end))..<Int(end)
            log.forEachFingerprint(in: range) { entries.append(index.entry($0, row: number)) }
            let key = SealedRows.Key(host: host.key, kind: .log, number: number)
            number += 1
            guard key.number == 0 || host.generation == batch.generation else { continue }
            var row = RowWriter(capacity: range.count)
            log.closeGroups(in: range, writingTo: &row)
            if key.number == 0 {
                sealed.put(key, row.bytes, &batch)
            } else {
                sealed.pin(key, row.bytes, batch)
            }
        }
        try index.seal(entries, below: number, sealed, &batch)
        batch.put(.seen, HostLogRows.keyBytes(host: host.key, row: 0), index.bytes)
        host.index = index
        host.generation = batch.generation
    }

    private func spill(_ host: Host, _ batch: inout StoreBatch) {
        stageRows(of: host, from: storesLogs ? 0 : host.writtenBytes, batch)
        if storesLogs {
            for number in stride(from: 1, to: UInt32(host.rowEnds.count), by: 1) {
                let key = HostLogRows.key(host: host.key, row: number)
                unsafe batch.delete(.seen, key.span.bytes)
            }
            host.rowEnds = []
            appendRow([], to: host, &batch)
        }
        host.log = HostLog()
        host.writtenBytes = 0
        host.debt = 0
        (host.hasSpilled, host.isPrefetched) = (true, false)
    }

    private func appendRow(_ value: [UInt8], to host: Host, _ batch: inout StoreBatch) {
        let key = HostLogRows.key(host: host.key, row: host.sealedRows + UInt32(host.rowEnds.count))
        unsafe batch.put(.seen, key.span.bytes, value.span.bytes)
        host.rowEnds.append(UInt32(host.writtenBytes))
        host.generation = batch.generation
    }

    private func stageRows(of host: Host, from offset: Int, _ batch: borrowing StoreBatch) {
        host.log.forEachURL(from: offset) { rows.stage(Key($0, host: host.key), $1, batch) }
    }

    // MARK: Hosts in memory

    private func host(_ key: UInt64) throws(StoreError) -> Host {
        if let last, last.key == key { return last }
        let host: Host
        if let known = hosts[key] {
            host = known
            host.wasUsed = true
        } else {
            host = try load(key)
            hosts[key] = host
            order.append(host)
            loadedCount += 1
        }
        if !host.isTouched { touched.append(host) }
        (host.isTouched, last) = (true, host)
        return host
    }

    private func load(_ key: UInt64) throws(StoreError) -> Host {
        if let small = unwritten.hosts[key] { return Host(key, .init(log: small.log, small: small)) }
        return Host(key, storesLogs ? try HostLogRows.load(host: key, from: store) : .init(hasSpilled: true))
    }

    private func account(for host: Host) {
        let runBytes = (host.index?.runs.count ?? 0) * MemoryLayout<IndexRun>.stride
        let bytes = host.log.memoryBytes + 4 * host.rowEnds.count + runBytes + Self.hostOverheadBytes
        logBytes += bytes - exchange(&host.accountedBytes, with: bytes)
    }

    private func isWorthShrinking(_ host: Host) -> Bool {
        guard layout == .indexed else { return !host.wasUsed && host.debt > Self.debtMax }
        guard !host.wasUsed else { return host.log.byteCount >= Self.sealBytesMin }
        return host.log.byteCount + host.rowEnds.count * Self.rowCostBytes >= Self.sealBytesMin / 2
    }

    private func currentBytesMax() -> Int {
        guard let total = sharedBudget?.bytes,
            let kibibytes = sharedBudget?.share.limit(holding: memoryBytes >> 10, of: total >> 10)
        else { return bytesMax }
        return min(bytesMax, max(HostLog.bytesMax, kibibytes << 10))
    }

    /// Evicts hosts beyond the budget. Its steps are bounded, since those of the current batch cannot leave.
    private func evict(downTo bytesMax: Int, _ batch: inout StoreBatch) throws(StoreError) {
        for _ in 0..<min(order.count, 512 + 2 * exchange(&loadedCount, with: 0)) {
            guard logBytes > bytesMax, let host = order.popFirst() else { return }
            if isWorthShrinking(host) { try shrink(host, &batch) }
            if host.wasUsed || host.generation == batch.generation {
                host.wasUsed = false
                order.append(host)
            } else {
                hosts[host.key] = nil
                logBytes -= host.accountedBytes
            }
        }
    }
}
