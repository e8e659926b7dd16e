// How the engine opens and closes what a run keeps, and hands it to the lanes.

import MocraFastPath
import Synchronization

/// A run's store while the engine has it open.
struct RunState: Sendable {
    let store: any Store
    let names: SinkNames
    let opening: RunOpening
    /// One for each lane.
    let partitions: [StorePartition]
    /// What the run had when this process began to change it.
    let ledger: LedgerCounts
    /// URLs that it had ended with a fetch by then.
    let fetched: Int
    /// Nil for a store that is no directory.
    let board: LeaseBoard?
    /// Set for a shard of a run with module code.
    let crashWatch: CrashWatch?
    /// So long no host was asked by this run, at least. Units: milliseconds.
    let restedMs: Int
    /// As above.
    let intake: DiskIntake?
    /// Drops what was kept for long enough; nil where everything is kept.
    let retention: Task<Void, Never>?
    /// Nil where no module has sessions.
    let sessions: SessionCookies?
    /// Nil for a run with legacy defaults.
    let seedScope: SeedScope?

    var writer: StoreWriter { partitions[0].writer }
    var frontier: FrontierStore { partitions[0].frontier }

    /// Since when no host was asked: what passed before this start counts as waited. Nil for a new run.
    var hostsLeftAt: LoopInstant? {
        guard !opening.isNew else { return nil }
        let now = LoopInstant.now().nanoseconds
        return LoopInstant(nanoseconds: now - min(now, UInt64(restedMs) * 1_000_000))
    }

    func durableRun(
        _ sinks: [any Sink], _ routing: SinkRouting, _ tracer: (any StageTracer)?,
        _ coordinator: RunCoordinator
    ) -> DurableRun {
        let outbox = Outbox(
            sinks, of: opening.run, writer: writer, from: opening.outbox,
            openedAt: opening.counts.outboxSequence, names: names, routing: routing, tracer: tracer)
        return DurableRun(partitions, outbox: outbox, intake: intake, coordinator: coordinator)
    }

    func close() async {
        intake?.stop()
        retention?.cancel()
        await retention?.value
        crashWatch?.close()
        // Partition 0 last, since the others write cookies through it.
        for partition in partitions.reversed() { await partition.writer.stop() }
        store.close()
    }
}

extension Engine {
    /// Connections per loop.
    func poolSize(loops: Int) -> Int { configuration.download.poolSize ?? PoolSize.automatic(loops: loops) }

    var loopCount: Int {
        guard configuration.node.ioThreads <= 0 else { return configuration.node.ioThreads }
        return LoopCount.automatic(cpus: ProcessorCount.available, memoryBytes: UsableMemory.bytes)
    }

    /// What the frontiers of a run's lanes go by.
    func frontierLimits(obeysRobots: Bool, workersMax: Int, poolSize: Int, share: LoopShare) -> FrontierLimits
    {
        let (frontier, politeness) = (configuration.frontier, configuration.politeness)
        return FrontierLimits(
            maxDepth: frontier.maxDepth, maxPagesPerHost: frontier.maxPagesPerHost,
            maxBytesPerHost: frontier.maxBytesPerHost, maxTimeMsPerHost: frontier.maxTimeMsPerHost,
            maxURLLength: frontier.maxURLLength, ordersByDepth: frontier.strategy == .breadth,
            delayMs: politeness.delayMs, perHostConcurrency: politeness.perHostConcurrency,
            crawlDelayMaxMs: politeness.crawlDelayMaxMs, adaptsDelay: politeness.adaptive,
            obeysRobots: obeysRobots, robotsTtlMs: politeness.robotsTtlMs,
            robotsFetchesMax: max(1, workersMax / 4),
            robotsTimeoutMs: min(RobotsErrandMachine.timeoutMs, configuration.download.fetch.timeoutMs),
            guardsTraps: frontier.trapGuard,
            filter: URLFilter(include: frontier.include, exclude: frontier.exclude), poolSize: poolSize,
            loopShare: share)
    }

    /// Opens the state that the configuration names, and takes the sinks back to their commit points; nil for
    /// a run that keeps nothing.
    func openState(
        _ given: (any Store)?, _ modules: [CompiledModule], _ sinks: [any Sink], _ options: RunOptions,
        laneCount: Int, _ freeBytes: @escaping DiskIntake.FreeBytes
    ) async throws(EngineError) -> RunState? {
        if !configuration.csv.escapeFormulas {
            for case let sink as CSVSink in sinks { sink.escapesFormulas = false }
            for case let sink as any ItemUploadingSink in sinks { sink.setEscapesFormulas(false) }
        }
        let isOnDisk = configuration.channel.backend == .rocksdb
        guard given != nil || isOnDisk else { return nil }
        let store: any Store
        let intake =
            isOnDisk
            ? DiskIntake(
                configuration.node.dataDirectory, reserveBytes: configuration.store.diskReserveBytes,
                freeBytes: freeBytes) : nil
        do throws(StoreError) {
            try intake?.check()
            if let given { store = given } else { store = try openStore(in: options.runtime?.store) }
        } catch {
            throw DescriptorLimit.cause(of: error)
        }
        let state: RunState
        do throws(StoreError) {
            try SinkResumption.restore(sinks, from: store)
            state = try await prepare(store, modules, options, laneCount, intake)
        } catch {
            store.close()
            throw DescriptorLimit.cause(of: error)
        }
        do throws(SinkError) {
            for case let sink as any ServerSink in sinks {
                try sink.sender.refused.restore(state.opening.run)
            }
            for (sink, name) in zip(sinks, state.names.names(of: sinks)) {
                guard let position = state.opening.outbox.sinks[name]?.position else { continue }
                try await sink.rewind(to: position)
            }
        } catch {
            await state.close()
            throw .sink(error)
        }
        return state
    }

    private func openStore(in shared: SharedStore?) throws(StoreError) -> any Store {
        try RunDirectory(configuration.node.dataDirectory)
            .openForWriting(in: shared, options: StoreOptions(configuration.store))
    }

    private func prepare(
        _ store: any Store, _ modules: [CompiledModule], _ options: RunOptions, _ laneCount: Int,
        _ intake: DiskIntake?
    ) async throws(StoreError) -> RunState {
        var system = SystemRandomNumberGenerator()
        let names = SinkNames(beside: store, below: options.dataRoot)
        let opening = try RunOpening(
            store, modules, newRun: options.run ?? RunIdentifier(using: &system), names,
            separatesWork: options.part?.separatesWork ?? true,
            storesHostLogs: options.part?.storesHostLogs ?? true)
        let frontier = FrontierStore(
            opening, maxDepth: configuration.frontier.maxDepth,
            ordersByDepth: configuration.frontier.strategy == .breadth)
        let syncMode: StoreSyncMode = configuration.store.syncMode == .async ? .async : .fsync
        (frontier.trace, frontier.settingsVersions) = (options.trace, options.settingsVersions)
        frontier.maxURLLength = configuration.frontier.maxURLLength
        let budgetBytes = configuration.frontier.memoryBudgetMb << 20
        frontier.seen.bytesMax = max(2 << 20, budgetBytes / 2 / (options.part?.node.sharers ?? 1))
        let writer = StoreWriter(store, syncMode: syncMode, diskGuard: intake?.diskGuard)
        do throws(StoreError) {
            try opening.absent.requireNoPartialImport(in: store.path)
            if let part = options.part {
                let steps = opening.modules.digest
                let outbox = try ShardOutbox(
                    run: part.run, part.shards, steps: steps, sequenceBase: part.linkBase, store: store
                ) { changes in
                    // Rows that stay are sent again by the next engine, and skipped by their receiver.
                    writer.submit {
                        $0.append(contentsOf: changes)
                    } then: { _ in
                    }
                }
                frontier.outbox.remote = RemoteShards(map: part.shards, outbox: outbox)
            }
            try await opening.prepare(writer, frontier, modules, startsAgain: options.startsAgain)
            if !opening.isNew { try await TransferRecovery(frontier: frontier).run(writer) }
            if !configuration.frontier.trapGuard {
                try await DeferredURLs(frontier: frontier).requeue(writer)
            }
            try await LostNodes(frontier)?.bury(writer)
            let (board, restedMs, counted) = try await board(
                opening, writer, frontier, laneCount, options.part)
            let watchesCrashes = options.part != nil && options.needsOwnLoops
            let crashWatch = watchesCrashes ? try await CrashWatch(writer, frontier, except: counted) : nil
            let sessions = try await SessionCookies.restored(
                modules, isDefault: configuration.download.enableSession, from: store, writer)
            let seedScope = opening.hasLegacyDefaults ? nil : SeedScope(modules)
            try seedScope?.restore(from: store)
            let partitions = frontier.split(into: laneCount).enumerated().map { index, part in
                StorePartition(
                    writer: index == 0
                        ? writer
                        : StoreWriter(store, syncMode: syncMode, diskGuard: intake?.diskGuard, thread: index),
                    frontier: part)
            }
            // Nobody else changes them before the lanes begin.
            return RunState(
                store: store, names: names, opening: opening, partitions: partitions,
                ledger: frontier.counts.ledger, fetched: frontier.counts.fetched, board: board,
                crashWatch: crashWatch, restedMs: restedMs,
                intake: intake,
                retention: Retention.begin(writer, frontier, configuration.store), sessions: sessions,
                seedScope: seedScope)
        } catch {
            await writer.stop()
            throw error
        }
    }

    /// A resumed run keeps the rules that it began with.
    func urlRules(_ modules: [CompiledModule], _ sessions: RunSessions, _ state: RunState?) -> URLRules {
        URLRules(
            canonicalization: configuration.frontier.canonicalization,
            seedScope: state == nil ? SeedScope(modules) : state?.seedScope,
            review: PageReview(configuration, hasLegacyDefaults: state?.opening.hasLegacyDefaults ?? false),
            ownership: RequestOwnership(
                modules, hasSession: sessions.hasSession, isEnabled: state?.opening.separatesWork ?? true))
    }

    /// How much later than its last sign a process may have asked a host. Units: milliseconds.
    private static let aliveMs: Int64 = 5_000

    /// Counts what the marks of the process before say, then begins a board of its own. With it, for how long
    /// that process has been gone, and the marks that were counted.
    private func board(
        _ opening: RunOpening, _ writer: StoreWriter, _ frontier: FrontierStore, _ laneCount: Int,
        _ part: RunPart?
    ) async throws(StoreError) -> (LeaseBoard?, restedMs: Int, counted: [[UInt8]]) {
        guard configuration.channel.backend == .rocksdb else { return (nil, 0, []) }
        let path = part?.node.leaseBoardPath ?? configuration.node.dataDirectory + "/leases"
        let remains = try LeaseBoard.remains(path)
        try await opening.countDeaths(remains, writer, frontier)
        let board = try LeaseBoard(
            path: path, slots: laneCount * RunContext.leaseSlots,
            epoch: max(1, max(remains.epoch, opening.countedEpoch) &+ 1))
        let now = WallClockInstant.now()
        board.beat(at: now)
        let goneMs = remains.aliveAt.map { now.milliseconds - $0.milliseconds - Self.aliveMs } ?? 0
        // Another node may have had the shard since this board was used.
        let restedMs = part?.node.idleSince.milliseconds(to: .now()) ?? Int(max(0, goneMs))
        return (board, restedMs, remains.epoch == opening.countedEpoch ? [] : remains.marks)
    }

    /// Starts to give the sinks what is committed.
    func drain(_ context: RunContext) -> Task<EngineError?, Never>? {
        guard let durable = context.durable else { return nil }
        return Task {
            let failure = Mutex<EngineError?>(nil)
            await durable.outbox.drain { error in
                failure.withLock { $0 = $0 ?? error }
                context.coordinator.end(.failed(error))
            }
            return failure.withLock { $0 }
        }
    }

    /// Frees a cancelled engine's waiting workers. A shard's outbox stays open for commits in flight.
    static func release(_ outbox: Outbox?, isShard: Bool) {
        if isShard { outbox?.letPass() } else { outbox?.close() }
    }

    /// Ends the deliveries of a cancelled engine. A shard first gets a moment for its gathered items.
    static func cancel(_ draining: Task<EngineError?, Never>?, isShard: Bool) {
        guard let draining else { return }
        guard isShard else { return draining.cancel() }
        Task {
            // Nobody cancels this task.
            try? await Task.sleep(for: shardDeliveryGrace)
            draining.cancel()
        }
    }

    private static let shardDeliveryGrace: Duration = .milliseconds(500)

    /// How long sinks are waited for once the run's time is over, or once it has failed. Units: milliseconds.
    private static let overtimeMs = 10_000

    /// Waits until the sinks have everything. A run that has a time, or has failed, does not wait without
    /// end: what they did not take by then is kept for the next start.
    ///
    /// - Parameter leftMs: What is left of the run's time; nil: it has none.
    static func end(
        _ draining: Task<EngineError?, Never>?, _ end: RunCoordinator.End, within leftMs: Int?
    ) async -> (EngineError?, isLate: Bool) {
        guard let draining else { return (nil, false) }
        var leftMs = leftMs
        if case .failed = end { leftMs = 0 }
        guard let leftMs else { return (await draining.value, false) }
        let limit = Task {
            let waitMs = max(0, leftMs) + overtimeMs
            // Cancelled once all is taken.
            guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { return false }
            draining.cancel()
            return true
        }
        let error = await draining.value
        limit.cancel()
        return (error, await limit.value)
    }

    /// Hands what an earlier process left to the lanes. One outstanding piece of work stands for this.
    func beginRestore(_ state: RunState, to lanes: [CrawlLane], _ context: RunContext) {
        state.writer.perform {
            self.restore(state, to: lanes, context)
            context.durable?.open()
        }
    }

    private func restore(_ state: RunState, to lanes: [CrawlLane], _ context: RunContext) {
        let opening = state.opening
        do throws(StoreError) {
            for (index, module) in context.modules.enumerated() where !module.nodes.isEmpty {
                context.coordinator.addStartOrigins(
                    try state.frontier.origins(module: index), module: index)
            }
            if let domains = context.politeness.domains {
                try FrontierReader(state.frontier).restore(domains)
            }
            var items: [(sequence: UInt64, items: ItemBatch)] = []
            try opening.forEachItem { items.append(($0, $1)) }
            context.durable?.outbox.restore(items)
            let held = try state.frontier.held().get()
            context.storage.suspensions.began(Array(held.values))
            if context.waitsForDecisions {
                // Nobody can decide on one whose node is gone.
                context.coordinator.addOutstanding(
                    held.values.count { state.frontier.modules.isRegistered($0.task.node) })
            }
            let tasks = try opening.tasks()
            let queued = state.ledger.queued - opening.absent.queued
            context.coordinator.addOutstanding(queued + tasks.count)
            if context.coordinator.isByteBudgetUsed, queued + tasks.count > 0 { return stop(.maxBytes) }
            // A shard pauses meanwhile, and its rows come from a journal with checksums.
            if queued <= Self.rowsCounted, context.part == nil {
                try FrontierReader(state.frontier).checkRowCount(queued)
            }
            if queued > 0 { for lane in lanes { lane.post(.frontier(.resumed)) } }
            for (place, task) in tasks { try restore(place, task, state, to: lanes, context) }
            if let part = context.part, let outbox = state.frontier.outbox.remote?.outbox {
                part.resumed(context, outbox, bytesMax: configuration.frontier.maxBytes)
            } else {
                context.coordinator.removeOutstanding(1)
            }
        } catch {
            context.coordinator.end(.failed(.store(error)))
        }
    }

    /// With more queued URLs a start does not count them: `mocra verify` does.
    private static let rowsCounted = 1_000_000

    private func restore(
        _ place: StoredTask.Place, _ task: StoredTask, _ state: RunState, to lanes: [CrawlLane],
        _ context: RunContext
    ) throws(StoreError) {
        do {
            // Before it is asked for what it must have.
            _ = try state.opening.modules.position(task.node)
            let input = try StepInput(task, at: place, context)
            lanes[input.moduleIndex % lanes.count].post(.input(input))
        } catch {
            throw .corrupt(path: state.store.path, reason: "a queued step input: \(error)")
        }
    }
}
