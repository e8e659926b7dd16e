import MocraFastPath

/// Shows the author's middleware each fetch, and turns its answer into a verdict.
final class MiddlewareStage: Feature, FetchStage, SendStage, ResponseStage, FailureStage {
    /// The kind of a response that middleware rejects despite its status. It blames the site, not the module.
    private static let rejection: ErrorKind = .http5xx
    private static let delayMax: Duration = .seconds(86_400)

    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        guard context.modules.contains(where: { $0.middleware != nil }) else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.beforeFetch.append(self)
        pipeline.send.append(self)
        pipeline.response.append(self)
        pipeline.failure.append(self)
    }

    func prepare(_ attempt: Attempt) -> StageResult {
        // The cache may hold the response that the middleware has rejected.
        if attempt.entry.retries > 0, chain(attempt) != nil { attempt.page.request.responseCache = .never }
        return .next
    }

    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if let attempt { chain(attempt)?.send(&request, step(attempt)) }
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        chain(attempt) == nil ? .next : .wait
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        await ask(attempt) { try await $0.fetched(response, $1) }
    }

    func failed(_ failure: FetchFailure, _ attempt: Attempt) async -> Verdict? {
        await ask(attempt) { try await $0.failed(failure, $1) }
    }

    private func chain(_ attempt: Attempt) -> MiddlewareChain? { context.modules[attempt.module].middleware }

    private func step(_ attempt: Attempt) -> NodeKey {
        context.modules[attempt.module].nodes[attempt.page.nodeIndex].key
    }

    /// Calls the middleware in reverse order. The first result other than `keep` decides; nil if there is
    /// none.
    private func ask(_ attempt: Attempt, _ call: (any Middleware, FetchAttempt) async throws -> FetchVerdict)
        async -> Verdict?
    {
        guard let chain = chain(attempt) else { return nil }
        let services = attempt.services
        let fetch = FetchAttempt(
            request: attempt.entry.payload.request, retries: attempt.entry.retries,
            place: chain.place(step(attempt)))
        let expire: @Sendable (String) -> Verdict = { Self.failure(.hang, $0, services) }
        let result = await services.callModule(for: attempt, blamesPage: true, onExpiry: expire) {
            () async throws -> FetchVerdict.Action in
            for middleware in chain.all.reversed() {
                let action = try await call(middleware, fetch).action
                guard case .keep = action else { return action }
            }
            return .keep
        }
        switch result {
        case nil: return .putBack()
        case .failure(let error): return Self.failure(.parse, "\(error)", services)
        case .success(.keep): return nil
        case .success(.retry(let delay)): return retry(attempt, after: delay)
        case .success(.replace(let request)): return replace(attempt, with: request)
        }
    }

    /// On a closing lane, the failure may be a reaction to the cancellation.
    private static func failure(_ kind: ErrorKind, _ reason: String, _ services: StageServices) -> Verdict {
        services.isClosing ? .putBack() : .deadLetter(kind, "middleware: \(reason)")
    }

    private func retry(_ attempt: Attempt, after delay: Duration) -> Verdict? {
        let limit =
            attempt.page.request.maxRetries ?? context.retries.classifier.errors.policy.requestMaxRetries
        guard attempt.entry.retries < limit else {
            // A fetch that ended with an error is left to the retry policy.
            guard attempt.record.error == nil else { return nil }
            return .deadLetter(
                Self.rejection,
                "middleware asked for more than \(limit) retries: see crawler.request_max_retries")
        }
        return .retry(afterMs: max(.zero, min(delay, Self.delayMax)).millisecondsRoundedUp, cause: .target)
    }

    private func replace(_ attempt: Attempt, with request: Request) -> Verdict {
        let page = attempt.entry.payload
        let module = context.modules[attempt.module]
        let limit = context.retries.classifier.maxRedirects
        guard page.redirectChain.count < limit else {
            return .deadLetter(
                .redirectLoop,
                "middleware replaced the request more than \(limit) times: see download_config.max_redirects")
        }
        let key = request.node ?? step(attempt)
        guard let node = module.nodeIndex(key) else {
            return .deadLetter(.parse, "middleware: the module has no step \"\(key)\"")
        }
        var next = page
        (next.request, next.nodeIndex, next.lineage) = (
            request, node, .input(0, of: module.identity(of: page))
        )
        next.redirectChain.append(attempt.url)
        next.request.normalizeURL()
        next.request.meta.merge(page.request.meta) { own, _ in own }
        next.request.notes.inherit(page.request.notes)
        (next.request.work, next.request.dontFilter) = (page.request.work, true)
        if next.request.url == attempt.url { next.request.responseCache = .never }
        if next.request.url.origin != attempt.url.origin {
            // Credentials that were copied along with the request stay at their origin.
            next.request.headers.removeAll {
                ($0.maySecret || $0.privacy == .bound) && page.request.headers.contains($0)
            }
        }
        if let reason = refusal(of: next, replacing: attempt) {
            return .deadLetter(
                attempt.record.error ?? Self.rejection,
                "middleware: the replacement \(next.request.url.href) \(reason)")
        }
        attempt.next = next
        return .commit
    }

    private func refusal(of next: PendingRequest, replacing attempt: Attempt) -> String? {
        let (request, original) = (next.request, attempt.page.request)
        if attempt.rules?.reach ?? .scope == .scope,
            !context.isInScope(request.url, module: attempt.module, isSeed: next.isStart)
        {
            return "is outside the module's scope"
        }
        guard request.url.origin != original.url.origin, !request.body.isEmpty, request.body == original.body,
            original.notes[Redirects.boundBody] != nil || LoginForm.hasPassword(original)
        else { return nil }
        return "would send credentials to another origin"
    }
}
