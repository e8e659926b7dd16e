package import MocraFastPath

/// The parts of a site crawl, for a module that parses the pages itself.
package enum SiteParts {
    /// The key that the step for the pages must have.
    package static let pageKey = SitePage.key

    package static func options(scope: CrawlScope) -> ModuleOptions {
        var options = ModuleOptions(scope: scope)
        (options.media, options.listsPages) = (.text, true)
        return options
    }

    /// The requests that lead to the sitemaps of the seeds' origins.
    package static func sitemapRequests(for seeds: [WebURL]) -> [Request] { SiteRobots.requests(for: seeds) }

    /// The step for the pages, followed by those for sitemaps, which emit no items.
    ///
    /// - Parameters:
    ///   - describeGaps: Makes the member `warning` of a page's items. Empty for none.
    ///   - listed: Decides what becomes of the requests for the pages that a sitemap lists.
    package static func workflow(
        around page: some Node, describeGaps: @escaping @Sendable (PageGaps) -> String,
        listed: @escaping @Sendable ([Request]) -> NodeOutput
    ) -> Workflow {
        @Sendable func filtered(_ found: NodeOutput) -> NodeOutput {
            let requests = found.requests
            var output = listed(requests.filter { $0.node == pageKey })
            output.follow(contentsOf: requests.filter { $0.node != pageKey })
            for warning in found.warnings { output.warn(warning) }
            return output
        }
        var first = ErasedNode(page)
        first.rules = StepRules(readsPDFs: true, logsRefusals: true, describeGaps: describeGaps)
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
}
