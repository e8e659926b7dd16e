import MocraFastPath

/// Gives a new run, or one shard of it, the rows of a crawl that has moved, before it starts any work.
///
/// The frontier writes and counts each record, so keys and ledger never come from the file. Each commit has a
/// checkpoint, from which the next process or the shard's next owner continues.
///
/// ```
/// meta row "moved": the number of the file's blocks that are done | 1 once the import is complete, else 0
/// ```
struct CrawlImport: Sendable {
    private static let key: [UInt8] = Array("moved".utf8)
    private static let commitBytes: Int = 256 << 10

    let crawl: MovedCrawl
    /// Nil for a run without shards.
    let shards: ShardMap?
    let frontier: FrontierStore
    let writer: StoreWriter

    /// The first block that the store lacks. Nil if it needs none, because the import is complete or the run
    /// began without one.
    static func nextBlock(in store: any Store) throws(StoreError) -> Int? {
        guard let row = try store.value(.meta, key) else {
            return try RunOpening.layout(of: store) == nil ? 0 : nil
        }
        do throws(RowError) {
            var reader = unsafe RowReader(row.span.bytes)
            let count = try reader.count()
            return try reader.byte() == 0 ? count : nil
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"moved\": \(error)")
        }
    }

    func run(from first: Int, _ opening: RunOpening, _ modules: [CompiledModule]) async throws(StoreError) {
        // The run builds its index afterwards, with the weights of its domains.
        frontier.index = nil
        if opening.isNew {
            try await writer.commit { Self.mark(0, isComplete: false, &$0) }
            // The seeds are queued again, because only then are their origins known. Most are duplicates.
            try await opening.prepare(
                writer, frontier, shards?.isHome == false ? [] : modules, startsAgain: true)
        }
        var next = first
        while next < crawl.blocks.count {
            let (records, end) = try await BlockingPool.disk.run { [next] () throws(StoreError) in
                try read(from: next)
            }
            try await writer.commit { batch throws(StoreError) in
                for record in records { try add(record, &batch) }
                frontier.count(RunCounters(), &batch)
                Self.mark(end, isComplete: false, &batch)
            }
            next = end
        }
        try await writer.commit { [next] batch in
            if shards?.isHome != false { addTotals() }
            frontier.count(RunCounters(), &batch)
            IndexRow.deleteAll(&batch)
            Self.mark(next, isComplete: true, &batch)
        }
    }

    /// The records for one commit, and the block after them.
    private func read(from first: Int) throws(StoreError) -> (records: [MovedRecord], end: Int) {
        var records: [MovedRecord] = []
        var (end, byteCount) = (first, 0)
        while end < crawl.blocks.count, byteCount < Self.commitBytes {
            let block = crawl.blocks[end]
            end += 1
            guard block.section.belongs(to: shards) else { continue }
            records += try crawl.records(in: block)
            byteCount += block.bytes.count
        }
        return (records, end)
    }

    private func add(_ record: MovedRecord, _ batch: inout StoreBatch) throws(StoreError) {
        switch record {
        case .settled(let host, let identity, let row):
            frontier.counts.add(settled: row.fate)
            try frontier.putSeen(SeenTable.Key(identity, host: host), row, &batch)
        case .queued(let row):
            frontier.counts.ledger.discovered += 1
            frontier.counts.ledger.queued += 1
            try frontier.enqueue(try renumbered(row), &batch)
        case .link(let row, let refusal):
            _ = try frontier.admit([(try candidate(row), refusal)], parentLog: 0, &batch)
        case .deferred(let row, let reason):
            try count(row, as: .filtered(reason.skip))
            DeferredURLs(frontier: frontier, reason: reason).add(try candidate(row), at: newKey(row), &batch)
        case .failed(let row, let isFiltered):
            try count(row, as: isFiltered ? .filtered(.robots) : .done)
            FailedURLs(frontier: frontier).add(
                try candidate(row), at: newKey(row), isFiltered: isFiltered, &batch)
        case .host(let name, let row): batch.put(.hosts, Array(name.utf8), row.encoded)
        case .domain(let name, let row): row.put(at: StoredDomain.key(name), &batch)
        case .mirror(let name, let verdict):
            let row = StoredSite.row(verdict, of: name[...])
            batch.put(.meta, row.key, row.value)
        case .scope(let module, let host):
            var row = RowWriter()
            row.text(module)
            row.text(host)
            batch.put(.meta, Array("\(MovedRecord.scopePrefix)/".utf8) + row.bytes, row.bytes)
        case .checkpoint(let name, let checkpoint):
            batch.put(.meta, Array("\(MovedRecord.seedsPrefix)/\(name)".utf8), checkpoint.encoded)
        // The feature that owns these rows imports them.
        case .history: break
        case .override, .ranks, .seed, .input, .listEnd, .column:
            preconditionFailure("a record that no shard stores")
        }
    }

    /// Counts a settled URL unless its record in the seen set has done so.
    private func count(_ row: FrontierRow, as fate: SeenRow.Fate) throws(StoreError) {
        if let identity = row.identity, try frontier.seenRow(identity, of: row.request) != nil { return }
        frontier.counts.add(settled: fate)
    }

    /// Adds what belongs to no shard. Limits on pages and bytes count on, whereas the outputs start anew.
    private func addTotals() {
        var totals = StoredCounts()
        totals.skips = crawl.counts.skips
        totals.ledger.done = crawl.counts.ledger.done
        totals.ledger.dead = crawl.counts.ledger.dead
        totals.ledger.filtered = totals.skips.values.reduce(0, +)
        totals.ledger.discovered = totals.ledger.done + totals.ledger.dead + totals.ledger.filtered
        totals.ledger.duplicates = crawl.counts.ledger.duplicates
        totals.counters = crawl.counts.counters
        if !crawl.continuesRun { totals.counters.items = 0 }
        totals.fetched = crawl.counts.fetched
        totals.receivedBytes = crawl.counts.receivedBytes
        frontier.counts.add(totals)
    }

    private func renumbered(_ row: FrontierRow) throws(StoreError) -> FrontierRow {
        guard crawl.steps.pairs.indices.contains(row.node), case let step = crawl.steps.pairs[row.node],
            let number = frontier.modules.number(module: step.module, node: step.node)
        else { throw crawl.invalid("it has URLs for a step that the job lacks: give it the crawl's options") }
        var row = row
        row.node = number
        return row
    }

    private func candidate(_ row: FrontierRow) throws(StoreError) -> FrontierStore.Candidate {
        let row = try renumbered(row)
        do throws(RowError) {
            return try frontier.modules.link(row)
        } catch {
            throw crawl.invalid("it has \(error.reason)")
        }
    }

    private func newKey(_ row: FrontierRow) -> FrontierKey {
        let number = frontier.sequences.nextFrontier(&frontier.counts)
        return FrontierKey(
            host: frontier.layout.hostKey(of: row.request.url), priority: row.priority, depth: row.depth,
            sequence: number * UInt64(FrontierSegment.membersMax))
    }

    private static func mark(_ blocks: Int, isComplete: Bool, _ batch: inout StoreBatch) {
        var row = RowWriter()
        row.number(blocks)
        row.byte(isComplete ? 1 : 0)
        batch.put(.meta, key, row.bytes)
    }
}
