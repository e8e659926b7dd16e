import MocraFastPath

/// The items of one row of the outbox, on their way to a sink.
struct OutboxEntry: Sendable {
    var sequence: UInt64
    var items: ItemBatch
    let queuedAt: LoopInstant = .now()
}

/// The delivery queue of one sink.
struct OutboxLine {
    /// Other shards on the node write to the sink too.
    let isShared: Bool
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

    var isFull: Bool { progress.waitingBytes > SinkProgress.waitingBytesMax || lag.isFull && !hasFailed }
    var hasGatheredEnough: Bool { isShared && progress.waitingBytes >= Outbox.sharedGatherBytes }

    mutating func take() -> [OutboxEntry] {
        defer { (entries, progress.waitingBytes) = ([], 0) }
        return entries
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

    mutating func committed() {
        progress.checkpoints += 1
        progress.undeliveredItems -= progress.items - exchange(&committedItems, with: progress.items)
    }

    mutating func takeUnrecordedItems() -> Int {
        committedItems - exchange(&recordedItems, with: committedItems)
    }

    mutating func add(_ entry: OutboxEntry) {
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
