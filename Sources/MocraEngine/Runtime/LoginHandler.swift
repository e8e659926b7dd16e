import MocraFastPath
import Synchronization

/// Signs modules in, and retries the pages whose login or pooled session the site has rejected. One worker
/// signs in for a module, and the others that need the login wait.
struct LoginHandler: Sendable {
    /// The login under which a page is fetched.
    struct Turn: Sendable {
        var number: Int
        /// Whether it was made for this page, so that nothing has come between them.
        var isOwn: Bool
    }

    /// What a response says about the page's login or session.
    enum Access {
        /// The login was accepted, or the page is forbidden.
        case ordinary
        /// The page is queued again, or has failed.
        case handled
        /// The page has an error status, and no login has shown whether it is forbidden.
        case undecided
    }

    /// The attempts of a login that meets network errors.
    private static let attemptsMax = 3
    /// How often a page is fetched again after its login or session was refused.
    private static let authRetriesMax = 3

    let context: RunContext

    // MARK: Signing in

    /// Waits until the module of a leased page is signed in. If that fails, queues the page again, ends the
    /// run and returns nil.
    @inline(never)
    func signedIn(_ id: RequestID, on lane: isolated CrawlLane) async -> Turn? {
        let module = lane.frontier.entry(id).payload.moduleIndex
        var isOwn = false
        while true {
            lane.preconditionIsolated()
            switch await context.sessions.logins.turn(module) {
            case .signedIn(let number): return Turn(number: number, isOwn: isOwn)
            case .yours:
                guard await lane.shards.maySignIn(module: module, on: lane) else { continue }
                isOwn = await watchedSignIn(id, module, on: lane)
                if !isOwn { return nil }
            case .failed:
                // The stop comes first, or this lane would lease the page again at once.
                lane.stopRun()
                lane.putBackUnfetched(id)
                return nil
            }
        }
    }

    /// As `signIn`. A login that crashes must not do so on one node after another.
    private func watchedSignIn(_ id: RequestID, _ module: Int, on lane: isolated CrawlLane) async -> Bool {
        guard let watch = context.crashWatch else { return await signIn(id, module, on: lane) }
        var isOwn: Bool?
        do throws(StoreError) {
            _ = try await watch.attempt("login/\(module)") { isOwn = await signIn(id, module, on: lane) }
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
        if isOwn == nil { loginFailed(id, CrashWatch.refusal, on: lane) }
        return isOwn ?? false
    }

    /// Returns false if the worker no longer has the page.
    private func signIn(_ id: RequestID, _ module: Int, on lane: isolated CrawlLane) async -> Bool {
        guard let login = context.sessions.login(for: lane.frontier.entry(id).payload) else {
            preconditionFailure("no login to do")
        }
        let isInterrupted = Atomic(false)
        let client = LoginClient(moduleCache: context.cache) { request in
            do {
                return try await fetch(request, forLoginOf: module, on: lane)
            } catch let error as FetchError where error.kind == .cancelled {
                isInterrupted.store(true, ordering: .relaxed)
                throw error
            }
        }
        var attempts = 1
        while true {
            lane.deadlines.begin(.login(id))
            do {
                let headers = try await login.signIn(client)
                guard lane.endCall() else { return false }
                await lane.shards.share(login: headers, module: module, on: lane)
                context.sessions.logins.ended(module, headers)
                return true
            } catch {
                guard lane.endCall() else { return false }
                if attempts < Self.attemptsMax, !lane.isClosing, (error as? FetchError)?.isRetryable == true {
                    // The next attempt notices a cancellation.
                    try? await Task.sleep(for: .seconds(attempts))
                    attempts += 1
                    continue
                }
                // A handover or an expired lease is not the login's fault, whatever error it makes of that.
                let reason = (error as? FetchError)?.message ?? "\(error)"
                let isExcused = isInterrupted.load(ordering: .relaxed) && lane.isStopping
                loginFailed(id, isExcused ? nil : reason, on: lane)
                return false
            }
        }
    }

    /// Ends the run because the page's module cannot sign in. The queued pages stay for a resume.
    ///
    /// - Parameter reason: Nil if the lane is stopping anyway.
    func loginFailed(_ id: RequestID, _ reason: String?, on lane: isolated CrawlLane) {
        let module = lane.frontier.entry(id).payload.moduleIndex
        if !lane.isClosing, let reason {
            let name = context.modules[module].name
            context.coordinator.end(.failed(.moduleStep(module: name, step: "login", reason: reason)))
            lane.stopRun()
        }
        context.sessions.logins.ended(module, nil)
        lane.putBackUnfetched(id)
    }

    private func fetch(_ request: Request, forLoginOf module: Int, on lane: isolated CrawlLane) async throws
        -> Response
    {
        var request = request
        request.url = request.url.withoutCredentials.canonicalized()
        // A password must not follow a redirect to another site, or reach a cache.
        request.meta[Redirects.boundBodyKey] = "login"
        request.headers.append(HeaderField("Cache-Control", "no-store"))
        var pending = PendingRequest(request: request, moduleIndex: module, nodeIndex: 0, parent: nil)
        while true {
            let response = try await send(pending, on: lane)
            guard let target = response.redirectTarget,
                pending.redirectChain.count < lane.classifier.maxRedirects
            else {
                if let field = LoginForm.passwordField(of: response) {
                    lane.sessions.note(field, on: response.url)
                }
                return response
            }
            pending = lane.reviewer.redirect(
                pending, sent: pending.request, status: response.status, to: target, &lane.statistics)
        }
    }

    /// Sends one request of a login, through the shard of its host.
    func send(_ pending: PendingRequest, on lane: isolated CrawlLane) async throws(FetchError) -> Response {
        let (module, begunAt) = (pending.moduleIndex, LoopInstant.now())
        let shard = lane.shards.otherShard(for: pending.request.url)
        let download: Download
        if let shard {
            let timeoutMs = pending.request.timeoutMs ?? context.limits.moduleTimeoutMs
            download = try await lane.shards.fetch(
                ShardCalls.login(pending), in: shard, timeoutMs: timeoutMs, on: lane)
        } else {
            lane.statistics.counters.requests += 1
            download = try await lane.fetcher.fetch(
                lane.requestBuilder.request(for: pending, isPaced: false, isLogin: true), of: module,
                requested: nil, on: lane)
        }
        let response = Response(
            download, pending: pending, depth: 0, fetchMs: begunAt.milliseconds(to: .now()),
            fetchedAt: .now(), robotsPolicy: context.politeness.pageRobots[module])
        if shard == nil, let changes = context.sessions.takeCookies(response, module: module) {
            lane.commitPath.save(changes)
        }
        return response
    }

    // MARK: Rejected logins and sessions

    /// Checks a response against the page's login or its pooled session. No module has both.
    func checkAccess(
        _ id: RequestID, _ record: FetchRecord, _ response: borrowing Response, login: Turn?,
        isLoggedOut: Bool, at now: LoopInstant, on lane: isolated CrawlLane
    ) -> Access {
        let refusals = lane.authRetries.isEmpty ? 0 : lane.authRetries.removeValue(forKey: id) ?? 0
        if let login {
            return check(
                login, id, record, response, isLoggedOut: isLoggedOut, refusals: refusals, at: now, on: lane)
        }
        let module = lane.frontier.entry(id).payload.moduleIndex
        if releaseSession(response.request, module: module, status: record.status, on: lane),
            refusals < Self.authRetriesMax
        {
            retry(id, record, refusals: refusals, at: now, on: lane)
            lane.pump()
            return .handled
        }
        if isLoggedOut { lane.failures.loggedOut(id, record, on: lane) }
        return isLoggedOut ? .handled : .ordinary
    }

    /// Checks whether a response shows that the login has expired.
    ///
    /// If so, the page is fetched again: first of its host, so that it is usually the one that signs in. A
    /// page that is refused right after its own login is forbidden.
    ///
    /// - Parameter refusals: How often the page has been refused before.
    private func check(
        _ login: Turn, _ id: RequestID, _ record: FetchRecord, _ response: borrowing Response,
        isLoggedOut: Bool, refusals: Int, at now: LoopInstant, on lane: isolated CrawlLane
    ) -> Access {
        let pending = lane.frontier.entry(id).payload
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
            retry(id, record, refusals: refusals, at: now, on: lane)
        } else if isLoggedOut || retries {
            lane.failures.loggedOut(id, record, on: lane)
        } else {
            lane.failures.stepFailed(
                id, .parse, "the response is still logged out after login", record, on: lane)
        }
        lane.pump()
        return .handled
    }

    /// The page is not at fault, so this costs none of its retries.
    private func retry(
        _ id: RequestID, _ record: FetchRecord, refusals: Int, at now: LoopInstant,
        on lane: isolated CrawlLane
    ) {
        lane.authRetries[id] = refusals + 1
        lane.failures.retry(id, record, at: now, afterMs: 0, after: .machine, on: lane)
    }

    /// Returns a fetch's session to its pool. True if the site rejected the session.
    func releaseSession(_ request: Request, module: Int, status: Int?, on lane: isolated CrawlLane) -> Bool {
        let (isRejected, deleted) = context.sessions.release(request, module: module, status: status)
        if let deleted { lane.commitPath.save(deleted) }
        return isRejected
    }
}
