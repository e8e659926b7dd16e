import MocraEngine
import MocraFastPath

/// A run's record, as Firecrawl reports a job.
struct JobStatus {
    static let names = ["scraping", "completed", "failed", "cancelled"]

    static let nothingListed = "sitemap is \"only\", and no sitemap lists another page below the URL"

    let id: String
    let limit: Int
    private var record: RunRecord
    private var warnings: [String] = []
    private let expiresAt: WallClockInstant

    init(_ stored: RunRecord, _ node: NodeContext) {
        id = stored.id
        limit = stored.scrapeJob?.limit ?? .max
        record = stored
        if !record.state.isOver, let run = node.manager.pulse.run(id), run.progress.elapsedMs > 0 {
            record.figures = RunFigures(run.progress)
            if let reason = run.waitsFor { warnings.append(reason) }
        }
        if let reason = record.reason {
            warnings.append(record.state == .limited ? "limited by \(reason)" : reason)
        }
        // Many sites have no robots.txt.
        warnings += record.figures.notices.filter { $0.hasPrefix("http") && !$0.contains("/robots.txt: ") }
        warnings += (record.figures.warnings ?? []).filter { !$0.isRoutine }.map(
            \.description)
        let createdMs = UUIDv7(id).map { Int64(clamping: $0.milliseconds) } ?? 0
        expiresAt = WallClockInstant(
            milliseconds: createdMs + Int64(node.manager.setup.configuration.store.runsKeptMs))
        if record.scrapeJob?.isSitemapOnly == true, isCompleted, record.figures.items == 1, limit > 1 {
            warnings.append(Self.nothingListed)
        }
        if record.scrapeJob?.kind == .batch, isCompleted, record.figures.items < limit {
            warnings.append(
                "\(limit - record.figures.items) of \(limit) URLs have no document of their own: they have"
                    + " failed (see /errors), passed a limit, or lead to the same page as another")
        }
    }

    var isRunning: Bool { name == "scraping" }
    /// A completed job has at least one document.
    var isCompleted: Bool { name == "completed" }

    /// Why the job has failed without any document.
    var error: String? {
        guard name == "failed", record.figures.items == 0 else { return nil }
        return warnings.first ?? "no page could be fetched"
    }

    /// Raises a running job's item count to the documents read from its file, which the figures can lag
    /// behind.
    mutating func note(documents: Int) {
        if isRunning { record.figures.items = max(record.figures.items, documents) }
    }

    private var name: String {
        if record.isCancelled == true { return "cancelled" }
        let errorLimits = [RunOutcome.Limit.taskMaxErrors, .moduleMaxErrors].map(\.rawValue)
        return switch record.state {
        case .queued, .running, .suspended: "scraping"
        case .cancelled: "cancelled"
        case .failed: "failed"
        case .limited where errorLimits.contains(record.reason ?? ""): "failed"
        case .completed, .limited, .stopped: record.figures.items == 0 ? "failed" : "completed"
        }
    }

    func write(to writer: inout JSONWriter) {
        let (completed, ledger) = (min(record.figures.items, limit), record.figures.ledger)
        let expected = record.scrapeJob?.kind == .batch ? limit : completed + ledger.queued + ledger.leased
        writer.field("status", name)
        writer.field("completed", completed)
        writer.field("total", isRunning ? min(expected, limit) : completed)
        writer.field("creditsUsed", 0)
        writer.field("expiresAt", expiresAt.description)
        if let error { writer.field("error", error) }
        if !warnings.isEmpty { writer.field("warning", warnings.joined(separator: "\n")) }
    }
}
