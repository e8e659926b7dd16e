package import MocraFastPath

/// URLs that an operator adds to a run.
package struct AddedRequest: Sendable {
    package var urls: [WebURL]
    /// Nil for the first module.
    package var module: String?
    /// Nil for the module's first step.
    package var node: String?
    /// Whether URLs that were fetched are fetched again.
    package var isAgain = false

    package init(_ urls: [WebURL]) { self.urls = urls }
}

/// What operators read and change in an active run. A change returns nil if the run is in memory or has
/// ended.
package struct RunHandle: Sendable {
    let lanes: [CrawlLane]
    let context: RunContext

    package func loops() async -> [LoopStatistics] {
        await context.laneWatch.unlessStuck {
            var all: [LoopStatistics] = []
            for lane in lanes {
                if let statistics = await lane.lane.statistics() { all.append(statistics) }
            }
            return all
        } ?? []
    }

    package func hosts(_ query: HostQuery) async -> [HostSnapshot] {
        await context.laneWatch.unlessStuck {
            var all: [HostSnapshot] = []
            for lane in lanes { all += await lane.run { $0.inspector.hosts(query) } }
            return query.rank.first(query.limit, of: all)
        } ?? []
    }

    package func apply(_ changes: [String: HostOrder]) {
        let orders = context.plan.movedOverrides?.merging(changes) ?? changes
        for lane in lanes { lane.post(.orders(orders)) }
        if let seat = context.politeness.sharedHosts { seat.hosts.reconsider(seat.run, under: orders.keys) }
    }

    /// Queues an operator's URLs. Nil if the run is in memory, has ended, or has no such module or step.
    package func add(_ request: AddedRequest) async throws(StoreError) -> AddedURLs? {
        let module = request.module.map { name in context.modules.firstIndex { $0.name == name } } ?? 0
        guard let module, context.durable != nil else { return nil }
        let node = request.node.map { key in
            context.modules[module].nodes.firstIndex { $0.key.name == key }
        }
        guard let node = node ?? 0, let hold = RunHold(fromOutside: context.coordinator) else { return nil }
        defer { hold.release() }
        return try await lanes[0].run { helpers throws(StoreError) in
            try await helpers.additions.add(
                request.urls, module: module, node: node, refetches: request.isAgain)
        }
    }

    package func requeue(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange? {
        // The run must not complete before the requeued work counts as outstanding.
        guard let durable = context.durable, let hold = RunHold(fromOutside: context.coordinator) else {
            return nil
        }
        defer { hold.release() }
        let workflows = WorkflowDriver(lanes: lanes, context: context)
        return try await durable.requeues.requeue(ids) { workflows.begin($0.map { ($0.0, $0.1) }) }
    }

    /// As `StoredRun.retryFailed`.
    package func retryFailed() async throws(StoreError) -> Int? {
        guard let durable = context.durable, let hold = RunHold(fromOutside: context.coordinator) else {
            return nil
        }
        defer { hold.release() }
        let letters = try durable.frontier.letters.transientIDs()
        return try await durable.requeues.retryFailed() + (try await requeue(letters)?.done.count ?? 0)
    }

    package func removeDeadLetters(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange? {
        guard let durable = context.durable else { return nil }
        return try await durable.frontier.letters.remove(ids, by: durable.writer)
    }
}
