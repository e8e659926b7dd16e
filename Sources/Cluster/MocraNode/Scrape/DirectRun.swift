import MocraEngine
import MocraFastPath
import Synchronization

/// The run of a map, or of an account's scrapes, one at a time. It is neither queued nor stored.
struct DirectRun: Sendable {
    /// Keeps the document of the latest scrape.
    final class DocumentSink: Sink {
        let name: String = "DocumentSink"
        private let lines: Mutex<[UInt8]> = Mutex([])

        func write(_ items: ItemBatch) async throws(SinkError) { lines.withLock { $0 = items.lines } }
        func close() async throws(SinkError) {}

        /// Empty if the scrape has given none.
        func takeDocument() -> ArraySlice<UInt8> { lines.withLock { exchange(&$0, with: []) }.dropLast() }
    }

    let account: String
    let revision: EngineFactory.Revision
    let standing: StandingEngine
    let sink: DocumentSink = DocumentSink()
    var module: ScrapeModule
    /// What the node's metrics have counted of it.
    var counted: RunProgress = RunProgress()

    init(_ module: ScrapeModule, _ record: RunRecord, _ factory: EngineFactory) throws {
        // Read first, so that a reload in between can only make the run look older than it is.
        revision = factory.revision(for: record)
        let engine = try factory.engine(for: record, sinks: module.map == nil ? [sink] : [], scrape: module)
        // No other node could take it over, so it needs no lease.
        var options = factory.options(for: record)
        options.home = module.request.urls.first
        // A browser, a middleware and a trace each keep state for a whole run.
        let staysOpen =
            module.request.mayShareRun && engine.configuration.download.render == .never && !options.hasCode
            && options.tracer == nil
        standing = StandingEngine(engine, options, staysOpen: staysOpen)
        account = record.account
        self.module = module
    }
}

/// The runs that wait for their account's next scrape.
///
/// Isolation: any thread.
final class IdleRuns: Sendable {
    private static let countMax: Int = 64

    /// The oldest first. A run that has ended meanwhile stays until another takes its place.
    private let runs: Mutex<[DirectRun]> = Mutex([])

    /// A run whose next round is reserved for the scrape. Nil if it needs a new one.
    func take(for request: ScrapeRequest, _ record: RunRecord, _ factory: EngineFactory) -> DirectRun? {
        guard request.mayShareRun else { return nil }
        while var run = remove(for: request.urls[0], of: record.account) {
            if run.revision == factory.revision(for: record), run.standing.reserve() {
                run.module.replace(with: request)
                return run
            }
            run.standing.close()
        }
        return nil
    }

    func add(_ run: DirectRun) {
        runs.withLock { runs in
            runs.append(run)
            return runs.count > Self.countMax ? runs.removeFirst() : nil
        }?.standing.close()
    }

    /// Call it once no scrape is in flight.
    func endAll() async {
        // Their callers have their answers, so an error concerns nobody.
        for run in runs.withLock({ exchange(&$0, with: []) }) { _ = try? await run.standing.end() }
    }

    private func remove(for url: WebURL, of account: String) -> DirectRun? {
        runs.withLock { runs in
            runs.lastIndex { $0.account == account && $0.standing.isHome(of: url) }.map {
                runs.remove(at: $0)
            }
        }
    }
}

extension ScrapeRequest {
    /// Whether its run may serve other scrapes. Headers and a browser belong to a whole run.
    fileprivate var mayShareRun: Bool {
        kind == .scrape && document.headers.isEmpty && document.render == nil
    }
}
