// What a run that goes on is asked and told from outside, beside its progress: dead letters, decisions,
// loops.

package import MocraFastPath

/// A running engine's parts for those who operate it.
struct RunDesk: Sendable {
    let suspensions: @Sendable () async -> [Suspension]
    /// Whether that input waited.
    let decide: @Sendable (Suspension.ID, Decision) async -> Bool
    /// Nil in a run that keeps nothing.
    let letters: DeadLetterStore?
    /// Nil: the run keeps nothing, or is over.
    let requeue: @Sendable ([UUIDv7]) async throws(StoreError) -> DeadLetterChange?
    let removeLetters: @Sendable ([UUIDv7]) async throws(StoreError) -> DeadLetterChange?
    let loops: @Sendable () async -> [LoopStatistics]
    let hosts: @Sendable (HostQuery) async -> [HostLook]
    let order: @Sendable ([String: HostOrder]) -> Void
    /// Nil: the run keeps nothing, is over, or has no such module or node.
    let fallbackGates: @Sendable (String, _ resets: Bool) async throws(StoreError) -> [String: Int]?
    let add: @Sendable (AddedRequest) async throws(StoreError) -> AddedURLs?
    /// Nil unless the engine crawls one shard of the run.
    let part: PartDesk?
}

/// URLs that an operator adds to a run.
package struct AddedRequest: Sendable {
    package var urls: [WebURL]
    /// Nil: the first one.
    package var module: String?
    /// Nil: the first one of the module.
    package var node: String?
    /// Whether those that were fetched are fetched again.
    package var isAgain = false

    package init(_ urls: [WebURL]) { self.urls = urls }
}

extension Engine {
    /// Reads the dead letters of a run that goes on; nil where none does, or keeps nothing.
    ///
    /// Errors: those of `body`.
    package func deadLetters<Value: Sendable>(
        _ body: @Sendable (DeadLetterStore) throws(StoreError) -> Value
    ) async throws(StoreError) -> Value? {
        let result = await withDesk { desk -> Result<Value, StoreError>? in
            guard let letters = desk.letters else { return nil }
            return Result { () throws(StoreError) -> Value in try body(letters) }
        }
        return try (result ?? nil)?.get()
    }

    /// Queues the pages and inputs of dead letters again while the run goes on, each exactly once; nil where
    /// none does, or keeps nothing.
    package func requeue(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange? {
        try await change { desk throws(StoreError) in try await desk.requeue(ids) }
    }

    /// Removes dead letters while the run goes on; nil as above.
    package func removeLetters(_ ids: [UUIDv7]) async throws(StoreError) -> DeadLetterChange? {
        try await change { desk throws(StoreError) in try await desk.removeLetters(ids) }
    }

    private func change(
        _ body: @Sendable (RunDesk) async throws(StoreError) -> DeadLetterChange?
    ) async throws(StoreError) -> DeadLetterChange? {
        let result = await withDesk { desk -> Result<DeadLetterChange?, StoreError> in
            do throws(StoreError) {
                return .success(try await body(desk))
            } catch {
                return .failure(error)
            }
        }
        return try result?.get() ?? nil
    }

    /// Connections and buffers of the loops of a run that goes on.
    package func loops() async -> [LoopStatistics] { await withDesk { await $0.loops() } ?? [] }

    /// The hosts of a run that goes on, as a query asks for them; empty where none does.
    package func hosts(_ query: HostQuery) async -> [HostLook] {
        await withDesk { await $0.hosts(query) } ?? []
    }

    /// Tells a run that goes on of a changed order. One that is yet to begin reads `RunOptions.hostOrders`.
    package func order(changed host: String, in orders: HostOrders) async {
        await withDesk { $0.order([host: orders.all[host] ?? HostOrder()]) }
    }

    /// For how many inputs of a module's nodes a page was asked once more, by node; `resets`: it may be so
    /// again.
    /// Nil where no run goes on.
    package func fallbackGates(
        of module: String, resets: Bool
    ) async throws(StoreError) -> [String: Int]? {
        let result = await withDesk { desk -> Result<[String: Int]?, StoreError> in
            do throws(StoreError) {
                return .success(try await desk.fallbackGates(module, resets))
            } catch {
                return .failure(error)
            }
        }
        return try result?.get() ?? nil
    }

    /// Adds URLs to a run that goes on, as if its module had started with them; nil where none does, where it
    /// keeps nothing, or has no such module or node.
    package func add(_ request: AddedRequest) async throws(StoreError) -> AddedURLs? {
        let result = await withDesk { desk -> Result<AddedURLs?, StoreError> in
            do throws(StoreError) {
                return .success(try await desk.add(request))
            } catch {
                return .failure(error)
            }
        }
        return try result?.get() ?? nil
    }

    static func hosts(_ query: HostQuery, _ lanes: [CrawlLane]) async -> [HostLook] {
        var all: [HostLook] = []
        for lane in lanes { all += await lane.hosts(query) }
        return query.rank.first(query.limit, of: all)
    }

    static func add(
        _ request: AddedRequest, _ lanes: [CrawlLane], _ context: RunContext
    ) async throws(StoreError) -> AddedURLs? {
        let module =
            request.module.map { name in context.modules.firstIndex { $0.name == name } } ?? 0
        guard let module, context.durable != nil else { return nil }
        let node = request.node.map { key in
            context.modules[module].nodes.firstIndex { $0.key.name == key }
        }
        guard let node = node ?? 0, context.coordinator.addOutstandingFromOutside() else { return nil }
        defer { context.coordinator.removeOutstanding(1) }
        return try await lanes[0].add(request.urls, module: module, node: node, refetches: request.isAgain)
    }

    static func statistics(of lanes: [CrawlLane]) async -> [LoopStatistics] {
        var all: [LoopStatistics] = []
        for lane in lanes {
            if let statistics = await lane.lane.statistics() { all.append(statistics) }
        }
        return all
    }

    static func requeue(
        _ ids: [UUIDv7], _ lanes: [CrawlLane], _ context: RunContext
    ) async throws(StoreError) -> DeadLetterChange? {
        // As for decisions: the run is not to complete before it has what comes of it.
        guard let durable = context.durable, context.coordinator.addOutstandingFromOutside() else {
            return nil
        }
        defer { context.coordinator.removeOutstanding(1) }
        return try await durable.requeue(ids) { begin($0.map { ($0.0, $0.1) }, lanes, context) }
    }
}
