import MocraFastPath

/// Reads a partition's queued URLs and hosts for its lane, some at a time.
package struct FrontierReader {
    /// The result of reading one host's rows.
    package struct Rows: Sendable {
        /// The host key.
        var host: UInt64
        package var queued: [QueuedURL] = []
        /// The host's first row after these; nil if there is none.
        var next: FrontierKey?
    }

    /// What a lane needs from the store.
    package struct Query: Sendable {
        package var readings: [FrontierWindowMachine.Reading] = []
        /// Hosts whose own rows and whose domains' rows are wanted.
        var hosts: [String] = []
        /// How many hosts to take from the index.
        package var scan: Int?
        /// Whether a host's row must count its pages, even if it had no budget when they were fetched.
        var countsPages: Bool = false

        package init(readings: [FrontierWindowMachine.Reading] = [], hosts: [String] = [], scan: Int? = nil) {
            self.readings = readings
            self.hosts = hosts
            self.scan = scan
        }

        var isEmpty: Bool { readings.isEmpty && hosts.isEmpty && scan == nil }
    }

    /// The response to a `Query`, part for part.
    package struct QueryResult: Sendable {
        package var rows: [Rows] = []
        var hosts: [(name: String, row: StoredHost?, domain: StoredDomain?, site: StoredSite)] = []
        package var page: HostIndex.Page?
    }

    private let frontier: FrontierStore

    package init(_ frontier: FrontierStore) { self.frontier = frontier }

    /// Answers the query of one of `laneCount` lanes. A scan returns only that lane's hosts.
    package func run(_ query: Query, lane: Int = 0, of laneCount: Int = 1) throws(StoreError) -> QueryResult {
        var result = QueryResult()
        for reading in query.readings { result.rows.append(try rows(reading)) }
        for name in query.hosts {
            let value = try frontier.store.value(.hosts, Array(name.utf8))
            var row = try value.map { value throws(StoreError) in unsafe try host(value.span.bytes) }
            if query.countsPages, row?.pages ?? 0 == 0, case let pages = try begunPages(of: name), pages > 0 {
                row = row ?? StoredHost()
                row?.pages = pages
            }
            let domain = try StoredDomain(DomainBudgets.domain(ofHost: name[...]), in: frontier.store)
            result.hosts.append((name, row, domain, try StoredSite(name, in: frontier.store)))
        }
        if let scan = query.scan {
            result.page = try frontier.index?.take(scan) {
                frontier.layout.lane(ofHostKey: $0, count: laneCount) == lane
            }
        }
        return result
    }

    /// The URLs that have had their first fetch. Complexity: O(the host's URLs).
    private func begunPages(of name: String) throws(StoreError) -> Int {
        let host = frontier.layout.hostKey(name[...])
        var writer = RowWriter()
        writer.sortable(host)
        var pages = 0
        try HostLogRows.forEachEntry(
            in: frontier.store, from: writer.bytes, below: writer.bytes + repeatElement(0xFF, count: 17)
        ) { _, _, row in
            switch row.fate {
            case .done, .dead: pages += 1
            case .queued, .filtered: break
            }
        }
        let first = FrontierKey(host: host, order: 0, depth: 0, sequence: 0)
        try frontier.table.scan(from: first) { key, value throws(StoreError) in
            guard key.host == host else { return false }
            if try queued(key, value).tries.starts > 0 { pages += 1 }
            return true
        }
        return pages
    }

    /// Reads a host's rows in fetch order.
    private func rows(_ reading: FrontierWindowMachine.Reading) throws(StoreError) -> Rows {
        var rows = Rows(host: reading.host)
        guard try frontier.index?.isHeld(reading.host) != true else { return rows }
        try frontier.table.scan(from: reading.from) { key, value throws(StoreError) in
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

    /// Errors: `corrupt` unless the frontier has exactly `expected` rows.
    func checkRowCount(_ expected: Int) throws(StoreError) {
        var count = 0
        try frontier.table.scan(from: FrontierKey(host: 0, order: 0, depth: 0, sequence: 0)) { _, _ in
            count += 1
            return true
        }
        guard count != expected else { return }
        throw .corrupt(
            path: frontier.store.path,
            reason: "the ledger counts \(expected) queued URLs, the frontier holds \(count)"
        )
    }

    /// The domain rows for a run that has none, because its version counted pages only by host.
    func missingDomainRows() throws(StoreError) -> StoreBatch? {
        var (hasRows, pages): (Bool, [String: Int]) = (false, [:])
        try frontier.store.scanMeta(StoredDomain.prefix) { _, _ in
            hasRows = true
            return false
        }
        guard !hasRows else { return nil }
        try frontier.store.scan(.hosts, from: [], below: nil, reversed: false) {
            key, value throws(StoreError) in
            let name = unsafe key.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
            if case let count = try host(value).pages, count > 0 {
                pages[DomainBudgets.domain(ofHost: name[...]), default: 0] += count
            }
            return true
        }
        var batch = StoreBatch()
        for (domain, count) in pages { StoredDomain(pages: count).put(at: StoredDomain.key(domain), &batch) }
        return pages.isEmpty ? nil : batch
    }

    private func host(_ value: RawSpan) throws(StoreError) -> StoredHost {
        do throws(RowError) {
            return try StoredHost(value)
        } catch {
            throw .corrupt(path: frontier.store.path, reason: "table hosts: \(error)")
        }
    }

    private func queued(_ key: FrontierKey, _ value: RawSpan) throws(StoreError) -> QueuedURL {
        do throws(RowError) {
            let row = try FrontierRow(value)
            return QueuedURL(
                candidate: try frontier.modules.candidate(row, key), tries: row.tries,
                notBefore: row.notBefore)
        } catch {
            throw .corrupt(path: frontier.store.path, reason: "table frontier: \(error)")
        }
    }
}
