import MocraBrokers
import MocraEngine
import MocraFastPath

/// One host's tasks between the broker and their run.
///
/// The run gets a *window* of about ten seconds of the host's work, and as many tasks again wait here. The
/// rest are *deferred*: they go back to the topic in batches, so that the node can read on.
struct HostIntakeMachine: Sendable {
    /// A deferred batch that has arrived before the host could use it.
    struct Batch: Sendable {
        let position: BrokerPosition
        let order: BrokerTask.Order
        let taskCount: Int
        /// Set if the node holds it until the host can use it.
        var parked: BrokerMessage?
        /// For a postponed batch, when to forget it. By then it has returned, or has gone to another node.
        var expiresAt: LoopInstant?

        fileprivate var isSmall: Bool { taskCount < 250 && parked?.record.value.count ?? .max < 32 << 10 }
    }

    static let postponeMsMax: Int = 900_000
    private static let delayMsMin: Int = 1_000
    /// The time that a fast host takes for a task.
    private static let fastTaskMs: Int = 10
    private static let windowMin: Int = 32
    private static let windowMs: Double = 10_000
    /// The most active tasks of one host, so that a fast host leaves capacity for others, and tasks for a
    /// node that joins.
    private static let activeMax: Int = 2_500
    /// The number of small parked batches at which they are joined. It is well above the number that
    /// `takeExcess` makes of any backlog.
    private static let smallBatchesMax: Int = 24
    /// A host gets this long to show its rate before any of its tasks are deferred.
    private static let patienceMs: Int = 2_000
    private static let batchMax: (tasks: Int, bytes: Int) = (1_000, 128 << 10)

    private let kind: BrokerTask.Host.Kind
    /// Sorted by `order(of:)`.
    private(set) var waiting: [BrokerTask] = []
    private var waitingSince: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The tasks in the run, or on their way to it or to the broker.
    private var activeCount: Int = 0
    /// The tasks that have ended, with a roughly exponential decay over `windowMs`.
    private var recent: (count: Double, at: LoopInstant) = (0, LoopInstant(nanoseconds: 0))
    /// When its first task went to the run.
    private var startedAt: LoopInstant?
    private var restsUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    /// Sorted.
    private(set) var batches: [Batch] = []
    /// The tasks in `batches`.
    private(set) var deferredCount: Int = 0

    init(_ kind: BrokerTask.Host.Kind) { self.kind = kind }

    var isEmpty: Bool { waiting.isEmpty && activeCount == 0 && batches.isEmpty }

    /// Scheduled tasks wait for their time, whatever their priority.
    func order(of task: BrokerTask) -> BrokerTask.Order {
        kind == .scheduled ? BrokerTask.Order(priority: 0, timeMs: task.order.timeMs) : task.order
    }

    /// The number of tasks that the host finishes in `windowMs`, plus a minimum. For a host that has worked
    /// for less time, it is extrapolated.
    private func window(at now: LoopInstant) -> Int {
        Self.windowMin + Int(recentCount(at: now) / (1 - Self.decay(afterMs: observedMs(at: now))))
    }

    private func observedMs(at now: LoopInstant) -> Int {
        max(Self.patienceMs, (startedAt ?? now).milliseconds(to: now))
    }

    private func recentCount(at now: LoopInstant) -> Double {
        recent.count * Self.decay(afterMs: recent.at.milliseconds(to: now))
    }

    private static func decay(afterMs ms: Int) -> Double {
        let age = Double(ms) / windowMs
        return 1 / (1 + age + age * age / 2)
    }

    // MARK: Tasks

    mutating func add(_ task: BrokerTask, at now: LoopInstant) {
        if waiting.isEmpty { waitingSince = now }
        let order = order(of: task)
        let isLast = waiting.last.map { self.order(of: $0) <= order } ?? true
        waiting.insert(task, at: isLast ? waiting.count : count(upTo: order))
    }

    /// The tasks that may go to the run now.
    mutating func take(limit: Int, at now: LoopInstant) -> [BrokerTask] {
        guard !kind.isMixed, restsUntil <= now else { return [] }
        let free = kind == .irregular ? limit : max(0, min(window(at: now), Self.activeMax) - activeCount)
        let taken = removeFirst(min(limit, free))
        activeCount += taken.count
        if !taken.isEmpty { startedAt = startedAt ?? now }
        return taken
    }

    /// Removes the scheduled tasks whose time is not after `timeMs`.
    mutating func takeDue(timeMs: Int64) -> [BrokerTask] {
        removeFirst(count(upTo: BrokerTask.Order(priority: 0, timeMs: timeMs)))
    }

    /// Removes one waiting task. Consecutive numbers select different ones.
    mutating func takeOne(number: Int) -> BrokerTask? {
        waiting.isEmpty ? nil : waiting.remove(at: number &* 7_919 % waiting.count)
    }

    mutating func takeWaiting(where isMeant: (BrokerTask) -> Bool) -> [BrokerTask] {
        let taken = waiting.filter(isMeant)
        if !taken.isEmpty { waiting.removeAll(where: isMeant) }
        return taken
    }

    /// An active task has left the node, or is about to wait again.
    ///
    /// - Parameter hasEnded: Whether the host has done its work, which widens the window.
    mutating func left(hasEnded: Bool, at now: LoopInstant) {
        activeCount -= 1
        if hasEnded { recent = (recentCount(at: now) + 1, now) }
    }

    /// Keeps the host's tasks out of the next batches, so that the run can take those of others.
    mutating func rest(until instant: LoopInstant) { restsUntil = instant }

    // MARK: Deferred batches

    /// Removes the tasks that the host will not reach soon, in batches. Later batches are larger, so a long
    /// backlog is few messages, and a large batch is split again when its turn comes.
    ///
    /// - Parameter group: Tasks of different hosts share a batch only if this is equal for them.
    mutating func takeExcess(at now: LoopInstant, group: (BrokerTask) -> Int32) -> [[BrokerTask]] {
        let window = window(at: now)
        let keptCount = kind.isMixed ? 0 : window
        guard kind != .irregular, waiting.count >= keptCount + window / 2,
            waitingSince.milliseconds(to: now) >= Self.patienceMs
        else { return [] }
        let rest = Array(waiting[keptCount...])
        waiting = Array(waiting[..<keptCount])
        let groups = kind.isMixed ? Array(Dictionary(grouping: rest, by: group).values) : [rest]
        return groups.flatMap { split($0[...], sizeMin: kind == .blocked ? .max : window / 2) }
    }

    private func split(_ tasks: ArraySlice<BrokerTask>, sizeMin: Int) -> [[BrokerTask]] {
        guard let first = tasks.first.map(order) else { return [] }
        var ahead = batches.prefix { $0.order <= first }.reduce(0) { $0 + $1.taskCount }
        var (rest, parts): (ArraySlice<BrokerTask>, [[BrokerTask]]) = (tasks, [])
        while !rest.isEmpty {
            var bytes = 0
            let batch = rest.prefix(min(Self.batchMax.tasks, max(sizeMin, ahead / 2))).prefix { task in
                defer { bytes += task.task.byteCount }
                return bytes < Self.batchMax.bytes - 2 * StreamTask.metaBytesMax
            }
            parts.append(Array(batch))
            (ahead, rest) = (ahead + batch.count, rest.dropFirst(batch.count))
        }
        return parts
    }

    /// Whether a batch has tasks that the host will reach soon.
    func wants(_ order: BrokerTask.Order, at now: LoopInstant) -> Bool {
        count(upTo: order) < window(at: now) / 2
    }

    /// Records a batch that the host does not want yet. Returns when it should return from the broker, in
    /// milliseconds. The oldest ones return most often, so they are used first, also by a node that joins.
    mutating func hold(_ batch: Batch, delayMsMax: Int, at now: LoopInstant) -> Int {
        let rank = rank(of: batch.order, batch.position)
        var delayMs = min(Self.postponeMsMax, delayMsMax, (rank + 1) * Int(Self.windowMs) / 2)
        if !kind.isMixed {
            let ahead = batches[..<rank].reduce(count(upTo: batch.order)) { $0 + $1.taskCount }
            // A host that has become faster needs the batch sooner than its rank suggests.
            delayMs = min(delayMs, max(Self.delayMsMin, ahead * Int(Self.windowMs) / window(at: now)))
            // A new host may still become fast, and the broker cannot end a delay early.
            delayMs = min(delayMs, max(observedMs(at: now), ahead * Self.fastTaskMs))
        }
        var batch = batch
        if batch.parked == nil { batch.expiresAt = batch.expiresAt ?? now.advanced(byMs: delayMs + 2_000) }
        batches.insert(batch, at: rank)
        deferredCount += batch.taskCount
        return delayMs
    }

    /// Forgets a batch that has returned from the broker.
    mutating func returned(_ order: BrokerTask.Order, _ position: BrokerPosition) {
        let rank = rank(of: order, position)
        guard rank < batches.count, batches[rank].position == position, batches[rank].parked == nil else {
            return
        }
        deferredCount -= batches.remove(at: rank).taskCount
    }

    mutating func removeFirstBatch() -> Batch {
        deferredCount -= batches[0].taskCount
        return batches.removeFirst()
    }

    @discardableResult
    mutating func removeBatches(where isMeant: (Batch) -> Bool) -> [Batch] {
        let removed = batches.filter(isMeant)
        if !removed.isEmpty { batches.removeAll(where: isMeant) }
        for batch in removed { deferredCount -= batch.taskCount }
        return removed
    }

    /// Removes a partition's small parked batches if it has many, so that they can be joined. Each one is a
    /// gap in the partition's checkpoint, whose size is limited.
    mutating func removeSmallBatches() -> [Batch] {
        guard batches.count >= Self.smallBatchesMax else { return [] }
        let counts = Dictionary(
            batches.filter(\.isSmall).map { ($0.position.partition, 1) }, uniquingKeysWith: +)
        guard let partition = counts.first(where: { $0.value >= Self.smallBatchesMax })?.key else {
            return []
        }
        let small = batches.filter { $0.isSmall && $0.position.partition == partition }
        let offsets = Set(small.prefix(Self.smallBatchesMax).map(\.position.offset))
        return removeBatches { $0.position.partition == partition && offsets.contains($0.position.offset) }
    }

    // MARK: Helpers

    private mutating func removeFirst(_ count: Int) -> [BrokerTask] {
        let first = Array(waiting.prefix(count))
        waiting.removeFirst(first.count)
        return first
    }

    /// The number of waiting tasks that do not come after `limit`.
    private func count(upTo limit: BrokerTask.Order) -> Int {
        Self.prefixCount(of: waiting) { order(of: $0) <= limit }
    }

    private func rank(of order: BrokerTask.Order, _ position: BrokerPosition) -> Int {
        Self.prefixCount(of: batches) { ($0.order, $0.position.offset) < (order, position.offset) }
    }

    private static func prefixCount<Element>(of sorted: [Element], while isBefore: (Element) -> Bool) -> Int {
        var (low, high) = (0, sorted.count)
        while low < high {
            let middle = (low + high) / 2
            if isBefore(sorted[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
