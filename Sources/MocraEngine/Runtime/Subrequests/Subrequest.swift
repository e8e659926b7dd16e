import MocraFastPath

/// A request that a browser or a registered downloader makes for a page. It is not in the frontier.
struct Subrequest: Sendable {
    enum Kind: Sendable {
        case resource
        /// It also waits for the host's delay.
        case navigation
        /// Its page is still in flight, and holds its turn among the runs of the process.
        case downloader
    }

    var request: FetchRequest
    /// Selects the proxy and the use of the response cache.
    let page: Request
    let module: Int
    var kind: Kind

    init(_ request: FetchRequest, for page: Request?, of module: Int, _ kind: Kind) {
        var routing = Request(request.url)
        (routing.session, routing.responseCache) = (page?.session, page?.responseCache)
        (self.request, self.page, self.module, self.kind) = (request, routing, module, kind)
    }

    static func refusal(_ message: String) -> FetchError {
        FetchError(kind: .blocked, code: "SUBREQUEST_REFUSED", message: message, isRetryable: false)
    }
}

/// The subrequests of one lane's hosts: which are in flight, and which wait for a slot.
struct SubrequestSlots {
    struct Waiter {
        let id: Int
        let url: WebURL
        let turn: AsyncStream<Void>.Continuation
    }

    /// Oldest first.
    var waiters: [Waiter] = []
    var lastWaiter = 0
    /// By origin, for origins whose robots.txt the frontier does not know. Nil until the first one.
    var robots: LRUCache<String, (outcome: RobotsOutcome, until: LoopInstant)>?
    var robotsInFlight: Set<String> = []
    /// By host: the subrequests in flight, less the pages that lend their slot to a downloader's requests.
    private var used: [Substring: Int] = [:]

    func usedSlots(of host: Substring) -> Int { used[host] ?? 0 }

    mutating func use(_ count: Int, of host: Substring) {
        let total = usedSlots(of: host) + count
        used[host] = total == 0 ? nil : total
    }
}
