import MocraEngine
import MocraFastPath
import Synchronization

/// Scrapes and maps, for which the caller waits. Each is an in-memory run on the node's shared loops, with
/// its shared politeness and robots.txt files.
final class DirectScrapes: Sendable {
    private final class DocumentSink: Sink {
        let name: String = "DocumentSink"
        let lines = Mutex<[UInt8]>([])

        func write(_ items: ItemBatch) async throws(SinkError) { lines.withLock { $0 = items.lines } }
        func close() async throws(SinkError) {}
    }

    /// A run that is neither queued nor stored.
    private struct DirectRun: Sendable {
        let record: RunRecord
        let engine: Engine
        let options: RunOptions
    }

    private static let scrapeMs = 60_000
    private static let mapMs = 30_000

    private let manager: RunManager
    private let refusals = HostRefusals()

    init(_ manager: RunManager) { self.manager = manager }

    func scrape(_ admitted: ScrapeRoutes.Admitted, _ call: APICall) async throws -> APIResponse {
        let slot = try acquireSlot(for: admitted)
        defer { manager.scrapes.release(slot) }
        let (module, sink) = (ScrapeModule(admitted.request, refusals: refusals), DocumentSink())
        let timeoutMs = admitted.request.timeoutMs ?? Self.scrapeMs
        let run = try prepare(admitted.order, module, sinks: [sink])
        let (summary, delay) = try await execute(run, in: slot, call, until: .now().advanced(byMs: timeoutMs))
        if let fault = module.tally.fault.withLock({ $0 }) { throw fault }
        let line = sink.lines.withLock { $0 }.dropLast()
        guard !line.isEmpty else {
            throw Self.cause(of: summary, timeoutMs: timeoutMs, module.refusal ?? delay)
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
        var refusal: String?
        func pass(_ sitemap: ScrapeRequest.SitemapUse, _ record: RunRecord?) async throws -> (
            RunRecord, RunSummary
        ) {
            request.sitemap = sitemap
            var module = ScrapeModule(request, refusals: refusals)
            module.map = map
            let run = try prepare(admitted.order, as: record, module, sinks: [])
            let (summary, delay) = try await execute(run, in: slot, call, until: deadline)
            refusal = module.refusal ?? delay
            return (run.record, summary)
        }
        var (record, summary) = try await pass(wanted == .skip ? .skip : .only, nil)
        var found = summary.warnings
        guard map.hasSeed || map.hasSitemap else {
            summary.progress.notices.removeAll { $0.url.hasSuffix("/robots.txt") }
            throw Self.cause(of: summary, timeoutMs: timeoutMs, refusal)
        }
        if wanted == .include, summary.outcome == .completed, !map.hasSitemap {
            (record, summary) = try await pass(.skip, record)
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

    /// - Parameter earlier: The record of the same request's previous run, so that it counts only once.
    private func prepare(
        _ order: RunOrder, as earlier: RunRecord? = nil, _ module: ScrapeModule, sinks: [any Sink]
    ) throws -> DirectRun {
        let (factory, intake) = (manager.factory, manager.intake)
        let record = try earlier ?? intake.makeRecord(for: order, knownModules: factory.modulesByName.keys)
        if let scope = intake.paused.withLock({ PauseScope(of: record.modules, among: $0) }) {
            throw APIError(503, "paused", "\(scope) is paused", hint: "see mocra resume", retryAfterS: 10)
        }
        // No other node could take it over, so it needs no lease.
        var options = factory.options(for: record)
        options.home = module.request.urls.first
        return DirectRun(
            record: record, engine: try factory.engine(for: record, sinks: sinks, scrape: module),
            options: options)
    }

    /// `delay` describes the host's delay, if the run was waiting for that at its deadline.
    private func execute(
        _ run: DirectRun, in slot: Int, _ call: APICall, until deadline: LoopInstant
    ) async throws -> (RunSummary, delay: String?) {
        let engine = run.engine
        manager.scrapes.attach(engine, to: slot)
        let timeout = Mutex<Task<String?, Never>?>(nil)
        let timer = manager.runtime.ticker.add(deadline: deadline) { now, _ in
            guard now >= deadline else { return deadline }
            timeout.withLock { if $0 == nil { $0 = Task { await Self.timeOut(engine) } } }
            return nil
        }
        call.disconnect?.notify { engine.cancel() }
        defer {
            manager.runtime.ticker.remove(timer)
            call.disconnect?.notify(nil)
        }
        let summary: RunSummary
        do {
            summary = try await engine.run(run.options)
        } catch {
            guard case .fetcher(let cause) = error else { throw error }
            throw APIError(503, "unavailable", cause.message, retryAfterS: 10)
        }
        manager.pulse.count(summary.progress, module: ScrapeModule.name, account: run.record.account)
        if summary.outcome == .cancelled, manager.scrapes.isAborted { throw NodeError.stopping }
        // Only the metrics and the audit log see this status.
        if call.disconnect?.hasHappened == true { throw APIError(499, "disconnected", "the caller has gone") }
        return (summary, await timeout.withLock { $0 }?.value)
    }

    /// Cancels a run, and describes the host's delay if it was waiting for that.
    private static func timeOut(_ engine: Engine) async -> String? {
        let host = await engine.hosts(HostQuery()).first {
            $0.queued > 0 && $0.nextMs > 0 && $0.delayMs > 0 && !$0.isBlocked
        }
        engine.cancel()
        return host.map {
            "\($0.host) has a delay of \($0.delayMs) ms between requests (Crawl-delay or politeness)"
        }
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
