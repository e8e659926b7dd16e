import MocraFastPath

/// The life cycle of one shard of a run. Its node owns the sinks, and the run's coordinator decides its end.
struct ShardLifeCycle: RunLifeCycle {
    let part: RunPart

    var providedStore: (any Store)? { part.store }
    var isReplicated: Bool { true }
    var separatesWork: Bool { part.separatesWork }
    var seenLayout: SeenLayout { part.seenLayout }
    var keepsRoutes: Bool { part.keepsRoutes }
    var hasCurrentRows: Bool { part.hasCurrentRows }
    var markOwner: UInt64 { UInt64(part.shards.own + 1) }
    var idleSince: LoopInstant? { part.node.idleSince }
    var inheritedRobots: RobotsHandover? { part.node.robots }
    var sharers: Int { part.node.sharers }
    var startsWork: Bool { !part.onlyDelivers }
    var handover: HandoverWindow? { part.node.handover }
    /// False, because a shard is also stopped when its run completes.
    var isInterruptedByStop: Bool { false }
    /// Higher than for a standalone run, because a shard sees only some of the run's pages.
    var selectorPagesMin: Int { 100 }
    var deliveryGrace: Duration? { .milliseconds(500) }

    func storeThread(firstLoop: Int) -> Int { 0 }

    func remoteShards(_ opening: RunOpening, _ writer: StoreWriter) throws(StoreError) -> RemoteShards? {
        let outbox = try ShardOutbox(
            run: part.run, part.shards, steps: opening.modules.digest, sequenceBase: part.linkBase,
            store: part.store
        ) { changes in
            // Rows that stay are sent again by the next engine, and skipped by their receiver.
            writer.submit {
                $0.append(contentsOf: changes)
            } then: { _ in
            }
        }
        return RemoteShards(map: part.shards, outbox: outbox, takesVotes: part.sendsVotes)
    }

    func makeCalls(_ plan: RunPlan) -> ShardCalls? {
        ShardCalls(part, plan.modules.count, plan.configuration.crawler)
    }

    func preProcess(_ context: RunContext) async throws(EngineError) {
        // The run begins in its home shard, so it counts as resumed in the others.
        let hooks = context.plan.hooks(
            run: context.run, isResumed: context.politeness.restartedAt != nil || !part.shards.isHome)
        guard let watch = context.shard.crashWatch else {
            if let error = await hooks.preProcess() { throw error }
            return
        }
        let result: EngineError??
        do throws(StoreError) {
            result = try await watch.attempt("preProcess") { await part.node.preparation.preProcess(hooks) }
        } catch {
            throw .store(error)
        }
        let names = context.modules.map(\.name).joined(separator: "+")
        if let error = result ?? .moduleStep(module: names, step: "preProcess", reason: CrashWatch.refusal) {
            throw error
        }
    }

    /// The hold stays, because the run's coordinator ends a shard.
    func resumed(_ context: RunContext, _ hold: RunHold) {
        guard let outbox = context.durable?.frontier.outbox.remote?.outbox else {
            preconditionFailure("a shard without an outbox")
        }
        part.resumed(context, outbox, bytesMax: context.plan.configuration.frontier.maxBytes)
    }

    func loops(laneCount: Int, _ configuration: EngineConfiguration) -> (count: Int, share: LoopShare) {
        let count = configuration.resources.loops
        return (count, LoopShare(lanes: (sharers + count - 1) / count))
    }

    func paced(_ module: CompiledModule, by download: DownloadConfiguration) -> CompiledModule {
        module.paced(by: download, part.node.limits, run: part.run)
    }

    func pageBudget(limit: Int, used: Int) -> (own: Int?, allowance: PageAllowance?) {
        (nil, PageAllowance(used: used))
    }

    /// A shard has only a part of its node's backlog, and its commits cost more.
    func gathersCommits(backlog: Int) -> Bool { backlog >= 64 && !part.node.handover.isOpen }

    /// Releases the workers that wait for a sink. The outbox stays open for their commits.
    func releaseWorkers(of outbox: Outbox) { outbox.letPass() }
    func ownSinks(_ plan: RunPlan) -> [any Sink] { [] }
    func postProcess(_ summary: RunSummary, _ context: RunContext) async -> [RunNotice] { [] }
}
