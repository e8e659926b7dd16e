import MocraFastPath

/// robots.txt for subrequests. The frontier fetches it only for origins that have queued pages.
extension CrawlLane {
    /// How long a failure counts, so that one page does not repeat it, and its retry does.
    private static var robotsFailureMs: Int { 1_500 }

    func robots(for subrequest: Subrequest) async throws(FetchError) -> RobotsOutcome {
        let url = subrequest.request.url
        let origin = url.origin
        while true {
            guard !isClosing else { throw Self.cancellation }
            if let outcome = frontier.robots(of: url, at: .now()) { return outcome }
            if let known = subrequests.robots?.value(for: origin), known.until > .now() {
                return known.outcome
            }
            if subrequests.robotsInFlight.insert(origin).inserted { break }
            // The fetch belongs to another page, which may be cancelled. This one then takes over.
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { throw Self.cancellation }
        }
        defer { subrequests.robotsInFlight.remove(origin) }
        let (outcome, lifetimeMs) = try await fetchRobots(for: subrequest)
        var bytes = 512
        if case .rules(let rules) = outcome { bytes += rules.patterns.count + 16 * rules.rules.count }
        if subrequests.robots == nil { subrequests.robots = LRUCache(bytesMax: 8 << 20) }
        subrequests.robots?.insert(
            (outcome, LoopInstant.now().advanced(byMs: lifetimeMs)), for: origin, bytes: bytes)
        return outcome
    }

    /// Follows redirects, and makes no second attempt.
    private func fetchRobots(for subrequest: Subrequest) async throws(FetchError) -> (
        RobotsOutcome, lifetimeMs: Int
    ) {
        let machine = OriginRobotsMachine(policy: ErrorPolicy(requestMaxRetries: 0))
        var ticket = RobotsTicket(origin: subrequest.request.url.origin, isRefresh: true)
        var next = subrequest
        if next.kind == .navigation { next.kind = .resource }
        while true {
            guard !isClosing else { throw Self.cancellation }
            next.request = robotsRequest(ticket.url)
            next.request.proxy = subrequest.request.proxy
            let download: Download
            do throws(FetchError) {
                download = Download(try await owner(of: ticket.url).send(next))
            } catch {
                if error.kind == .cancelled { throw error }
                return (.failed(FetchFailure(error)), Self.robotsFailureMs)
            }
            let lifetimeMs = RobotsMemory.lifetimeMs(
                freshMs: freshMs(download), ttlMs: context.limits.frontier.robotsTtlMs)
            switch machine.step(ticket, answer(download, ticket.url), random: 0) {
            case .readRules: return (.rules(readRules(download)), lifetimeMs)
            case .allowAll: return (.allowAll, lifetimeMs)
            case .fetch(let hop, _, _): ticket = hop
            case .disallowAll, .failed:
                let message = "robots.txt returned status \(download.status)"
                return (
                    .failed(FetchFailure(kind: .http5xx, message: message, isRetryable: true)),
                    Self.robotsFailureMs
                )
            }
        }
    }
}
