import MocraFastPath

/// A run's store while it is open.
struct RunState: Sendable {
    let store: any Store
    let names: SinkNames
    var opening: RunOpening
    /// One for each lane.
    let partitions: [StorePartition]
    /// The ledger at the opening.
    let ledger: LedgerCounts
    /// Those of its queued URLs whose hosts are held.
    let heldCount: Int
    /// The URLs that had ended with a fetch by then.
    let fetched: Int
    /// Nil for a store that is no directory.
    let board: LeaseBoard?
    /// Set for a shard of a run with module code.
    let crashWatch: CrashWatch?
    /// The run has sent no request for at least this long.
    let restedMs: Int
    /// Nil for a store that is no directory.
    let intake: DiskIntake?
    let retention: RetentionSchedule
    /// Nil where no module has sessions.
    let sessions: SessionCookies?
    /// Nil for a run with legacy defaults.
    let seedScope: SeedScope?
    let weights: DomainWeights?
    /// The inputs of a new run, whose store has no other work. Nil if the store must be read.
    let firstInputs: [(place: StoredStepInput.Position, task: StoredStepInput)]?
    /// Nil for a shard, whose sinks belong to its node.
    var outputs: OutputRecords?

    var writer: StoreWriter { partitions[0].writer }
    var frontier: FrontierStore { partitions[0].frontier }

    /// Hosts' delays count from this time. Nil for a new run.
    var hostsLeftAt: LoopInstant? {
        guard !opening.isNew else { return nil }
        let now = LoopInstant.now().nanoseconds
        return LoopInstant(nanoseconds: now - min(now, UInt64(restedMs) * 1_000_000))
    }

    func durableRun(_ plan: RunPlan, _ options: RunOptions, _ coordinator: RunCoordinator) -> DurableRun {
        let outbox = Outbox(
            plan.itemSinks, of: opening.run, writer: writer, from: opening.outbox,
            openedAt: opening.counts.outboxSequence, names: names, routing: plan.routing,
            tracer: options.tracer, records: outputs,
            memory: options.runtime?.outputMemory.account(of: opening.run))
        return DurableRun(partitions, outbox: outbox, intake: intake, coordinator: coordinator)
    }

    /// Call it once a second.
    func tick(at now: LoopInstant) {
        // The next process learns from it how long the hosts have been idle.
        board?.beat(at: .now())
        intake?.tick(at: now)
        retention.tick(at: now)
    }

    func close() async {
        intake?.onResume(nil)
        await retention.stop()
        crashWatch?.close()
        // Partition 0 last, since the others write cookies through it.
        for partition in partitions.reversed() {
            await partition.writer.stop()
            partition.frontier.seen.sharedBudget?.share.report(0)
        }
        store.close()
    }
}

/// Opens a run's store, recovers what an earlier process left there, and rewinds the sinks to match.
struct RunStateOpener {
    let plan: RunPlan
    let options: RunOptions
    let laneCount: Int
    /// Which of a shared store's threads the first lane uses.
    let firstThread: Int
    let recovery: any RecoveryStage

    private var lifeCycle: any RunLifeCycle { options.lifeCycle }
    private var configuration: EngineConfiguration { plan.configuration }

    /// Nil for an in-memory run.
    ///
    /// - Parameter given: Nil for the store that the configuration names.
    func open(_ given: (any Store)?, freeBytes: @escaping DiskIntake.FreeBytes) async throws(EngineError)
        -> RunState?
    {
        let sinks = plan.sinks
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
                [configuration.node.dataDirectory] + outputDirectories,
                reserveBytes: configuration.store.diskReserveBytes,
                freeBytes: freeBytes) : nil
        do throws(StoreError) {
            try intake?.check()
            if let given { store = given } else { store = try openStore(in: options.runtime?.store) }
        } catch {
            throw DescriptorLimit.cause(of: error)
        }
        try checkLists(in: store)
        var state: RunState
        do throws(StoreError) {
            try SinkResumption.restore(sinks, from: store)
            if let crawl = plan.movedCrawl { try await importRows(of: crawl, into: store, intake) }
            state = try await prepare(store, intake)
        } catch {
            store.close()
            throw DescriptorLimit.cause(of: error)
        }
        do throws(EngineError) {
            if !lifeCycle.isReplicated { try await checkOutputs(&state) }
            try await resumeSinks(state)
        } catch {
            await state.close()
            throw error
        }
        return state
    }

    /// Closes the store if the run must not resume with its lists.
    private func checkLists(in store: any Store) throws(EngineError) {
        let refusal: EngineError?
        do throws(StoreError) {
            refusal = try FilledLists(plan).refusal(in: store)
        } catch {
            refusal = DescriptorLimit.cause(of: error)
        }
        guard let refusal else { return }
        store.close()
        throw refusal
    }

    /// The directories outside the store whose disks the run fills.
    private var outputDirectories: [String] {
        let files = plan.sinks.compactMap {
            ($0 as? any FileSink)?.files.diskPath ?? ($0 as? any DatabaseFileSink)?.databasePath
        }
        let saved = plan.modules.flatMap(\.nodes).compactMap { $0.rules?.saving?.directory }
        return files.map(FilePaths.folder)
            + (saved + options.outputDirectories).filter { FilePaths.urlScheme(of: $0) == nil }
    }

    private func checkOutputs(_ state: inout RunState) async throws(EngineError) {
        var check: OutputCheck
        do throws(StoreError) {
            check = try OutputCheck(
                plan.sinks, state.opening, state.names, isOnNode: options.dataRoot != nil,
                isStoreAsync: plan.configuration.store.syncMode == .async, amendsItems: plan.isStanding)
        } catch {
            throw .store(error)
        }
        do throws(EngineError) {
            try check.run(restarts: configuration.store.restartsOutputs)
            try await check.checkDatabases(restarts: configuration.store.restartsOutputs)
        } catch {
            options.onOutputsRefused?()
            throw error
        }
        state.opening.outbox = check.position
        state.outputs = OutputRecords(check, state.writer)
    }

    private func resumeSinks(_ state: RunState) async throws(EngineError) {
        do throws(SinkError) {
            for (sink, name) in zip(plan.sinks, state.names.names(of: plan.sinks)) {
                try (sink as? any ServerSink)?.sender.refused.restore(state.opening.run)
                if let file = sink as? any FileSink, let end = file.files.end {
                    try await file.resume(at: end)
                } else if let position = state.opening.outbox.sinks[name]?.position {
                    try await sink.rewind(to: position)
                }
            }
        } catch {
            throw .sink(error)
        }
    }

    private func openStore(in shared: SharedStore?) throws(StoreError) -> any Store {
        if shared == nil {
            try DataDirectory.prepare(configuration.node.dataDirectory, configuration.encryption)
        }
        return try RunDirectory(configuration.node.dataDirectory)
            .openForWriting(in: shared, options: StoreOptions(configuration))
    }

    /// The memory for hosts' seen logs.
    private var seenBytesMax: Int { configuration.resources.queueBytes / 2 }

    private func makeFrontier(_ opening: RunOpening) -> FrontierStore {
        let frontier = FrontierStore(
            opening, maxDepth: configuration.frontier.maxDepth,
            ordersByDepth: configuration.frontier.strategy == .breadth)
        (frontier.trace, frontier.settingsVersions) = (options.trace, options.settingsVersions)
        frontier.maxURLLength = configuration.frontier.maxURLLength
        frontier.seen.bytesMax = max(2 << 20, seenBytesMax / lifeCycle.sharers)
        return frontier
    }

    private var syncMode: StoreSyncMode { configuration.store.syncMode == .async ? .async : .fsync }

    private func readOpening(_ store: any Store, _ names: SinkNames?) throws(StoreError) -> RunOpening {
        var system = SystemRandomNumberGenerator()
        return try RunOpening(
            store, plan.modules, newRun: options.run ?? RunIdentifier(using: &system), names,
            separatesWork: lifeCycle.separatesWork, seenLayout: lifeCycle.seenLayout)
    }

    /// Afterwards the run opens like one that resumes.
    private func importRows(of crawl: MovedCrawl, into store: any Store, _ intake: DiskIntake?)
        async throws(StoreError)
    {
        guard let first = try CrawlImport.nextBlock(in: store) else { return }
        let opening = try readOpening(store, nil)
        let writer = StoreWriter(store, syncMode: syncMode, diskGuard: intake?.diskGuard, thread: firstThread)
        let rows = CrawlImport(
            crawl: crawl, shards: options.part?.shards, frontier: makeFrontier(opening), writer: writer)
        do throws(StoreError) {
            try await rows.run(from: first, opening, plan.modules)
        } catch {
            await writer.stop()
            throw error
        }
        await writer.stop()
    }

    private func prepare(_ store: any Store, _ intake: DiskIntake?) async throws(StoreError) -> RunState {
        let modules = plan.modules
        let names = SinkNames(beside: store, below: options.dataRoot)
        let opening = try readOpening(store, names)
        let frontier = makeFrontier(opening)
        let writer = StoreWriter(store, syncMode: syncMode, diskGuard: intake?.diskGuard, thread: firstThread)
        do throws(StoreError) {
            try opening.absent.requireNoPartialImport(in: store.path)
            frontier.outbox.remote = try lifeCycle.remoteShards(opening, writer)
            let weights = try await openIndex(opening, frontier, writer)
            // Wait for the commit if there are several lanes, since another store thread's rows could reach
            // the disk first. Also wait if there is module code, since a crash in it is counted in its
            // input's row.
            let inputs = try await opening.prepare(
                writer, frontier, modules, startsAgain: options.startsAgain,
                seedRevision: options.seedRevision,
                waits: !opening.isNew || laneCount > 1 || options.runtime == nil || options.hasCode)
            if !opening.isNew { try await recover(frontier, writer) }
            if opening.isNew, let ranks = options.domainRanks { try await writer.commit { ranks.put(&$0) } }
            if opening.isNew, let digest = moduleRanksDigest {
                try await writer.commit { $0.put(.meta, DomainRanks.digestKey, digest) }
            }
            try await LostNodes(frontier, recovery)?.bury(writer)
            let (board, restedMs, counted) = try await board(opening, writer, frontier)
            let watchesCrashes = lifeCycle.isReplicated && options.hasCode
            let crashWatch =
                watchesCrashes ? try await CrashWatch(writer, frontier, recovery, except: counted) : nil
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
            if let memory = options.runtime?.seenMemory {
                for partition in partitions {
                    partition.frontier.seen.sharedBudget = (MemoryBudget.Share(memory), seenBytesMax)
                }
            }
            // The counts are safe to read here, because nothing changes them before the lanes start.
            return RunState(
                store: store, names: names, opening: opening, partitions: partitions,
                ledger: frontier.counts.ledger, heldCount: frontier.index?.totals.held ?? 0,
                fetched: frontier.counts.fetched, board: board,
                crashWatch: crashWatch, restedMs: restedMs,
                intake: intake,
                retention: RetentionSchedule(writer, frontier, configuration.store, isNew: opening.isNew),
                sessions: sessions,
                seedScope: seedScope, weights: weights,
                firstInputs: opening.isNew && counted.isEmpty && crashWatch == nil ? inputs : nil)
        } catch {
            await writer.stop()
            throw error
        }
    }

    /// Brings the index of hosts up to date, and returns the weights that order it.
    private func openIndex(_ opening: RunOpening, _ frontier: FrontierStore, _ writer: StoreWriter)
        async throws(StoreError) -> DomainWeights?
    {
        let stored = opening.isNew ? nil : try DomainRanks(in: opening.store)
        let weights = RunPoliteness.weights(
            configuration, plan.modules, options, options.domainRanks ?? stored)
        if !opening.index.isCurrent, !plan.isStanding,
            let rows = try FrontierReader(frontier).missingDomainRows()
        {
            try await writer.commit { $0.append(contentsOf: rows) }
        }
        let builder = IndexBuilder(
            frontier: frontier, writer: writer, progress: StartProgress(options.onStartProgress))
        try await builder.open(opening.index, weights)
        if !opening.isNew, let ranks = options.domainRanks, ranks != stored {
            try await builder.applyRanks()
            try await writer.commit { ranks.put(&$0) }
        }
        if !opening.isNew, weights != nil, stored == nil, let digest = moduleRanksDigest,
            try opening.store.value(.meta, DomainRanks.digestKey) != digest
        {
            try await builder.applyRanks()
            try await writer.commit { $0.put(.meta, DomainRanks.digestKey, digest) }
        }
        return weights
    }

    /// Nil if the modules have no ranks. Theirs are not stored, so this shows that they have changed.
    private var moduleRanksDigest: [UInt8]? {
        let digests: [[UInt8]] = plan.modules.compactMap { $0.taskRules.domainRanks?.digest }
        return digests.isEmpty ? nil : Array(digests.joined())
    }

    /// Completes what an earlier process left half done, and queues the deferred URLs that are allowed now.
    private func recover(_ frontier: FrontierStore, _ writer: StoreWriter) async throws(StoreError) {
        try await TransferRecovery(frontier: frontier).run(writer)
        let orders = options.hostOrders?.all ?? [:]
        try await DeferralCheck.requeue(
            plan, plan.movedOverrides?.merged(with: orders) ?? orders, frontier, writer,
            StartProgress(options.onStartProgress))
    }

    /// Counts the crash marks of an earlier process, and begins a new board. Also returns how long the run
    /// has sent no request, and the marks that were counted.
    private func board(_ opening: RunOpening, _ writer: StoreWriter, _ frontier: FrontierStore)
        async throws(StoreError) -> (LeaseBoard?, restedMs: Int, counted: [[UInt8]])
    {
        guard configuration.channel.backend == .rocksdb else { return (nil, 0, []) }
        let file: LeaseFile
        let owner: LeaseFile.Owner
        if let runtime = options.runtime {
            file = runtime.leases
            owner = .init(high: opening.run.high, low: opening.run.low ^ lifeCycle.markOwner << 48)
        } else {
            file = try LeaseFile(path: configuration.node.dataDirectory + "/leases")
            owner = .init()
        }
        let remains = file.remains(of: owner)
        try await opening.countDeaths(remains, writer, frontier, recovery)
        let goneMs = remains.idleSince.map { WallClockInstant.now().milliseconds - $0.milliseconds } ?? 0
        // Another node may have had the shard since this one did.
        let restedMs = lifeCycle.idleSince?.milliseconds(to: .now()) ?? Int(max(0, goneMs))
        let counted = remains.epoch == opening.countedEpoch ? [] : remains.marks
        return (LeaseBoard(file, owner: owner), restedMs, counted)
    }
}
