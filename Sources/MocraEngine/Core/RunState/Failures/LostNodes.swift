import MocraFastPath

/// Dead-letters the queued work of steps that a module no longer has, so that the run can resume without
/// losing it.
///
/// A module that is missing entirely is treated as a mistake instead, and the run does not start.
///
/// ```
/// meta row "lost": the numbers of the removed steps whose work has been dead-lettered
/// ```
package struct LostNodes {
    package static let key = Array("lost".utf8)
    /// The most rows that are dead-lettered in one batch.
    private static let batchMax = 1_000

    private let nodes: Set<Int>
    private let frontier: FrontierStore
    private let recovery: any RecoveryStage

    /// Nil in the usual case: no step is missing, or its work was already dead-lettered.
    init?(_ frontier: FrontierStore, _ recovery: any RecoveryStage) throws(StoreError) {
        self.frontier = frontier
        self.recovery = recovery
        nodes = Set(frontier.modules.lost)
        guard try frontier.store.value(.meta, Self.key) ?? [] != row else { return nil }
    }

    private var row: [UInt8] {
        var writer = RowWriter()
        for node in nodes.sorted() { writer.number(node) }
        return writer.bytes
    }

    /// Dead-letters the missing steps' work. Call it before the lanes start. Complexity: O(queued work).
    func bury(_ writer: StoreWriter) async throws(StoreError) {
        // The missing steps are back.
        guard !nodes.isEmpty else { return try await writer.commit { $0.delete(.meta, Self.key) } }
        try await frontier.smallHosts.expandAll(writer)
        var next: FrontierKey? = FrontierKey(host: 0, order: 0, depth: 0, sequence: 0)
        while let from = next {
            next = try await writer.result { [self] batch throws(StoreError) in
                let end: FrontierKey? = try buryRows(from: from, &batch)
                frontier.count(RunCounters(), &batch)
                return end
            }
        }
        try await writer.commit { [self] batch throws(StoreError) in
            try buryTasks(&batch)
            frontier.count(RunCounters(), &batch)
            batch.put(.meta, Self.key, row)
        }
    }

    /// Handles one batch. Returns the key to continue from, or nil at the end.
    private func buryRows(from: FrontierKey, _ batch: inout StoreBatch) throws(StoreError) -> FrontierKey? {
        var found: [(FrontierRow, FrontierKey)] = []
        var next: FrontierKey?
        try frontier.table.scan(from: from) { key, value throws(StoreError) in
            guard found.count < Self.batchMax else {
                next = key
                return false
            }
            do throws(RowError) {
                let row = try FrontierRow(value)
                if nodes.contains(row.node) || row.fallsBackFor.map(nodes.contains) ?? false {
                    found.append((row, key))
                }
            } catch {
                throw .corrupt(path: frontier.store.path, reason: "table frontier: \(error)")
            }
            return true
        }
        for case (var row, let key) in found {
            guard recovery.startsAgain(row.request) else {
                try DeadLetterWriter(frontier).buryLost(row, key, recovery, &batch)
                continue
            }
            (row.node, row.request.node) = (frontier.modules.number(module: 0, node: 0), nil)
            try frontier.put(row, at: key, &batch)
        }
        return next
    }

    private func buryTasks(_ batch: inout StoreBatch) throws(StoreError) {
        var found: [(UInt64, StoredStepInput)] = []
        try frontier.store.scan(.tasks, from: [], below: nil, reversed: false) {
            key, value throws(StoreError) in
            do throws(RowError) {
                var reader = RowReader(key)
                let task = try StoredStepInput(value)
                if nodes.contains(task.node) { found.append((try reader.sortable64(), task)) }
            } catch {
                throw .corrupt(path: frontier.store.path, reason: "table tasks: \(error)")
            }
            return true
        }
        for (sequence, task) in found {
            let text = frontier.modules.names(task.node).map(DeadLetterWriter.lostText) ?? ""
            try DeadLetterWriter(frontier).bury(task, sequence, .config, text, at: .now(), &batch)
            frontier.counts.counters.errors[.config, default: 0] += 1
        }
    }
}
