import MocraFastPath

/// Checks what a page leads to before it is committed: adds warnings, removes session ids from links, and
/// extends the scope where a seed redirects.
///
/// Isolation: any thread, including the parser threads.
final class OutputReviewer: Sendable {
    private let modules: [CompiledModule]
    private let review: PageReview
    let flow: SearchFlow
    private let cookies: SessionCookies?
    private let seedScope: SeedScope?
    private let storage: RunStorage
    private let hasArchive: Bool

    init(_ context: RunContext) {
        modules = context.modules
        review = context.urlRules.review
        flow = SearchFlow(context)
        cookies = context.sessions.cookies
        seedScope = context.urlRules.seedScope
        storage = context.storage
        hasArchive = context.archive != nil
    }

    /// Reviews a step's output while its response is still available.
    @inline(never)
    func review(_ output: inout NodeOutput, of response: borrowing Response, module: Int, node: Int) {
        guard output.needsReview else { return }
        let hasOwnLimit = modules[module].nodes[node].bodyBytesMax != nil
        if response.isTruncated, !hasOwnLimit {
            let readsAll = modules[module].media != .unread || hasArchive
            review.reportTruncation(&output, of: response, readsAllTypes: readsAll)
        }
        // The rest is about links.
        guard !modules[module].isList else { return }
        let usesCookies = cookies?.isUsed[module] == true
        if !usesCookies { review.removeSessionIDs(&output, of: response) }
        flow.pass(on: response, to: &output, module: module, node: node)
        let hasData = !modules[module].listsPages && !(output.items.isEmpty && output.dispatches.isEmpty)
        if !hasData, !hasOwnLimit, let need = PageReview.need(of: response, output: output) {
            switch need {
            case .javaScript: if response.rendering == nil { output.warn(.needsJavaScript(response.url)) }
            case .cookies: if !usesCookies { output.warn(.cookieGate(response.url)) }
            }
        }
        guard response.parent == nil, modules[module].listsPages, output.hasRequests,
            let refresh = response.page.links.first(where: { $0.kind == .metaRefresh })
        else { return }
        followSeed(
            response.redirectChain.first ?? response.url, to: refresh.url, on: response.url, module: module)
    }

    /// The warning for a failed sitemap, or for a failed page that leaves neither an item nor a dead letter.
    func warning(for page: PendingRequest, _ record: FetchRecord, isRecorded: Bool) -> CrawlWarning? {
        guard let kind = record.error else { return nil }
        if let warning = SiteSitemap.warning(for: page.request, record) { return warning }
        let (request, isMissing) = (page.request, record.status == 404 || record.status == 410)
        // A counter finds the end of a list by running past it.
        if request.has(.guessed), isMissing || request.has(.expectsEnd) && kind == .http4xx { return nil }
        guard !modules[page.moduleIndex].listsPages else { return nil }
        // The file's item records the failure.
        if modules[page.moduleIndex].nodes[page.nodeIndex].rules?.reach == .itemFile { return nil }
        if request.has(.nextPage) || page.parent.map({ ListURL.isPage(request.url, ofListAt: $0) }) == true {
            guard request.has(.nextPage) || !isMissing else { return nil }
            let reason = record.status > 0 ? "status \(record.status)" : kind.rawValue
            return .nextPageFailed(request.url, reason: reason)
        }
        // A broken link loses nothing, but a request for an item loses that item.
        guard !isRecorded,
            !isMissing || request.work?.traits.contains(.search) == true
                || (request.work?.salt ?? 0) != 0 || !request.isSafe
        else { return nil }
        return .pagesFailed(request.url, kind)
    }

    /// The request that a redirect leads to.
    ///
    /// With cookies, a page may redirect to itself or to an earlier URL and then differ, so it is fetched
    /// again, up to `max_redirects` times.
    ///
    /// - Parameter request: As it was sent, with its session, which the target expects.
    func redirect(
        _ pending: PendingRequest, sent request: Request, status: Int, to target: WebURL,
        _ statistics: inout LaneStatistics
    ) -> PendingRequest {
        var pending = pending
        pending.request = request
        var next = Redirects.follow(pending, status: status, to: target)
        let module = pending.moduleIndex
        if cookies?.applies(to: target, module: module) == true {
            if next.redirectChain.contains(target) { next.request.dontFilter = true }
        } else if next.redirectChain.contains(target) {
            // After a POST the same URL is another request.
            if request.method == next.request.method { statistics.warn(.redirectLoop(target)) }
        } else if PageReview.isCookieNotice(target),
            cookies?.gates[module]?.setCookie(next.redirectChain) == true
        {
            statistics.warn(.cookieGate(next.redirectChain[0]))
        }
        if modules[module].isList { return ListInputs.continuing(next) }
        if pending.isStart { followSeed(next.redirectChain[0], to: target, on: request.url, module: module) }
        // Failed inputs wait for this page, even if it has moved to a URL that the crawl has seen.
        if pending.fallsBackFor > 0 { next.request.dontFilter = true }
        if modules[module].nodes[pending.nodeIndex].rules?.reach == .itemFile {
            next.request.dontFilter = true
        }
        return next
    }

    /// Extends the scope to the target of a seed's redirect. The row is written before the page's commit.
    private func followSeed(_ seed: WebURL, to target: WebURL, on page: WebURL, module: Int) {
        guard let row = seedScope?.follow(seed, to: target, module: module) else { return }
        storage.putMeta(row.key, row.value, host: page.host)
    }
}
