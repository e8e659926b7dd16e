import MocraFastPath

/// Decides about the URLs of `SampledGroup`s, and counts their pages as samples.
///
/// Isolation: the lane that owns it.
final class GroupSampler: ResponseStage {
    typealias Entry = RequestEntry<PendingRequest>

    private let context: FeatureContext
    private let links: LinkIndex
    private var samples: PatternSamples
    /// Set for missing pages that are `noindex` and `nofollow`, as a tool with nothing to show often is.
    private var missingTools: PageNotes<Bool> = PageNotes()
    /// Set for the counted pages at URLs with a return address.
    private var returning: PageNotes<Bool> = PageNotes()

    init(_ context: FeatureContext, _ links: LinkIndex) {
        self.context = context
        self.links = links
        samples = PatternSamples(links.facts.rows)
    }

    // MARK: Turns

    /// The note with the kind and the tier that a URL of a closed group goes to. Nil if it is fetched.
    func nextPlace(of entry: Entry, _ note: LinkNote) -> LinkNote? {
        let (url, isRedirect): (WebURL, Bool) = (entry.url, entry.payload.isRedirect)
        // A member's crawl has to see each login form that it is sent to.
        if isRedirect, context.credentials.areUsed(by: entry.payload.moduleIndex) { return nil }
        let state: LinkIndex.State = links.state(of: url)
        let wasLeftOut: Bool = state.contains(.leftOut) && links.isRecentlyLeftOut(url)
        let groups: [SampledGroup?] = [
            .returning(entry), state.contains(.recombined) && !isRedirect ? .recombined(url) : nil,
            note.isAboutPage && !isRedirect ? .pattern(url, note) : nil,
        ]
        for case let group? in groups where group.kind == .link || !state.contains(.taken) {
            var place: LinkNote = note
            place.kind = group.kind
            let tier: LinkNote.Tier = note.kind == group.kind ? note.tier : .new
            let isNamed: Bool = links.wasNamed(url.fingerprint.low, host: url.hostHash)
            let (isClosed, next): (Bool, LinkNote.Tier?) = samples.update(group) { machine in
                if tier == .new, let parent = entry.subject.parent {
                    machine.linked(from: parent.fingerprint.low)
                }
                guard machine.isClosed, !isNamed, isRedirect || !note.isNamed else { return (false, nil) }
                return (true, Self.tier(after: tier, wasLeftOut: wasLeftOut, &machine))
            }
            guard isClosed else { continue }
            guard let next else { return nil }
            place.tier = next
            return place
        }
        return nil
    }

    /// Nil for a sample.
    private static func tier(after tier: LinkNote.Tier, wasLeftOut: Bool, _ machine: inout SamplingMachine)
        -> LinkNote.Tier?
    {
        switch tier {
        // Other samples in each pass would make an unchanged site grow.
        case _ where wasLeftOut: return .last
        case .new, .unnamed, .suspect:
            machine.park()
            return .audit
        case .audit: return machine.takesSample() ? nil : .last
        case .last: return .last
        }
    }

    // MARK: Pages

    /// Reads the responses that may never reach a step: missing pages, and login forms.
    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard context.wantsDocuments(module: attempt.module) else { return .next }
        // A large page must not be parsed on the loop.
        let isSmall: Bool = response.bodyBytes < ParserPool.bodyBytesMin
        if response.status == 404, isSmall, response.robots.forbidsIndexing(at: response.fetchedAt) {
            missingTools[attempt.id] = response.robots.nofollow
        }
        guard response.status == 200, let group = SampledGroup.returning(attempt.entry),
            !samples.update(group, \.hasException)
        else { return .next }
        // What is not compared counts as different.
        let text: DocumentText? = isSmall && response.isHTML ? DocumentText(response, fields: []) : nil
        let hash: UInt64? = text.flatMap { $0.byteCount > 0 ? $0.digest ^ ($0.details?.links ?? 0) : nil }
        // Further URLs of the group would be fetched while the page's step is running.
        samples.count(attempt, for: group) { $0.fetched(text: hash ?? attempt.url.fingerprint.low) }
        returning[attempt.id] = true
        return .next
    }

    /// Learns from a page that has ended.
    ///
    /// - Parameter refuses: Whether it had the directives `noindex` and `nofollow`.
    func review(
        _ verdict: Verdict, _ attempt: Attempt, _ note: LinkNote?, refuses: Bool,
        _ lessons: inout SiteFacts.Lessons
    ) {
        let url: WebURL = attempt.url
        if returning[attempt.id] == true { links.mark(url, as: .taken, &lessons) }
        if case .filter(.filter) = verdict, note?.kind == .recombined || note?.kind == .returning {
            links.leaveOut(url, &lessons)
        }
        guard case .commit = verdict else { return }
        let hasItem: Bool = attempt.output.skips[.noindex] == nil
        let link: WebURL = attempt.page.redirectChain.first ?? url
        if links.state(of: link).contains(.recombined) {
            let isRead: Bool = attempt.decision == .parse && attempt.next == nil && hasItem
            let novelty: Novelty = attempt.output.notes[.novelty] ?? (isRead ? Novelty.all : Novelty.none)
            samples.count(attempt, for: .recombined(link)) { $0.fetched(novelty.find) }
            links.mark(link, as: .taken, &lessons)
        }
        // The target of a redirect only inherits the note.
        guard let note, !attempt.page.isRedirect else { return }
        let isRefusal: Bool = refuses || missingTools[attempt.id] == true
        // Other errors say nothing about a pattern, and an earlier pass has counted an unmodified page.
        guard isRefusal || attempt.decision == .parse || attempt.next != nil else { return }
        samples.count(attempt, for: .pattern(url, note)) { $0.fetched(isRefusal: isRefusal) }
    }
}
