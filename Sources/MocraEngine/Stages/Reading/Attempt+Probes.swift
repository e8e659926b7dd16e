import MocraFastPath

extension Attempt {
    /// Fetches a page only to learn from it, under its host's robots.txt and delay. Nil without a response.
    ///
    /// - Parameter cookies: The value of a further Cookie header.
    func probe(
        _ queued: PendingRequest, bytesMax: Int, cookies: String? = nil,
        _ robots: PageRobotsPolicy = .ignoring
    ) async -> Response? {
        var page: PendingRequest = queued
        // Without a place, the request is not conditional.
        page.place = nil
        page.request.responseCache = .never
        var request: FetchRequest = services.request(for: page)
        request.bodyBytesMax = bytesMax
        if let cookies { request.headers.append(HeaderField("Cookie", cookies)) }
        guard
            let answer = try? await services.fetch(
                Subrequest(request, for: page.request, of: module, .navigation))
        else { return nil }
        return Response(
            Download(answer), pending: page, depth: 0, fetchMs: 0, fetchedAt: .now(), robotsPolicy: robots)
    }
}

extension FeatureContext {
    /// Whether an exclude pattern matches. Include patterns choose the pages to crawl, and a probe is none.
    func excludes(_ url: WebURL) -> Bool {
        let href: String = url.href
        return urlRules.links.filter.current?.match(href.utf8.span, onlyExcludes: true).exclude != nil
    }
}
