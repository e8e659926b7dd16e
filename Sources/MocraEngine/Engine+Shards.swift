// What an engine that crawls one shard of a run is given by the other shards and by the run's coordinator.

/// A running part's entry points.
struct PartDesk: Sendable {
    let receive: @Sendable (LinkBatch) async throws(StoreError) -> Bool
    let startRemainingSteps: @Sendable () async -> Void
    let setPageCeiling: @Sendable (Int) -> Void
    let respond: @Sendable ([UInt8]) async -> [UInt8]?
    let exportRobots: @Sendable () -> [UInt8]?
}

extension Engine {
    /// Commits links from another shard. False if the engine cannot take them now.
    ///
    /// Errors: `io` for a batch that this engine will never accept.
    package func receive(_ batch: LinkBatch) async throws(StoreError) -> Bool {
        let result = await withDesk { desk -> Result<Bool, StoreError> in
            do throws(StoreError) {
                return .success(try await desk.part?.receive(batch) ?? false)
            } catch {
                return .failure(error)
            }
        }
        return try result?.get() ?? false
    }

    /// Starts the joins and steps that wait for the end of the run. For the home shard, once all are idle.
    package func startRemainingSteps() async { await withDesk { await $0.part?.startRemainingSteps() } }

    /// Lets the shard begin pages until its total reaches `ceiling`.
    package func setPageCeiling(_ ceiling: Int) { currentDesk?.part?.setPageCeiling(ceiling) }

    /// Serves another shard's `RunPart.Call`. Nil if the engine cannot now.
    package func respond(to request: [UInt8]) async -> [UInt8]? {
        await withDesk { await $0.part?.respond(request) } ?? nil
    }

    /// The bytes of a `RobotsHandover`. Nil if the engine has none.
    package func exportRobots() -> [UInt8]? { currentDesk?.part?.exportRobots() }

    static func partDesk(_ lanes: [CrawlLane], _ context: RunContext) -> PartDesk? {
        guard let part = context.part, let durable = context.durable else { return nil }
        return PartDesk(
            receive: { batch throws(StoreError) in try await receive(batch, durable, lanes, context) },
            startRemainingSteps: { await startRemainingSteps(durable, lanes, context) },
            setPageCeiling: { ceiling in
                if context.allowance?.setCeiling(ceiling) == true { for lane in lanes { lane.resume() } }
            },
            respond: { request in
                await context.shardCalls?.respond(to: request) {
                    await lanes[0].fetchForOtherShard($0)
                }
            },
            exportRobots: {
                context.politeness.robotsCache.flatMap { RobotsHandover.export(from: $0, part.shards) }
            })
    }

    private static func receive(
        _ batch: LinkBatch, _ durable: DurableRun, _ lanes: [CrawlLane], _ context: RunContext
    ) async throws(StoreError) -> Bool {
        let (frontier, coordinator) = (durable.frontier, context.coordinator)
        guard batch.steps == frontier.modules.digest else {
            throw .io(
                path: frontier.store.path,
                reason: "shard \(batch.sender) has other steps for this run: the module's steps changed"
                    + " during the run, or differ between nodes. Give all nodes the same modules, then cancel"
                    + " the run and dispatch it again")
        }
        var messages: [(sequence: UInt64, message: ShardMessage)] = []
        do throws(RowError) {
            for row in batch.rows {
                messages.append((row.sequence, try ShardMessage(row.value, for: frontier)))
            }
        } catch {
            throw .io(
                path: frontier.store.path, reason: "cannot read links from shard \(batch.sender): \(error)")
        }
        guard !context.storage.isPaused, coordinator.addOutstandingFromOutside() else { return false }
        defer { coordinator.removeOutstanding(1) }
        for case (_, .origins(let origins, let module)) in messages {
            coordinator.addStartOrigins(Set(origins), module: module)
        }
        for index in messages.indices {
            guard case .work(let links, let steps, let log, let areKeysChecked) = messages[index].message,
                links.contains(where: context.isInExtendedScope)
            else { continue }
            messages[index].message = .work(
                links: await lanes[0].reconsider(links), steps: steps, parentLog: log,
                areKeysChecked: areKeysChecked)
        }
        do throws(StoreError) {
            let started = try await durable.receive(messages, from: batch.sender)
            begin(started.map { ($0.task, $0.place) }, lanes, context)
            return true
        } catch {
            coordinator.end(.failed(.store(error)))
            return false
        }
    }

    private static func startRemainingSteps(
        _ durable: DurableRun, _ lanes: [CrawlLane], _ context: RunContext
    ) async {
        let rest = WorkflowRest(context.modules) { context.steps.number(module: $0, node: $1) }
            .without(context.errorWatch.heldModules)
        guard !rest.isEmpty || durable.suspensions.waiting > 0 else { return }
        // The part is busy until the result is committed. A failed commit ends the engine instead.
        context.coordinator.addOutstanding(1)
        durable.takeRest(rest) { tasks in
            if !tasks.isEmpty { context.coordinator.countArrival() }
            begin(tasks.map { ($0.0, $0.1) }, lanes, context)
            context.coordinator.removeOutstanding(1)
        }
        _ = await durable.counts()
    }
}

extension RunContext {
    /// A seed's redirect extends the scope only in its own shard, so others refuse links to its target.
    fileprivate func isInExtendedScope(_ link: FrontierStore.Found) -> Bool {
        link.refusal == .scope
            && urlRules.seedScope?.allows(link.candidate.url, module: link.candidate.payload.moduleIndex)
                == true
    }
}

extension CrawlLane {
    fileprivate func reconsider(_ links: [FrontierStore.Found]) -> [FrontierStore.Found] {
        let builder = CandidateBuilder(context, filtersOnlyLane: nil)
        return links.map { link in
            guard context.isInExtendedScope(link) else { return link }
            let candidate = builder.candidate(link.candidate.payload, depth: link.candidate.depth)
            return (candidate, frontier.refusal(of: candidate))
        }
    }
}
