import MocraFastPath
import Synchronization

/// Serves an `ExternalNode` on one of its run's lanes.
///
/// Isolation: any thread.
final class ExternalRunServices: ExternalServices {
    private let module: Int
    /// Nil once the run has ended, since a lane refers to the whole run.
    private let lane: Mutex<CrawlLane?>

    init(module: Int, lane: CrawlLane) {
        self.module = module
        self.lane = Mutex(lane)
    }

    var isOpen: Bool { lane.withLock { $0?.context.coordinator.hasEnded == false } }

    func close() { lane.withLock { $0 = nil } }

    func halt(_ reason: String) {
        guard let context = lane.withLock({ $0?.context }) else { return }
        let name = context.modules[module].name
        context.coordinator.end(.failed(.moduleStep(module: name, step: "restart", reason: reason)))
    }

    func fetch(_ request: Request, proxy: FetchProxy?) async throws(FetchError) -> OwnedAnswer {
        guard let lane = lane.withLock({ $0 }) else { throw .cancellation }
        var page = PendingRequest(request: request, moduleIndex: module, nodeIndex: 0, parent: nil)
        page.request.normalizeURL()
        return try await fetch(page, proxy: proxy, on: lane)
    }

    private func fetch(_ page: PendingRequest, proxy: FetchProxy?, on lane: isolated CrawlLane)
        async throws(FetchError) -> OwnedAnswer
    {
        let context = lane.context
        guard !lane.isClosing, let step = context.modules[module].external else { throw .cancellation }
        guard !lane.frontier.hosts.rules.order(for: page.request.url.host).isDropped else {
            throw Subrequest.refusal("the host is blocked")
        }
        if let changes = context.sessions.storeGivenCookies(of: page, step) {
            lane.store?.durable.save(changes)
        }
        var gaps = PageGaps()
        step.credentials.reportWithheld(from: page, context.seeds, to: &gaps)
        lane.statistics.count(gaps)
        var request = lane.requestBuilder.request(for: page, isPaced: true, isPage: false)
        request.mediaBytesMax = nil
        if let proxy { request.proxy = .through(proxy) }
        let answer = try await Self.send(
            Subrequest(request, for: page.request, of: module, .navigation), on: lane)
        guard !lane.isClosing else { throw .cancellation }
        let response = Response(
            Download(answer), pending: page, depth: 0, fetchMs: 0, fetchedAt: .now(),
            robotsPolicy: context.politeness.pageRobots[module])
        if let changes = context.sessions.takeCookies(response, module: module) {
            lane.store?.durable.save(changes)
        }
        return answer
    }

    /// Repeats a request that could not leave, as during its host's backoff.
    private static func send(_ subrequest: Subrequest, on lane: isolated CrawlLane) async throws(FetchError)
        -> OwnedAnswer
    {
        for _ in 0..<ResponseClassifier.localRetriesMax {
            do throws(FetchError) {
                return try await SubrequestClient.fetch(subrequest, from: lane)
            } catch {
                guard error.kind == .internal, error.isRetryable else { throw error }
            }
            try? await Task.sleep(for: .milliseconds(ResponseClassifier.localRetryMs))
            if Task.isCancelled || lane.isStopping { throw .cancellation }
        }
        return try await SubrequestClient.fetch(subrequest, from: lane)
    }
}

extension RunSessions {
    /// Puts the cookies that a step has given a request into its jar. Returns nil if none changed.
    func storeGivenCookies(of page: PendingRequest, _ step: any ExternalNode) -> CookieChanges? {
        let cookies = step.cookies(of: page.request)
        return cookies.isEmpty ? nil : store(cookies, of: page, after: nil)
    }
}
