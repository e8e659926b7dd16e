// The frontier of a store by itself, without lanes and sockets: what a benchmark of it holds in its hands.
// Must not do anything that a run does not do: it calls the same functions in the same order.

package import MocraFastPath

/// A durable frontier whose parts can be timed one by one.
///
/// Guard of `@unchecked Sendable`: `take` may be called from any thread, since what it changes is changed on
/// the writer's thread. `decide` and `load` are for one thread, while nothing is on its way to the writer.
package final class FrontierMeter: @unchecked Sendable {
    /// URLs on their way into the frontier.
    package struct Found: Sendable {
        fileprivate var candidates: [(candidate: FrontierStore.Candidate, refusal: SkipReason?)]
    }

    private let modules: [CompiledModule]
    private let opening: RunOpening
    private let frontier: FrontierStore
    private let writer: StoreWriter
    private let machine = FrontierMachine<PendingRequest>(FrontierLimits(), seenElsewhere: true)
    private var decisions = StoreBatch()

    /// Begins a run in the store, or goes on with the one that it has.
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

    /// Writes what is queued and ends the writer. The store stays open.
    package func stop() async { await writer.stop() }

    /// What the writer did so far.
    package var statistics: StoreWriterStatistics { writer.statistics }

    /// How many URLs wait in the frontier.
    package var queued: Int { frontier.counts.ledger.queued }

    /// What a lane does with the links of a page: parse, canonicalise, fingerprint, check.
    ///
    /// Errors: `URLError` for a text that is no URL.
    package func found(_ texts: [[UInt8]], on page: WebURL?) throws(URLError) -> Found {
        var found = Found(candidates: [])
        found.candidates.reserveCapacity(texts.count)
        for text in texts {
            var request = Request(try WebURL(utf8: text.span))
            request.url = request.url.withoutCredentials.canonicalized()
            let candidate = FrontierStore.Candidate(
                url: request.url, identity: request.identity(namespace: modules[0].namespace),
                depth: 1, priority: 0,
                payload: PendingRequest(request: request, moduleIndex: 0, nodeIndex: 0, parent: page))
            found.candidates.append((candidate, machine.admission.refusal(of: candidate)))
        }
        return found
    }

    /// Decides on URLs as the writer's thread does; says how many were new. Nothing is written.
    package func decide(_ found: Found) throws(StoreError) -> Int {
        let admission = try frontier.admit(found.candidates, parentLog: 1, &decisions)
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
        var lane = FrontierMachine<PendingRequest>(FrontierLimits(), seenElsewhere: true)
        var windows = FrontierWindowMachine(
            budget: (FrontierConfiguration().memoryBudgetMb << 20) / RunContext.heldBytes)
        windows.resume()
        if let page = try FrontierReader(frontier).run(FrontierReader.Query(scan: windows.scan())).page {
            windows.scanned(page.hosts, next: page.next)
        }
        let query = FrontierReader.Query(readings: windows.promote(standby: 0))
        for rows in try FrontierReader(frontier).run(query).rows {
            for queued in rows.queued { lane.restore(queued.candidate, tries: queued.tries) }
        }
        done()
        return lane.ledger.queued
    }
}

/// Guard of `@unchecked Sendable`: written before the commit is answered, read after.
private final class NewCount: @unchecked Sendable {
    var value = 0
}
