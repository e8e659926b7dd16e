import MocraFastPath

/// The items of one row of the outbox, on their way to a sink.
struct OutboxEntry: Sendable {
    var sequence: UInt64
    var items: ItemBatch
    /// The items' part of a node's memory, which the entries of a row share.
    var charge: OutputBudget.Charge?
    let queuedAt: LoopInstant = .now()
}

extension OutboxEntry {
    init(_ sequence: UInt64, _ items: ItemBatch, chargedTo memory: OutputBudget.Account?) {
        self.init(
            sequence: sequence, items: items,
            charge: memory.map { OutputBudget.Charge(items.lines.count, to: $0) })
    }

    /// The entry as a sink gets it. It is empty for items that are routed elsewhere: the sink's commit point
    /// must still pass the row, or the row would never be deleted.
    func routed(to index: Int, by routing: SinkRouting) -> OutboxEntry {
        routing.sink(at: index, takes: items) ? self : OutboxEntry(sequence: sequence, items: ItemBatch())
    }
}

/// The delivery queue of one sink.
struct OutboxLine {
    /// Other shards on the node write to the sink too.
    let isShared: Bool
    /// The stored rows that come before `entries`. They count in `progress.waitingBytes`.
    var unread: OutboxBacklog.Unread?
    var entries: [OutboxEntry] = []
    var progress = SinkProgress()
    var lag: SinkLagMachine = SinkLagMachine()
    var hasFailed = false
    var hasEnded: Bool = false
    /// The value of `progress.items` at the last commit.
    var committedItems = 0
    /// The value of `committedItems` that the sink's record includes.
    var recordedItems: Int = 0
    /// Whether an earlier engine may have given the sink some of these items.
    var mayRepeat: Bool = false
    /// The last row that an earlier engine has uploaded. Nil until the first delivery has looked it up.
    var uploadedSequence: UInt64?
    /// The last row that was added.
    var lastSequence: UInt64 = 0
    /// The drain's pause between commits, which `close` cuts short.
    var pause: Task<Void, Never>?
    /// Its delivery task, while that waits for entries.
    var drain: CheckedContinuation<Void, Never>?
    /// The memory of the items that a shared sink holds until their commit.
    var uncommitted: [OutputBudget.Charge] = []
    /// When the sink last took or committed items, or else began to have some waiting.
    var advancedAt: LoopInstant = LoopInstant(nanoseconds: 0)

    var hasEntries: Bool { unread != nil || !entries.isEmpty }
    var isFull: Bool { progress.waitingBytes > SinkProgress.waitingBytesMax || lag.isFull && !hasFailed }
    var hasGatheredEnough: Bool { isShared && progress.waitingBytes >= Outbox.sharedGatherBytes }

    func progress(at now: LoopInstant) -> SinkProgress {
        var current = progress
        if progress.undeliveredItems > 0, !hasFailed { current.idleMs = advancedAt.milliseconds(to: now) }
        return current
    }

    mutating func fail() {
        hasFailed = true
        uncommitted = []
        unread = nil
        _ = take()
    }

    mutating func restore(_ page: OutboxBacklog.Page) {
        for entry in page.entries { add(entry) }
        guard let rest = page.rest else { return }
        advancedAt = .now()
        progress.undeliveredItems += rest.items
        lastSequence = max(lastSequence, rest.last)
        guard !hasFailed else { return }
        progress.waitingBytes += rest.bytes
        unread = rest
    }

    /// - Parameter page: The next page of `unread`. Nil if there are no such rows.
    mutating func take(_ page: OutboxBacklog.Page? = nil) -> [OutboxEntry] {
        guard let page else {
            // Rows may have been restored since the caller looked, and must come first.
            guard unread == nil else { return [] }
            defer { (entries, progress.waitingBytes) = ([], 0) }
            return entries
        }
        unread = page.rest
        for entry in page.entries where !entry.items.isEmpty {
            lag.queued()
            progress.waitingBytes -= entry.items.lines.count
        }
        return page.entries
    }

    /// Empties the entries up to a row that an earlier engine has uploaded.
    mutating func dropItems(of taken: [OutboxEntry], through sequence: UInt64, isCertain: Bool)
        -> [OutboxEntry]
    {
        if !isCertain { mayRepeat = true }
        uploadedSequence = sequence
        return taken.map { entry in
            guard entry.sequence <= sequence, !entry.items.isEmpty else { return entry }
            progress.undeliveredItems -= entry.items.count
            lag.written(queuedAt: entry.queuedAt, at: .now())
            return OutboxEntry(sequence: entry.sequence, items: ItemBatch())
        }
    }

    mutating func written(_ entry: OutboxEntry, at now: LoopInstant) {
        progress.items += entry.items.count
        lag.written(queuedAt: entry.queuedAt, at: now)
        advancedAt = now
        if isShared, let charge = entry.charge { uncommitted.append(charge) }
    }

    mutating func committed(at now: LoopInstant) {
        advancedAt = now
        uncommitted = []
        progress.checkpoints += 1
        progress.undeliveredItems -= progress.items - exchange(&committedItems, with: progress.items)
    }

    mutating func takeUnrecordedItems() -> Int {
        committedItems - exchange(&recordedItems, with: committedItems)
    }

    mutating func add(_ entry: OutboxEntry) {
        if progress.undeliveredItems == 0 { advancedAt = entry.queuedAt }
        progress.undeliveredItems += entry.items.count
        lastSequence = entry.sequence
        guard !hasFailed else { return }
        // The rows that a stalled sink skips must not pile up in memory.
        if entry.items.isEmpty, entries.last?.items.isEmpty == true { entries.removeLast() }
        entries.append(entry)
        if !entry.items.isEmpty { lag.queued() }
        progress.waitingBytes += entry.items.lines.count
        if hasGatheredEnough { pause.take()?.cancel() }
    }
}
