package import MocraFastPath

/// The calls that reach an active run. Without one, they return nil, false or nothing.
extension Engine {
    // MARK: Approvals

    /// The inputs that wait for approval in the current run, oldest first.
    public func suspensions() async -> [Suspension] {
        await withRun { await $0.workflows.suspensions() } ?? []
    }

    /// Decides on a waiting input. Returns false if it no longer waits, or no run is active.
    @discardableResult
    public func decide(_ id: Suspension.ID, _ decision: Decision) async -> Bool {
        await withRun { await $0.workflows.decide(id, decision) } ?? false
    }

    // MARK: Persistent runs

    /// Reads the run's dead letters.
    package func deadLetters<Value: Sendable>(
        _ body: @Sendable (DeadLetterStore) throws(StoreError) -> Value
    ) async throws(StoreError) -> Value? {
        try await withRun { run throws(StoreError) -> Value? in
            guard let letters = run.context.durable?.frontier.letters else { return nil }
            return try body(letters)
        }
    }

    /// Queues the pages and inputs of dead letters again, each exactly once.
    package func requeue(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange? {
        try await withRun { run throws(StoreError) in try await run.handle.requeue(ids) }
    }

    /// Queues the URLs that failed for a transient reason again. Returns their number.
    package func retryFailed() async throws(StoreError) -> Int? {
        try await withRun { run throws(StoreError) in try await run.handle.retryFailed() }
    }

    package func removeDeadLetters(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange? {
        try await withRun { run throws(StoreError) in try await run.handle.removeDeadLetters(ids) }
    }

    /// By step of a module, the number of inputs whose page was refetched. `resets` allows that once more.
    package func fallbackGates(of module: String, resets: Bool) async throws(StoreError) -> [String: Int]? {
        try await withRun { run throws(StoreError) in
            try await run.context.durable?.steps.fallbackGates(of: module, resets: resets)
        }
    }

    /// Adds URLs as seeds. Also nil if the run has no such module or step.
    package func add(_ request: AddedRequest) async throws(StoreError) -> AddedURLs? {
        try await withRun { run throws(StoreError) in try await run.handle.add(request) }
    }

    /// Queues more seeds for a site crawl. False unless the run has taken them all.
    ///
    /// - Parameter indexes: Of all the seeds that were added to this run, including these. The scope keeps
    ///   their hosts until the run ends, so a resume must get them as streamed seeds. Nil adds no host.
    package func add(_ seeds: SeedFile, indexes: [SeedIndex]? = nil) async throws -> Bool {
        try await withRun { run in
            try await SeedAddition(lane: run.lanes[0], context: run.context).add(seeds, indexes: indexes)
        } ?? false
    }

    // MARK: Loops and hosts

    /// The names of the run's modules.
    package var moduleNames: [String] { currentRun?.context.modules.map(\.name) ?? [] }

    /// The outage that the process's runs wait for. Complexity: O(1).
    package var outage: Outage? { currentRun?.context.network.outages.current }

    /// The connections and buffers of the run's loops.
    package func loops() async -> [LoopStatistics] { await withRun { await $0.handle.loops() } ?? [] }

    package func hosts(_ query: HostQuery) async -> [HostSnapshot] {
        await withRun { await $0.handle.hosts(query) } ?? []
    }

    /// Applies a changed host override. A run that has not begun reads `RunOptions.hostOrders` instead.
    package func order(changed host: String, in orders: HostOrders) async {
        await withRun { $0.handle.apply([host: orders.all[host] ?? HostOrder()]) }
    }

    // MARK: Shards

    /// Commits links from another shard. False if the engine cannot take them now.
    ///
    /// Errors: `io` for a batch that this engine will never accept.
    package func receive(_ batch: LinkBatch) async throws(StoreError) -> Bool {
        try await withRun { run throws(StoreError) in try await run.shard?.receive(batch) } ?? false
    }

    /// Starts the joins and steps that wait for the end of the run. For the home shard, once all are idle.
    package func startRemainingSteps() async { await withRun { await $0.shard?.startRemainingSteps() } }

    /// Lets the shard begin pages until its total reaches `ceiling`.
    package func setPageCeiling(_ ceiling: Int) { currentRun?.shard?.setPageCeiling(ceiling) }

    /// Runs a stage that ends a sharded pass, in this shard. Nil until it has ended; then whether the pass
    /// was complete here.
    package func sweep(_ order: SweepOrder) -> Bool? {
        guard let run = currentRun, run.shard != nil else { return nil }
        guard let recrawl = run.features.lazy.compactMap({ $0 as? Recrawl }).first else { return false }
        return recrawl.sweep.perform(order)
    }

    /// Serves another shard's `RunPart.Call`. Nil if the engine cannot now.
    package func respond(to request: [UInt8]) async -> [UInt8]? {
        await withRun { await $0.shard?.respond(to: request) }
    }

    /// The bytes of a `RobotsHandover`. Nil if the engine has none.
    package func exportRobots() -> [UInt8]? { currentRun?.shard?.exportRobots() }

    /// Calls `body` with the active run, which does not close meanwhile.
    @discardableResult
    func withRun<Value: Sendable, Failure: Error>(_ body: (Run) async throws(Failure) -> Value?)
        async throws(Failure) -> Value?
    {
        guard let run = currentRun else { return nil }
        let result = await run.gate.pass { () async -> Result<Value?, Failure> in
            do throws(Failure) {
                return .success(try await body(run))
            } catch {
                return .failure(error)
            }
        }
        guard let result else { return nil }
        return try result.get()
    }
}
