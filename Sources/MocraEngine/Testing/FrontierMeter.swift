package import MocraFastPath

/// A persistent frontier without lanes or sockets, for benchmarks. It must call the same functions in the
/// same order as a run.
///
/// Guard of `@unchecked Sendable`: `take` may be called from any thread, because its changes run on the
/// writer's thread. `decide` and `load` need a single thread, and no commit in flight.
package final class FrontierMeter: @unchecked Sendable {
    /// Candidates that are ready for admission.
    package struct Found: Sendable {
        fileprivate var candidates: [(candidate: FrontierStore.Candidate, refusal: SkipReason?)]
    }

    private let modules: [CompiledModule]
    private let opening: RunOpening
    private let frontier: FrontierStore
    private let writer: StoreWriter
    private let machine = FrontierMachine<PendingRequest>(.defaults, seenElsewhere: true)
    private var decisions = StoreBatch()

    /// Starts a run in the store, or resumes the one that it has.
    package init(_ store: any Store, syncMode: StoreSyncMode = .fsync) async throws(EngineError) {
        do {
            modules = [try CompiledModule(SiteModule(starts: []))]
        } catch {
            throw .module(error)
        }
        do throws(StoreError) {
            var system = SystemRandomNumberGenerator()
            opening = try RunOpening(store, modules, newRun: RunIdentifier(using: &system))
            frontier = FrontierStore(opening, maxDepth: nil)
            writer = StoreWriter(store, syncMode: syncMode)
            try await opening.prepare(writer, frontier, modules, startsAgain: false)
        } catch {
            throw .store(error)
        }
    }

    /// Flushes and stops the writer. The store stays open.
    package func stop() async { await writer.stop() }

    package var statistics: StoreWriterStatistics { writer.statistics }

    /// The number of queued URLs.
    package var queued: Int { frontier.counts.ledger.queued }

    /// Prepares a page's links as a lane does: parses, canonicalizes, fingerprints and checks them.
    ///
    /// Errors: `URLError` for an invalid URL.
    package func found(_ texts: [[UInt8]], on page: WebURL?) throws(URLError) -> Found {
        var found = Found(candidates: [])
        found.candidates.reserveCapacity(texts.count)
        for text in texts {
            var request = Request(try WebURL(utf8: text.span))
            request.normalizeURL()
            let candidate = FrontierStore.Candidate(
                url: request.url, identity: request.identity(namespace: modules[0].namespace),
                depth: 1, priority: 0,
                payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: page))
            found.candidates.append((candidate, machine.admission.refusal(of: candidate)))
        }
        return found
    }

    /// Deduplicates URLs as the store thread does, but writes nothing. Returns how many were new.
    package func decide(_ found: Found) throws(StoreError) -> Int {
        let admission = try frontier.admit(found.candidates, parentLog: 1, &decisions)
        frontier.flush(&decisions)
        decisions.removeAll()
        return admission.newCount
    }

    /// Commits the links of a page; returns how many were new once they are durable.
    package func take(_ found: Found) async throws(StoreError) -> Int {
        let count = NewCount()
        try await writer.commit { [frontier] batch throws(StoreError) in
            count.value = try frontier.admit(found.candidates, parentLog: 1, &batch).newCount
            frontier.count(RunCounters(), &batch)
        }
        return count.value
    }

    /// Reads the first URLs of the first hosts into a lane's frontier, as a resume does; says how many there
    /// are, and calls `done` while they are in memory.
    package func load(_ done: () -> Void) throws(StoreError) -> Int {
        var lane = FrontierMachine<PendingRequest>(.defaults, seenElsewhere: true)
        var windows = FrontierWindowMachine(
            budget: (FrontierConfiguration().memoryBudgetMb << 20) / RunContext.heldBytes)
        windows.resume()
        if let page = try FrontierReader(frontier).run(FrontierReader.Query(scan: windows.scan().count)).page
        {
            windows.scanned(page.hosts, hasMore: page.hasMore)
        }
        let query = FrontierReader.Query(readings: windows.promote(standby: 0))
        for rows in try FrontierReader(frontier).run(query).rows {
            for queued in rows.queued { lane.restore(queued.candidate, tries: queued.tries) }
        }
        done()
        return lane.ledger.queued
    }
}

/// Guard of `@unchecked Sendable`: written before the commit completes, and read only afterwards.
private final class NewCount: @unchecked Sendable {
    var value = 0
}
