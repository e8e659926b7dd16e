import MocraFastPath

/// Sends the requests that an `ExternalNode` makes outside the frontier.
///
/// Isolation: the lane that owns it.
final class ExternalFetcher {
    private let context: RunContext
    private let requestBuilder: FetchRequestBuilder
    private let control: LaneControl
    private let subrequests: SubrequestClient

    init(_ parts: LaneParts, _ subrequests: SubrequestClient) {
        context = parts.context
        requestBuilder = parts.requestBuilder
        control = parts.control
        self.subrequests = subrequests
    }

    func fetch(_ page: PendingRequest, proxy: FetchProxy?) async throws(FetchError) -> OwnedAnswer {
        var page: PendingRequest = page
        page.request.normalizeURL()
        let module: Int = page.moduleIndex
        guard !control.isClosing, let step = context.modules[module].external else { throw .cancellation }
        if let changes = context.sessions.storeGivenCookies(of: page, step) {
            context.durable?.save(changes)
        }
        var request = requestBuilder.request(for: page, isPaced: true, isPage: false)
        request.mediaBytesMax = nil
        if let proxy { request.proxy = .through(proxy) }
        let answer = try await send(
            Subrequest(request, for: page.request, of: module, .navigation))
        guard !control.isClosing else { throw .cancellation }
        let response = Response(
            Download(answer), pending: page, depth: 0, fetchMs: 0, fetchedAt: .now(),
            robotsPolicy: context.politeness.pageRobots[module])
        if let changes = context.sessions.takeCookies(response, module: module) {
            context.durable?.save(changes)
        }
        return answer
    }

    /// Repeats a request that could not leave, as during its host's backoff.
    private func send(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        for _ in 0..<ResponseClassifier.localRetriesMax {
            do throws(FetchError) {
                return try await subrequests.fetch(subrequest)
            } catch {
                guard error.kind == .internal, error.isRetryable else { throw error }
            }
            try? await Task.sleep(for: .milliseconds(ResponseClassifier.localRetryMs))
            if Task.isCancelled || control.isStopping { throw .cancellation }
        }
        return try await subrequests.fetch(subrequest)
    }
}
