// Logins and rejected sessions. One worker signs in for a module, and those that need the login wait.

import MocraFastPath
import Synchronization

extension CrawlLane {
    /// How often it is tried where the network is at fault.
    private static var triesMax: Int { 3 }

    /// Under which login a page is fetched.
    struct LoginTurn: Sendable {
        var number: Int
        /// Whether it was for this page, so that nothing has come between them.
        var isOwn: Bool
    }

    /// Waits until the module of a leased page is signed in. Nil: it cannot be; the page is queued as before,
    /// and the run ends.
    func signedIn(_ id: RequestID) async -> LoginTurn? {
        let module = frontier.entry(id).payload.moduleIndex
        var isOwn = false
        while true {
            preconditionIsolated()
            switch await context.sessions.logins.turn(module) {
            case .signedIn(let number): return LoginTurn(number: number, isOwn: isOwn)
            case .yours:
                guard await maySignIn(module: module) else { continue }
                isOwn = await watchedSignIn(id, module)
                if !isOwn { return nil }
            case .failed:
                // Before the page is queued: this lane would begin it again at once, and hear of no end.
                stopRun()
                putBackUnfetched(id)
                return nil
            }
        }
    }

    /// A leased page that was not asked for is queued as before.
    func putBackUnfetched(_ id: RequestID) {
        frontier.fetchEnded(id, sentAt: nil)
        frontier.putBack(id)
    }

    /// As `signIn`. A login that crashes must not do so on one node after another.
    private func watchedSignIn(_ id: RequestID, _ module: Int) async -> Bool {
        guard let watch = context.crashWatch else { return await signIn(id, module) }
        var isOwn: Bool?
        do throws(StoreError) {
            _ = try await watch.attempt("login/\(module)") { isOwn = await signIn(id, module) }
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
        if isOwn == nil { loginFailed(id, CrashWatch.refusal) }
        return isOwn ?? false
    }

    /// False: the page is not this worker's any more.
    private func signIn(_ id: RequestID, _ module: Int) async -> Bool {
        guard let login = context.sessions.login(for: frontier.entry(id).payload) else {
            preconditionFailure("no login to do")
        }
        let isInterrupted = Atomic(false)
        let client = LoginClient(moduleCache: context.cache) { [self] request in
            do {
                return try await fetch(request, forLoginOf: module)
            } catch let error as FetchError where error.kind == .cancelled {
                isInterrupted.store(true, ordering: .relaxed)
                throw error
            }
        }
        var tries = 1
        while true {
            deadlines.begin(.login(id))
            do {
                let headers = try await login.signIn(client)
                guard endCall() else { return false }
                await share(login: headers, module: module)
                context.sessions.logins.ended(module, headers)
                return true
            } catch {
                guard endCall() else { return false }
                if tries < Self.triesMax, !isClosing, (error as? FetchError)?.isRetryable == true {
                    // Cancelled with the run, which the next try notices.
                    try? await Task.sleep(for: .seconds(tries))
                    tries += 1
                    continue
                }
                // A handover or an expired lease is not the login's fault, whatever error it makes of that.
                let reason = (error as? FetchError)?.message ?? "\(error)"
                loginFailed(id, isInterrupted.load(ordering: .relaxed) && isStopping ? nil : reason)
                return false
            }
        }
    }

    /// Nobody can sign in: the run ends, and what is queued stays for the next.
    ///
    /// - Parameter reason: Nil if the lane is stopping anyway.
    func loginFailed(_ id: RequestID, _ reason: String?) {
        let module = frontier.entry(id).payload.moduleIndex
        if !isClosing, let reason {
            let name = context.modules[module].name
            context.coordinator.end(.failed(.moduleStep(module: name, step: "login", reason: reason)))
            stopRun()
        }
        context.sessions.logins.ended(module, nil)
        putBackUnfetched(id)
    }

    private func fetch(_ request: Request, forLoginOf module: Int) async throws -> Response {
        var request = request
        request.url = request.url.withoutCredentials.canonicalized()
        // A password does not follow a redirect to another site, and no cache has to know it.
        request.meta[Redirects.boundBodyKey] = "login"
        request.headers.append(HeaderField("Cache-Control", "no-store"))
        var pending = PendingRequest(request: request, moduleIndex: module, nodeIndex: 0, parent: nil)
        while true {
            let response = try await send(loginRequest: pending)
            guard let target = response.redirectTarget, pending.redirectChain.count < answers.maxRedirects
            else {
                if let field = LoginForm.passwordField(of: response) { note(field, on: response.url) }
                return response
            }
            pending = reviewer.redirect(
                pending, sent: pending.request, status: response.status, to: target, &statistics)
        }
    }

    /// Sends one request of a login, through the shard of its host.
    func send(loginRequest pending: PendingRequest) async throws(FetchError) -> Response {
        let (module, begunAt) = (pending.moduleIndex, LoopInstant.now())
        let shard = otherShard(for: pending.request.url)
        let download: Download
        if let shard {
            let timeoutMs = pending.request.timeoutMs ?? context.limits.moduleTimeoutMs
            download = try await fetch(ShardCalls.login(pending), in: shard, timeoutMs: timeoutMs)
        } else {
            statistics.counters.requests += 1
            download = try await fetch(
                requestBuilder.request(for: pending, isPaced: false, isLogin: true), of: module,
                requested: nil)
        }
        let response = Response(
            download, pending: pending, depth: 0, fetchMs: begunAt.milliseconds(to: .now()),
            fetchedAt: .now(), robotsPolicy: context.politeness.pageRobots[module])
        if shard == nil, let changes = context.sessions.takeCookies(response, module: module) {
            commitPath.save(changes)
        }
        return response
    }

    /// How often a page is fetched again after its login or session was refused.
    private static var authRetriesMax: Int { 3 }

    enum LoginCheck {
        /// The login was accepted, or the page is forbidden.
        case ordinary
        /// The page is queued again, or has failed.
        case handled
        /// The page has an error status, and no login has shown whether it is forbidden.
        case undecided
    }

    /// Checks a response against the page's login or its pooled session. No module has both.
    func checkAccess(
        _ id: RequestID, _ record: FetchRecord, _ response: borrowing Response, login: LoginTurn?,
        isLoggedOut: Bool, at now: LoopInstant
    ) -> LoginCheck {
        let refusals = authRetries.isEmpty ? 0 : authRetries.removeValue(forKey: id) ?? 0
        if let login {
            return check(login, id, record, response, isLoggedOut: isLoggedOut, refusals: refusals, at: now)
        }
        if retriedWithOtherSession(id, record, response.request, refusals: refusals, at: now) {
            return .handled
        }
        if isLoggedOut { buryLoggedOut(id, record) }
        return isLoggedOut ? .handled : .ordinary
    }

    /// Makes an undecided page a dead letter instead of done.
    func adjust(_ step: AnswerMachine.Step, for access: LoginCheck) -> AnswerMachine.Step {
        guard access == .undecided, policy.keepsDeadLetters, case .status = step else { return step }
        return .status(isDeadLetter: true)
    }

    /// Checks whether a response shows that the login has expired.
    ///
    /// If so, the page is fetched again: first of its host, so that it is usually the one that signs in. A
    /// page that is refused right after its own login is forbidden.
    ///
    /// - Parameter refusals: How often the page has been refused before.
    private func check(
        _ login: LoginTurn, _ id: RequestID, _ record: FetchRecord, _ response: borrowing Response,
        isLoggedOut: Bool, refusals: Int, at now: LoopInstant
    ) -> LoginCheck {
        let pending = frontier.entry(id).payload
        let module = pending.moduleIndex
        guard isLoggedOut || context.sessions.login(for: pending)?.isNeeded(after: response) == true else {
            if login.isOwn { context.sessions.logins.helped(module, true) }
            return .ordinary
        }
        let isLastAttempt = login.isOwn || refusals >= Self.authRetriesMax
        if isLastAttempt { context.sessions.logins.helped(module, false) }
        let retries = !isLastAttempt && context.sessions.logins.refused(module, number: login.number, at: now)
        if !retries, record.error != nil { return login.isOwn ? .ordinary : .undecided }
        // A new session no longer has the search that the page belongs to.
        if retries, pending.isRepeatable {
            authRetries[id] = refusals + 1
            // The page is not at fault, so this costs none of its retries.
            retry(id, record, at: now, afterMs: 0, after: .machine)
        } else if isLoggedOut || retries {
            buryLoggedOut(id, record)
        } else {
            bury(id, .parse, "the response is still logged out after login", record)
        }
        pump()
        return .handled
    }

    /// Returns a fetch's session to its pool. True if the site rejected the session.
    func releaseSession(_ request: Request, module: Int, status: Int?) -> Bool {
        let (isRejected, deleted) = context.sessions.release(request, module: module, status: status)
        if let deleted { commitPath.save(deleted) }
        return isRejected
    }

    /// Releases a page's session. If the site rejected it, retries the page with another and returns true.
    private func retriedWithOtherSession(
        _ id: RequestID, _ record: FetchRecord, _ request: Request, refusals: Int, at now: LoopInstant
    ) -> Bool {
        let module = frontier.entry(id).payload.moduleIndex
        guard releaseSession(request, module: module, status: record.status) else { return false }
        guard refusals < Self.authRetriesMax else { return false }
        authRetries[id] = refusals + 1
        // The page is not at fault, so this costs none of its retries.
        retry(id, record, at: now, afterMs: 0, after: .machine)
        pump()
        return true
    }
}
