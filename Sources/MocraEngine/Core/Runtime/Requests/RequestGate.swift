import MocraFastPath

/// Applies the job's current blocks and exclusions to a request that is about to be sent. The fetch client
/// then applies the address policy.
///
/// Isolation: the lane that owns it.
final class RequestGate {
    /// What a request is for, which decides the rules that cover it.
    enum Subject: Sendable {
        /// A leased page, or the rest of its download.
        case page(RequestID)
        /// A finished page that is fetched again.
        indirect case refetch(PendingRequest, depth: Int)
        /// What a page needs, such as a browser's script. URL patterns choose pages, and not their parts.
        case part
        /// A login or a robots.txt, which other hosts may wait for.
        case exempt
    }

    private let context: RunContext
    private let queue: LaneQueue

    init(_ context: RunContext, _ queue: LaneQueue) {
        self.context = context
        self.queue = queue
    }

    /// A page that is refused returns to the frontier at no cost, which then skips it.
    func check(_ subject: Subject, to url: WebURL) throws(FetchError) {
        switch subject {
        case .page(let id):
            // The frontier keeps both marks current, so no pattern is matched here.
            guard !queue.frontier.table[id].isExcluded,
                !queue.frontier.hosts[queue.frontier.table[id].host].isDropped
            else { throw .hostBlocked }
        case .refetch(let page, let depth):
            guard !CandidateBuilder(context, filtersOnlyLane: nil).isExcluded(page, depth: depth) else {
                throw Subrequest.refusal("the URL is excluded")
            }
            try check(.part, to: url)
        case .part:
            guard !queue.frontier.hosts.rules.order(for: url.host).isDropped else {
                throw Subrequest.refusal("the host is blocked")
            }
        case .exempt: break
        }
    }
}
