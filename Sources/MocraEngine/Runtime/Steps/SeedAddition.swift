import MocraFastPath

/// Queues a file of seeds for the first module of an active persistent run.
struct SeedAddition {
    /// Leaves all duplicates to the store, except those within a batch.
    private struct BatchFilter: SeenFilter {
        private var identities: Set<URLFingerprint> = []

        mutating func isKnown(_ identity: URLFingerprint, depth: Int) -> Bool {
            !identities.insert(identity).inserted
        }
    }

    let lane: CrawlLane
    let context: RunContext

    private var isEnding: Bool { context.coordinator.stopCause != nil || context.coordinator.hasEnded }

    /// As `Engine.add(_:indexes:)`.
    func add(_ file: SeedFile, indexes: [SeedIndex]) async throws -> Bool {
        guard let durable = context.durable, let scope = context.urlRules.seedScope,
            let hold = RunHold(fromOutside: context.coordinator)
        else { return false }
        defer { hold.release() }
        // Credentials come first, since a link may lead to a seed as soon as its host is in scope.
        context.seeds.added.replace(with: indexes)
        scope.added.replace(with: indexes)
        var offset = 0
        while !isEnding {
            guard !context.storage.isPaused else {
                try await Task.sleep(for: .milliseconds(100))
                continue
            }
            let (seeds, end) = try file.read(at: offset, countMax: RequestOutlet.batch)
            guard !seeds.isEmpty else { return true }
            guard await admit(try context.modules[0].requests(for: seeds), to: durable, on: lane) else {
                break
            }
            offset = end
        }
        return false
    }

    /// Returns false if the store has failed, which ends the run.
    private func admit(_ requests: [Request], to durable: DurableRun, on lane: isolated CrawlLane) async
        -> Bool
    {
        var filter = BatchFilter()
        let candidates = CandidateBuilder(context, filtersOnlyLane: nil)
            .candidates(requests, from: RequestSource(module: 0, node: 0), nil, seen: &filter)
        do throws(StoreError) {
            let admission = try await durable.requeues.add(
                lane.frontier.admission.withRefusals(candidates.found), known: candidates.known,
                isAgain: false)
            for (seed, reason) in admission.refusedStarts {
                lane.statistics.note(seed: seed, filtered: reason)
            }
            return true
        } catch {
            context.coordinator.end(.failed(.store(error)))
            return false
        }
    }
}
