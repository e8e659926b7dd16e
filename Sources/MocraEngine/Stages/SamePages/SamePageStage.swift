import MocraFastPath

/// Compares the pages of a lane's hosts, and holds a repeated one until `SamePageProbes` has explained it.
///
/// Isolation: the lane that owns it.
final class SamePageStage: ResponseStage, VerdictStage {
    private typealias Group = SamePageMachine.Group
    private typealias Member = SamePageMachine.Member

    /// Guard of `@unchecked Sendable`: only the thread of the host's lane uses it.
    private final class Host: @unchecked Sendable {
        typealias Page = (outline: SamePageMachine.Outline, request: PendingRequest)

        var machine: SamePageMachine
        var isTesting: Bool = false
        /// The latest two pages that do not resemble each other.
        var latest: Page?
        var before: Page?
        /// Its pages that `RuleCount.Kind.samePage` has not counted.
        var otherPages: Int = 0
        /// Its latest pages in a row that were missing.
        var missingRun: Int = 0
        /// Its pages that were stored in case a shortcut has spoiled them.
        var keptCount: Int = 0

        init(_ machine: SamePageMachine) { self.machine = machine }

        func page(unlike outline: SamePageMachine.Outline) -> PendingRequest? {
            [latest, before].compactMap(\.self).first { !$0.outline.resembles(outline) }?.request
        }
    }

    private struct Candidate {
        let host: Host
        let outline: SamePageMachine.Outline
        let likeness: PageLikeness
        let mayBeGate: Bool
    }

    /// A site that needs a cookie shows that on its first pages.
    private static let keptMax: Int = 4
    /// At this many missing pages in a row, and each time that they double, the site may have gone down.
    private static let missingRunMin: Int = 4
    private static let unansweredRoundsMax: Int = 2

    private let feature: SamePages
    private let modules: [CompiledModule]
    private var hosts: RecentTable<Host> = RecentTable(generationMax: 4_096)
    private var sightings: Sightings = Sightings()
    private var candidates: PageNotes<Candidate> = PageNotes()
    /// For the pages whose steps may still be running when a later page's tests disprove them.
    private var overtaken: PageNotes<DisprovedPages> = PageNotes()

    init(_ feature: SamePages) {
        self.feature = feature
        modules = feature.context.modules
    }

    // MARK: Candidates

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        let shortcuts: Shortcut = attempt.notes[.shortcutsTaken] ?? []
        guard modules[attempt.module].has(.testsSamePages) || !shortcuts.isEmpty, attempt.decision == .parse,
            response.status == 200, response.bodyBytes <= SamePageProbes.bodyBytesMax, response.isHTML,
            attempt.reading.isContent, attempt.page.request.method == "GET", attempt.isInScope,
            attempt.page.request.downloader == nil, !attempt.page.request.has(.guessed),
            attempt.rules?.reach != .itemFile, !attempt.readsSitemaps(in: modules[attempt.module])
        else { return .next }
        let name: UInt64 = attempt.url.hostHash
        let host: Host = hosts.update(name, default: Host(feature.machine(of: name))) { $0 }
        let outline = SamePageMachine.Outline(
            title: PageLikeness.titleKey(of: response), bytes: response.bodyBytes)
        let member = Member(ended: EndedPage(attempt), shortcuts: shortcuts, id: attempt.id)
        let key: UInt64 = Sightings.key(outline, host: name)
        let isSecond: Bool = sightings.saw(response, member, key: key)
        // A stop must not forget a page that a shortcut may have spoiled.
        let isKept: Bool =
            !shortcuts.isEmpty && response.bodyBytes <= Sightings.copyBytesMax && feature.context.store != nil
            && host.keptCount < Self.keptMax
        if isKept { host.keptCount += 1 }
        let mayBeGate: Bool = SamePageProbes.mayBeGate(response)
        if isSecond || isKept || mayBeGate || host.machine.watches(outline) {
            let candidate = Candidate(
                host: host, outline: outline, likeness: PageLikeness(response), mayBeGate: mayBeGate)
            if joinsGroup(candidate, member, key: isSecond ? key : nil, isKept: isKept) {
                candidates[attempt.id] = candidate
                return .wait
            }
        }
        accept(outline, on: host, attempt)
        return .next
    }

    /// Whether the page repeats an earlier one, or may be the first of a gate.
    ///
    /// - Parameter key: That of its sighting, if an earlier page had its outline.
    @inline(never)
    private func joinsGroup(_ page: Candidate, _ member: Member, key: UInt64?, isKept: Bool) -> Bool {
        let earlier = key.flatMap { sightings.compare(page.likeness, member, key: $0) }
        guard page.likeness.saysEnough else { return false }
        if let group = page.host.machine.group(of: page.likeness, page.outline) {
            return group.finding != .untested || group.members.allSatisfy { Self.differ($0, member, page) }
        }
        if let earlier, earlier.members.allSatisfy({ Self.differ($0, member, page) }) {
            page.host.machine.put(
                Group(
                    outline: page.outline, likeness: earlier.likeness, count: earlier.members.count,
                    members: earlier.members))
            return true
        }
        if isKept || page.mayBeGate {
            let members: [Member] = page.mayBeGate ? [] : [member]
            page.host.machine.put(
                Group(outline: page.outline, likeness: page.likeness, count: members.count, members: members))
        }
        return page.mayBeGate
    }

    /// Whether two pages stand for different things. A folder and its index file are expected to be equal,
    /// and so are a path with and without a query, and all redirects to one URL that is no gate.
    private static func differ(_ one: Member, _ other: Member, _ page: Candidate) -> Bool {
        if page.mayBeGate {
            return one.ended.page.redirectChain.first?.path != other.ended.page.redirectChain.first?.path
        }
        let (first, second) = (one.ended.url, other.ended.url)
        return place(of: first) != place(of: second)
            || first.query != nil && second.query != nil && first.query != second.query
    }

    /// The path without a final slash or index file.
    private static func place(of url: WebURL) -> Substring {
        let name: Substring = url.path.split(separator: "/", omittingEmptySubsequences: false).last ?? ""
        return name.isEmpty || name.hasPrefix("index.") ? url.path.dropLast(name.count + 1) : url.path
    }

    // MARK: Tests

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        guard let page = candidates[attempt.id] else { preconditionFailure("a page waits without a group") }
        candidates[attempt.id] = nil
        let host: Host = page.host
        if needsTest(page) {
            // The receive buffers are too few to hold during the host's delay.
            response = Response(response.download.owned(), pending: attempt.page, replacing: response)
            while host.isTesting {
                // Only a closing lane cancels the sleep.
                try? await Task.sleep(for: .milliseconds(20))
                if await attempt.services.dismissesWaitingPages() { return .putBack() }
            }
            host.isTesting = true
            defer { host.isTesting = false }
            if let verdict = await test(page, &response, attempt) { return verdict }
        }
        apply(host.machine.group(of: page.likeness, page.outline), to: &response, page, attempt)
        store(host, with: attempt)
        return nil
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        if let own = overtaken[attempt.id] { attempt.notes[.disprovedPages] = own }
        // The first such page has led to the links that do not depend on its URL.
        if attempt.notes[flag: .isEverywhere], modules[attempt.module].has(.followsPageLinks) {
            attempt.output = attempt.output.replacing(requests: [], keepsLinks: false)
        }
        return verdict
    }

    private func needsTest(_ page: Candidate) -> Bool {
        let host: Host = page.host
        switch host.machine.group(of: page.likeness, page.outline)?.finding {
        case .untested: return true
        case .everywhere: return host.page(unlike: page.outline) != nil
        case .missing:
            host.missingRun += 1
            return host.isTesting
                || host.missingRun >= Self.missingRunMin && host.missingRun.nonzeroBitCount == 1
        default: return false
        }
    }

    private func test(_ page: Candidate, _ response: inout Response, _ attempt: Attempt) async -> Verdict? {
        let (host, known) = (page.host, page.host.page(unlike: page.outline))
        guard var group = host.machine.group(of: page.likeness, page.outline) else { return nil }
        var probes = SamePageProbes(attempt, feature.context)
        // One page may serve both for dead links and for outages.
        if group.finding == .missing, host.missingRun >= Self.missingRunMin,
            host.missingRun.nonzeroBitCount == 1,
            await probes.askAgain(known, group) == .same
        {
            group.finding = .standIn
            host.machine.put(group)
        }
        if group.finding == .everywhere, known != nil { group.finding = .untested }
        guard group.finding == .untested else { return nil }
        let member = Member(
            ended: EndedPage(attempt), shortcuts: attempt.notes[.shortcutsTaken] ?? [], id: attempt.id)
        let isShell: Bool = SamePageProbes.isShell(response)
        group.count += 1
        if group.count > 1, !isShell, page.likeness.relation(to: group.likeness) == .same,
            let verdict = await feature.shortcuts.test(
                collapseInto: group.id, of: group.members.map { ($0.ended, $0.shortcuts) }, &response, attempt
            )
        {
            if case .putBack = verdict { return verdict }
            // The earlier pages are fetched again now, which the next one must not ask for a second time.
            for index in group.members.indices { group.members[index].shortcuts = [] }
            host.machine.put(group)
            return verdict
        }
        if isShell || !modules[attempt.module].has(.testsSamePages) {
            group.finding = .real
            group.likeness.isNotice = false
        } else if page.mayBeGate, group.count > 1 {
            group.finding = .gate
        } else if page.mayBeGate {
            let isAlone: Bool = host.latest == nil && attempt.host.update { $0.waitingCount == 0 }
            if !isAlone, host.machine.vainRequests(before: group) == 0 {
                if await probes.findsGate(page.likeness) {
                    group.finding = .gate
                } else {
                    host.machine.testedInVain(group, requests: probes.requestCount)
                }
            }
        } else if host.machine.isDue(group) {
            var reporting: [UInt64] = host.machine.reporting
            await probes.run(&group, page.likeness, known: known, reporting: &reporting)
            // A run that is stopping may have refused a request, which says nothing about the site.
            if group.finding != .missing, group.finding != .standIn,
                await attempt.services.dismissesWaitingPages()
            {
                return .putBack()
            }
            host.machine.reporting = reporting
            if group.finding == .untested { group.unansweredRounds += 1 }
            if group.finding == .real
                || group.finding == .untested && group.unansweredRounds > Self.unansweredRoundsMax
            {
                host.machine.testedInVain(group, requests: probes.requestCount)
            }
        }
        if group.finding == .untested {
            group.members.append(member)
        } else {
            conclude(&group, page, attempt)
        }
        host.machine.put(group)
        return nil
    }

    // MARK: Findings

    /// Reports the pages that have got their rows before the finding.
    private func conclude(_ group: inout Group, _ page: Candidate, _ attempt: Attempt) {
        let members: [Member] = exchange(&group.members, with: [])
        switch group.finding {
        case .untested, .real, .everywhere, .throughoutFolder:
            guard group.likeness.isNotice else { return }
            let earlier: Int = group.count - 1
            page.host.otherPages = max(0, page.host.otherPages - earlier)
            count(same: earlier, on: page.host, attempt)
        case .missing, .standIn, .gate:
            let others: [Member] = members.filter { !isOwner($0.ended.page, of: group) }
            guard let first = others.first?.ended else { return }
            let (compared, areMissing) = (others.filter(\.isCompared), group.finding == .missing)
            attempt.notes[.disprovedPages] = DisprovedPages(
                pages: compared.map(\.ended), areMissing: areMissing)
            for member in compared {
                guard let id = member.id else { continue }
                overtaken[id] = DisprovedPages(pages: [member.ended], areMissing: areMissing)
            }
            let kind: String = group.finding == .missing ? "its page for missing URLs" : "a stand-in"
            let warning = CrawlWarning(
                "same_result", subject: String(attempt.url.host),
                count: group.count - 1 - members.count + others.count,
                example: (first.page.redirectChain.first ?? first.url).href,
                cause: "the site sent \(kind) for these, which showed only after they had been read",
                remedy: "drop their rows, unless the example is that page's own URL")
            attempt.services.count { $0.warn(warning) }
        }
    }

    private func apply(_ group: Group?, to response: inout Response, _ page: Candidate, _ attempt: Attempt) {
        guard let group, !isOwner(attempt.page, of: group) else {
            return accept(page.outline, on: page.host, attempt)
        }
        switch group.finding {
        case .missing:
            attempt.read(.missing)
            attempt.fail(&response, with: ResponseReading.softMissing)
        case .standIn: attempt.read(.standIn(.notice))
        case .gate where page.mayBeGate: attempt.read(.standIn(.gate))
        case .everywhere, .throughoutFolder, .real:
            attempt.notes[flag: .isEverywhere] = group.finding != .real
            if group.likeness.isNotice { return count(same: 1, on: page.host, attempt) }
            fallthrough
        case .untested, .gate: accept(page.outline, on: page.host, attempt)
        }
    }

    /// Whether the page may be the real one, with which its site also answers for missing URLs.
    private func isOwner(_ page: PendingRequest, of group: Group) -> Bool {
        guard [.missing, .everywhere, .throughoutFolder].contains(group.finding) else { return false }
        let url: WebURL = page.request.url
        if page.isStart, !modules[page.moduleIndex].has(.answersInputs) { return true }
        if group.owners.contains(where: { $0 == url.requestTarget }) { return true }
        // A query may choose a variant of the home page, but a notice means that it has named no page.
        return group.owners.first?.hasPrefix(Self.place(of: url) + "/") == true
            && (url.query == nil || !group.likeness.isNotice)
    }

    private func accept(_ outline: SamePageMachine.Outline, on host: Host, _ attempt: Attempt) {
        if host.latest?.outline.resembles(outline) == false { swap(&host.before, &host.latest) }
        host.latest = (outline, attempt.entry.payload)
        host.otherPages += 1
        host.missingRun = 0
        guard !host.machine.groups.isEmpty else { return }
        if host.machine.groups.contains(where: { $0.likeness.isNotice && $0.finding != .untested }) {
            count(same: 0, on: host, attempt)
        }
        store(host, with: attempt)
    }

    private func count(same: Int, on host: Host, _ attempt: Attempt) {
        attempt.ruleCounts.append(
            RuleCount(
                kind: .samePage, rule: String(attempt.url.host), matched: same,
                refused: exchange(&host.otherPages, with: 0), example: same > 0 ? attempt.url.href : ""))
    }

    private func store(_ host: Host, with attempt: Attempt) {
        if exchange(&host.machine.isChanged, with: false) { feature.store(host.machine, with: attempt) }
    }
}
