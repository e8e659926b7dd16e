import MocraFastPath

/// The state of a new or resumed run, as read from its store at startup.
package struct RunOpening {
    package let store: any Store
    package let run: RunIdentifier
    /// Whether the store had no run.
    package let isNew: Bool
    /// Version 0.1.0 began the run. It keeps that version's scope and URL normalisation.
    let hasLegacyDefaults: Bool
    /// Whether steps and items have request identities of their own. A run keeps the rule that it began with.
    package let separatesWork: Bool
    /// What `RunMarks` has stored.
    let marks: Set<String>
    package let layout: KeyLayout
    let seenLayout: SeenLayout
    package let counts: StoredCounts
    /// Merges the rows that several partitions left, once the total is written with it. Nil without any.
    let merge: StoreBatch?
    package let absent: AbsentShards
    package let index: IndexState
    package let modules: ModuleNumbers
    /// The sinks' delivery positions.
    var outbox: Outbox.Position
    /// Registered modules that are new to the store, and therefore need their start input.
    private let newModules: [Int]
    /// The epoch of the last process whose crash marks were counted.
    let countedEpoch: UInt64
    private let batch: StoreBatch

    private static let runKey = Array("run".utf8)
    private static let defaultsKey = Array("defaults".utf8)
    private static let layoutKey = Array("sharded".utf8)
    private static let epochKey = Array("epoch".utf8)
    private static let seedRevisionKey: [UInt8] = Array("seed-revision".utf8)
    /// A page or input is dead-lettered after this many crashes.
    static let deathsMax = 3

    /// Reads the run's state, and stages the missing rows for `prepare`.
    ///
    /// - Parameter names: Converts stored sink names to their current form. Nil leaves them as they are.
    /// - Parameter separatesWork, seenLayout: The rules for a new run.
    /// - Errors: `corrupt` for unreadable rows.
    package init(
        _ store: any Store, _ registered: [CompiledModule], newRun: RunIdentifier, _ names: SinkNames? = nil,
        separatesWork: Bool = true, seenLayout: SeenLayout = .indexed
    )
        throws(StoreError)
    {
        self.store = store
        var batch = StoreBatch()
        let known = try Self.row(store, Self.runKey, "run") { bytes throws(RowError) in
            var reader = RowReader(bytes)
            return RunIdentifier(high: try reader.sortable64(), low: try reader.sortable64())
        }
        isNew = known == nil
        run = known ?? newRun
        let defaults = try store.value(.meta, Self.defaultsKey)
        hasLegacyDefaults = known != nil && defaults == nil
        self.separatesWork = known == nil ? separatesWork : defaults == [2]
        marks = try RunMarks.stored(in: store)
        layout = try Self.layout(of: store) ?? .sharded
        self.seenLayout = known == nil ? seenLayout : try Self.seenLayout(in: store)
        if isNew {
            batch.put(.meta, Self.layoutKey, [seenLayout.rawValue])
            var writer = RowWriter()
            writer.sortable(run.high)
            writer.sortable(run.low)
            batch.put(.meta, Self.runKey, writer.bytes)
            batch.put(.meta, Self.defaultsKey, [separatesWork ? 2 : 1])
            batch.put(.meta, RuleRow.countedKey, [1])
            SuffixListRow.put(&batch)
            IndexState.mark(nil, &batch)
        }
        var stored =
            try Self.row(store, StoredModules.key, "modules") { bytes throws(RowError) in
                try StoredModules(bytes)
            } ?? StoredModules()
        let before = stored.pairs.count
        newModules = registered.indices.filter { index in
            !stored.pairs.contains { $0.module == registered[index].name }
        }
        modules = ModuleNumbers(registered, &stored)
        if stored.pairs.count > before { batch.put(.meta, StoredModules.key, stored.bytes) }
        let partitions = try PartitionRows(store)
        merge = partitions.keys.isEmpty ? nil : try PartitionRows.merge(in: store)
        absent = try AbsentShards(store)
        var counts = partitions.total ?? StoredCounts()
        counts.counters.warnings = try WarningRow.table(in: store)
        if !isNew, !registered.isEmpty, let warning = try SuffixListRow.mismatch(in: store) {
            counts.counters.warnings.add(warning)
        }
        counts.counters.rules = try RuleRow.counts(in: store, isResumed: !isNew)
        counts.outOfScope = try OutOfScopeHosts(store)
        self.counts = counts
        index = isNew ? IndexState() : try IndexState(store, counts, absent)
        var outbox =
            try Self.row(store, Outbox.key, "outbox") { bytes throws(RowError) in
                try Outbox.Position(bytes)
            } ?? Outbox.Position()
        // Earlier versions stored full paths as sink names.
        if let names {
            outbox.sinks = Dictionary(outbox.sinks.map { (names.name($0.key), $0.value) }) { first, _ in first
            }
        }
        self.outbox = outbox
        countedEpoch =
            try Self.row(store, Self.epochKey, "epoch") { bytes throws(RowError) in
                var reader = RowReader(bytes)
                return try reader.sortable64()
            } ?? 0
        self.batch = batch
    }

    /// The key layout of the run in a store; nil if it has none.
    static func layout(of store: any Store) throws(StoreError) -> KeyLayout? {
        guard try store.value(.meta, runKey) != nil else { return nil }
        return try store.value(.meta, layoutKey) == nil ? .flat : .sharded
    }

    static func seenLayout(in store: any Store) throws(StoreError) -> SeenLayout {
        try store.value(.meta, layoutKey)?.first.flatMap(SeenLayout.init) ?? .rows
    }

    /// Stores what was missing, together with the first input of each module that begins. Call it before
    /// anything else is written. Returns those inputs.
    ///
    /// - Parameters:
    ///   - startsAgain: Every module begins, also one that did before.
    ///   - seedRevision: As `RunOptions.seedRevision`.
    ///   - waits: If false, the rows are written with the writer's next commit.
    @discardableResult
    package func prepare(
        _ writer: StoreWriter, _ frontier: FrontierStore, _ registered: [CompiledModule], startsAgain: Bool,
        seedRevision: Int? = nil, waits: Bool = true
    ) async throws(StoreError) -> [(place: StoredStepInput.Position, task: StoredStepInput)] {
        let isStarter = frontier.outbox.remote?.map.isHome ?? true
        let revision = seedRevision.map { Array("\($0)".utf8) }
        let hasNewSeeds = try revision == nil ? false : store.value(.meta, Self.seedRevisionKey) != revision
        let begun = !isStarter ? [] : startsAgain || hasNewSeeds ? Array(registered.indices) : newModules
        let tasks = begun.map { module in
            let start = registered[module].start
            var task = StoredStepInput(
                node: modules.number(module: module, node: start.node), depth: 0, parent: nil,
                input: start.bytes)
            task.lineage = .root
            return task
        }
        guard !batch.isEmpty || !tasks.isEmpty || merge != nil else { return [] }
        var changes = batch
        if let revision { changes.put(.meta, Self.seedRevisionKey, revision) }
        let started = tasks.map { (frontier.putTask($0, parentLog: 0, &changes), $0) }
        frontier.count(RunCounters(), &changes)
        if waits {
            try await writer.commit { [changes] in $0.append(contentsOf: changes) }
        } else {
            writer.submitWithNext(changes)
        }
        return started
    }

    /// Counts a crash against all work that was in module code when the previous process ended, and
    /// dead-letters what reaches `deathsMax`. Call it directly after `prepare`.
    func countDeaths(
        _ remains: LeaseBoard.Remains, _ writer: StoreWriter, _ frontier: FrontierStore,
        _ recovery: any RecoveryStage
    ) async throws(StoreError) {
        guard remains.epoch != 0, remains.epoch != countedEpoch else { return }
        try await writer.commit { batch throws(StoreError) in
            for mark in remains.marks.compactMap(LeaseMark.init) {
                try DeadLetterWriter(frontier).countDeath(of: mark, at: .now(), recovery, &batch)
            }
            var row = RowWriter()
            row.sortable(remains.epoch)
            batch.put(.meta, Self.epochKey, row.bytes)
            frontier.count(RunCounters(), &batch)
        }
    }

    /// The queued step inputs.
    package func tasks() throws(StoreError) -> [(place: StoredStepInput.Position, task: StoredStepInput)] {
        var tasks: [(StoredStepInput.Position, StoredStepInput)] = []
        try scan(.tasks) { key, value throws(RowError) -> (UInt64, StoredStepInput) in
            var reader = RowReader(key)
            return (try reader.sortable64(), try StoredStepInput(value))
        } visit: { sequence, task throws(StoreError) in
            tasks.append((StoredStepInput.Position(sequence: sequence, parentLog: task.parentLog), task))
        }
        return tasks
    }

    /// Visits the undelivered items in order.
    func forEachItem(_ visit: (UInt64, ItemBatch) -> Void) throws(StoreError) {
        try scan(.outbox) { key, value throws(RowError) -> (UInt64, ItemBatch) in
            try OutboxRow.read(key: key, value: value, of: run)
        } visit: { sequence, items throws(StoreError) in
            if sequence > outbox.sequence { visit(sequence, items) }
        }
    }

    // MARK: Helpers

    private func scan<Key, Row>(
        _ table: StoreTable, _ read: (RawSpan, RawSpan) throws(RowError) -> (Key, Row),
        visit: (Key, Row) throws(StoreError) -> Void
    ) throws(StoreError) {
        try store.scan(table, from: [], below: nil, reversed: false) { key, value throws(StoreError) in
            let pair: (Key, Row)
            do throws(RowError) {
                pair = try read(key, value)
            } catch {
                throw .corrupt(path: store.path, reason: "table \(table.rawValue): \(error)")
            }
            try visit(pair.0, pair.1)
            return true
        }
    }

    private static func row<Value>(
        _ store: any Store, _ key: [UInt8], _ name: String, _ read: (RawSpan) throws(RowError) -> Value
    ) throws(StoreError) -> Value? {
        guard let bytes = try store.value(.meta, key) else { return nil }
        do throws(RowError) {
            return unsafe try read(bytes.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"\(name)\": \(error)")
        }
    }
}
