package import MocraFastPath

/// Finds the rows of a URL without the run's modules, which know the namespace of each step.
package struct URLLookup {
    /// The most rows of the log, and of a host's queue, that one lookup reads.
    private static var scannedRowsMax: Int { 1_000_000 }

    private let frontier: FrontierStore

    package init(_ frontier: FrontierStore) { self.frontier = frontier }

    /// The seen rows of a plain request for the URL. `step` is nil in the module's own namespace.
    package func seenRows(of url: WebURL, module: String) throws(StoreError) -> [(
        step: String?, row: SeenRow
    )] {
        let request = Request(url)
        var rows: [(step: String?, row: SeenRow)] = []
        for step in [nil] + frontier.modules.steps(of: module).map(Optional.some) {
            let identity = request.identity(namespace: CompiledModule.namespace(of: module, step: step))
            if let row = try frontier.seenRow(identity, of: request) { rows.append((step, row)) }
        }
        return rows
    }

    /// As `seenRows`, for a URL that they lacked: what a link will become that waits for a batch, or is on
    /// its way to another partition.
    package func waitingRows(of url: WebURL, module: String) throws(StoreError) -> [(
        step: String?, row: SeenRow
    )] {
        let host = frontier.layout.hostKey(of: url)
        var found: SeenRow?
        func consider(_ row: FrontierRow, _ refusal: SkipReason?, parentLog: UInt64) {
            guard row.request.url == url, row.depth < found?.depth ?? .max,
                frontier.modules.names(row.node)?.module == module
            else { return }
            let fate: SeenRow.Fate =
                refusal.map { .filtered($0) } ?? .queued(order: 0, keyDepth: 0, sequence: 0)
            found = SeenRow(fate: fate, depth: row.depth, parentLog: parentLog)
        }
        let start = try TransferRow.start(in: frontier.store)
        try TransferRow.scan(frontier.store, from: start) { _, value throws(RowError) in
            if let waiting = try WaitingLinks(value) {
                for link in waiting.links where link.host == host {
                    consider(try waiting.row(of: link), link.refusal, parentLog: waiting.head.parentLog)
                }
            } else {
                let transfer = try TransferRow(value)
                for (row, refusal) in transfer.links { consider(row, refusal, parentLog: transfer.parentLog) }
            }
            return true
        }
        if let found { return [(nil, found)] }
        // A running crawl may have admitted it meanwhile.
        return try seenRows(of: url, module: module)
    }

    /// The identity under which a request of this step is known.
    func identity(of request: Request, module: String, step: String) throws(StoreError) -> URLFingerprint {
        let own = request.identity(namespace: CompiledModule.namespace(of: module, step: step))
        let shared = request.identity(namespace: CompiledModule.namespace(of: module))
        return try frontier.seenRow(own, of: request) == nil ? shared : own
    }

    /// What became of the latest request for a URL, whatever its method and identity.
    ///
    /// Complexity: O(rows of the host's queue and of the log), up to a limit.
    package func latestRow(of url: WebURL, module: String) throws(StoreError) -> SeenRow? {
        let host = frontier.layout.hostKey(of: url)
        var found: SeenRow?
        var rowsLeft = Self.scannedRowsMax
        try frontier.table.scan(from: FrontierKey(host: host, order: 0, depth: 0, sequence: 0)) {
            key, value in
            rowsLeft -= 1
            guard key.host == host, rowsLeft > 0 else { return false }
            guard let row = try? FrontierRow(value), row.request.url == url,
                frontier.modules.names(row.node)?.module == module
            else { return true }
            let fate = SeenRow.Fate(queuedAt: key)
            found = SeenRow(fate: fate, depth: row.depth, parentLog: row.parentLog, lastLog: row.lastLog)
            return false
        }
        if let found { return found }
        rowsLeft = Self.scannedRowsMax
        try frontier.store.scan(.log, from: [], below: nil, reversed: true) { key, value in
            rowsLeft -= 1
            var reader = RowReader(key)
            guard let row = try? LogRow(value), row.url == url.href, row.end == .done || row.end == .dead,
                frontier.modules.names(row.node)?.module == module, let sequence = try? reader.sortable64()
            else { return rowsLeft > 0 }
            let fate: SeenRow.Fate = row.end == .dead ? .dead(row.error ?? .parse) : .done
            found = SeenRow(fate: fate, depth: row.depth, parentLog: row.parentLog, lastLog: sequence)
            return false
        }
        return found
    }
}
