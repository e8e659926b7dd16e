package import MocraFastPath
import Synchronization

/// Serves an `ExternalNode` on one of its run's lanes.
///
/// Isolation: any thread.
package final class ExternalRunServices: ExternalServices {
    private let module: Int
    /// Nil once the run has ended, since a lane refers to the whole run.
    private let lane: Mutex<CrawlLane?>

    init(module: Int, lane: CrawlLane) {
        self.module = module
        self.lane = Mutex(lane)
    }

    package var isOpen: Bool { lane.withLock { $0?.context.coordinator.hasEnded == false } }

    package func close() { lane.withLock { $0 = nil } }

    package func halt(_ reason: String) {
        guard let context = lane.withLock({ $0?.context }) else { return }
        let name = context.modules[module].name
        context.coordinator.end(.failed(.moduleStep(module: name, step: "restart", reason: reason)))
    }

    package func fetch(_ request: Request, proxy: FetchProxy?) async throws(FetchError) -> OwnedAnswer {
        guard let lane = lane.withLock({ $0 }) else { throw .cancellation }
        let page = PendingRequest(request: request, moduleIndex: module, nodeIndex: 0, parent: nil)
        return try await lane.run { helpers throws(FetchError) in
            try await helpers.externalFetcher.fetch(page, proxy: proxy)
        }
    }
}

extension RunSessions {
    /// Puts the cookies that a step has given a request into its jar. Returns nil if none changed.
    package func storeGivenCookies(of page: PendingRequest, _ step: any ExternalNode) -> CookieChanges? {
        let cookies = step.cookies(of: page.request)
        return cookies.isEmpty ? nil : store(cookies, of: page, after: nil)
    }
}
