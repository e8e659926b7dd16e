package import MocraFastPath

/// The parts of a site crawl, for a module that parses the pages itself.
package enum SiteParts {
    /// The key that the step for the pages must have.
    package static let pageKey = SitePage.key

    package static func options(scope: CrawlScope, _ policies: PagePolicies) -> ModuleOptions {
        var options = ModuleOptions(scope: scope)
        options.policies = policies
        (options.media, options.listsPages) = (.text, true)
        return options
    }

    /// The requests that lead to the sitemaps of the seeds' origins.
    package static func sitemapRequests(for seeds: [WebURL]) -> [Request] { SiteRobots.requests(for: seeds) }

    /// The step for the pages, followed by those for sitemaps, which emit no items.
    ///
    /// - Parameters:
    ///   - describeGaps: Makes the member `warning` of a page's items. Empty for none.
    ///   - listed: Decides what becomes of the requests for the pages that a sitemap lists. It gets
    ///     them a slice at a time, until it stops the run or warns.
    package static func workflow(
        around page: some Node, describeGaps: @escaping @Sendable (PageGaps) -> String,
        hooks: PageHooks, listed: @escaping @Sendable ([Request]) -> NodeOutput
    ) -> Workflow {
        @Sendable func filtered(_ found: NodeOutput) -> NodeOutput { filter(found, listed) }
        var first = ErasedNode(page)
        first.rules = StepRules(
            readsPDFs: true, hasBodyCap: true, logsRefusals: true, describeGaps: describeGaps, hooks: hooks)
        let others = [ErasedNode(SiteRobots()), ErasedNode(SiteSitemap())].map { inner in
            var node = inner
            node.parse = { response, context in filtered(try await inner.parse(response, context)) }
            node.handleStatus = { response, context in
                filtered(try await inner.handleStatus(response, context))
            }
            node.handleFailure = { failure, request, context in
                filtered(try await inner.handleFailure(failure, request, context))
            }
            return node
        }
        return Workflow(nodes: [first] + others)
    }

    /// The output for a seed that is a sitemap or a feed; nil for any other page.
    package static func readSitemap(_ response: borrowing Response, listed: ([Request]) -> NodeOutput)
        -> NodeOutput?
    {
        guard SiteSitemap.mayBeSitemap(response), !response.isBodySkipped else { return nil }
        // Sitemaps have a larger size limit than pages.
        if response.isTruncated, response.isMarkup { return .requests([SiteSitemap.refetch(response.url)]) }
        let found = SiteSitemap.read(response).output
        // Other text may have a URL on a line of its own.
        let isText = response.contentType?.isText == true && !response.isMarkup
        guard found.hasRequests, !isText || response.url.path.lowercased().contains("sitemap") else {
            return nil
        }
        return filter(found, listed)
    }

    private static func filter(_ found: NodeOutput, _ listed: ([Request]) -> NodeOutput) -> NodeOutput {
        var output = NodeOutput()
        var isListing = true
        for requests in found.entrySlices {
            if isListing {
                let part = listed(requests.filter { $0.node == pageKey })
                for request in part.listedRequests { output.follow(entry: request) }
                for (reason, count) in part.skips { output.skip(count, for: reason) }
                for warning in part.warnings { output.warn(warning) }
                if part.stopsRun { output.stop() }
                isListing = !part.stopsRun && part.warnings.isEmpty
            }
            for request in requests where request.node != pageKey { output.follow(entry: request) }
        }
        for warning in found.warnings { output.warn(warning) }
        return output
    }
}
