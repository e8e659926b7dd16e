import MocraFastPath

/// Chooses the links that a known page of a limited pass adds to the frontier. The schedule and the carried
/// queue have the pages that it led to before, so finding them again would only cost time.
struct LinkChoice {
    /// The value of `RepeatedRequest.note` for a seed's link.
    static let mark: String = "seed"
    /// Above the priorities of carried URLs.
    static let markedPriority: Int = 50

    let visit: PageVisit
    let pass: HistoryPass

    func apply(to output: inout NodeOutput, marksLinks: Bool) throws(StoreError) {
        guard output.hasRequests, !pass.module.nodes[visit.page.nodeIndex].traits.contains(.readsRobots)
        else {
            return
        }
        let isSame = visit.outcome == .notModified || visit.reading?.isStored == true
        if isSame || visit.listing != nil, try knowsLinks() {
            let added = visit.listing?.added ?? []
            let requests = output.listedRequests.filter {
                $0.node == SiteSitemap.key
                    || !added.isEmpty && added.contains($0.url.foldingSpelling.fingerprint)
            }
            // A listing does not have the entries beyond the protocol's limit.
            output = output.replacing(requests: requests, keepsLinks: !isSame && output.moreEntries != nil)
        } else if marksLinks, visit.page.isStart, visit.listing == nil, !isSame {
            output.listLinks()
            var requests = output.listedRequests
            for index in requests.indices { requests[index].notes[RepeatedRequest.note] = Self.mark }
            output = output.replacing(requests: requests, keepsLinks: true)
        }
    }

    private func knowsLinks() throws(StoreError) -> Bool {
        guard pass.plan.hasBacklog || pass.plan.knowsLinksSince != .max,
            let page = try pass.reader.page(visit.id), page.readAt != 0
        else { return false }
        guard pass.plan.hasBacklog else { return page.readAt >= pass.plan.knowsLinksSince }
        // URLs get dropped or refused, and an interrupted pass carries none. So each page has a day of the
        // month after which it offers all its links again.
        let offset = Int64(visit.id.hash.low % UInt64(HistoryPass.horizonMs))
        let isSameMonth =
            (page.readAt + offset) / HistoryPass.horizonMs == (pass.stamp + offset) / HistoryPass.horizonMs
        return isSameMonth && !pass.isUndelivered(page.readAt)
    }
}
