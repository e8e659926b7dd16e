import HeapModule
import MocraFastPath

/// Sends a run's responses to its archives before their module sees them.
///
/// A page commits only after its record is written. A crash can therefore duplicate a record, but cannot lose
/// one for a completed page.
final class RunArchive: Feature, ResponseStage, SideResponseStage {
    private let sinks: [any ResponseSink]
    /// Each of `sinks`, if it uploads.
    private let uploadingSinks: [(any ArchiveUploadingSink)?]
    private let modules: [CompiledModule]
    private let userAgent: String
    private let acceptEncoding: String
    private let keepsCodings: Bool
    private let usage: UsageGate?
    private let hold: OutputHold?
    private let isDurable: Bool
    private let languages: LanguageDetector?
    private let context: FeatureContext
    /// Nil unless a shard has archives that upload.
    private let uploads: ArchiveUploads?

    init?(_ context: FeatureContext, _ usage: UsageGate?, _ output: PartOutput?) {
        guard context.plan.recordsResponses else { return nil }
        self.usage = usage
        self.context = context
        (hold, isDurable) = (context.outputs.hold, context.store != nil)
        let configuration = context.plan.configuration
        (sinks, modules) = (context.plan.sinks.compactMap { $0 as? any ResponseSink }, context.modules)
        uploadingSinks = sinks.map { $0 as? any ArchiveUploadingSink }
        uploads = ArchiveUploads(context, output, uploadingSinks.compactMap(\.self))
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

    func start(_ services: RunServices) {
        guard let uploads else { return }
        let job = ArchiveRefetch(
            archive: self, uploads: uploads, usage: usage, services: services, context: context)
        uploads.recover(.warc) { parts throws(EngineError) in try await job.run(parts) }
    }

    func stop() async { await uploads?.finish() }

    func deliver() async throws(EngineError) { try await uploads?.confirm() }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard usage?.isReserved(attempt) != true else { return .next }
        var facts = facts(of: attempt)
        let isNotModified = response.status == 304 && modules[attempt.module].changes != nil
        facts.turn = isNotModified ? .parse : Self.replayTurn(attempt)
        if case .fail(let failure, _) = attempt.decision { facts.failure = failure }
        var page = archived(response, facts)
        page.isNotModified = isNotModified
        let host = attempt.services.host(of: attempt.id)
        page.mayWait = host.update { $0.origins.contains { $0.queue.min != nil } }
        // A postponed record would be lost if the page were committed and the process then ended.
        if isDurable { hold?.release() }
        attempt.writes += add(page, attempt.services.request(for: attempt.page), of: attempt.page)
        track(attempt, turn: facts.turn)
        return .next
    }

    /// Archives the new response of a page whose record was lost. Returns no writes if it is reserved.
    func add(
        _ download: consuming Download, for request: FetchRequest, refetchOf page: QueueCandidate,
        turn: ArchivedFacts.Turn?
    ) -> [Attempt.Write] {
        if let usage, !usage.permitsArchiving(download, from: request.url, nil) { return [] }
        var facts = facts(of: page.payload, depth: page.depth)
        facts.turn = turn
        facts.fetchMs = download.timing.totalUs / 1_000
        facts.wireBytes = download.wireBytes
        let response = Response(
            download, pending: page.payload, depth: page.depth, fetchMs: facts.fetchMs, fetchedAt: .now(),
            robotsPolicy: context.politeness.pageRobots[page.payload.moduleIndex])
        return add(archived(response, facts), request, of: page.payload)
    }

    /// The parts that have the last written page.
    ///
    /// A page that commits now may be in earlier ones. That is safe, since parts upload in order.
    func lastParts(on disk: String) -> OutputPages {
        OutputPages(in: uploadingSinks.compactMap { $0?.lastPart }, on: disk)
    }

    /// Makes the commit that ends a page add its row to the parts that wait for their upload.
    private func track(_ attempt: Attempt, turn: ArchivedFacts.Turn?) {
        guard let uploads else { return }
        var page = uploads.output.page(attempt, attempt.page, uploads.store.modules)
        page.turn = turn
        attempt.changes.append { [self, page] batch, _ in
            uploads.add(page, to: lastParts(on: uploads.output.disk), &batch)
        }
    }

    private func archived(_ response: borrowing Response, _ facts: ArchivedFacts) -> ArchivedPage {
        var facts = facts
        facts.isTruncated = response.isTruncated && response.download.spool == nil
        if let languages, response.isSuccess { facts.language = response.language(by: languages) }
        var page = response.download.archived(asReceived: keepsCodings)
        page.date = WallClockInstant(milliseconds: response.fetchedAt.milliseconds - Int64(response.fetchMs))
        page.facts = facts.fields
        return page
    }

    func received(_ download: borrowing Download, for request: FetchRequest, _ attempt: Attempt?) -> [Attempt
        .Write]
    {
        if let usage, !usage.permitsArchiving(download, from: request.url, attempt) { return [] }
        var page = download.archived(asReceived: keepsCodings)
        page.date = .now()
        // These facts have no `turn`, so a replay does not pass this response to a step.
        if let attempt {
            page.facts = facts(of: attempt).fields
            track(attempt, turn: nil)
        } else if request.url.path != "/robots.txt" {
            page.facts = ArchivedFacts().fields
        }
        return add(page, request, of: attempt?.page)
    }

    private func facts(of attempt: Attempt) -> ArchivedFacts {
        var facts = facts(of: attempt.page, depth: attempt.entry.depth)
        facts.fetchMs = attempt.record.fetchMs
        facts.wireBytes = attempt.record.wireBytes
        return facts
    }

    private func facts(of page: PendingRequest, depth: Int) -> ArchivedFacts {
        let module = modules[page.moduleIndex]
        var facts = ArchivedFacts()
        facts.module = module.name
        facts.notes = page.request.metaAndNotes
        masking?.mask(notes: &facts.notes)
        facts.node = module.nodes[page.nodeIndex].key.name
        facts.depth = depth
        facts.parent = page.parent?.href
        facts.redirectChain = page.redirectChain.map(\.href)
        return facts
    }

    /// Nil for an anonymous crawl.
    private var masking: ArchiveMasking? {
        context.credentials.areUsed ? ArchiveMasking(headers: context.headerScope) : nil
    }

    private func add(_ page: ArchivedPage, _ request: FetchRequest, of source: PendingRequest?) -> [Attempt
        .Write]
    {
        var (page, request) = (page, request)
        if let masking {
            let isSecret: Bool? = source.map {
                $0.request.hasSecretBody || modules[$0.moduleIndex].declaresSecrets && !request.body.isEmpty
            }
            masking.mask(&request, isSecret: isSecret == true)
            masking.mask(responseHead: &page.responseHead)
        }
        page.url = request.url.href
        page.isHead = request.method == "HEAD"
        do throws(FetchError) {
            page.request = try request.text(userAgent: userAgent, acceptEncoding: acceptEncoding)
        } catch {
            // A downloader of the author's own may send what the fetch core refuses to.
            page.request = Array("\(request.method) \(request.url.requestTarget) HTTP/1.1\r\n\r\n".utf8)
        }
        return zip(sinks, uploadingSinks).compactMap { [page] sink, uploading in
            @Sendable func start() -> Attempt.Write {
                let receipt = sink.add(page)
                guard let uploading else { return { await receipt.wait() } }
                return { await uploading.wait(for: receipt) }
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
