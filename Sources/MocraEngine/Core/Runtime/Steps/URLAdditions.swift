import MocraFastPath

/// Admits URLs that come from outside the lane's pages: from operators, features and other shards.
///
/// Isolation: the lane that owns it.
final class URLAdditions {
    private let context: RunContext
    private let queue: LaneQueue
    private let statistics: LaneStatistics

    init(_ parts: LaneParts) {
        context = parts.context
        queue = parts.queue
        statistics = parts.statistics
    }

    /// Returns the pages that the run's scope and limits allow.
    func admissible(_ pages: [(page: PendingRequest, depth: Int)]) -> [FrontierStore.Found] {
        judged(pages).filter { $0.refusal == nil }
    }

    /// Returns each page with the reason for which the run's scope or limits refuse it.
    func judged(_ pages: [(page: PendingRequest, depth: Int)]) -> [FrontierStore.Found] {
        let builder = CandidateBuilder(context, filtersOnlyLane: nil)
        return queue.frontier.admission.withRefusals(
            pages.map { builder.candidate($0.page, depth: $0.depth) }
        )
    }

    /// Queues an operator's URLs as seeds. Nil for an in-memory run.
    ///
    /// - Parameter refetches: Whether URLs that are already done are fetched again.
    func add(_ urls: [WebURL], module: Int, node: Int, refetches: Bool) async throws(StoreError) -> AddedURLs?
    {
        guard let durable = context.durable else { return nil }
        // A refetch bypasses the duplicate filter as an unfiltered request, and then gets its identity back.
        let requests = urls.map { url in
            var request = Request(url)
            request.dontFilter = refetches
            return request
        }
        let builder = CandidateBuilder(context, filtersOnlyLane: nil)
        var listed = ListedURLs()
        let candidates = builder.candidates(
            requests, from: RequestSource(module: module, node: node), nil, seen: &listed)
        let found = candidates.found.map { candidate in
            var pending = candidate.payload
            pending.request.dontFilter = false
            return refetches ? builder.candidate(pending, depth: 0) : candidate
        }
        let admission = try await durable.requeues.add(
            queue.frontier.admission.withRefusals(found), known: candidates.known, isAgain: refetches)
        var added = AddedURLs()
        added.queued = admission.newCount
        added.refused = admission.refusedStarts.map { ($0.candidate.url.href, $0.reason) }
        added.known = urls.count - added.queued - added.refused.count
        return added
    }

    /// Returns false if the store has failed, which ends the run.
    func admit(seeds requests: [Request], to durable: DurableRun) async -> Bool {
        var listed = ListedURLs()
        let candidates = CandidateBuilder(context, filtersOnlyLane: nil)
            .candidates(requests, from: RequestSource(module: 0, node: 0), nil, seen: &listed)
        statistics.count(candidates.tally.counts)
        do throws(StoreError) {
            let admission = try await durable.requeues.add(
                queue.frontier.admission.withRefusals(candidates.found), known: candidates.known,
                isAgain: false)
            for (seed, reason) in admission.refusedStarts {
                statistics.note(seed: seed, filtered: reason)
            }
            return true
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return false
        }
    }

    /// Checks links against this shard's scope, if another shard has refused them as out of scope.
    func reconsider(_ links: [FrontierStore.Found]) -> [FrontierStore.Found] {
        let builder = CandidateBuilder(context, filtersOnlyLane: nil)
        return links.map { link in
            guard context.isInExtendedScope(link) else { return link }
            let candidate = builder.candidate(link.candidate.payload, depth: link.candidate.depth)
            return (candidate, queue.frontier.admission.refusal(of: candidate))
        }
    }
}
