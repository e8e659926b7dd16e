import MocraFastPath

/// Sends a run's responses to its archives before their module sees them.
///
/// A page commits only after its record is written. A crash can therefore duplicate a record, but cannot lose
/// one for a completed page.
final class RunArchive: Feature, ResponseStage, SideResponseStage {
    private let sinks: [any ArchiveSink]
    private let modules: [CompiledModule]
    private let userAgent: String
    private let acceptEncoding: String
    private let keepsCodings: Bool
    private let usage: UsageGate?
    private let hold: OutputHold?
    private let isDurable: Bool
    private let languages: LanguageDetector?

    init?(_ context: RunContext, _ usage: UsageGate?) {
        guard context.plan.recordsResponses else { return nil }
        self.usage = usage
        (hold, isDurable) = (context.outputHold, context.durable != nil)
        let configuration = context.plan.configuration
        (sinks, modules) = (context.plan.sinks.compactMap { $0 as? any ArchiveSink }, context.modules)
        userAgent = configuration.download.effectiveUserAgent
        acceptEncoding = configuration.download.fetch.acceptEncoding
        keepsCodings = configuration.download.archivesReceivedBodies
        // The configuration's check has refused a missing library.
        languages = configuration.download.archivesLanguages ? try? LanguageDetector.shared.get() : nil
        let facts = [
            ("robots", configuration.politeness.robots.rawValue), ("http-header-user-agent", userAgent),
        ]
        for sink in sinks { sink.begin(isDurable: isDurable, facts.map { ($0.0, $0.1) }) }
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.decision.append(self)
        pipeline.sideResponse.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard usage?.isReserved(attempt) != true else { return .next }
        var facts = facts(of: attempt)
        (facts.turn, facts.isTruncated) = (Self.replayTurn(attempt), response.isTruncated)
        if case .fail(let failure, _) = attempt.decision { facts.failure = failure }
        if let languages, response.isSuccess { facts.language = response.language(by: languages) }
        var page = response.download.archived(asReceived: keepsCodings)
        page.isNotModified = response.status == 304 && modules[attempt.module].changes != nil
        if page.isNotModified { facts.turn = .parse }
        page.date = WallClockInstant(milliseconds: response.fetchedAt.milliseconds - Int64(response.fetchMs))
        page.facts = facts.fields
        // A postponed record would be lost if the page were committed and the process then ended.
        if isDurable { hold?.release() }
        attempt.writes += add(page, attempt.services.request(for: attempt.page))
        return .next
    }

    func received(_ download: borrowing Download, for request: FetchRequest, _ attempt: Attempt?) -> [Attempt
        .Write]
    {
        if let usage, !usage.permitsArchiving(download, from: request.url, attempt) { return [] }
        var page = download.archived(asReceived: keepsCodings)
        page.date = .now()
        // These facts have no `turn`, so a replay does not pass this response to a step.
        if let attempt { page.facts = facts(of: attempt).fields }
        return add(page, request)
    }

    private func facts(of attempt: Attempt) -> ArchivedFacts {
        let (page, module) = (attempt.page, modules[attempt.module])
        var facts = ArchivedFacts()
        facts.module = module.name
        facts.notes = page.request.meta
        facts.node = module.nodes[page.nodeIndex].key.name
        facts.depth = attempt.entry.depth
        facts.parent = page.parent?.href
        facts.redirectChain = page.redirectChain.map(\.href)
        facts.fetchMs = attempt.record.fetchMs
        facts.wireBytes = attempt.record.wireBytes
        return facts
    }

    private func add(_ page: ArchivedPage, _ request: FetchRequest) -> [Attempt.Write] {
        var page = page
        page.url = request.url.href
        page.isHead = request.method == "HEAD"
        do throws(FetchError) {
            page.request = try request.text(userAgent: userAgent, acceptEncoding: acceptEncoding)
        } catch {
            // A downloader of the author's own may send what the fetch core refuses to.
            page.request = Array("\(request.method) \(request.url.requestTarget) HTTP/1.1\r\n\r\n".utf8)
        }
        return sinks.compactMap { [page] sink in
            @Sendable func start() -> Attempt.Write {
                let receipt = sink.add(page)
                return { await receipt.wait() }
            }
            guard let hold, hold.isHolding else { return start() }
            let bytes = 1_024 + page.body.count + (page.gzippedBody?.count ?? 0)
            return hold.postpone(bytes: bytes, start) ? nil : start()
        }
    }

    /// Which function of its step gets the response, now and in a replay.
    private static func replayTurn(_ attempt: Attempt) -> ArchivedFacts.Turn? {
        switch attempt.decision {
        case .parse: .parse
        case .redirect: .status
        case .status(let isDeadLetter), .fail(_, let isDeadLetter):
            isDeadLetter && attempt.services.policy.keepsDeadLetters ? nil : .status
        case .skip, .retry, .retryLocally: nil
        }
    }
}
