import MocraFastPath
import Synchronization

/// Signs a page's module in. One worker does so, and the others that need the login wait.
struct SignIn: Sendable {
    enum Outcome: Sendable {
        case signedIn(AccessMachine.Turn)
        case failed(Verdict)
    }

    /// The attempts of a login that meets network errors.
    private static let attemptsMax: Int = 3

    let logins: Logins
    let attempt: Attempt

    private var module: Int { attempt.module }
    private var services: StageServices { attempt.services }

    func wait() async -> Outcome {
        var isOwn = false
        while true {
            switch await logins.keeper.turn(module) {
            case .signedIn(let number): return .signedIn(AccessMachine.Turn(number: number, isOwn: isOwn))
            case .yours:
                guard await maySignIn() else { continue }
                if let verdict = await watchedSignIn() { return .failed(verdict) }
                isOwn = true
            case .failed:
                // Otherwise this lane would lease the page again at once.
                services.stopRun()
                return .failed(.putBack())
            }
        }
    }

    /// Calls `signIn` under the crash watch, so that a login that crashes does not take down node after node.
    private func watchedSignIn() async -> Verdict? {
        guard let watch = logins.context.shard.crashWatch else { return await signIn() }
        var result: Verdict??
        do throws(StoreError) {
            _ = try await watch.attempt("login/\(module)") { result = .some(await signIn()) }
        } catch {
            logins.context.fail(.store(error))
        }
        guard let result else { return fail(CrashWatch.refusal) }
        return result
    }

    /// Nil on success.
    private func signIn() async -> Verdict? {
        guard let login = logins.login(for: attempt.entry.payload) else {
            preconditionFailure("no login to do")
        }
        let isInterrupted = Atomic(false)
        let client = LoginClient(moduleCache: logins.context.plan.cache) { [module] request in
            do {
                return try await fetch(request, module: module)
            } catch let error as FetchError where error.kind == .cancelled {
                isInterrupted.store(true, ordering: .relaxed)
                throw error
            }
        }
        var attempts = 1
        while true {
            let result = await services.callModule(
                for: attempt, blamesPage: false, onExpiry: { fail($0) }, { try await login.signIn(client) })
            switch result {
            case nil: return .putBack()
            case .success(let headers):
                await share(headers)
                logins.keeper.ended(module, headers)
                return nil
            case .failure(let error):
                if attempts < Self.attemptsMax, !services.isClosing,
                    (error as? FetchError)?.isRetryable == true
                {
                    // The next attempt notices a cancellation.
                    try? await Task.sleep(for: .seconds(attempts))
                    attempts += 1
                    continue
                }
                // A handover or an expired lease is not the login's fault, whatever error it makes of that.
                let isExcused = isInterrupted.load(ordering: .relaxed) && services.isStopping
                return fail(isExcused ? nil : (error as? FetchError)?.message ?? "\(error)")
            }
        }
    }

    /// - Parameter reason: Nil if the lane is stopping anyway.
    private func fail(_ reason: String?) -> Verdict {
        logins.keeper.ended(module, nil)
        guard let reason, !services.isClosing else { return .putBack() }
        return .failRun(
            .moduleStep(module: logins.context.modules[module].name, step: "login", reason: reason))
    }

    /// Isolation: any thread, since the module's code calls it.
    private func fetch(_ request: Request, module: Int) async throws -> Response {
        var request = request
        request.normalizeURL()
        // A password must not follow a redirect to another site, or reach a cache.
        request.notes[Redirects.boundBody] = "login"
        request.headers.append(HeaderField("Cache-Control", "no-store"))
        let response = try await services.fetchInSession(
            PendingRequest(request: request, moduleIndex: module, nodeIndex: 0))
        if let field = LoginForm.passwordField(of: response) {
            logins.watch.sawExpectedForm(field, at: response.url)
        }
        return response
    }

    // MARK: Shards

    /// Waits until this shard may sign in, and returns true. Otherwise it ends this shard's turn, with
    /// another shard's login, or with none because the lane is stopping.
    private func maySignIn() async -> Bool {
        guard let shards = logins.context.shard.calls else { return true }
        let request = shards.request(module: module)
        while let reply = await services.callHomeShard(request) {
            switch reply {
            case .decision(.signIn): return true
            case .decision(.use(let session)):
                shards.use(session, module: module)
                logins.keeper.ended(module, session.headers.map { HeaderField($0.name, $0.value) })
                return false
            default: await ShardClient.pauseBetweenCalls()
            }
        }
        logins.keeper.ended(module, nil)
        return false
    }

    /// Passes this shard's login to the home shard.
    private func share(_ headers: [HeaderField]) async {
        guard let shards = logins.context.shard.calls else { return }
        let session = ShardCalls.Session(
            id: .random(in: 0...UInt64.max), headers: headers.map { .init(name: $0.name, value: $0.value) })
        shards.use(session, module: module)
        _ = await services.callHomeShard(.signedIn(module: module, session))
    }
}
