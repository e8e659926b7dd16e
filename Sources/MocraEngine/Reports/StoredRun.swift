internal import Glibc
package import MocraFastPath

/// A persistent run, opened without an engine. It can be read during a crawl, and changed only between
/// crawls.
///
/// Errors: `StoreError`; `foreign` where the directory holds no run.
package final class StoredRun: Sendable {
    private let store: any Store
    private let opening: RunOpening
    private let frontier: FrontierStore
    private let writer: StoreWriter?
    /// The most fetches that a history lists.
    private static let stepsMax = 64

    /// Its dead letters.
    package var letters: DeadLetterStore { frontier.letters }

    /// Opens the run in `directory` for reading, also beside the process that crawls. A node passes its open
    /// `shared` store and sees later commits too; any other reader sees the moment of opening.
    package convenience init(reading directory: String, in shared: SharedStore? = nil) throws(StoreError) {
        try self.init(RunDirectory(directory).openForReading(in: shared), directory, changes: false)
    }

    /// Opens the run in `directory` to change it.
    ///
    /// Errors: `locked` while another process has it open for writing.
    package convenience init(changing directory: String, in shared: SharedStore? = nil) throws(StoreError) {
        // Opening for writing would create a store, so check first that there is one.
        try RunDirectory(directory).openForReading(in: shared).close()
        try self.init(RunDirectory(directory).openForWriting(in: shared), directory, changes: true)
    }

    /// Takes over an open view of a run's rows in one shard.
    package convenience init(shard store: any Store) throws(StoreError) {
        try self.init(store, store.path, changes: true)
    }

    private init(_ store: any Store, _ directory: String, changes: Bool) throws(StoreError) {
        do throws(StoreError) {
            try PinnedSuffixList.follow(directory)
            opening = try RunOpening(store, [], newRun: RunIdentifier(high: 0, low: 0))
            guard !opening.isNew else {
                throw .foreign(path: directory, reason: "it contains no crawl")
            }
        } catch {
            store.close()
            throw error
        }
        self.store = store
        frontier = FrontierStore(opening, maxDepth: nil)
        writer = changes ? StoreWriter(store, syncMode: .fsync) : nil
    }

    /// Whether the run in `directory` has started to deliver items. Also true if the store is unreadable:
    /// opening the run then reports the error.
    package static func hasBegunOutput(_ directory: String, in shared: SharedStore? = nil) -> Bool {
        // The shared store may have the run even if its link could not be written.
        guard unsafe access(directory + "/store", F_OK) == 0 || shared != nil else { return false }
        do throws(StoreError) {
            let store = try RunDirectory(directory).openForReading(in: shared)
            defer { store.close() }
            return try store.value(.meta, Outbox.key) != nil
        } catch {
            // A process that died during its first start leaves an empty store.
            if case .foreign = error { return false }
            return true
        }
    }

    /// Checks that the store has a supported format. Other errors are left for opening the run to report.
    ///
    /// Errors: `format`.
    package static func checkFormat(_ directory: String) throws(StoreError) {
        do throws(StoreError) {
            try RocksDBStore.openReadOnly(path: directory + "/store").close()
        } catch {
            if case .format = error { throw error }
        }
    }

    package func close() async {
        await writer?.stop()
        store.close()
    }

    /// The run's identity.
    package var run: RunIdentifier { opening.run }
    /// Its ledger when it was opened.
    package var ledger: LedgerCounts {
        (frontier.isIndexed ? opening.index.sum.applied(to: opening.counts) : opening.counts).ledger
    }

    /// Its counters when it was opened.
    package var progress: RunProgress {
        var progress = RunProgress()
        progress.add(opening.counts)
        progress.ledger = ledger
        return progress
    }

    // MARK: Reading

    package var queue: QueueReport { QueueReport(frontier: frontier) }
    package var domains: DomainReport { DomainReport(queue: queue) }

    /// The URL's history in each module and step that has found it.
    ///
    /// - Parameter times: Reads a feature's rows of the URL in one module and step.
    func history(
        of url: WebURL,
        times: (WebURL, _ module: String, _ step: String, any Store) throws(StoreError) -> [URLHistory.Time]
    ) throws(StoreError) -> [URLHistory] {
        let url = url.withoutCredentials.canonicalized()
        try opening.absent.requirePresent(hostKey: opening.layout.hostKey(of: url), in: store.path)
        var histories: [URLHistory] = []
        for module in opening.modules.moduleNames {
            var rows = try URLLookup(frontier).seenRows(of: url, module: module)
            if rows.isEmpty { rows = try URLLookup(frontier).waitingRows(of: url, module: module) }
            // A site crawl makes only plain requests.
            if rows.isEmpty, module != SiteModule.name,
                let row = try URLLookup(frontier).latestRow(of: url, module: module)
            {
                rows = [(nil, row)]
            }
            for (step, row) in rows {
                var history = try history(url, module, row)
                history.step = step
                let name = step ?? opening.modules.steps(of: module).first ?? ""
                history.times = try times(url, module, name, store)
                histories.append(history)
            }
        }
        return histories
    }

    /// Adds the referring pages that this store's log has.
    package func extend(_ chain: ReferrerChain) throws(StoreError) -> ReferrerChain {
        try chain.extended(in: frontier)
    }

    /// The number of seeds in the run's streamed lists that it has not queued yet.
    package func unreadSeedCount(of files: [SeedFile.Record]) throws(StoreError) -> Int {
        try SeedCheckpoint.unreadCount(of: files, in: store)
    }

    private func history(_ url: WebURL, _ module: String, _ row: SeenRow) throws(StoreError) -> URLHistory {
        var last = row.lastLog
        var (isDeferred, isDemoted) = (false, false)
        var note: LinkNote?
        let fate: URLHistory.Fate
        switch row.fate {
        case .done: fate = .done
        case .filtered(let reason):
            let deferred: Request? = try queue.deferred(url, for: reason)
            (fate, isDeferred) = (.filtered(reason), deferred != nil)
            if reason == .filter { note = deferred.flatMap(LinkNote.init) }
        case .dead(let kind): fate = .dead(kind)
        case .queued(let order, let keyDepth, let sequence):
            let key = FrontierKey(
                host: frontier.layout.hostKey(url.host), order: order, depth: keyDepth, sequence: sequence)
            let queued = try frontier.queuedRow(key)
            last = queued?.lastLog ?? last
            isDemoted =
                queued.map { LinkNote.Tier.demoted ~= $0.priority && $0.request.priority == 0 } ?? false
            let hold = frontier.isIndexed ? try HostQueue.stored(key.host, in: store)?.hold : nil
            isDeferred = hold != nil
            fate =
                hold.map { .filtered($0.skip) }
                ?? .queued(notBefore: queued?.notBefore, tries: queued?.tries.starts ?? 0)
        }
        let referrers = try extend(ReferrerChain(from: row.parentLog))
        var history = URLHistory(url: url, module: module, fate: fate, depth: row.depth, referrers: referrers)
        (history.isDeferred, history.isDemoted) = (isDeferred, isDemoted)
        let domain = DomainBudgets.domain(ofHost: url.host)
        history.domain = try domains.summary(of: domain)
        while last > 0, history.fetches.count < Self.stepsMax {
            guard let fetch = try frontier.crawlLog.row(last) else {
                history.rowsDropped = try frontier.crawlLog.readCut().count
                break
            }
            history.fetches.insert(fetch, at: 0)
            last = fetch.previousLog
        }
        history.cause = SkipCause.of(history, frontier.counts.counters.rules)
        if let exclusion = note?.exclusion(of: url),
            !SkipCause.isByPattern(url, frontier.counts.counters.rules)
        {
            history.cause = "--documents left out \(exclusion.subject): \(exclusion.cause)"
            history.isLeftOut = true
        }
        return history
    }

    /// Visits the crawl log, oldest row first, until `visit` returns false.
    ///
    /// - Parameter last: Visits only the newest N matching rows.
    package func forEachFetch(last: Int? = nil, _ filter: LogFilter, _ visit: (LogRow) -> Bool)
        throws(StoreError)
    {
        let matches = filter.includes
        guard let last else {
            return try frontier.crawlLog.scan(reversed: false) { !matches($0) || visit($0) }
        }
        var rows: [LogRow] = []
        try frontier.crawlLog.scan(reversed: true) { row in
            if matches(row) { rows.append(row) }
            return rows.count < last
        }
        for row in rows.reversed() where !visit(row) { return }
    }

    /// The first matching rows after a position in the crawl log, and the position at which it has stopped
    /// reading. That is nil at the log's end.
    package func fetches(_ filter: LogFilter, after position: UInt64, limit: Int, scannedMax: Int)
        throws(StoreError) -> (rows: [LogRow], next: UInt64?)
    {
        var rows: [LogRow] = []
        var (scanned, next): (Int, UInt64?) = (0, nil)
        try frontier.crawlLog.scan(after: position) { number, row in
            if filter.includes(row) { rows.append(row) }
            scanned += 1
            if rows.count == limit || scanned == scannedMax { next = number }
            return next == nil
        }
        return (rows, next)
    }

    // MARK: Changing

    /// Queues the requests of dead letters again, each exactly once; the next start fetches them.
    package func requeue(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange {
        guard let writer else { throw .readOnly(path: store.path, reason: "it was opened read-only") }
        let change = try await letters.requeue(ids, by: writer) {
            [frontier, store, opening] letter, batch throws(StoreError) in
            let carrier = letter.carrier
            guard let node = opening.modules.number(module: carrier.module, node: carrier.node) else {
                throw .io(
                    path: store.path,
                    reason: "dead letter \(letter.id) is for step \"\(carrier.node)\" of module"
                        + " \"\(carrier.module)\", which this crawl does not have")
            }
            try DeadLetterWriter(frontier).requeue(letter, node: node, &batch)
        }
        if !change.done.isEmpty, try !hasFailedURLs() { try await removeFailureWarnings(writer) }
        return change
    }

    private func removeFailureWarnings(_ writer: StoreWriter) async throws(StoreError) {
        try await writer.commit { [frontier] in FailedURLs(frontier: frontier).removeWarnings(&$0) }
    }

    /// Whether `retryFailed` has anything to queue.
    package func hasFailedURLs() throws(StoreError) -> Bool {
        if try !FailedURLs.keys(in: store, after: nil).isEmpty { return true }
        return try !letters.transientIDs().isEmpty
    }

    /// Queues the URLs that failed for a transient reason, dead letters included. Returns their number.
    package func retryFailed() async throws(StoreError) -> Int {
        guard let writer else { throw .readOnly(path: store.path, reason: "it was opened read-only") }
        var (count, last): (Int, FrontierKey?) = (0, nil)
        while case let keys = try FailedURLs.keys(in: store, after: last), !keys.isEmpty {
            count += try await writer.result { [frontier] batch throws(StoreError) in
                try FailedURLs(frontier: frontier).requeue(keys, where: { _ in true }, &batch).count
            }
            last = keys.last
        }
        if count > 0 { try await removeFailureWarnings(writer) }
        return count + (try await requeue(try letters.transientIDs())).done.count
    }

    /// Deletes dead letters. Their URLs still count as dead.
    package func remove(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange {
        guard let writer else { throw .readOnly(path: store.path, reason: "it was opened read-only") }
        return try await letters.remove(ids, by: writer)
    }

    /// Imports dead letters from a stream. `read` returns its next chunk, or nil at the end.
    package func importDeadLetters(
        _ policy: DeadLetterImportPolicy, read: () async throws -> [UInt8]?
    ) async throws -> DeadLetterImport {
        guard let writer else {
            throw StoreError.readOnly(path: store.path, reason: "it was opened read-only")
        }
        return try await letters.importDeadLetters(policy, by: writer, read: read)
    }

    /// By step of a module, the number of pages that were refetched for it. `resets` allows them again.
    package func fallbackGates(
        of module: String, resets: Bool
    ) async throws(StoreError) -> [String: Int] {
        guard resets else {
            var batch = StoreBatch()
            return try frontier.fallbackGates(of: module, resets: false, &batch)
        }
        guard let writer else { throw .readOnly(path: store.path, reason: "it was opened read-only") }
        return try await writer.result { [frontier] batch throws(StoreError) in
            try frontier.fallbackGates(of: module, resets: true, &batch)
        }
    }

    // MARK: Approvals

    /// The inputs that wait for approval, oldest first.
    package func suspensions() throws(StoreError) -> [Suspension] {
        let held = try frontier.held().get()
        return held.keys.sorted().compactMap { number in
            held[number].map { input in
                let names = frontier.modules.names(input.task.node)
                return input.suspension(number, module: names?.module ?? "", node: names?.node ?? "")
            }
        }
    }

    /// Decides on inputs, and returns those that were waiting. Approved ones start when the run resumes.
    package func decide(
        _ numbers: [Suspension.ID], _ decision: Decision
    ) async throws(StoreError) -> [Suspension.ID] {
        guard let writer else { throw .readOnly(path: store.path, reason: "it was opened read-only") }
        return try await writer.result { [frontier] batch throws(StoreError) in
            var done: [Suspension.ID] = []
            for number in numbers
            where try frontier.release(.one(number, decision), isOffline: true, &batch).0.isFound {
                done.append(number)
            }
            return done
        }
    }

    // MARK: Verifying

    /// Reads the whole store in a state directory. See `RunVerification`.
    ///
    /// - Parameter shared: The node's store, for a caller that checks several of its runs.
    package static func verify(
        _ directory: String, in shared: SharedStoreVerification? = nil
    ) throws(StoreError) -> StoreVerification.Report {
        let totals = RunVerification()
        let verification = totals.rowChecks
        let run = RunDirectory(directory)
        var report: StoreVerification.Report
        if let shared, run.isShared {
            report = try shared.verify(run, with: verification)
        } else if run.isShared {
            report = try SharedStoreVerification(path: run.storePath).verify(run, with: verification)
        } else {
            report = try verification.verify(run.storePath)
        }
        totals.addMissingRows(to: &report)
        return report
    }
}
