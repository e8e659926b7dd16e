import MocraFastPath

/// The seen set of one partition: the fate of every URL that it has found.
///
/// A host's `HostLog` is read once and then answers from memory, and a change appends one row to it. A host
/// that is too large for that *spills*: its entries move to `SeenRows`, one row per URL, where a Bloom filter
/// answers most lookups. Idempotency keys belong to no host, and are always in `SeenRows`.
///
/// Isolation: the partition's store thread. `row` alone changes nothing, and may read any host.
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

    private final class Host {
        let key: UInt64
        var log: HostLog
        /// How much of the log is in the store or the batch.
        var writtenBytes: Int
        var rowCount: UInt32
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
            rowCount = loaded.rowCount
            hasSpilled = loaded.hasSpilled
            writtenBytes = log.byteCount
            debt = log.byteCount + Int(rowCount) * SeenTable.rowCostBytes
        }
    }

    /// A longer log spills. That is after 15,000 to 60,000 URLs.
    static let logBytesMax: Int = HostLog.bytesMax / 2
    /// The most lookups that are prefetched. Their cached rows still fit into a log that is about to spill.
    private static let expectedMax: Int = 8_192
    private static let hostOverheadBytes: Int = 320
    /// The cost of reading a row and of a lookup in `SeenRows`, as bytes of a log that take as long to read.
    private static let rowCostBytes: Int = 256
    private static let lookupCostBytes: Int = 2_048
    /// A host with more debt spills when it is evicted, so that a large log is not read for a few links again
    /// and again.
    private static let debtMax: Int = 96 << 10

    /// The memory for logs.
    var bytesMax: Int = 64 << 20
    /// A budget that this table shares with those of other runs, and its size in bytes.
    var sharedBudget: (share: MemoryBudget.Share, bytes: Int)?
    private let store: any Store
    /// False for a run that began before store format 4. Its logs are only a cache of `SeenRows`.
    private let storesLogs: Bool
    private var rows: SeenRows
    private var hosts: [UInt64: Host] = [:]
    /// The order of eviction, in which a host that was used gets a second chance.
    private var order: FirstInFirstOut<Host> = FirstInFirstOut()
    private var last: Host?
    private var touched: [Host] = []
    private var expected: [Key] = []
    private(set) var memoryBytes: Int = 0
    /// Only stored, so that `HostLog.select` keeps its loads.
    private var loadedSum: UInt8 = 0
    private var scratch: RowWriter = RowWriter()

    init(_ store: any Store, _ layout: KeyLayout, storesLogs: Bool) {
        (self.store, self.storesLogs) = (store, storesLogs)
        rows = SeenRows(store, layout)
    }

    // MARK: Reading

    /// What is known of a URL; nil if it was never found. Reads the host's log unless that is in memory.
    func row(_ key: Key) throws(StoreError) -> SeenRow? {
        guard !key.isIdempotencyKey else { return try rows.row(key) }
        if let host = hosts[key.host] { return try row(key, in: host) }
        return try row(key, in: try load(key.host))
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
        } else if !host.hasSpilled || host.isPrefetched {
            return (false, nil)
        }
        return try row(key, in: host).map { (true, $0) } ?? (false, nil)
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

    /// Announces a lookup. If any lookup of a host is announced before `prefetch`, all until `flush` must be.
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
        for (key, written) in zip(expected, try rows.writtenRows(expected)) {
            let host = try host(key.host)
            host.isPrefetched = true
            guard let row = rows.unwrittenRow(key) ?? written else { continue }
            host.log.cache(key.identity, row, &scratch)
        }
    }

    private func row(_ key: Key, in host: Host) throws(StoreError) -> SeenRow? {
        guard let entry = host.log.find(key.identity) else {
            return host.hasSpilled ? try rows.row(key) : nil
        }
        return host.log.row(of: entry)
    }

    // MARK: Writing

    /// Records a URL's fate. It may reach the batch only with `flush`.
    func put(_ key: Key, _ row: SeenRow, _ batch: inout StoreBatch) throws(StoreError) {
        guard !key.isIdempotencyKey else { return rows.stage(key, row, batch) }
        let host = try host(key.host)
        host.log.record(key.identity, row, &scratch)
        if host.log.byteCount > Self.logBytesMax { spill(host, &batch) }
    }

    /// Adds one row per changed host to the batch, and evicts hosts beyond the budget.
    func flush(_ batch: inout StoreBatch) {
        for host in touched {
            if host.log.byteCount > Self.logBytesMax { spill(host, &batch) } else { write(host, &batch) }
            (host.isTouched, host.isPrefetched) = (false, false)
            let bytes = host.log.memoryBytes + Self.hostOverheadBytes
            memoryBytes += bytes - host.accountedBytes
            host.accountedBytes = bytes
        }
        touched.removeAll(keepingCapacity: true)
        last = nil
        evict(downTo: currentBytesMax(), &batch)
        rows.flush(&batch)
    }

    /// Forgets all logs, because other partitions may change them from now on. No batch may be unwritten.
    func dropLogs() {
        precondition(touched.isEmpty, "the seen set was not flushed")
        hosts = [:]
        order = FirstInFirstOut()
        memoryBytes = 0
    }

    private func write(_ host: Host, _ batch: inout StoreBatch) {
        guard host.log.byteCount > host.writtenBytes else { return }
        scratch.removeAll()
        host.log.closeGroups(from: host.writtenBytes, writingTo: &scratch)
        if !storesLogs {
            stageRows(of: host, from: host.writtenBytes, batch)
        } else if !scratch.bytes.isEmpty {
            appendRow(scratch.bytes, to: host, &batch)
        }
        host.writtenBytes = host.log.byteCount
    }

    private func spill(_ host: Host, _ batch: inout StoreBatch) {
        stageRows(of: host, from: storesLogs ? 0 : host.writtenBytes, batch)
        if storesLogs {
            for number in stride(from: 1, to: host.rowCount, by: 1) {
                let key = HostLogRows.key(host: host.key, row: number)
                unsafe batch.delete(.seen, key.span.bytes)
            }
            host.rowCount = 0
            appendRow([], to: host, &batch)
        }
        host.log = HostLog()
        host.writtenBytes = 0
        host.debt = 0
        (host.hasSpilled, host.isPrefetched) = (true, false)
    }

    private func appendRow(_ value: [UInt8], to host: Host, _ batch: inout StoreBatch) {
        let key = HostLogRows.key(host: host.key, row: host.rowCount)
        unsafe batch.put(.seen, key.span.bytes, value.span.bytes)
        host.rowCount += 1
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
        }
        if !host.isTouched { touched.append(host) }
        (host.isTouched, last) = (true, host)
        return host
    }

    private func load(_ key: UInt64) throws(StoreError) -> Host {
        Host(key, storesLogs ? try HostLogRows.load(host: key, from: store) : .init(hasSpilled: true))
    }

    private func currentBytesMax() -> Int {
        guard let total = sharedBudget?.bytes,
            let kibibytes = sharedBudget?.share.limit(holding: memoryBytes >> 10, of: total >> 10)
        else { return bytesMax }
        return min(bytesMax, max(HostLog.bytesMax, kibibytes << 10))
    }

    /// Evicts hosts beyond the budget. Its steps are bounded, since those of the current batch cannot leave.
    private func evict(downTo bytesMax: Int, _ batch: inout StoreBatch) {
        for _ in 0..<min(order.count, 512) {
            guard memoryBytes > bytesMax, let host = order.popFirst() else { return }
            if !host.wasUsed, host.debt > Self.debtMax { spill(host, &batch) }
            if host.wasUsed || host.generation == batch.generation {
                host.wasUsed = false
                order.append(host)
            } else {
                hosts[host.key] = nil
                memoryBytes -= host.accountedBytes
            }
        }
    }
}
