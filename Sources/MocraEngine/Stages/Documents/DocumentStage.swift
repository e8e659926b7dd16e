import MocraFastPath

extension RepeatedRequest {
    /// The due time of a page that no pass has tried.
    fileprivate static let untriedDueTime: Int64 = 1
}

/// Puts unlikely documents back when their turn comes, or leaves them out, and learns from the fetched pages.
///
/// Isolation: the lane that owns it.
final class DocumentStage: TurnReview, ResponseStage, VerdictStage {
    private typealias Entry = RequestEntry<PendingRequest>

    /// What a response has shown, until its step has decided about `noindex`.
    private struct Reading {
        var isCopy: Bool = false
        var isNofollow: Bool = false
        var isExport: Bool = false
    }

    /// How many levels likely documents may get ahead of their host's other links.
    private static let leadLevelsMax: Int = 16

    /// Nil without `frontier.documents`.
    let sampler: GroupSampler?
    private let order: DocumentOrder
    private let settings: FrontierConfiguration
    private var yields: YieldMachine = YieldMachine()
    private var accounts: ListAccounts
    private var readings: PageNotes<Reading> = PageNotes()
    private var exclusions: PageNotes<CrawlWarning> = PageNotes()
    /// By host, whether the links of its last page may still be on their way to the frontier.
    private var isUnsettled: RecentTable<Bool> = RecentTable(generationMax: 1 << 12)

    init(_ order: DocumentOrder) {
        self.order = order
        settings = order.context.plan.configuration.frontier
        sampler = order.index.map { GroupSampler(order.context, $0.links) }
        accounts = ListAccounts(order.rows)
    }

    // MARK: Turns

    func turn(of id: RequestID, _ entry: RequestEntry<PendingRequest>, isHostBusy: Bool) -> Turn<
        PendingRequest
    > {
        let page: PendingRequest = entry.payload
        guard entry.isJudged, order.isWatched[page.moduleIndex], page.nodeIndex == 0 else {
            return .fetch(isWasteful: false)
        }
        let note: LinkNote? = LinkNote(page.request)
        let due: Int64? = RepeatedRequest.dueTime(of: page)
        // The history also queues the URLs that a limited pass has not got to.
        let isLink: Bool = due == nil ? page.request.priority == 0 : due == RepeatedRequest.untriedDueTime
        if settings.wantsDocuments, isLink || page.isRedirect {
            // A redirect has only inherited any other note.
            let own: LinkNote? = page.isRedirect && note?.kind != .returning ? nil : note
            if let turn = exclusion(of: id, entry, own ?? LinkNote(), isHostBusy: isHostBusy) { return turn }
        }
        guard page.request.priority == 0, !page.isRedirect else { return .fetch(isWasteful: false) }
        if yieldsToShallowerLinks(entry, note) { return .later(page, priority: LinkNote.priorityMin) }
        guard let note else {
            guard entry.priority == 0, settings.ranksLinks, yields.isSuspect(entry.url, nil) else {
                return .fetch(isWasteful: entry.priority == LinkNote.Tier.suspect.priority)
            }
            return .later(page, priority: LinkNote.Tier.suspect.priority)
        }
        // The history has queued the page, and the note is that of an earlier pass.
        guard due == nil else { return .fetch(isWasteful: false) }
        let isPutLast: Bool = note.tier.rawValue >= LinkNote.Tier.suspect.rawValue
        guard settings.reordersLinks, !isPutLast else { return .fetch(isWasteful: isPutLast) }
        if note.kind == .view || yields.isSuspect(entry.url, note) { return later(entry, note, .suspect) }
        // Otherwise its priority has had this effect.
        if !settings.ranksLinks, !note.isNamed, note.tier == .new { return later(entry, note, .unnamed) }
        return .fetch(isWasteful: false)
    }

    /// Whether the URL ends the lead of a chain of links. A calendar names its months without end.
    private func yieldsToShallowerLinks(_ entry: Entry, _ note: LinkNote?) -> Bool {
        entry.depth > 0 && entry.depth % Self.leadLevelsMax == 0 && settings.ranksLinks
            && entry.priority > LinkNote.priorityMin && entry.priority == (note?.priority(of: entry.url) ?? 0)
            && order.reader.ranksLinks(on: entry.url.host)
    }

    /// The turn of a URL that is left out, or may be. Nil for any other.
    private func exclusion(of id: RequestID, _ entry: Entry, _ note: LinkNote, isHostBusy: Bool)
        -> Turn<PendingRequest>?
    {
        let url: WebURL = entry.url
        if note.kind == .view || note.kind == .list {
            // A resume may have other profiles.
            guard let profile = profile(of: note), !isListed(url),
                note.isInViewNamespace || profile.kind(of: url, base: note.base) == note.kind
            else { return nil }
        }
        switch note.kind {
        case .view: return leaveOut(id, url, note)
        case .sitemap: return nil
        case .list:
            guard ListAccounts.areKept(order.context, module: entry.payload.moduleIndex) else { return nil }
            guard note.tier == .last else { return later(entry, note, .last) }
            let isCovered: Bool? = accounts.covers(url, note)
            if isCovered != false, mustWait(url.host, isBusy: isHostBusy) { return .wait }
            return isCovered == true ? leaveOut(id, url, note) : nil
        case .link, .recombined, .returning: return sampledTurn(of: id, entry, note, isHostBusy: isHostBusy)
        }
    }

    /// The turn of a URL in a closed group. Nil if it is fetched.
    private func sampledTurn(of id: RequestID, _ entry: Entry, _ note: LinkNote, isHostBusy: Bool)
        -> Turn<PendingRequest>?
    {
        guard let sampler, !isListed(entry.url), let place = sampler.nextPlace(of: entry, note) else {
            return nil
        }
        guard note.tier == .last, note.kind == place.kind else { return later(entry, place, place.tier) }
        return mustWait(entry.url.host, isBusy: isHostBusy) ? .wait : leaveOut(id, entry.url, note)
    }

    private func isListed(_ url: WebURL) -> Bool { order.index?.listed.contains(url.fingerprint.low) == true }

    /// Whether a sample, a sitemap or a page that they lead to may still change what is known about the host.
    private func mustWait(_ host: Substring, isBusy: Bool) -> Bool {
        isBusy || isUnsettled.update(host.stableHash, default: false) { exchange(&$0, with: false) }
    }

    private func later(_ entry: Entry, _ note: LinkNote, _ tier: LinkNote.Tier) -> Turn<PendingRequest> {
        var page: PendingRequest = entry.payload
        var note: LinkNote = note
        note.tier = tier
        note.attach(to: &page.request)
        return .later(page, priority: settings.maxDepth == nil ? min(entry.priority, tier.priority) : nil)
    }

    private func leaveOut(_ id: RequestID, _ url: WebURL, _ note: LinkNote) -> Turn<PendingRequest> {
        exclusions[id] = note.exclusion(of: url).map {
            CrawlWarning(CrawlWarning.leftOutCode, subject: $0.subject, example: url.href, cause: $0.cause)
        }
        return .skip(.filter)
    }

    private func profile(of note: LinkNote) -> Profile? { order.profiles().first { $0.name == note.profile } }

    // MARK: Pages

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard order.isWatched[attempt.module] else { return .next }
        var reading = Reading()
        if !response.isHTML {
            reading.isExport = settings.wantsDocuments && Self.isExport(response)
        } else if response.bodyBytes < ParserPool.bodyBytesMin {
            // A large page must not be scanned on the loop.
            let summary = response.scan.summary
            let signature: UInt64 = (summary.title ?? "")[...].stableHash &+ UInt64(response.bodyBytes)
            reading.isCopy =
                yields.repeats(signature: signature, on: attempt.url)
                || summary.canonical?.hasSuffix(attempt.url.requestTarget) == false
            reading.isNofollow = settings.wantsDocuments && response.robots.nofollow
        }
        readings[attempt.id] = reading
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard order.isWatched[attempt.module] else { return verdict }
        let note: LinkNote? = LinkNote(attempt.page.request)
        var verdict: Verdict = verdict
        if let note, note.kind == .sitemap {
            verdict = accounts.review(verdict, attempt, note, profile(of: note))
        }
        if case .filter(.filter) = verdict, let warning = exclusions[attempt.id] {
            attempt.services.count { $0.warn(warning) }
        }
        if let index = order.index {
            remember(verdict, attempt, note, index)
            if case .commit = verdict, isDetour(attempt) || isUnwantedExport(attempt, index.links) {
                attempt.output.replaceItems(with: ItemBatch())
                attempt.output.skip(for: .dropped)
            }
        }
        // The target of a redirect only inherits the note, and an error says nothing about a pattern.
        guard case .commit = verdict, attempt.page.nodeIndex == 0, !attempt.page.isRedirect,
            attempt.decision == .parse || attempt.next != nil
        else { return verdict }
        let hasItem: Bool = attempt.output.skips[.noindex] == nil
        yields.fetched(attempt.url, note, isBarren: !hasItem || readings[attempt.id]?.isCopy == true)
        let wasPutLast: Bool = LinkNote.Tier.demoted ~= attempt.entry.priority || note?.tier == .suspect
        order.count(isView: note?.kind == .view, hasItem: hasItem, wasPutLast: wasPutLast)
        return verdict
    }

    /// Whether a link only sends a guest to a form that is to lead back to it, as "Reply" does.
    private func isDetour(_ attempt: Attempt) -> Bool {
        guard let target = attempt.next?.request.url, [302, 303, 307].contains(attempt.record.status),
            !attempt.page.isStart, !attempt.output.items.isEmpty
        else { return false }
        return ReturnAddress.otherPairs(of: target, from: attempt.url) != nil && !isListed(attempt.url)
            && !order.context.credentials.areUsed(by: attempt.module)
    }

    /// Whether a response is a download without readable text, which the site makes for each request.
    private static func isExport(_ response: borrowing Response) -> Bool {
        response.header("content-disposition")?.lowercased().hasPrefix("attachment") == true
            && response.header("content-length") == nil && response.header("etag") == nil
            && response.header("last-modified") == nil
            && !response.hasContent && response.documentFormat == nil && response.contentType?.isText != true
    }

    private func isUnwantedExport(_ attempt: Attempt, _ links: LinkIndex) -> Bool {
        guard readings[attempt.id]?.isExport == true, attempt.page.nodeIndex == 0, !attempt.page.isStart,
            attempt.output.notes[.fileHash] == nil, !attempt.output.items.isEmpty
        else { return false }
        let link: WebURL = attempt.page.redirectChain.first ?? attempt.url
        return !isListed(link) && !links.isNamed(link.fingerprint.low, host: link.hostHash)
    }

    /// Adds what a page has taught a crawl for documents to the page's commit.
    private func remember(_ verdict: Verdict, _ attempt: Attempt, _ note: LinkNote?, _ index: TextIndex) {
        var lessons: SiteFacts.Lessons = attempt.output.notes[.lessons] ?? SiteFacts.Lessons()
        if attempt.page.isStart { attempt.ruleCounts.append(RuleCount(.leavesURLsOut)) }
        if case .commit = verdict {
            isUnsettled.update(attempt.url.host.stableHash, default: true) { $0 = true }
            if attempt.page.nodeIndex != 0 || attempt.page.isStart { index.listed.add(entriesOf: attempt) }
            if let target = attempt.next?.request.url { index.add(alias: attempt.url, of: target, &lessons) }
        }
        if attempt.page.nodeIndex == 0 {
            let refuses: Bool =
                attempt.output.skips[.noindex] != nil && readings[attempt.id]?.isNofollow == true
            sampler?.review(verdict, attempt, note, refuses: refuses, &lessons)
        }
        if let change = index.facts.change(for: lessons) { attempt.changes.append(change) }
    }
}
