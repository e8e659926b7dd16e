// How a lane admits the seeds of a large list while the crawl runs.

import MocraFastPath

extension CrawlLane {
    /// Admits a module's streamed seeds. False if that was interrupted; the start input then stays stored.
    ///
    /// It does not wait for the frontier to shrink, which would starve the hosts at the end of the list. It
    /// runs outside the module's turn, so that a kill does not count as a crash of the start input.
    func enqueue(_ seeds: StreamedSeeds, of input: StepInput, _ lineages: RequestLineages) async -> Bool {
        let module = context.modules[input.moduleIndex]
        let feed = commitPath.makeSeedFeed(seeds, of: module)
        // Another worker takes this one's place.
        workers.streamingCount += 1
        defer { workers.streamingCount -= 1 }
        pump()
        do {
            while let urls = try await feed.next() {
                preconditionIsolated()
                // The disk is nearly full. Only a closing lane cancels the sleep, and it is stopping then.
                while context.storage.isPaused, !isStopping { try? await Task.sleep(for: .milliseconds(100)) }
                if isStopping { return false }
                guard isWanted(input) else {
                    context.coordinator.removeOutstanding(1)
                    return false
                }
                let requests = try module.taskRules.requests(urls, module.nodes[0].key)
                guard await enqueue(requests, of: input, lineages, isLast: false) else { return false }
                feed.saveCheckpoint()
            }
            return !isAborted
        } catch let error as StoreError {
            context.coordinator.end(.failed(.store(error)))
        } catch {
            inputFailed(input, .generate, "generate failed: \(error)")
        }
        return false
    }
}
