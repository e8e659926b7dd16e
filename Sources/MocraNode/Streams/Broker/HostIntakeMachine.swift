import Glibc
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
        /// For one that went back to the broker: by then it has returned, or has gone to another node.
        var expiresAt: LoopInstant?
    }

    static let postponeMsMax: Int = 900_000
    private static let windowMin: Int = 32
    private static let windowMs: Double = 10_000
    /// A host gets this long to show its rate before any of its tasks are deferred.
    private static let patienceMs: Int = 2_000
    private static let batchMax: (tasks: Int, bytes: Int) = (1_000, 128 << 10)

    private let kind: BrokerTask.Host.Kind
    /// Sorted by `order(of:)`.
    private(set) var waiting: [BrokerTask] = []
    private var waitingSince: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The tasks in the run, or on their way to it or to the broker.
    private var activeCount: Int = 0
    /// The tasks that have ended, with an exponential decay over `windowMs`.
    private var recent: (count: Double, at: LoopInstant) = (0, LoopInstant(nanoseconds: 0))
    private var restsUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    /// Sorted.
    private(set) var batches: [Batch] = []

    init(_ kind: BrokerTask.Host.Kind) { self.kind = kind }

    var isEmpty: Bool { waiting.isEmpty && activeCount == 0 && batches.isEmpty }

    /// Scheduled tasks wait for their time, whatever their priority.
    func order(of task: BrokerTask) -> BrokerTask.Order {
        kind == .scheduled ? BrokerTask.Order(priority: 0, timeMs: task.order.timeMs) : task.order
    }

    private func window(at now: LoopInstant) -> Int { Self.windowMin + Int(recentCount(at: now)) }

    private func recentCount(at now: LoopInstant) -> Double {
        recent.count == 0 ? 0 : recent.count * exp(-Double(recent.at.milliseconds(to: now)) / Self.windowMs)
    }

    // MARK: Tasks

    mutating func add(_ task: BrokerTask, at now: LoopInstant) {
        if waiting.isEmpty { waitingSince = now }
        waiting.insert(task, at: count(upTo: order(of: task)))
    }

    /// The tasks that may go to the run now.
    mutating func take(limit: Int, at now: LoopInstant) -> [BrokerTask] {
        guard kind != .scheduled, restsUntil <= now else { return [] }
        let free = kind == .irregular ? limit : max(0, window(at: now) - activeCount)
        let taken = removeFirst(min(limit, free))
        activeCount += taken.count
        return taken
    }

    /// Removes the scheduled tasks whose time is not after `timeMs`.
    mutating func takeDue(timeMs: Int64) -> [BrokerTask] {
        removeFirst(count(upTo: BrokerTask.Order(priority: 0, timeMs: timeMs)))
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
    mutating func takeExcess(at now: LoopInstant) -> [[BrokerTask]] {
        let window = window(at: now)
        let keptCount = kind == .scheduled ? 0 : window
        guard kind != .irregular, waiting.count >= keptCount + window / 2,
            waitingSince.milliseconds(to: now) >= Self.patienceMs
        else { return [] }
        var rest = waiting[keptCount...]
        waiting = Array(waiting[..<keptCount])
        var ahead =
            rest.first.map { first in
                batches.prefix { $0.order <= order(of: first) }.reduce(0) { $0 + $1.taskCount }
            } ?? 0
        var excess: [[BrokerTask]] = []
        while !rest.isEmpty {
            var bytes = 0
            let batch = rest.prefix(min(Self.batchMax.tasks, max(window / 2, ahead / 2))).prefix { task in
                defer { bytes += task.task.byteCount }
                return bytes < Self.batchMax.bytes - 2 * StreamTask.metaBytesMax
            }
            excess.append(Array(batch))
            (ahead, rest) = (ahead + batch.count, rest.dropFirst(batch.count))
        }
        return excess
    }

    /// Whether a batch has tasks that the host will reach soon.
    func wants(_ order: BrokerTask.Order, at now: LoopInstant) -> Bool {
        count(upTo: order) < window(at: now) / 2
    }

    /// Records a batch that the host does not want yet. Returns when it should return from the broker, in
    /// milliseconds. The oldest ones return most often, so they are used first, also by a node that joins.
    @discardableResult
    mutating func hold(_ batch: Batch, at now: LoopInstant) -> Int {
        let rank = batches.prefix { ($0.order, $0.position.offset) < (batch.order, batch.position.offset) }
            .count
        let delayMs = min(Self.postponeMsMax, (rank + 1) * Int(Self.windowMs) / 2)
        var batch = batch
        if batch.parked == nil { batch.expiresAt = batch.expiresAt ?? now.advanced(byMs: delayMs + 2_000) }
        batches.insert(batch, at: rank)
        return delayMs
    }

    @discardableResult
    mutating func removeBatches(where isMeant: (Batch) -> Bool) -> [Batch] {
        let removed = batches.filter(isMeant)
        if !removed.isEmpty { batches.removeAll(where: isMeant) }
        return removed
    }

    // MARK: Helpers

    private mutating func removeFirst(_ count: Int) -> [BrokerTask] {
        let first = Array(waiting.prefix(count))
        waiting.removeFirst(first.count)
        return first
    }

    /// The number of waiting tasks that do not come after `limit`.
    private func count(upTo limit: BrokerTask.Order) -> Int {
        var (low, high) = (0, waiting.count)
        while low < high {
            let middle = (low + high) / 2
            if order(of: waiting[middle]) <= limit { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
