import MocraFastPath

/// Queues a file of seeds for the first module of an active persistent run.
package struct SeedAddition {
    package let lane: CrawlLane
    package let context: RunContext

    package init(lane: CrawlLane, context: RunContext) {
        self.lane = lane
        self.context = context
    }

    private var isEnding: Bool { context.coordinator.stopCause != nil || context.coordinator.hasEnded }

    /// Replaces the indexes of the run's added seeds. False if its scope cannot grow.
    package static func extendScope(by indexes: [SeedIndex], _ context: RunContext) -> Bool {
        guard let scope = context.urlRules.links.seedScope else { return false }
        // Credentials come first, since a link may lead to a seed as soon as its host is in scope.
        context.seeds.added.replace(with: indexes)
        scope.added.replace(with: indexes)
        return true
    }

    /// As `Engine.add(_:indexes:)`.
    package func add(_ file: SeedFile, indexes: [SeedIndex]?) async throws -> Bool {
        guard let durable = context.durable, let hold = RunHold(fromOutside: context.coordinator) else {
            return false
        }
        defer { hold.release() }
        if let indexes, !Self.extendScope(by: indexes, context) { return false }
        var offset = 0
        while !isEnding {
            guard !context.storage.isPaused else {
                try await Task.sleep(for: .milliseconds(100))
                continue
            }
            let (seeds, end) = try file.read(at: offset, countMax: RequestOutlet.batch)
            guard !seeds.isEmpty else { return true }
            let requests: [Request] = try context.modules[0].requests(for: seeds)
            guard await lane.run({ await $0.additions.admit(seeds: requests, to: durable) }) else { break }
            offset = end
        }
        return false
    }
}
