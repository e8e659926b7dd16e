import MocraFastPath

/// Answers a request of `SiteRobots` from the robots.txt that the frontier has read, without a second fetch.
enum KnownSitemaps {
    /// The sitemaps that the file names. Nil for any other request, and if the file must be fetched.
    static func named(for id: RequestID, on lane: isolated CrawlLane) -> [String]? {
        let entry = lane.frontier.entry(id)
        let page = entry.payload
        let module = lane.context.modules[page.moduleIndex]
        guard module.nodes[page.nodeIndex].type == ObjectIdentifier(SiteRobots.self), entry.starts == 1,
            page.redirectChain.isEmpty
        else { return nil }
        switch lane.frontier.robots(of: entry.url, at: .now()) {
        case .rules(let rules)? where !rules.sitemaps.isEmpty: return rules.sitemaps
        case .rules?, .allowAll?:
            // The frontier's request had no credentials, and may have been refused or led to a login form.
            let headers = lane.requestBuilder.request(for: page, isPaced: false, isPage: false).headers
            return headers.contains { Redirects.isBoundToOrigin($0.name) } ? nil : []
        default: return nil
        }
    }

    /// Gives the step a robots.txt that has these sitemaps.
    static func answer(_ attempt: Attempt, with sitemaps: [String], on lane: isolated CrawlLane) async
        -> Verdict
    {
        let file = OwnedAnswer(
            status: 200, headers: [HeaderField("Content-Type", "text/plain")],
            body: sitemaps.flatMap { Array("Sitemap: \($0)\n".utf8) })
        let response = Response(
            Download(file), pending: attempt.page, depth: attempt.entry.depth, fetchMs: 0, fetchedAt: .now())
        let step = lane.context.modules[attempt.module].nodes[attempt.page.nodeIndex]
        let context = lane.parseContext(attempt.id, at: response.fetchedAt, fetchMs: 0)
        do {
            // The step is built in, so it needs no deadline.
            let output = try await step.parse(response, context)
            return StepRunner(context: lane.context).commit(output, attempt)
        } catch {
            return .deadLetter(.parse, "\(error)")
        }
    }
}
