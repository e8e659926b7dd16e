import MocraFastPath

/// The changes to a partition's index that no change of its queue implies.
extension FrontierStore {
    /// The counts as users see them.
    var reportedCounts: StoredCounts { index?.totals.applied(to: counts) ?? counts }

    /// Counts rows of `DeferredURLs` for their domain.
    func countDeferred(_ count: Int, like url: WebURL) throws(StoreError) {
        try index?.domains.update(String(url.registrableDomain ?? url.host)) { $0.deferred += count }
    }

    /// Stores a page's votes, which the weights in memory already have.
    func credit(_ votes: [Vote], _ batch: inout StoreBatch) throws(StoreError) {
        guard let index, index.domains.weights != nil else { return }
        for host in voteRouter.route(votes, outbox, &counts, &batch) {
            try index.credit(layout.hostKey(host[...]), named: host[...])
        }
    }

    /// Counts and stores the votes of another shard.
    func receive(_ votes: [Vote]) throws(StoreError) {
        guard let index, let weights = index.domains.weights else { return }
        for vote in votes where weights.addVoter(vote.voter, to: WebURL.domainKey(ofHost: vote.host[...])) {
            try index.credit(layout.hostKey(vote.host[...]), named: vote.host[...])
        }
    }
}
