// How a lane admits the seeds of a large list while the crawl runs.

import MocraFastPath

extension CrawlLane {
    /// Admits a module's streamed seeds. False if that was interrupted; the start input then stays stored.
    ///
    /// It does not wait for the frontier to shrink, which would starve the hosts at the end of the list. It
    /// runs outside the module's turn, so that a kill does not count as a crash of the start input.
    func enqueue(_ seeds: StreamedSeeds, of generation: Generation, _ lineages: RequestLineages) async -> Bool
    {
        let module = context.modules[generation.moduleIndex]
        let feed = SeedFeed(
            seeds, of: module, progress: context.coordinator.seedProgress, durable: context.durable)
        // Another worker takes this one's place.
        streamsWaiting += 1
        defer { streamsWaiting -= 1 }
        pump()
        do {
            while let urls = try await feed.next() {
                // The disk is nearly full. Only a closing lane cancels the sleep, and it is stopping then.
                while context.isPaused, !isStopping { try? await Task.sleep(for: .milliseconds(100)) }
                if isStopping { return false }
                guard isWanted(generation) else {
                    context.coordinator.removeOutstanding(1)
                    return false
                }
                let requests = try module.taskRules.requests(urls, module.nodes[0].key)
                guard await enqueue(requests, of: generation, lineages, isLast: false) else { return false }
                feed.saveCheckpoint()
            }
            return !isBrokenOff
        } catch let error as StoreError {
            context.coordinator.end(.failed(.store(error)))
        } catch {
            generationFailed(generation, .generate, "generate failed: \(error)")
        }
        return false
    }

    /// Whether a link or a redirect leads to a streamed seed, which may not have been admitted yet.
    func isStreamedSeed(_ pending: PendingRequest) -> Bool {
        guard pending.parent != nil || !pending.redirectChain.isEmpty else { return false }
        return context.modules[pending.moduleIndex].scope.seedIndex?.contains(pending.request.url) == true
    }

    /// The seed that replaces such a request, so that depth and filters do not depend on which came first.
    func seed(for pending: PendingRequest) -> PendingRequest {
        PendingRequest(
            request: Request(pending.request.url), moduleIndex: pending.moduleIndex, nodeIndex: 0, parent: nil
        )
    }
}
