import MocraFastPath

/// Treats every `Shortcut` as an experiment. If requests that took one fail or collapse into one page, one is
/// repeated as a browser would send it. If that differs, the site loses the shortcut, and those pages are
/// fetched again.
final class ShortcutStage: Feature, FetchStage, ResponseStage, VerdictStage {
    private typealias Symptom = ShortcutMachine.Symptom

    /// How many pages must fail or redirect alike, before anything but a changed link is suspected.
    private static let collapseMin: UInt8 = 3
    private static let noticeSignature: UInt64 = 1
    private static let repeatsMax: Int = 4

    private let context: FeatureContext
    private let modules: [CompiledModule]
    private let lost: LostShortcuts
    private let sites: SiteExperiments

    init(_ context: FeatureContext) throws(EngineError) {
        self.context = context
        modules = context.modules
        lost = context.sessions.lostShortcuts
        do throws(StoreError) {
            sites = try SiteExperiments(context.modules, context.store)
            if let store = context.store { try lost.restore(from: store.rows) }
        } catch {
            throw .store(error)
        }
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.beforeFetch.append(self)
        pipeline.decision.append(self)
        pipeline.verdict.append(self)
    }

    func forgetCookies() {
        sites.removeAll()
        lost.removeAll()
    }

    // MARK: Phases

    func prepare(_ attempt: Attempt) -> StageResult {
        guard attempt.page.request.writtenURL != nil else { return .next }
        // Neither the step's requests nor a redirect may inherit it.
        attempt.page.request.writtenURL = nil
        // A merged link is still fetched, because it also stands for the links to the original.
        guard Self.changes(to: attempt.entry.payload).contains(.sessionID),
            lost.contains(.sessionID, at: attempt.url)
        else { return .next }
        attempt.host.spare()
        attempt.next = asBrowser(attempt.entry.payload)
        return .end(.commit)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        if response.status == 304 { return checkValidators(of: response, attempt) }
        let setsCookie = response.header("set-cookie") != nil
        guard
            setsCookie || attempt.entry.payload.request.writtenURL != nil
                || sites.site(of: attempt.url) != nil,
            let symptom = symptom(of: response, attempt, setsCookie: setsCookie)
        else { return .next }
        attempt.notes[.symptom] = symptom
        return .wait
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        guard let symptom = attempt.notes[.symptom] else {
            preconditionFailure("a page without a symptom waits")
        }
        return await resolve(symptom, &response, attempt)
    }

    /// Tests whether the page's shortcuts are why it repeats earlier ones. Nil if they are not.
    func test(
        collapseInto signature: UInt64, of earlier: [(page: EndedPage, shortcuts: Shortcut)],
        _ response: inout Response, _ attempt: Attempt
    ) async -> Verdict? {
        guard let shortcuts = attempt.notes[.shortcutsTaken] else { return nil }
        sites.update(attempt.url.domainKey) { machine in
            for (page, taken) in earlier where !taken.isEmpty {
                machine.suspect(page, of: Symptom(signature: signature, shortcuts: taken, needed: 1))
            }
        }
        return await resolve(
            Symptom(signature: signature, shortcuts: shortcuts, needed: 1), &response, attempt)
    }

    private func resolve(_ symptom: Symptom, _ response: inout Response, _ attempt: Attempt) async -> Verdict?
    {
        let (site, page) = (attempt.url.domainKey, EndedPage(attempt))
        while lost[site].isDisjoint(with: symptom.shortcuts) {
            let action = sites.update(site) { $0.saw(symptom, on: page) }
            if action == .accept { return accept(attempt) }
            // The receive buffers are too few to hold during the host's delay.
            response = Response(response.download.owned(), pending: attempt.page, replacing: response)
            guard action == .test else {
                // Only a closing lane cancels the sleep.
                try? await Task.sleep(for: .milliseconds(20))
                if await attempt.services.dismissesWaitingPages() { return .putBack() }
                continue
            }
            let differs = await test(symptom, against: response, attempt)
            if differs == true, await hasPassed(symptom, response, attempt) {
                sites.update(site) { $0.passed(symptom) }
                return attempt.entry.localRetries < Self.repeatsMax ? .repeatAtOnce : nil
            }
            if differs == true { lose(symptom.shortcuts, attempt) }
            sites.update(site) { $0.tested(symptom, differs: differs) }
            // The run may stop before another page commits, and the cookies are stored already.
            if differs == true, let store = context.store {
                await context.failing { [sites, lost] in
                    try await store.commit(host: attempt.url.host) { batch, _ in
                        sites.write(site, &batch)
                        lost.write(site, &batch)
                    }
                }
            }
            if differs == nil, await attempt.services.dismissesWaitingPages() { return .putBack() }
            if differs != true { return accept(attempt) }
            break
        }
        guard symptom.shortcuts == .cookies else {
            attempt.next = asBrowser(attempt.entry.payload)
            return .commit
        }
        return attempt.entry.localRetries < Self.repeatsMax ? .repeatAtOnce : nil
    }

    /// Stores what the site's pages have shown, and queues its suspects once it has lost their shortcut.
    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, let site = sites.site(of: attempt.url) else { return verdict }
        let (suspects, isChanged) = sites.update(site) { [lost] machine in
            let due = machine.suspects.isEmpty ? [] : machine.takeSuspects(of: lost[site])
            return (due, exchange(&machine.isChanged, with: false))
        }
        guard isChanged || !suspects.isEmpty else { return verdict }
        attempt.requeued += suspects.map { (asBrowser($0.ended.page, isAgain: true), $0.ended.depth) }
        attempt.changes.append { [sites, lost] batch, _ in
            sites.write(site, &batch)
            lost.write(site, &batch)
        }
        return verdict
    }

    // MARK: Symptoms

    /// A 304 that names another version is no evidence that the page is unchanged.
    private func checkValidators(of response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let tag = response.header("etag"), !Validators.areSet(in: attempt.page.request),
            let sent = attempt.sent?.headers.first(where: { $0.name == "If-None-Match" }),
            !Validators.isSameVersion(tag, sent.value), attempt.entry.localRetries < Self.repeatsMax
        else { return .next }
        lose(.validators, attempt)
        return .end(.repeatAtOnce)
    }

    @inline(never)
    private func symptom(of response: borrowing Response, _ attempt: Attempt, setsCookie: Bool) -> Symptom? {
        let (page, url) = (attempt.entry.payload, attempt.url)
        // Nothing may fetch a list's input or a task's page a second time once it has ended.
        let endsOnce = attempt.rules?.reach.carriesWork == true || context.plan.isStanding
        guard page.request.isSafe, page.isRepeatable, page.request.downloader == nil,
            !endsOnce || !response.isSuccess || page.request.writtenURL != nil
        else { return nil }
        switch attempt.decision {
        case .parse, .redirect, .status: break
        default: return nil
        }
        let cookies = omittedCookies(of: response, attempt, setsCookie: setsCookie)
        let changes = Self.changes(to: page)
        var shortcuts = changes.intersection(.sessionID).union(cookies.areOmitted ? .cookies : [])
        guard !shortcuts.isEmpty || !changes.isEmpty && response.status >= 400 else { return nil }
        let look = ResponseLook(response)
        if case .failure(let status) = look, !changes.isEmpty, status != 429, status <= 500 {
            // A mirror may lack any single page.
            let place = changes == .mirror ? url.requestTarget : ""
            shortcuts = changes == .mirror ? .mirror : shortcuts.union(changes)
            return Symptom(
                signature: "\(status) \(place)"[...].stableHash, shortcuts: shortcuts, needed: 1,
                isExplainedByOne: false)
        }
        if cookies.areOmitted, look.asksForCookies(at: url) {
            return Symptom(signature: Self.noticeSignature, shortcuts: shortcuts, needed: 1)
        }
        guard !endsOnce, !shortcuts.isEmpty else { return nil }
        // A recrawl would report a change for each page that it accepts meanwhile.
        let wasPage = attempt.sent?.headers.contains { $0.name.hasPrefix("If-") } == true
        let needed = wasPage ? 1 : Self.collapseMin
        switch look {
        case .failure(let status) where status <= 500 && ![404, 405, 410, 429].contains(status):
            return Symptom(signature: UInt64(status), shortcuts: shortcuts, needed: needed)
        case .redirect(let target, let isTemporary)
        where !cookies.isChoice && (isTemporary || shortcuts.contains(.sessionID)):
            return Symptom(signature: target[...].stableHash, shortcuts: shortcuts, needed: needed)
        case .page where !attempt.page.isStart:
            // `SamePages` notices if it repeats other pages.
            attempt.notes[.shortcutsTaken] = shortcuts
            return nil
        default: return nil
        }
    }

    /// Records the cookies that a response sets.
    ///
    /// - Returns: Whether its request lacked any that a browser could have sent, and whether it sets one that
    ///   not every visitor gets, as a language link does.
    private func omittedCookies(of response: borrowing Response, _ attempt: Attempt, setsCookie: Bool)
        -> (areOmitted: Bool, isChoice: Bool)
    {
        let (page, module) = (attempt.page, modules[attempt.module])
        guard context.sessions.mayOmitCookies(module: attempt.module), page.request.mayCarryCookies,
            attempt.sent?.headers.contains(where: \.isCookie) == false,
            module.has(.answersInputs) || context.isInScope(attempt.url, module: attempt.module, isSeed: true)
        else { return (false, false) }
        // The request has left before the site lost the shortcut.
        if lost.contains(.cookies, at: attempt.url) {
            let sendsSome = attempt.services.request(for: page).headers.contains(where: \.isCookie)
            let closesLoop =
                response.redirectTarget.map((page.redirectChain + [attempt.url]).contains) ?? false
            return (sendsSome && !closesLoop, false)
        }
        var found: [OfferedCookies.Offer] = []
        if setsCookie {
            let isForAll = page.isStart || response.redirectTarget == nil
            response.forEachHeader { name, value in
                guard name.utf8.count == 10, name.lowercased() == "set-cookie" else { return }
                found.append(OfferedCookies.Offer(url: attempt.url, field: value, isForAll: isForAll))
            }
        }
        let isStored = !module.isOpenCrawl && !module.has(.expectsBadSites)
        let choice: StoredChoice? = found.isEmpty ? nil : StoredChoice(response, of: module)
        return sites.update(attempt.url.domainKey) { [found] machine in
            var isChoice = false
            for var offer in found {
                if !machine.cookies.isUsual(offer) {
                    isChoice = true
                    if offer.isForAll, choice?.isStored(by: offer.field) == true { offer.isForAll = false }
                }
                if machine.cookies.add(offer), isStored { machine.isChanged = true }
            }
            return (!machine.cookies.isEmpty, isChoice)
        }
    }

    // MARK: Tests

    /// Repeats the request as a browser would send it, and returns whether the response differs. Nil without
    /// a response.
    private func test(_ symptom: Symptom, against response: borrowing Response, _ attempt: Attempt) async
        -> Bool?
    {
        let page = asBrowser(attempt.entry.payload)
        let url = page.request.url
        guard url == attempt.url || context.isInScope(url, module: attempt.module, isSeed: false) else {
            return false
        }
        var field: String?
        if symptom.shortcuts.contains(.cookies) {
            field = sites.update(url.domainKey) { $0.cookies.field(for: page, at: .now()) }
            guard field != nil || url != attempt.url else { return nil }
        }
        return await differs(from: response, page, cookies: field, attempt)
    }

    /// Repeats the request without cookies, since a site's refusals may have ended just before the test.
    private func hasPassed(_ symptom: Symptom, _ response: borrowing Response, _ attempt: Attempt) async
        -> Bool
    {
        guard symptom.shortcuts.contains(.cookies), symptom.isExplainedByOne,
            symptom.signature != Self.noticeSignature
        else { return false }
        return await differs(from: response, attempt.entry.payload, cookies: nil, attempt) == true
    }

    private func differs(
        from response: borrowing Response, _ page: PendingRequest, cookies: String?, _ attempt: Attempt
    ) async -> Bool? {
        guard let other = await attempt.probe(page, bytesMax: SamePageProbes.bodyBytesMax, cookies: cookies)
        else { return nil }
        switch (ResponseLook(response), ResponseLook(other)) {
        case (_, .failure(let status)): return status == 429 || status > 500 ? nil : false
        case (.page, .page):
            // The links of the other response may have a session id.
            return PageLikeness(response).text != PageLikeness(other).text
        case (let first, let second): return first != second
        }
    }

    /// Lets a response count although it has a symptom.
    private func accept(_ attempt: Attempt) -> Verdict? {
        if attempt.notes[.symptom]?.signature == Self.noticeSignature {
            attempt.gaps.add(
                CrawlWarning(
                    CrawlWarning.standInCode, subject: String(attempt.url.host), example: attempt.url.href,
                    cause: "pages ask for cookies, although they get those that their site sets",
                    remedy: "pass the cookies of a browser with --cookie-file, or use --render auto"))
        }
        return nil
    }

    private func lose(_ shortcuts: Shortcut, _ attempt: Attempt) {
        let (site, page) = (attempt.url.domainKey, attempt.page)
        let offers = sites.update(site) { machine in
            machine.isChanged = true
            return machine.cookies.offers(for: page)
        }
        // The jar is filled first, so that no request finds it empty.
        for offer in offers where shortcuts.contains(.cookies) {
            guard let changes = context.sessions.take([offer.field], from: offer.url, for: page) else {
                continue
            }
            attempt.services.save(changes)
        }
        lost.insert(shortcuts, of: site)
    }

    // MARK: Requests

    /// The page with its link as it was written.
    ///
    /// - Parameter isAgain: Whether it has ended, so that its URL counts as seen.
    private func asBrowser(_ queued: PendingRequest, isAgain: Bool = false) -> PendingRequest {
        var page = queued
        page.place = nil
        if let written = page.request.writtenURL.take() {
            let rules = context.urlRules.links
            page.request.url = rules.droppingParameters(of: written) ?? written
            page.request.normalizeURL(rules.canonicalization)
        } else if isAgain {
            // Its items need other ids than those of the first response.
            page.request.dontFilter = true
            var lineages = RequestLineages(parent: modules[page.moduleIndex].identity(of: queued))
            page.lineage = lineages.next(page.request.identity(namespace: 0), at: 0)
        }
        return page
    }

    /// The shortcuts that have changed the page's link.
    private static func changes(to page: PendingRequest) -> Shortcut {
        guard let written = page.request.writtenURL else { return [] }
        let url = page.request.url
        let mirror: Shortcut = written.origin == url.origin ? [] : .mirror
        return written.requestTarget == url.requestTarget ? mirror : mirror.union(.sessionID)
    }
}

extension FeatureContext {
    /// Removes the session ids from a page's links, unless its module has cookies or their site needs them.
    func removeSessionIDs(_ output: inout NodeOutput, of response: borrowing Response, module: Int) {
        guard sessions.cookies?.isUsed[module] != true else { return }
        urlRules.review.removeSessionIDs(&output, of: response) {
            sessions.lostShortcuts.contains(.sessionID, at: $0)
        }
    }
}
