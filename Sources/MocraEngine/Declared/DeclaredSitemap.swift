import MocraFastPath

/// Reads sitemaps for the first step of a declared module.
struct DeclaredSitemap: Sendable {
    let first: DeclaredNode

    private var findsSitemaps: Bool { first.starts?.findsSitemaps == true }

    /// The built-in steps that the module's seeds need.
    var steps: [ErasedNode] {
        if findsSitemaps { return [sitemapStep, robotsStep] }
        return first.starts?.sitemaps.isEmpty == false ? [sitemapStep] : []
    }

    /// The requests for seeds, followed by those that look for their sitemaps.
    func addingSearch(to pages: [Request]) throws -> [Request] {
        guard findsSitemaps else { return pages }
        return try pages + SiteRobots.requests(for: pages.map(\.url)).map(withHeaders)
    }

    /// The first step, which also recognizes a seed that is a sitemap if the module searches for them.
    func wrap(_ step: ErasedNode) -> ErasedNode {
        guard findsSitemaps else { return step }
        var outer = step
        outer.parse = { page, context in
            if let output = try output(ofSeed: page) { return output }
            return try await step.parse(page, context)
        }
        return outer
    }

    func withHeaders(_ listed: Request) throws -> Request {
        var request = listed
        request.headers = try first.request.request(to: listed.url, DeclaredInput()).headers
        return request
    }

    private var sitemapStep: ErasedNode {
        ErasedNode(
            key: SiteSitemap.key, type: ObjectIdentifier(DeclaredSitemap.self), inputType: "nothing",
            takesNoInput: false, bodyBytesMax: SiteSitemap.bodyBytesMax, takes: { _ in false },
            encode: { _ in [] }, decode: { _ in NoInput() }, generate: { _, _ in [] },
            parse: { page, _ in
                let (found, listsAnything) = SiteSitemap.read(page)
                // A search may end at a page that is no sitemap, for which `found` has a warning.
                guard listsAnything || findsSitemaps else {
                    throw DeclaredError(message: "the sitemap lists no URLs")
                }
                return try output(of: found)
            })
    }

    private var robotsStep: ErasedNode {
        let inner = ErasedNode(SiteRobots())
        var step = inner
        step.parse = { page, context in try sitemaps(in: try await inner.parse(page, context)) }
        step.handleStatus = { page, context in try sitemaps(in: try await inner.handleStatus(page, context)) }
        step.handleFailure = { failure, request, context in
            try sitemaps(in: try await inner.handleFailure(failure, request, context))
        }
        return step
    }

    private func sitemaps(in found: NodeOutput) throws -> NodeOutput {
        .requests(try found.requests.filter { $0.node == SiteSitemap.key }.map(withHeaders))
    }

    /// Nil unless the page is a seed, and a sitemap.
    private func output(ofSeed page: borrowing Response) throws -> NodeOutput? {
        guard page.parent == nil, SiteSitemap.mayBeSitemap(page) else { return nil }
        let found = SiteSitemap.read(page).output
        guard found.hasRequests else { return nil }
        // Sitemaps have a larger size limit than pages.
        if page.isTruncated { return .requests([try withHeaders(SiteSitemap.refetch(page.url))]) }
        return try output(of: found)
    }

    /// A sitemap's entries as requests of the module, without the sitemap's own item.
    private func output(of found: NodeOutput) throws -> NodeOutput {
        var output = NodeOutput()
        for warning in found.warnings { output.warn(warning) }
        output.notes[.announcements] = found.notes[.announcements]
        output.notes[flag: .isWholeSitemap] = found.notes[flag: .isWholeSitemap]
        for listed in found.entrySlices.joined() {
            guard listed.node != SiteSitemap.key else {
                output.follow(entry: try withHeaders(listed))
                continue
            }
            var request = try first.request.request(to: listed.url, DeclaredInput())
            request.node = first.key
            request.isStep = false
            request.priority = listed.priority
            output.follow(entry: request)
        }
        return output
    }
}
