import MocraFastPath

/// Makes a lane's pages wait for their login, and retries or dead-letters those whose session has expired.
final class LoginStage: FetchStage, ResponseStage, VerdictStage {
    /// Keeps a page that no login was tried for as a dead letter, instead of accepting its error status.
    final class Decision: ResponseStage {
        private let stage: LoginStage

        init(_ stage: LoginStage) { self.stage = stage }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            if case .status = attempt.decision, stage.notes[attempt.id]?.isUndecided == true {
                attempt.decision = .status(isDeadLetter: true)
            }
            return .next
        }
    }

    /// Has a redirect's target fetched next if it may be the login form.
    final class Redirect: ResponseStage {
        private let stage: LoginStage

        init(_ stage: LoginStage) { self.stage = stage }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            guard let sign = stage.notes[attempt.id]?.sign else { return .next }
            if sign != .probe(.loginProbe), stage.isStaleForm(attempt) {
                attempt.gaps.add(.staleForm(attempt.url))
            }
            guard case .probe(let traits) = sign, !attempt.page.request.has(.holdsSession) else {
                return .next
            }
            var work = attempt.page.request.work ?? RequestWork()
            work.traits.formUnion(traits.union(.urgent))
            if !traits.isEmpty {
                work.salt = stage.context.modules[attempt.module].identity(of: attempt.entry.payload).low
                if work.restart.isEmpty { work.restart = attempt.entry.payload.request.restartBytes }
            }
            attempt.next?.request.work = work
            return .next
        }
    }

    private struct Note {
        /// How often in a row the page has been refused.
        var refusals: Int
        var turn: AccessMachine.Turn?
        var sign: SessionInspector.Sign = .ordinary
        var isUndecided: Bool = false
    }

    private let logins: Logins
    /// The login state of each page that can have a session.
    private var notes: PageNotes<Note> = PageNotes()

    private var context: FeatureContext { logins.context }

    init(_ logins: Logins) { self.logins = logins }

    func prepare(_ attempt: Attempt) -> StageResult {
        guard logins.watch.watches(attempt.page) else { return .next }
        // A link check also visits other sites, whose login forms say nothing about its session.
        guard attempt.isInScope || attempt.page.request.has(.loginProbe) else { return .next }
        let page = attempt.entry.payload
        notes[attempt.id] = Note(refusals: notes[attempt.id]?.refusals ?? 0)
        if context.urlRules.ownership.isEnabled, logins.watch.isLogin(page.request) {
            var work = page.request.work ?? RequestWork()
            work.traits.insert(.login)
            attempt.page.request.work = work
        }
        return logins.login(for: page) == nil || page.request.has(.login) ? .next : .wait
    }

    func wait(before attempt: Attempt) async -> Verdict? {
        switch await SignIn(logins: logins, attempt: attempt).wait() {
        case .failed(let verdict): return verdict
        case .signedIn(let turn):
            notes[attempt.id]?.turn = turn
            let keeper = logins.keeper
            let module = attempt.module
            let request = attempt.page.request
            // Other sites and named sessions have cookies of their own.
            if request.session == nil,
                request.has(.loginProbe)
                    || context.seeds.isStartOrigin(request.url.origin, module: module)
            {
                attempt.notes[.isSessionReplaced] = {
                    keeper.headers(module).isEmpty && keeper.isReplaced(module, number: turn.number)
                }
            }
            return nil
        }
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let note = notes[attempt.id] else { return .next }
        let page = attempt.entry.payload
        let (login, scope) = (logins.login(for: page), context.modules[attempt.module].scope)
        let sign = SessionInspector(watch: logins.watch, page: page, scope: scope, login: login).sign(
            of: response)
        notes[attempt.id] = Note(refusals: 0, sign: sign)
        switch sign {
        case .ordinary, .loggedOut: break
        case .probe(let traits):
            if LoginLookahead(logins, attempt).isWorthwhile(for: response, traits) { return .wait }
        case .signedIn: logins.adopt(page)
        case .rejected: attempt.gaps.add(.loginRejected(attempt.url))
        case .duplicate: return .end(.commit)
        case .reachedLogin:
            attempt.next = requestBeforeLogin(page)
            return .end(attempt.next == nil ? loginRequired(attempt) : .commit)
        }
        guard let turn = note.turn else { return sign == .loggedOut ? .end(loginRequired(attempt)) : .next }
        guard sign == .loggedOut || login?.isNeeded(after: response) == true else {
            logins.keeper.served(attempt.module, under: turn)
            return .next
        }
        return refused(attempt, under: turn, refusals: note.refusals, isLoggedOut: sign == .loggedOut)
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        guard let target = response.redirectTarget else { return nil }
        // The receive buffers are too few to hold during other requests.
        response = Response(response.download.owned(), pending: attempt.page, replacing: response)
        let status = response.status
        return await LoginLookahead(logins, attempt).findsForm(at: target, status: status)
            ? loginRequired(attempt) : nil
    }

    /// Dead-letters a probe as logged out if robots.txt disallows its URL and that looks like a login page.
    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .filter(.robots) = verdict, attempt.page.request.has(.loginProbe),
            LoginForm.isLoginURL(attempt.url)
        else { return verdict }
        logins.watch.sawForm(at: attempt.url, passwordName: nil, isLogin: true)
        return loginRequired(attempt)
    }

    private func refused(_ attempt: Attempt, under turn: AccessMachine.Turn, refusals: Int, isLoggedOut: Bool)
        -> StageResult
    {
        let (keeper, module) = (logins.keeper, attempt.module)
        let machine = AccessMachine(
            isOwnLogin: turn.isOwn, wasLoginUsed: keeper.wasUsed(module, number: turn.number),
            refusals: refusals,
            isLoggedOut: isLoggedOut, hasErrorStatus: attempt.record.error != nil,
            isRepeatable: attempt.entry.payload.isRepeatable)
        if turn.isOwn || machine.isLastAttempt { keeper.didNotHelp(module) }
        let isRenewed = !machine.isLastAttempt && keeper.refused(module, number: turn.number, at: .now())
        switch machine.action(isRenewed: isRenewed) {
        case .retry:
            notes[attempt.id]?.refusals = refusals + 1
            return .end(.repeatAtOnce)
        case .forbidden: return .next
        case .undecided:
            notes[attempt.id]?.isUndecided = true
            return .next
        case .loginRequired: return .end(loginRequired(attempt))
        case .stillLoggedOut: return .end(.deadLetter(.parse, "the response is still logged out after login"))
        }
    }

    private func loginRequired(_ attempt: Attempt) -> Verdict {
        let url = attempt.page.redirectChain.first ?? attempt.url
        attempt.gaps.add(.loginExpired(url, isPersistent: attempt.services.policy.keepsDeadLetters))
        return .deadLetter(.http4xx, "the site sent the page to its login form")
    }

    /// The request that was sent to the login form. Its next attempt logs in, or becomes its dead letter.
    /// Nil if it belongs to a search that the expired session held.
    private func requestBeforeLogin(_ page: PendingRequest) -> PendingRequest? {
        guard !page.request.has([.holdsSession, .nextPage]) else { return nil }
        var (page, request) = (page, page.request.restart ?? page.request)
        let identity = context.modules[page.moduleIndex].identity(of: page)
        if page.request.restart == nil { request.url = page.redirectChain[0] }
        request.work?.traits.subtract([.loginProbe, .duplicate])
        request.dontFilter = true
        page.redirectChain.append(page.request.url)
        (page.request, page.lineage) = (request, .input(0, of: identity))
        return page
    }

    /// Whether a form from an earlier session has been sent back to its page.
    private func isStaleForm(_ attempt: Attempt) -> Bool {
        let page = attempt.entry.payload
        guard attempt.entry.sessionUse != .shared, !page.request.isSafe,
            let target = attempt.next?.request.url
        else { return false }
        return (target == page.parent || target.requestTarget == "/")
            && logins.keeper.isRenewed(attempt.module)
            && !logins.watch.isLogin(page.request)
    }
}
