import MocraFastPath
import Synchronization

/// Finds out whether publishers reserve a run's pages against its purposes. The stages that store content ask
/// it first, and `UsageOutput` keeps reserved pages from their steps.
final class UsageGate: Feature, FetchStage, SendStage, ResponseStage, SideResponseStage {
    /// What is known about a page during one attempt.
    struct Note: Sendable {
        /// The files as they were before the fetch.
        var files: Result<OriginUsage, UsageFiles.Failure>
        /// Set once there is a response.
        var preferences: UsagePreferences?
        /// The page was put back after its files were read, and keeps them for its next turn.
        var awaitsTurn: Bool = false
    }

    static let partialPageMessage: String = "usage preferences are unknown for a part of an HTML page"
    /// Without a page budget, a page waits this long in its lease for its host's next turn, and is put back
    /// otherwise.
    private static let turnMsMax: Int = 5_000

    let context: FeatureContext
    /// By module.
    let purposes: [[UsagePurpose]]
    /// For the responses that belong to no module.
    private let allPurposes: [UsagePurpose]
    let files: UsageFiles
    /// By lane.
    private let notes: Mutex<[PageNotes<Note>]>

    init?(_ context: FeatureContext, _ options: RunOptions) {
        let usage = context.plan.configuration.usage
        guard !usage.purposes.isEmpty || context.modules.contains(where: { !$0.purposes.isEmpty }) else {
            return nil
        }
        let purposes = context.modules.map { $0.purposes(under: usage) }
        (self.context, self.purposes) = (context, purposes)
        allPurposes = UsagePurpose.allCases.filter(purposes.joined().contains)
        files = UsageFiles(context, cache: options.runtime?.usageFiles ?? UsageFileCache())
        notes = Mutex(Array(repeating: PageNotes(), count: context.limits.laneCount))
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.beforeFetch.append(self)
        pipeline.send.append(self)
        pipeline.decision.append(self)
        pipeline.sideResponse.append(self)
    }

    subscript(attempt: Attempt) -> Note? {
        get { notes.withLock { $0[attempt.services.laneIndex][attempt.id] } }
        set { notes.withLock { $0[attempt.services.laneIndex][attempt.id] = newValue } }
    }

    // MARK: Before the fetch

    func prepare(_ attempt: Attempt) -> StageResult {
        let purposes = purposes[attempt.module]
        guard !purposes.isEmpty else { return .next }
        if self[attempt]?.awaitsTurn == true {
            self[attempt]?.awaitsTurn = false
            return .next
        }
        guard let usage = files.cached(for: attempt.page.request.url, purposes) else { return .wait }
        self[attempt] = Note(files: .success(usage))
        return reasonNotToFetch(attempt, usage) == nil ? .next : .wait
    }

    func wait(before attempt: Attempt) async -> Verdict? {
        let url = attempt.page.request.url
        var requester = UsageFiles.Requester(
            services: attempt.services, page: attempt.page.request, module: attempt.module, heldHost: url.host
        )
        let result: Result<OriginUsage, UsageFiles.Failure>
        do throws(UsageFiles.Failure) {
            result = .success(try await files.load(for: url, purposes[attempt.module], &requester))
        } catch {
            result = .failure(error)
        }
        let hasUsedTurn = requester.hasUsedTurn
        attempt.host.update {
            if hasUsedTurn { $0.politeness.noteRequest(at: .now()) } else { $0.politeness.returnTurn() }
        }
        self[attempt] = Note(files: result)
        switch result {
        case .success(let usage):
            if let reason = reasonNotToFetch(attempt, usage) {
                return await withhold(attempt, reason: reason)
            }
        case .failure(let failure):
            if failure.cause.kind == .cancelled { return .putBack() }
            // The page's own fetch tells best why a host is unreachable, and waits for the end of an outage.
            if failure.isOriginUp || !attempt.page.request.isSafe { return verdict(after: failure, attempt) }
        }
        return await awaitTurn(attempt)
    }

    /// The reservation in robots.txt that keeps a page from being fetched, or nil. A reserved page is still
    /// fetched if its links may lead to other pages.
    private func reasonNotToFetch(_ attempt: Attempt, _ usage: OriginUsage) -> String? {
        let request = attempt.page.request
        // A login waits for the responses to these.
        guard !request.has(.login), !request.has(.loginProbe), !listsURLs(attempt),
            attempt.page.parent != nil || sitemapReader(of: attempt) == nil,
            let reason = usage.robotsPreferences(for: request.url).reason(against: purposes[attempt.module]),
            !followsLinks(of: attempt, usage)
        else { return nil }
        return reason
    }

    /// Waits for the host's next turn, or returns `putBack`. It keeps the lease if it can, because a page
    /// that is put back has used its share of `frontier.max_pages`.
    private func awaitTurn(_ attempt: Attempt) async -> Verdict? {
        let now = LoopInstant.now()
        let waitMsMax = context.plan.configuration.frontier.maxPages == nil ? Self.turnMsMax : Int.max
        let turn = attempt.host.update { host -> LoopInstant? in
            let turn = host.politeness.delayEnd(after: now)
            guard !host.politeness.isBlocked(at: now), now.milliseconds(to: turn) <= waitMsMax else {
                return nil
            }
            host.politeness.noteRequest(at: turn)
            return turn
        }
        guard let turn else {
            self[attempt]?.awaitsTurn = true
            return .putBack()
        }
        // The steps are short, so that a stop need not wait for the host's delay.
        while case let instant = LoopInstant.now(), instant < turn {
            let wait = Duration.nanoseconds(min(turn.nanoseconds - instant.nanoseconds, 250_000_000))
            guard (try? await Task.sleep(for: wait)) != nil else { return .putBack() }
            if await attempt.services.dismissesWaitingPages() { return .putBack() }
        }
        return nil
    }

    /// Retries a page whose preferences are unknown, and then fails it.
    private func verdict(after failure: UsageFiles.Failure, _ attempt: Attempt) -> Verdict {
        let (retries, kind) = (attempt.entry.retries, failure.cause.kind)
        let message = "usage preferences are unknown: \(failure.url.href): \(failure.cause.message)"
        guard
            retries < attempt.page.request.maxRetries
                ?? context.retries.classifier.errors.policy.requestMaxRetries
        else {
            attempt.gaps.add(.usageUnknown(failure.url, reason: failure.cause.message))
            return .deadLetter(kind, message)
        }
        (attempt.record.error, attempt.record.message) = (kind, message)
        return .retry(afterMs: 1_000 << min(retries, 6), cause: .target)
    }

    /// Asks for the whole page where `inspect` would not accept a 304, and on every later attempt.
    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        guard let attempt, mayRevalidate(attempt), let note = self[attempt],
            case .success(let usage) = note.files,
            attempt.entry.starts > 1
                || usage.preferences(for: request.url, headers: []).reason(against: purposes[attempt.module])
                    != nil
        else { return }
        request.headers.removeAll { $0.name == "If-None-Match" || $0.name == "If-Modified-Since" }
    }

    /// Whether a recrawl may make the request for a page's content conditional.
    private func mayRevalidate(_ attempt: Attempt) -> Bool {
        context.modules[attempt.module].changes != nil && !Validators.areSet(in: attempt.page.request)
            && !listsURLs(attempt)
    }

    // MARK: The response

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let note = self[attempt] else { return .next }
        let usage: OriginUsage
        switch note.files {
        case .success(let known): usage = known
        case .failure(let failure): return .end(verdict(after: failure, attempt))
        }
        if response.download.mayHideReservation(against: purposes[attempt.module]) {
            return .end(.deadLetter(.protocol, Self.partialPageMessage))
        }
        let preferences = usage.preferences(for: response.url, response.download)
        self[attempt]?.preferences = preferences
        guard preferences.reason(against: purposes[attempt.module]) != nil else { return .next }
        // Only the page itself shows whether its meta element lifts the reservation.
        if response.status == 304, attempt.entry.starts == 1, mayRevalidate(attempt) {
            return .end(.repeatAtOnce)
        }
        return attempt.decision != .parse && response.bodyBytes > 0 ? .wait : .next
    }

    /// A reserved redirect or error takes its usual course, without its body.
    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        var answer = response.download.owned()
        answer.body = []
        response = Response(answer, pending: attempt.page, replacing: response)
        return nil
    }

    func received(_ download: borrowing Download, for request: FetchRequest, _ attempt: Attempt?) -> [Attempt
        .Write]
    {
        if attempt == nil { files.observe(download, for: request) }
        return []
    }

    // MARK: Withholding

    /// Whether the page's step only looks for URLs in robots.txt and sitemaps.
    func listsURLs(_ attempt: Attempt) -> Bool {
        let type = context.modules[attempt.module].nodes[attempt.page.nodeIndex].type
        return type == ObjectIdentifier(SiteRobots.self) || type == ObjectIdentifier(SiteSitemap.self)
            || type == ObjectIdentifier(DeclaredSitemap.self)
    }

    /// The page's step, if it also takes sitemaps.
    func sitemapReader(of attempt: Attempt) -> (any SitemapReadingNode)? {
        context.modules[attempt.module].nodes[attempt.page.nodeIndex].sitemapReader
    }

    /// Whether a reserved page's links are followed. Only a site crawl can do that without showing the page
    /// to a step, and only if the origin does not reserve everything.
    func followsLinks(of attempt: Attempt, _ usage: OriginUsage) -> Bool {
        let module = context.modules[attempt.module]
        return module.nodes[attempt.page.nodeIndex].type == ObjectIdentifier(SitePage.self)
            && !purposes[attempt.module].contains {
                usage.robots.reservesEverything(for: $0) || usage.tdmRep.reservesEverything(for: $0)
            }
    }

    /// Ends a reserved page. A list's input, or an item that waits for a file, gets the reason as an error.
    func withhold(_ attempt: Attempt, reason: String) async -> Verdict {
        attempt.gaps.add(.usageReserved(attempt.url, reason: reason))
        (attempt.record.message, attempt.next, self[attempt]) = (reason, nil, nil)
        guard attempt.rules?.reach.carriesWork == true else { return .commit }
        let (page, module) = (attempt.entry.payload, context.modules[attempt.module])
        let node = module.nodes[page.nodeIndex]
        let parseContext = ParseContext(
            run: context.run, module: module.name, node: node.key, depth: attempt.entry.depth,
            parent: page.parent,
            redirectChain: page.redirectChain, at: .now(), fetchMs: attempt.record.fetchMs,
            moduleCache: context.plan.cache)
        do {
            // Both steps are built in, so they need no deadline.
            attempt.output = try await node.handleFailure(
                FetchFailure(kind: .robots, message: reason, isRetryable: false), page.request, parseContext)
        } catch {
            return .deadLetter(.parse, "\(error)")
        }
        for warning in attempt.output.takeWarnings() { attempt.gaps.add(warning) }
        return .commit
    }

    // MARK: Questions of other stages

    /// Whether a page's response, which the decision phase has seen, may be neither archived nor rendered.
    func isReserved(_ attempt: Attempt) -> Bool {
        self[attempt]?.preferences?.reservation(against: purposes[attempt.module]) != nil
    }

    /// Whether a side response may be archived. It is refused if its origin's files are unknown.
    func permitsArchiving(_ download: borrowing Download, from url: WebURL, _ attempt: Attempt?) -> Bool {
        // These files are the evidence of what a publisher has declared. A page in their place is content.
        if [UsageFiles.File.robots, .tdmRep].contains(where: { url.requestTarget == $0.path }) {
            if download.status == 200, !download.isHTML { return true }
            if download.withBody({ $0.byteCount == 0 }) { return true }
        }
        let purposes = attempt.map { self.purposes[$0.module] } ?? allPurposes
        if purposes.isEmpty { return true }
        if download.mayHideReservation(against: purposes) { return false }
        // A failure means that the files are unknown.
        let noted = attempt.flatMap { try? self[$0]?.files.get() }
        guard let usage = noted ?? files.cached(for: url, purposes) else { return false }
        return usage.preferences(for: url, download).reservation(against: purposes) == nil
    }

    /// Decides from a response's headers whether its body may stream to a file. Nil if any may.
    func streamingRule(for attempt: Attempt) -> BodySaver.Rule? {
        guard let note = self[attempt] else { return nil }
        let (url, purposes) = (attempt.page.request.url, purposes[attempt.module])
        return { headers, head in
            // HTML can reserve itself, so its step saves it once the gate has read it.
            let type = ContentType.field(in: headers).flatMap(ContentType.parse)
            let isHTML = unsafe ContentType.of(body: head.span.bytes, declaredAs: type)?.isHTML == true
            guard case .success(let usage) = note.files, !isHTML || !purposes.contains(where: \.isMining)
            else { return false }
            return usage.preferences(for: url, headers: headers).reservation(against: purposes) == nil
        }
    }
}

extension CompiledModule {
    /// Its own purposes with the configured ones, which it cannot lift.
    func purposes(under usage: UsageConfiguration) -> [UsagePurpose] {
        UsagePurpose.allCases.filter { purposes.contains($0) || usage.purposes.contains($0) }
    }
}
