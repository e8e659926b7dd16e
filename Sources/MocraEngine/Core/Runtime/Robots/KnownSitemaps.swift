import MocraFastPath

/// Answers a step that `readsRobots` from the robots.txt that the frontier has read, without a second fetch.
///
/// Isolation: the lane that owns it.
final class KnownSitemaps {
    private let context: RunContext
    private let requestBuilder: FetchRequestBuilder
    private let queue: LaneQueue
    private let leases: LeasedPages
    private let steps: StepRunner

    init(_ parts: LaneParts, _ steps: StepRunner) {
        context = parts.context
        requestBuilder = parts.requestBuilder
        queue = parts.queue
        leases = parts.leases
        self.steps = steps
    }

    /// The sitemaps that the file names. Nil for any other request, and if the file must be fetched.
    func named(for id: RequestID) -> [String]? {
        let entry = queue.frontier.entry(id)
        let page = entry.payload
        let module = context.modules[page.moduleIndex]
        guard module.nodes[page.nodeIndex].traits.contains(.readsRobots), entry.starts == 1,
            page.redirectChain.isEmpty
        else { return nil }
        switch queue.frontier.robots(of: entry.url, at: .now()) {
        case .rules(let rules)? where !rules.sitemaps.isEmpty: return rules.sitemaps
        case .rules?, .allowAll?:
            // The frontier's request had no credentials, and may have been refused or led to a login form.
            let headers = requestBuilder.request(for: page, isPaced: false, isPage: false).headers
            return headers.contains(where: \.maySecret) ? nil : []
        default: return nil
        }
    }

    /// Gives the step a robots.txt that has these sitemaps.
    func answer(_ attempt: Attempt, with sitemaps: [String]) async -> Verdict {
        let file = OwnedAnswer(
            status: 200, headers: [HeaderField("Content-Type", "text/plain")],
            body: sitemaps.flatMap { Array("Sitemap: \($0)\n".utf8) })
        let response = Response(
            Download(file), pending: attempt.page, depth: attempt.entry.depth, fetchMs: 0, fetchedAt: .now())
        let step = context.modules[attempt.module].nodes[attempt.page.nodeIndex]
        let parseContext = leases.parseContext(attempt.id, at: response.fetchedAt, fetchMs: 0)
        do {
            // The step is built in, so it needs no deadline.
            let output = try await step.parse(response, parseContext)
            return steps.commit(output, attempt)
        } catch {
            return .deadLetter(.parse, "\(error)")
        }
    }
}
