import MocraFastPath

/// The ways in which an input of a list continues with another request, other than a redirect.
enum ListInputs {
    /// The same request over HTTP and without credentials, if a bare domain accepts no connection for HTTPS.
    static func fallback(for page: PendingRequest, after failure: FetchFailure) -> PendingRequest? {
        guard failure.isConnectFailure, !page.isRedirect, ListInput(page.request)?.isBareDomain == true,
            let url = try? WebURL("http" + page.request.url.href.dropFirst("https".count))
        else { return nil }
        var next = Redirects.follow(page, status: 307, to: url)
        next.redirectChain = []
        next.request.work?.traits.insert(.fallback)
        return continuing(next)
    }

    /// The input's first request again, for its next attempt.
    static func restart(_ input: ListInput, of page: PendingRequest, _ module: CompiledModule)
        -> PendingRequest?
    {
        var input = input
        input.attempt += 1
        // The step took this URL before, so only a changed module can refuse it. The input then gets a row.
        guard var request = (try? module.requests(for: [input]))?.first else { return nil }
        let first = page.redirectChain.first ?? page.request.url
        (request.url, request.node) = (request.url.canonicalized().withRoute(first.route), nil)
        return PendingRequest(request: request, moduleIndex: page.moduleIndex, nodeIndex: page.nodeIndex)
    }

    /// Each input has its own row, so its next request is nobody's duplicate. It is its host's next fetch.
    static func continuing(_ page: PendingRequest) -> PendingRequest {
        var page = page
        page.request.dontFilter = true
        var work = page.request.work ?? RequestWork()
        work.traits.insert(.urgent)
        page.request.work = work
        return page
    }

    /// Whether a request is still at its input's own origin, and may have the module's credentials.
    static func keepsCredentials(_ page: PendingRequest) -> Bool {
        !page.request.has(.fallback)
            && page.redirectChain.first.map { $0.origin == page.request.url.origin } != false
    }

    /// Where all modules are lists and the operator has not raised the retries, at most one retry after a
    /// response timeout. Empty otherwise.
    static func defaultOverrides(_ modules: [CompiledModule], _ configuration: EngineConfiguration)
        -> [PolicyOverride]
    {
        guard modules.allSatisfy(\.isList),
            configuration.crawler.requestMaxRetries <= CrawlerConfiguration().requestMaxRetries,
            !configuration.policy.overrides.contains(where: {
                $0.maxRetries != nil && $0.kind?.isResponseTimeout != false
            })
        else { return [] }
        return ErrorKind.allCases.filter(\.isResponseTimeout).map { kind in
            var override = PolicyOverride()
            (override.kind, override.maxRetries) = (kind, min(1, configuration.crawler.requestMaxRetries))
            return override
        }
    }
}

extension CrawlWarning {
    static func invalidInput(_ input: ListInput) -> CrawlWarning {
        CrawlWarning(
            code: "invalid_inputs", example: "line \(input.line): \(input.problem)",
            cause: "inputs are not valid HTTP or HTTPS URLs",
            remedy: "see the rows whose error is invalid_url")
    }
}
