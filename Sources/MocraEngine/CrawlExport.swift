import MocraFastPath

/// Writes the state of a stopped crawl as a `MovedCrawl`. It changes nothing in the crawl's directory.
///
/// Complexity: O(rows), with one block for each section in memory.
package struct CrawlExport {
    /// What the file holds, and what stays behind.
    package struct Summary: Sendable {
        package var queued: Int = 0
        package var seen: Int = 0
        package var deadLetters: Int = 0
    }

    /// What a crawl keeps outside its store.
    package struct Extras {
        package var overrides: [String: HostOrder] = [:]
        /// The seeds that neither the job's options nor `files` have.
        package var seeds: [Seed] = []
        package var files: [SeedFile] = []
        /// Set for a list, whose files have inputs.
        package var columns: [String]?

        package init() {}
    }

    /// A host's own delay that is no longer than this passes during the move.
    private static let shortDelayMs: Int = 1_000

    private let opening: RunOpening
    private let frontier: FrontierStore
    private let file: FileDescriptor
    private var blocks: [MovedCrawl.Section: RowWriter] = [:]
    private var failure: FileDescriptor.Failure?
    /// The settled URLs that have a record.
    private var recorded: StoredCounts = StoredCounts()
    /// By host, the time before which it must get no request. Units: milliseconds since 1970.
    private var waits: [String: Int64] = [:]
    private var summary: Summary = Summary()

    /// Errors: `foreign` for a crawl that cannot move as it is, with the remedy.
    ///
    /// - Parameter directory: The crawl's state directory, which the caller has locked.
    package static func write(
        _ directory: String, in shared: SharedStore? = nil, _ extras: Extras, to file: FileDescriptor,
        named name: String
    ) throws(StoreError) -> Summary {
        let store = try RunDirectory(directory).openForReading(in: shared)
        defer { store.close() }
        let opening = try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0))
        if let reason = try obstacle(opening) { throw .foreign(path: directory, reason: reason) }
        var export = CrawlExport(
            opening: opening, frontier: FrontierStore(opening, maxDepth: nil), file: file)
        export.write(MovedCrawl.header)
        // The importer needs a URL's fate before the deferred or failed row of the same URL.
        try export.addSettledURLs()
        try export.addRequests()
        try export.addHosts()
        try export.addRunRows()
        try JobHistory.export(of: store) { export.add($0) }
        try export.addLists(of: extras)
        export.add(extras.overrides)
        try export.finish()
        if let failure = export.failure { throw .io(path: name, reason: failure.reason) }
        return export.summary
    }

    private static func obstacle(_ opening: RunOpening) throws(StoreError) -> String? {
        guard !opening.isNew else { return "it has not started" }
        guard opening.layout == .sharded, opening.separatesWork else {
            return "version 0.1.0 started it, and identified its URLs differently"
        }
        guard opening.absent.isEmpty else {
            return "it lacks a dropped shard: run `mocra shard import` first"
        }
        let items = try StoredOutput.undeliveredItems(in: opening.store)
        guard items == 0 else { return "its outputs lack \(HumanText.count(items, "item")): \(remedy)" }
        var holdsItems = false
        try opening.store.scanMeta(HeldCopy.rowName) { _, _ in
            holdsItems = true
            return false
        }
        guard !holdsItems else { return "some items wait because they may be copies: \(remedy)" }
        // The job repeats the input with which a module starts, and no other.
        let hasInputs = try opening.tasks().contains { $0.task.parent != nil }
        return hasInputs ? "it has unfinished work for a step: \(remedy)" : nil
    }

    package static let remedy: String = "resume it here with --max-time 1s first"

    // MARK: Records

    private mutating func addSettledURLs() throws(StoreError) {
        try HostLogRows.forEachEntry(in: opening.store) { host, identity, row in
            summary.seen += 1
            if case .queued = row.fate { return }
            recorded.add(settled: row.fate)
            add(.settled(host: host, identity, SeenRow(fate: row.fate, depth: row.depth, parentLog: 0)))
        }
    }

    private mutating func addRequests() throws(StoreError) {
        let (store, queue) = (opening.store, QueueReport(frontier: frontier))
        try queue.scan(nil, 0...UInt64.max) { _, value throws(RowError) in
            summary.queued += 1
            add(.queued(try FrontierRow(value)))
            return failure == nil
        }
        try frontier.smallHosts.forEach { small in
            summary.queued += small.links.count
            for index in small.links.indices { add(.queued(try small.row(at: index))) }
            return failure == nil
        }
        for reason in DeferredURLs.Reason.allCases {
            try queue.scan(reason, 0...UInt64.max) { _, value throws(RowError) in
                let row = try FrontierRow(value)
                if row.identity == nil { recorded.add(settled: .filtered(reason.skip)) }
                add(.deferred(row, reason))
                return true
            }
        }
        try store.scanMeta(FailedURLs.prefix) { _, value throws(RowError) in
            var reader = RowReader(value)
            let isFiltered = try reader.byte() != 0
            let row = try FrontierRow(value.extracting(droppingFirst: 1))
            if row.identity == nil { recorded.add(settled: isFiltered ? .filtered(.robots) : .done) }
            add(.failed(row, isFiltered: isFiltered))
            return true
        }
        try store.scan(.queue, from: TransferRow.key(0), below: TransferRow.key(.max), reversed: false) {
            _, value throws(StoreError) in
            do throws(RowError) {
                for (row, refusal) in try TransferRow(value).links { add(.link(row, refusal: refusal)) }
                return true
            } catch {
                throw .corrupt(path: store.path, reason: "a link in transit: \(error)")
            }
        }
    }

    private mutating func addHosts() throws(StoreError) {
        let (store, nowMs) = (opening.store, WallClockInstant.now().milliseconds)
        try store.scan(.hosts, from: [], below: nil, reversed: false) { key, value throws(StoreError) in
            let name = unsafe key.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
            let row: StoredHost
            do throws(RowError) {
                row = try StoredHost(value)
            } catch {
                throw .corrupt(path: store.path, reason: "host \(name): \(error)")
            }
            let delayMs = row.crawlDelayMs
            let untilMs = max(
                row.blockedUntil?.milliseconds ?? 0, delayMs > Self.shortDelayMs ? nowMs + Int64(delayMs) : 0)
            if untilMs > nowMs, let host = HostOrder.name(name) { waits[host] = untilMs }
            if row.pages + row.bytes + row.timeMs + row.closedShapes.count > 0 { add(.host(name, row)) }
            return true
        }
        var last: (name: String, row: StoredDomain)?
        try store.scanMeta(StoredDomain.prefix) { key, value throws(RowError) in
            let (name, row) = (StoredDomain.name(inKey: key), try StoredDomain(value))
            if let last, last.name != name { add(.domain(last.name, last.row)) }
            if last?.name != name || row.pages >= last?.row.pages ?? 0 { last = (name, row) }
            return true
        }
        if let last { add(.domain(last.name, last.row)) }
        try StoredSite.forEachMirror(in: store) { add(.mirror($0, $1)) }
    }

    private mutating func addRunRows() throws(StoreError) {
        let store = opening.store
        try store.scanMeta(MovedRecord.scopePrefix) { _, value throws(RowError) in
            var reader = RowReader(value)
            add(.scope(module: try reader.text(), host: try reader.text()))
            return true
        }
        for (key, checkpoint) in try SeedCheckpoint.all(in: store) {
            let name = key.dropFirst(MovedRecord.seedsPrefix.utf8.count + 1)
            add(.checkpoint(String(decoding: name, as: UTF8.self), checkpoint))
        }
        let ranks = try DomainRanks(in: store)?.encoded ?? []
        for start in stride(from: 0, to: ranks.count, by: MovedCrawl.blockBytes) {
            add(.ranks(Array(ranks[start...].prefix(MovedCrawl.blockBytes))))
        }
    }

    private mutating func addLists(of extras: Extras) throws(StoreError) {
        for name in extras.columns ?? [] { add(.column(name)) }
        for seed in extras.seeds { add(.seed(seed)) }
        if !extras.seeds.isEmpty { add(.listEnd) }
        for file in extras.files {
            var offset = 0
            while true {
                let start = offset
                if extras.columns == nil {
                    let (seeds, end) = try file.read(at: offset, countMax: .max)
                    for seed in seeds { add(.seed(seed)) }
                    offset = end
                } else {
                    let (inputs, end) = try file.readInputs(at: offset, countMax: .max)
                    for input in inputs { add(.input(input)) }
                    offset = end
                }
                if offset == start { break }
            }
            add(.listEnd)
        }
    }

    /// Adds the overrides, and as many of the longest waits as a node takes.
    private mutating func add(_ overrides: [String: HostOrder]) {
        var all = overrides
        for (name, untilMs) in waits.sorted(by: { $0.value > $1.value }).prefix(MovedCrawl.overridesMax) {
            let heldUntilMs = all[name]?.blockedUntilMs ?? 0
            all[name, default: HostOrder()].blockedUntilMs = max(untilMs, heldUntilMs)
        }
        for (name, order) in all { add(.override(name, order)) }
    }

    private mutating func finish() throws(StoreError) {
        for section in Array(blocks.keys) { closeBlock(section) }
        var counts = opening.counts
        // These describe the rows of this store.
        counts.seenEntries = 0
        counts.smallURLs = 0
        counts.waitingLinks = 0
        counts.ledger.done = max(0, counts.ledger.done - recorded.ledger.done)
        counts.ledger.dead = max(0, counts.ledger.dead - recorded.ledger.dead)
        counts.skips.merge(recorded.skips.mapValues(-), uniquingKeysWith: +)
        counts.skips = counts.skips.filter { $0.value > 0 }
        var (row, block) = (RowWriter(), RowWriter())
        counts.write(to: &row)
        block.blob(try opening.store.value(.meta, StoredModules.key) ?? StoredModules().bytes)
        block.blob(row.bytes)
        blocks[.summary] = block
        closeBlock(.summary)
        summary.deadLetters = try frontier.letters.counts().values.reduce(0, +)
    }

    // MARK: Blocks

    private mutating func add(_ record: MovedRecord) {
        let section = record.section
        record.write(to: &blocks[section, default: RowWriter()])
        if blocks[section]?.bytes.count ?? 0 >= MovedCrawl.blockBytes { closeBlock(section) }
    }

    private mutating func closeBlock(_ section: MovedCrawl.Section) {
        guard let block = blocks.removeValue(forKey: section) else { return }
        var head = RowWriter()
        head.sortable(section.number)
        head.sortable(UInt32(block.bytes.count))
        write(head.bytes + block.bytes)
    }

    private mutating func write(_ bytes: [UInt8]) {
        guard failure == nil else { return }
        do throws(FileDescriptor.Failure) {
            try file.write(bytes)
        } catch {
            failure = error
        }
    }
}
