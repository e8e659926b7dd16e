import MocraEngine
import MocraFastPath
import Synchronization

/// Scrapes and maps, for which the caller waits. They use in-memory runs on the node's shared loops, with its
/// shared politeness and robots.txt files. A scrape's run then waits for the account's next scrape.
final class DirectScrapes: Sendable {
    private static let scrapeMs = 60_000
    private static let mapMs = 30_000

    private let manager: RunManager
    private let refusals = HostRefusals()

    init(_ manager: RunManager) { self.manager = manager }

    func scrape(_ admitted: ScrapeRoutes.Admitted, _ call: APICall) async throws -> APIResponse {
        let slot = try acquireSlot(for: admitted)
        defer { manager.scrapes.release(slot) }
        let (request, factory) = (admitted.request, manager.factory)
        let record = try makeRecord(admitted.order)
        var run =
            if let idle = manager.scrapes.idle.take(for: request, record, factory) { idle } else {
                try await GlobalPool.run {
                    try DirectRun(ScrapeModule(request, refusals: refusals), record, factory)
                }
            }
        let timeoutMs = request.timeoutMs ?? Self.scrapeMs
        let (progress, delay) = await crawl(run, in: slot, call, until: .now().advanced(byMs: timeoutMs))
        let line = run.sink.takeDocument()
        let fault = run.module.tally.fault.withLock { $0 }
        // What has happened to this scrape must neither slow a later one, nor appear in its error.
        if let progress, progress.isUneventful, !line.isEmpty, fault == nil, !run.module.hasWaited {
            count(progress, of: &run)
            manager.scrapes.idle.add(run)
        } else {
            let summary = try await end(&run, call)
            if let fault { throw fault }
            if line.isEmpty {
                throw Self.cause(of: summary, timeoutMs: timeoutMs, run.module.refusal ?? delay)
            }
        }
        return .scrapeAPI { writer in
            writer.key("data")
            writer.raw(line.span)
        }
    }

    /// Reads the first page and the sitemaps. If those list nothing, it follows links until its time is up.
    func map(_ admitted: ScrapeRoutes.Admitted, _ call: APICall) async throws -> APIResponse {
        let slot = try acquireSlot(for: admitted)
        defer { manager.scrapes.release(slot) }
        var request = admitted.request
        let map = SiteMap(request)
        let wanted = request.sitemap
        let timeoutMs = request.timeoutMs ?? Self.mapMs
        let deadline = LoopInstant.now().advanced(byMs: timeoutMs)
        let record = try makeRecord(admitted.order)
        var refusal: String?
        func pass(_ sitemap: ScrapeRequest.SitemapUse) async throws -> RunSummary {
            request.sitemap = sitemap
            var module = ScrapeModule(request, refusals: refusals)
            module.map = map
            var run = try DirectRun(module, record, manager.factory)
            let delay = await crawl(run, in: slot, call, until: deadline).delay
            refusal = module.refusal ?? delay
            return try await end(&run, call)
        }
        var summary = try await pass(wanted == .skip ? .skip : .only)
        var found = summary.warnings
        guard map.hasSeed || map.hasSitemap else {
            summary.progress.notices.removeAll { $0.url.hasSuffix("/robots.txt") }
            throw Self.cause(of: summary, timeoutMs: timeoutMs, refusal)
        }
        if wanted == .include, summary.outcome == .completed, !map.hasSitemap {
            summary = try await pass(.skip)
            found = summary.warnings + found.filter { $0.code.hasPrefix("sitemap_") }
        }
        var warnings = found.filter { !$0.isRoutine }
            .map(\.description)
        if wanted == .only, !map.hasSitemap { warnings.append(JobStatus.nothingListed) }
        if map.isOverSizeLimit { warnings.append("the list is incomplete: it has reached its size limit") }
        if !map.isFull, summary.outcome != .completed {
            let reason = summary.outcome == .cancelled ? "the timeout has passed" : "\(summary.outcome)"
            warnings.append("the list may be incomplete: \(reason)" + (refusal.map { ", and \($0)" } ?? ""))
        }
        return .scrapeAPI { writer in
            writer.key("links")
            map.writeLinks(to: &writer)
            if !warnings.isEmpty { writer.field("warning", warnings.joined(separator: "; ")) }
        }
    }

    private func acquireSlot(for admitted: ScrapeRoutes.Admitted) throws(APIError) -> Int {
        try manager.scrapes.acquire(
            isMap: admitted.request.kind == .map, account: admitted.order.account, manager.setup.configuration
        )
    }

    /// Checks the request, and counts it against its account's rate limit.
    private func makeRecord(_ order: RunOrder) throws -> RunRecord {
        let intake = manager.intake
        let record = try intake.makeRecord(for: order, knownModules: manager.factory.modulesByName.keys)
        if let scope = intake.paused.withLock({ PauseScope(of: record.modules, among: $0) }) {
            throw APIError(503, "paused", "\(scope) is paused", hint: "see mocra resume", retryAfterS: 10)
        }
        return record
    }

    /// As `ScrapeWatch.crawl`.
    private func crawl(_ run: DirectRun, in slot: Int, _ call: APICall, until deadline: LoopInstant) async
        -> (progress: RunProgress?, delay: String?)
    {
        manager.scrapes.attach(run.standing.engine, to: slot)
        return await ScrapeWatch.crawl(run.standing, until: deadline, call.disconnect, manager.runtime.ticker)
    }

    private func end(_ run: inout DirectRun, _ call: APICall) async throws -> RunSummary {
        let summary: RunSummary
        do {
            summary = try await run.standing.end()
        } catch {
            guard case .fetcher(let cause) = error else { throw error }
            throw APIError(503, "unavailable", cause.message, retryAfterS: 10)
        }
        count(summary.progress, of: &run)
        if summary.outcome == .cancelled, manager.scrapes.isAborted { throw NodeError.stopping }
        // Only the metrics and the audit log see this status.
        if call.disconnect?.hasHappened == true { throw APIError(499, "disconnected", "the caller has gone") }
        return summary
    }

    private func count(_ progress: RunProgress, of run: inout DirectRun) {
        let earlier = exchange(&run.counted, with: progress)
        manager.pulse.count(progress, since: earlier, module: ScrapeModule.name, account: run.account)
    }

    /// The error response for a run that produced no result.
    ///
    /// - Parameter refusal: Describes the HTTP status or host delay that made the run wait, if any.
    private static func cause(of summary: RunSummary, timeoutMs: Int, _ refusal: String?) -> APIError {
        if let reserved = summary.warnings.first(where: { $0.code == CrawlWarning.usageReservedCode }) {
            return APIError(403, reserved.code, reserved.example)
        }
        let timeout = "the timeout of \(timeoutMs) ms has passed"
        if summary.outcome == .cancelled, let refusal {
            return APIError(408, "SCRAPE_TIMEOUT", "\(timeout): \(refusal)")
        }
        guard let notice = summary.notices.last(where: { !$0.url.isEmpty }) else {
            guard summary.outcome != .cancelled else { return APIError(408, "SCRAPE_TIMEOUT", timeout) }
            let skipped = summary.skips.first { $0.value > 0 }?.key.explanation
            let reason = summary.warnings.first?.cause ?? skipped ?? "the run ended as \(summary.outcome)"
            return APIError(422, "no_page", "the URL gave no page: \(reason)")
        }
        let message = "\(notice.url): \(notice.kind): \(notice.message)"
        return switch ErrorKind(rawValue: notice.kind) {
        case .robots, .blocked: APIError(403, notice.kind, message)
        case .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow:
            APIError(408, "SCRAPE_TIMEOUT", message)
        case .dns: APIError(422, "SCRAPE_DNS_RESOLUTION_ERROR", message)
        case .tls: APIError(422, "SCRAPE_SSL_ERROR", message, hint: "skipTlsVerification is not supported")
        default: APIError(422, notice.kind, message)
        }
    }
}

extension RunProgress {
    fileprivate var isUneventful: Bool {
        counters.retries == 0 && notices.isEmpty && warnings.isEmpty && !skips.values.contains { $0 > 0 }
    }
}
