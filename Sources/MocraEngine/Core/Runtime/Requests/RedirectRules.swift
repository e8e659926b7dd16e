package import MocraFastPath

/// Decides whether a redirect's target may be a duplicate, and extends the scope where a seed redirects.
package struct RedirectRules: Sendable {
    let context: RunContext

    /// The request that a redirect leads to.
    ///
    /// With cookies, a page may redirect to itself or to an earlier URL and then differ, so it is fetched
    /// again, up to `max_redirects` times.
    ///
    /// - Parameter page: As it was sent, with its session, which the target expects.
    package func follow(_ page: PendingRequest, status: Int, to written: WebURL, _ gaps: inout PageGaps)
        -> PendingRequest
    {
        var next = Redirects.follow(page, status: status, to: written)
        context.headerScope.carryOver(from: page.request, to: &next)
        let target = next.request.url
        let (module, cookies) = (page.moduleIndex, context.sessions.cookies)
        if cookies?.applies(to: target, module: module) == true {
            if next.redirectChain.contains(target) { next.request.dontFilter = true }
        } else if next.redirectChain.contains(target) {
            // After a POST the same URL is another request.
            if page.request.method == next.request.method { gaps.add(.redirectLoop(target)) }
        }
        let carriesWork = context.modules[module].nodes[page.nodeIndex].rules?.reach.carriesWork == true
        // A step that carries work ignores the scope, so its redirects do not extend it.
        if page.isStart, !carriesWork {
            followSeed(next.redirectChain[0], to: target, on: page.request.url, module: module)
            if status == 301 || status == 308 { followMove(to: next, on: page.request.url) }
        }
        // A spider's `dont_filter` covers the target, as in Scrapy. A flag that was set for a cookie redirect
        // above has the root lineage, and is not passed on.
        if page.request.dontFilter, page.lineage != .root, context.modules[module].external != nil,
            !next.redirectChain.contains(target)
        {
            next.request.dontFilter = true
        }
        // Other work waits for this page, even if it has moved to a URL that the crawl has seen.
        if page.fallsBackFor > 0 || carriesWork { next.request.dontFilter = true }
        // A bare domain's HTTPS URL has been seen, and its failure must not vanish as a duplicate.
        if page.request.has(.fallback), page.redirectChain.isEmpty, target.isSecure,
            target.href.dropFirst("https".count) == page.request.url.href.dropFirst("http".count)
        {
            next.request.dontFilter = true
        }
        return next
    }

    /// Extends the scope to the target of a seed's redirect. The row is written before the page's commit.
    package func followSeed(_ seed: WebURL, to target: WebURL, on page: WebURL, module: Int) {
        store(context.urlRules.links.seedScope?.follow(seed, to: target, on: page, module: module), page)
    }

    /// Extends the scope to another domain, if a seed's permanent redirect says that its site has moved.
    ///
    /// - Parameter page: The page whose commit the row must precede. Nil for the target itself.
    package func followMove(to next: PendingRequest, on page: WebURL? = nil) {
        let (module, target) = (next.moduleIndex, next.request.url)
        guard next.nodeIndex == 0, let seed = next.redirectChain.first,
            page.map({ context.urlRules.links.hasInScope($0, module: module) }) != false,
            context.modules[module].isSiteCrawl
        else { return }
        store(context.urlRules.links.seedScope?.move(seed, to: target, module: module), page ?? target)
    }

    private func store(_ row: SeedScope.Row?, _ page: WebURL) {
        if let row { context.storage.putMeta(row.key, row.value, host: page.host) }
    }
}
