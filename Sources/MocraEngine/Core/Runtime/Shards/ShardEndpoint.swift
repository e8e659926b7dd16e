/// What one shard of a run receives from the other shards and from the run's coordinator.
package struct ShardEndpoint: Sendable {
    private let lane: CrawlLane
    private let context: RunContext
    private let part: RunPart
    private let durable: DurableRun
    private let features: [any Feature]

    private var workflows: WorkflowDriver { WorkflowDriver(lanes: [lane], context: context) }

    /// Nil unless the run is a shard's.
    init?(_ lanes: [CrawlLane], _ context: RunContext, _ features: [any Feature]) {
        guard let part = (context.lifeCycle as? ShardLifeCycle)?.part, let durable = context.durable else {
            return nil
        }
        lane = lanes[0]
        self.context = context
        self.part = part
        self.durable = durable
        self.features = features
    }

    package func setPageCeiling(_ ceiling: Int) {
        if context.shard.allowance?.setCeiling(ceiling) == true { lane.resume() }
    }

    package func respond(to request: [UInt8]) async -> [UInt8]? {
        await context.shard.calls?.respond(to: request) { await lane.fetchForOtherShard($0) }
    }

    package func exportRobots() -> [UInt8]? {
        RobotsHandover.export(from: context.politeness.robotsCache, part.shards)
    }

    /// Commits another shard's links. Returns false if the run cannot take them now.
    package func receive(_ batch: LinkBatch) async throws(StoreError) -> Bool {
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
        // More waiting links would exceed their memory, or hold up a stop.
        for case (_, .waiting) in messages where durable.sieve.isFull || coordinator.stopCause != nil {
            return false
        }
        guard !context.storage.isPaused, let hold = RunHold(fromOutside: coordinator) else { return false }
        defer { hold.release() }
        for case (_, .origins(let origins, let module)) in messages {
            context.seeds.addStartOrigins(Set(origins), module: module)
        }
        for index in messages.indices {
            guard case .work(let links, let steps, let log, let areKeysChecked) = messages[index].message,
                links.contains(where: context.isInExtendedScope)
            else { continue }
            messages[index].message = .work(
                links: await lane.run { $0.additions.reconsider(links) }, steps: steps, parentLog: log,
                areKeysChecked: areKeysChecked)
        }
        do throws(StoreError) {
            let started = try await commit(messages, from: batch.sender)
            workflows.begin(started.map { ($0.task, $0.place) })
            return true
        } catch {
            coordinator.end(.failed(.store(error)))
            return false
        }
    }

    /// Returns the step inputs that the messages start.
    private func commit(_ messages: [(sequence: UInt64, message: ShardMessage)], from sender: Int)
        async throws(StoreError) -> [(task: StoredStepInput, place: StoredStepInput.Position)]
    {
        let receiver = features.last { $0 is any ShardNoteReceiver } as? any ShardNoteReceiver
        return try await durable.commit {
            frontier, batch, transaction throws(StoreError) -> (@Sendable () -> Void)? in
            transaction.admission = try frontier.receive(messages, from: sender, &batch)
            let notes = transaction.admission.notes
            guard !notes.isEmpty else { return nil }
            guard let receiver else {
                throw .corrupt(
                    path: frontier.store.path, reason: "no feature takes the notes of shard \(sender)")
            }
            return try receiver.apply(notes, &batch, &transaction.effects)
        } written: {
            $0?()
        }.admission.started
    }

    package func startRemainingSteps() async {
        let rest = workflows.rest.without(context.errorWatch.heldModules)
        guard !rest.isEmpty || durable.suspensions.waiting > 0 else { return }
        // The part is busy until the result is committed. A failed commit ends the engine instead.
        let hold = RunHold(context.coordinator)
        durable.steps.takeRest(rest) { tasks in
            if !tasks.isEmpty { context.coordinator.countArrival() }
            workflows.begin(tasks.map { ($0.0, $0.1) })
            hold.release()
        }
        _ = await durable.counts()
    }
}

extension RunContext {
    /// Whether a link that its sender refused as out of scope is in this shard's scope. A seed's redirect
    /// extends the scope only in its own shard.
    func isInExtendedScope(_ link: FrontierStore.Found) -> Bool {
        link.refusal == .scope
            && urlRules.links.seedScope?.allows(
                link.candidate.url, module: link.candidate.payload.moduleIndex)
                == true
    }
}
