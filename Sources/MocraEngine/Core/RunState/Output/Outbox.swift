import MocraFastPath
import Synchronization

/// Delivers committed items to the sinks in commit order, and records each sink's position.
///
/// A position is stored after the sink has made its items durable. After a crash, the sink is rewound to it
/// and gets the later items again. A sink that can rewind thus has each item exactly once. Any other may get
/// the last few twice, with ids for deduplication.
///
/// A slow sink does not delay the others. Once its backlog is full, the lanes wait.
///
/// ```
/// meta row "outbox": last row that all sinks have, including absent ones | count
///                    | per sink: name | last row that it has | 1 + position, or 0
/// ```
package final class Outbox: Sendable {
    private typealias Entry = OutboxEntry
    private typealias Line = OutboxLine

    private struct State {
        var lines: [Line]
        var position: Position
        /// The first rows that this process has not deleted: of all, and of those that it added. Overlapping
        /// range tombstones would cost every reader of the table quadratic time.
        var undeleted: (all: UInt64, own: UInt64) = (1, 1)
        var isClosed = false
        /// Set when the lanes are closing, so that they need not wait for the sinks.
        var letsPass = false
        /// Set while an `OutputHold` keeps the sinks from starting. It bounds the backlog instead.
        var isHeld = false
        /// Workers that wait for the backlog to shrink.
        var waiting: [CheckedContinuation<Void, Never>] = []

        var hasRoom: Bool { isClosed || letsPass || isHeld || !lines.indices.contains { lines[$0].isFull } }

        mutating func takeWaiting() -> [CheckedContinuation<Void, Never>] {
            guard !waiting.isEmpty, hasRoom else { return [] }
            defer { waiting = [] }
            return waiting
        }
    }

    package static let key = Array("outbox".utf8)
    /// The pause after a sink's commit, in which more items accumulate.
    private static let gatherMs = 50
    /// A shared sink's commit also costs a position file and a journal record. The shards of a node therefore
    /// deliver together at this interval, or once they have `sharedGatherBytes`.
    private static let sharedGather: Duration = .seconds(1)
    static let sharedGatherBytes: Int = 1 << 20
    /// The longest that a commit is deferred to reach the lower bound of a sink's `commitBytes`.
    private static let commitMs = 10_000

    /// Never empty: a run without sinks has a `NoSink`.
    private let sinks: [any Sink]
    private let names: [String]
    private let files: [OutputFiles?]
    private let routing: SinkRouting
    private let tracer: (any StageTracer)?
    /// The last outbox row when this process began.
    package let openedAt: UInt64
    /// The sink that gets a row only after all other sinks have committed up to it, and a function that
    /// amends the row's items first.
    package let follower: CallbackSlot<(index: Int, amend: @Sendable (ItemBatch) -> ItemBatch)> =
        CallbackSlot()
    /// Adds rows to each commit of the sinks' positions.
    package let positionRows: CallbackSlot<@Sendable (inout StoreBatch) -> Void> = CallbackSlot()
    /// Nil if the sinks have no records.
    let records: OutputRecords?
    let marks: PartMarks = PartMarks()
    /// The run's part of its node's memory for output. Nil outside a node.
    let memory: OutputBudget.Account?
    private let run: RunIdentifier
    private let writer: StoreWriter
    private let state: Mutex<State>

    /// - Parameters:
    ///   - opening: The sinks' positions when this process began. It includes sinks that are now absent: they
    ///     may return, so the rows that they lacked are kept.
    ///   - openedAt: The last outbox row at that time.
    ///   - names: Gives each sink its name in the store.
    init(
        _ sinks: [any Sink], of run: RunIdentifier, writer: StoreWriter, from opening: Position = Position(),
        openedAt: UInt64 = 0, names: SinkNames, routing: SinkRouting = SinkRouting(),
        tracer: (any StageTracer)? = nil, records: OutputRecords? = nil, memory: OutputBudget.Account? = nil
    ) {
        self.memory = memory
        self.records = records
        (self.routing, self.tracer) = (routing, tracer)
        self.sinks = sinks.isEmpty ? [NoSink()] : sinks
        self.names = names.names(of: self.sinks)
        files = self.sinks.map { ($0 as? any FileSink)?.files }
        self.openedAt = openedAt
        self.run = run
        self.writer = writer
        state = Mutex(State(lines: self.sinks.map { Line(isShared: $0 is SinkShare) }, position: opening))
        for index in self.sinks.indices {
            files[index]?.onDue.callback = { [weak self] in self?.wake(index) }
        }
    }

    /// Each sink's progress.
    package var progress: [SinkProgress] { state.withLock { $0.lines.map { $0.progress(at: .now()) } } }

    /// The last row that all of the run's sinks have made durable.
    package var deliveredSequence: UInt64 {
        state.withLock { state in names.map { state.position.sinks[$0]?.sequence ?? 0 }.min() ?? 0 }
    }

    /// One for each file in which a restored run continues its output, and each sink with repeats.
    var warnings: [CrawlWarning] {
        let repeating = state.withLock { state in zip(sinks, state.lines).filter(\.1.mayRepeat).map(\.0.name)
        }
        return repeating.map(CrawlWarning.repeatedItems)
            + names.filter(Incarnation.isContinuation).map {
                .outputRestored(
                    String($0.drop { $0 != ":" }.dropFirst()),
                    remedy: "read it together with the earlier file, and drop the repeated items")
            }
    }

    /// Whether all sinks write files in the data directory, which a restore takes back in time too.
    package var writesOnlyInside: Bool { names.allSatisfy { $0.contains(":./") || $0.contains(":~/") } }

    /// The sinks that keep one row per key. A shard has none, since it only has shares of sinks.
    package var upsertTables: [any UpsertingSink] {
        sinks.compactMap { $0 as? any UpsertingSink }.filter { $0.upserts }
    }

    // MARK: Producers

    /// Queues the items of a row whose commit is durable. Call it in commit order. It never waits.
    func push(_ sequence: UInt64, _ items: ItemBatch) {
        let entry = Entry(sequence, items, chargedTo: memory)
        let drains = state.withLock { state in
            state.lines.indices.compactMap { index in
                state.lines[index].add(entry.routed(to: index, by: routing))
                return state.lines[index].drain.take()
            }
        }
        for drain in drains { drain.resume() }
    }

    /// Makes a sink commit without new items.
    private func wake(_ index: Int) {
        let drain = state.withLock { state in
            let stored = state.position.sinks[names[index]]?.sequence ?? 0
            let sequence = max(stored, state.lines[index].lastSequence)
            state.lines[index].add(Entry(sequence: sequence, items: ItemBatch()))
            return state.lines[index].drain.take()
        }
        drain?.resume()
    }

    /// Queues the rows of an earlier process in one step, so that a sink gets the same batches as before.
    ///
    /// - Parameter isPaged: Leaves them in the store until each sink is ready. A shard's rows stay until
    ///   their part is uploaded, so they can exceed any budget.
    func restore(from store: any Store, isPaged: Bool = false) throws(StoreError) {
        let backlog = OutboxBacklog(
            store: store, run: run, position: state.withLock { $0.position }, names: names, routing: routing,
            memory: memory)
        let pages = try isPaged ? backlog.count() : backlog.load()
        let drains = state.withLock { state in
            state.lines.indices.compactMap { index in
                state.lines[index].restore(pages[index])
                if (sinks[index] as? SinkShare)?.writesRepeats == true {
                    state.lines[index].mayRepeat = state.lines[index].progress.undeliveredItems > 0
                }
                return state.lines[index].drain.take()
            }
        }
        for drain in drains { drain.resume() }
    }

    /// Whether `waitForRoom` would return at once.
    package var hasRoom: Bool { state.withLock { $0.hasRoom } }

    /// Waits until no sink's backlog is full, or backpressure has ended.
    package func waitForRoom() async {
        await withCheckedContinuation { continuation in
            let goesOn = state.withLock { state in
                if state.hasRoom { return true }
                for index in state.lines.indices where state.lines[index].isFull {
                    state.lines[index].progress.waits += 1
                }
                state.waiting.append(continuation)
                return false
            }
            if goesOn { continuation.resume() }
        }
    }

    func setHeld(_ isHeld: Bool) { state.withLock { $0.isHeld = isHeld } }

    /// Ends backpressure, because the lanes are closing.
    func letPass() {
        let waiting = state.withLock { state in
            state.letsPass = true
            return state.takeWaiting()
        }
        for continuation in waiting { continuation.resume() }
    }

    /// Signals that no more items will come. `drain` returns once the sinks have them all.
    func close() {
        let all = state.withLock { state in
            state.isClosed = true
            for line in state.lines { line.pause?.cancel() }
            return state.takeWaiting() + state.lines.indices.compactMap { state.lines[$0].drain.take() }
        }
        for continuation in all { continuation.resume() }
    }

    // MARK: Delivery

    private enum DrainEnd: Sendable {
        case ended
        case failed
        case timeUp
    }

    /// How long the other sinks may continue after one has failed. Units: milliseconds.
    private static let overtimeMs = 10_000

    /// Delivers items until `close`. The final positions are durable on return.
    ///
    /// - Parameter onFailure: Called at once with an error of a sink or the store. The other sinks continue
    ///   for up to `overtimeMs`, and undelivered items stay in the store.
    func drain(onFailure: @escaping @Sendable (EngineError) -> Void) async {
        // A task keeps the memory of its deepest call, and this one lives as long as the run. It therefore
        // only waits, and child tasks do the work.
        do {
            async let isBegun = begin(onFailure)
            guard await isBegun else { return }
        }
        if sinks.count == 1 { _ = await serve(0, onFailure) } else { await serveAll(onFailure) }
    }

    private func serve(_ index: Int, _ onFailure: @escaping @Sendable (EngineError) -> Void) async -> DrainEnd
    {
        do throws(EngineError) {
            if let receipts = (sinks[index] as? SinkShare)?.receipts {
                try await drain(index, recording: receipts, onFailure)
            } else {
                try await drain(index)
            }
            state.withLock { $0.lines[index].hasEnded = true }
            return .ended
        } catch {
            fail(index)
            onFailure(error)
            return .failed
        }
    }

    @inline(never)
    private func serveAll(_ onFailure: @escaping @Sendable (EngineError) -> Void) async {
        await withTaskGroup(of: DrainEnd.self) { group in
            for index in sinks.indices { group.addTask { [self] in await serve(index, onFailure) } }
            var left = sinks.count
            var isTimed = false
            while left > 0, let end = await group.next() {
                if end == .timeUp { group.cancelAll() } else { left -= 1 }
                guard end == .failed, !isTimed else { continue }
                isTimed = true
                group.addTask {
                    // Cancelled if the other sinks finish in time.
                    try? await Task.sleep(for: .milliseconds(Self.overtimeMs))
                    return .timeUp
                }
            }
            group.cancelAll()
        }
    }

    /// Discards a failed sink's backlog, so that no worker waits for it.
    private func fail(_ index: Int) {
        let waiting = state.withLock { state in
            state.lines[index].fail()
            return state.takeWaiting()
        }
        for continuation in waiting { continuation.resume() }
    }

    /// Stores the initial positions of new sinks, in one commit and before any item is delivered. A start
    /// after a crash then knows which outputs were begun.
    @inline(never)
    private func begin(_ onFailure: @Sendable (EngineError) -> Void) async -> Bool {
        let (known, sequence) = state.withLock { ($0.position.sinks, $0.position.sequence) }
        var places: [String: Position.SinkCursor] = [:]
        do {
            for (name, sink) in zip(names, sinks) where known[name] == nil {
                places[name] = Position.SinkCursor(sequence: sequence, position: try await sink.commit())
            }
            if sinks.allSatisfy({ $0 is SinkShare }) {
                // Shared sinks are never rewound, so their positions need not be stored before their first
                // commit.
                state.withLock { $0.position.sinks.merge(places) { $1 } }
            } else if !places.isEmpty {
                try await write(places)
            }
            return true
        } catch {
            for index in sinks.indices { fail(index) }
            onFailure(error as? EngineError ?? .sink(error as? SinkError ?? .closed(path: names[0])))
            return false
        }
    }

    /// Drains the sink of a shard whose items count as delivered only once they are uploaded.
    @inline(never)
    private func drain(
        _ index: Int, recording receipts: UploadReceipts,
        _ onFailure: @escaping @Sendable (EngineError) -> Void
    ) async throws(EngineError) {
        async let failure = record(receipts, index, onFailure)
        try await drain(index)
        await receipts.finish()
        if let error = await failure { throw error }
    }

    /// Stores the sink's position after each uploaded part. A failure is reported at once, since the drain
    /// may be waiting for items.
    private func record(_ receipts: UploadReceipts, _ index: Int, _ onFailure: (EngineError) -> Void) async
        -> EngineError?
    {
        do {
            for await part in receipts.parts {
                let sequence = try await receipts.sequence(deliveredWith: part)
                try await write([names[index]: Position.SinkCursor(sequence: sequence, position: nil)])
            }
            try Task.checkCancellation()
            return nil
        } catch {
            let failure = error as? EngineError ?? .sink(error as? SinkError ?? .closed(path: names[index]))
            if !Task.isCancelled { onFailure(failure) }
            return failure
        }
    }

    private func drain(_ index: Int) async throws(EngineError) {
        var committedAt = LoopInstant.now()
        while await waitForEntries(index) {
            let since = committedAt
            async let result = deliverWaiting(index, committedAt: since)
            committedAt = try await result.get()
        }
        // A stop ends the open part, so that the user can take all files.
        guard !Task.isCancelled, files[index]?.endPart() == true else { return }
        let sequence = state.withLock { $0.position.sinks[names[index]]?.sequence ?? 0 }
        try await commit(sequence, index, hasItems: false)
    }

    @inline(never)
    private func deliverWaiting(_ index: Int, committedAt: LoopInstant) async -> Result<
        LoopInstant, EngineError
    > {
        do throws(EngineError) {
            return .success(try await deliver(index, committedAt: committedAt))
        } catch {
            return .failure(error)
        }
    }

    /// Writes and commits items until none is waiting. Returns the time of the last commit.
    private func deliver(_ index: Int, committedAt: LoopInstant) async throws(EngineError) -> LoopInstant {
        let sink = sinks[index]
        let mayRepeat =
            type(of: sink) != NoSink.self
            && state.withLock { $0.position.sinks[names[index]]?.position == nil }
        let takesSources = (sink as? any UpsertingSink)?.upserts == true
        var last: UInt64 = 0
        var uncommitted = 0
        var committedAt = committedAt
        while true {
            let entries = try await following(droppingUploaded(takeEntries(index), index), index)
            if entries.isEmpty {
                if last > 0, uncommitted < sink.commitBytes.lowerBound, mayWait(since: committedAt),
                    files[index]?.isFull() != true
                {
                    await gather(index)
                    continue
                }
                if last > 0 {
                    try await commit(last, index, hasItems: uncommitted > 0, timing: .withOthers)
                    committedAt = .now()
                    await gather(index)
                }
                return committedAt
            }
            // Stored rows do not wait for the node's memory, which only a commit frees.
            let isShort = memory?.isFull == true && state.withLock { $0.lines[index].unread != nil }
            let bytesMax = min(sink.commitBytes.upperBound, isShort ? OutboxBacklog.pageBytes : .max)
            for var entry in entries {
                let hasItems = !entry.items.isEmpty
                if !takesSources, entry.items.source?.page == ItemBatch.Source.changes {
                    entry.items = ChangeItem.droppingSources(of: entry.items)
                }
                do throws(SinkError) {
                    if !entry.items.isEmpty {
                        try await sink.write(mayRepeat ? identified(entry) : entry.items)
                    }
                } catch {
                    throw .sink(error)
                }
                if hasItems { noteWritten(entry, index) }
                uncommitted += entry.items.lines.count
                last = entry.sequence
                guard uncommitted >= bytesMax else { continue }
                try await commit(last, index, hasItems: uncommitted > 0)
                committedAt = .now()
                (last, uncommitted) = (0, 0)
            }
        }
    }

    /// Empties the entries whose items are in the bucket already.
    private func droppingUploaded(_ entries: [Entry], _ index: Int) async -> [Entry] {
        guard !entries.isEmpty, let sink = (sinks[index] as? SinkShare)?.receipts?.sink else {
            return entries
        }
        let known = state.withLock { $0.lines[index].uploadedSequence }
        let last =
            if let known { (known, true) } else { await marks.lastUploadedRow(of: names[index], in: sink) }
        return state.withLock { $0.lines[index].dropItems(of: entries, through: last.0, isCertain: last.1) }
    }

    /// If the sink is the `follower`, waits for the other sinks.
    private func following(_ entries: [Entry], _ index: Int) async throws(EngineError) -> [Entry] {
        guard let (own, amend) = follower.callback, own == index,
            let last = entries.last(where: { !$0.items.isEmpty })?.sequence
        else { return entries }
        let lagging = { (state: State) in
            self.names.indices.filter {
                $0 != index && state.position.sinks[self.names[$0]]?.sequence ?? 0 < last
            }
        }
        while state.withLock({ !lagging($0).isEmpty }) {
            // A row that came after `close` can miss another sink. It stays in the store, for a resume.
            if state.withLock({ state in lagging(state).contains { state.lines[$0].hasEnded } }) {
                fail(index)
                return []
            }
            // The drain is cancelled some time after another sink has failed.
            guard (try? await Task.sleep(for: .milliseconds(10))) != nil else {
                throw .sink(.closed(path: names[index]))
            }
        }
        return entries.map { Entry(sequence: $0.sequence, items: amend($0.items), charge: $0.charge) }
    }

    private func noteWritten(_ entry: Entry, _ index: Int) {
        let waiting = state.withLock { state in
            state.lines[index].written(entry, at: .now())
            return state.takeWaiting()
        }
        for continuation in waiting { continuation.resume() }
    }

    /// Whether the sink's commit may be deferred for more items.
    private func mayWait(since committedAt: LoopInstant) -> Bool {
        committedAt.milliseconds(to: .now()) < Self.commitMs && !Task.isCancelled && memory?.isFull != true
            && !state.withLock { $0.isClosed }
    }

    private func identified(_ entry: Entry) -> ItemBatch {
        guard let source = entry.items.source else {
            return entry.items.identified(by: "\(run)-\(entry.sequence)")
        }
        return entry.items.identified(from: source)
    }

    /// Pauses after a commit. Each one waits for the disk, so a busy run should cover many pages with it.
    private func gather(_ index: Int) async {
        let pause = state.withLock { state -> Task<Void, Never>? in
            let isEnough = state.lines[index].hasGatheredEnough
            guard !state.isClosed, !Task.isCancelled, !isEnough else { return nil }
            // A cancelled sleep only ends the pause.
            state.lines[index].pause =
                state.lines[index].isShared
                ? Task { try? await Ticks.next(every: Self.sharedGather) }
                : Task { try? await Task.sleep(for: .milliseconds(Self.gatherMs)) }
            return state.lines[index].pause
        }
        await pause?.value
    }

    private func takeEntries(_ index: Int) async throws(EngineError) -> [Entry] {
        let page = try await state.withLock { $0.lines[index].unread }?.nextPage()
        let (entries, waiting) = state.withLock { state in
            let entries = state.lines[index].take(page)
            return (entries, state.takeWaiting())
        }
        for continuation in waiting { continuation.resume() }
        return entries
    }

    /// Waits for entries. Returns false once the outbox is closed and the sink has taken them all.
    private func waitForEntries(_ index: Int) async -> Bool {
        await withCheckedContinuation { continuation in
            let goesOn = state.withLock { state in
                if state.lines[index].hasEntries || state.isClosed { return true }
                state.lines[index].drain = continuation
                return false
            }
            if goesOn { continuation.resume() }
        }
        return state.withLock { $0.lines[index].hasEntries || !$0.isClosed }
    }

    /// Makes the sink's items durable, then stores its position.
    private func commit(_ sequence: UInt64, _ index: Int, hasItems: Bool, timing: StoreWriter.Timing = .now)
        async throws(EngineError)
    {
        var end = state.withLock { $0.position.sinks[names[index]]?.position }
        let receipts = (sinks[index] as? SinkShare)?.receipts
        var part: (number: Int, id: String)?
        if hasItems || files[index]?.isFull() == true {
            let endSpan = tracer?.begin(.delivery(sink: routing.names.dropFirst(index).first ?? nil))
            do throws(SinkError) {
                part = try await receipts?.holdOpenPart()
                end = try await sinks[index].commit()
                endSpan?(false)
            } catch {
                endSpan?(true)
                throw .sink(error)
            }
            state.withLock { $0.lines[index].committed(at: .now()) }
        }
        guard let receipts else {
            let cursor = Position.SinkCursor(sequence: sequence, position: end)
            return try await write([names[index]: cursor], timing: timing)
        }
        if let id = part?.id {
            // After a failed commit the part stays open, until the end of the engine discards it.
            writer.submit { [marks, name = names[index]] in
                marks.put(sequence, in: id, of: name, &$0)
            } then: { error in
                if error == nil { Task { await receipts.sink.releaseOpenPart() } }
            }
        }
        await receipts.add(sequence, in: part?.number)
    }

    private func write(_ places: [String: Position.SinkCursor], timing: StoreWriter.Timing = .now)
        async throws(EngineError)
    {
        do throws(StoreError) {
            try await writer.commit(timing: timing) { [self] batch throws(StoreError) in
                // Computed on the writer's thread, so that an older position never overwrites a newer one.
                let (position, old, new) = state.withLock { state in
                    let before = state.position.sequence
                    state.position.sinks.merge(places) { $1 }
                    let present = names.map { state.position.sinks[$0]?.sequence ?? before }.min() ?? before
                    let all = state.position.sinks.values.map(\.sequence).min() ?? before
                    state.position.sequence = max(before, min(present, all))
                    let old = state.undeleted
                    state.undeleted = (state.position.sequence + 1, max(old.own, present + 1))
                    return (state.position, old, state.undeleted)
                }
                batch.put(.meta, Self.key, position.bytes)
                positionRows.callback?(&batch)
                for (name, place) in places { marks.delete(through: place.sequence, of: name, &batch) }
                for (index, name) in names.enumerated() where places[name] != nil {
                    let items = state.withLock { $0.lines[index].takeUnrecordedItems() }
                    records?.put(name, files[index], items: items, &batch)
                }
                // Even an empty range would make a new run scan the table, with all other runs' tombstones.
                if old.all < new.all {
                    batch.deleteRange(.outbox, from: LogRow.key(old.all), below: LogRow.key(new.all))
                }
                // Rows that this process added are not kept for absent sinks.
                let first = max(openedAt + 1, old.own, new.all)
                if first < new.own {
                    batch.deleteRange(.outbox, from: LogRow.key(first), below: LogRow.key(new.own))
                }
            }
        } catch {
            throw .store(error)
        }
        for (name, sink) in zip(names, sinks) where places[name] != nil {
            await (sink as? any ItemUploadingSink)?.commitIsRecorded()
            do throws(SinkError) {
                try await (sink as? any FileSink)?.commitIsRecorded()
            } catch {
                throw .sink(error)
            }
        }
    }
}
