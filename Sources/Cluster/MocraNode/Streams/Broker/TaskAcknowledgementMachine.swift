import MocraEngine

/// The broker's tasks that one standing run has stored. A task is released only once its items and result are
/// in the sinks, so that a node's lost disk loses no task.
struct TaskAcknowledgementMachine: Sendable {
    private var unfinished: [(key: TaskKey, task: BrokerTask)] = []
    /// The tasks' messages, with the outbox row that the sinks must reach, in ascending order.
    private var undelivered: [(sequence: UInt64, messages: [Int])] = []

    var count: Int { undelivered.reduce(unfinished.count) { $0 + $1.messages.count } }
    /// The tasks to ask the run about.
    var unfinishedKeys: [TaskKey] { unfinished.map(\.key) }

    mutating func stored(_ task: BrokerTask) { unfinished.append((TaskKey(id: task.task.id), task)) }

    /// Takes the run's report on `unfinishedKeys`. Returns the tasks that have ended since the last one, and
    /// the message of each task that is delivered.
    mutating func advance(areOpen: [Bool], lastSequence: UInt64, deliveredSequence: UInt64)
        -> (ended: [BrokerTask], delivered: [Int])
    {
        let ended = zip(unfinished, areOpen).filter { !$1 }.map(\.0.task)
        if !ended.isEmpty {
            unfinished = zip(unfinished, areOpen).filter(\.1).map(\.0)
            undelivered.append((lastSequence, ended.map(\.message)))
        }
        let delivered = undelivered.prefix { $0.sequence <= deliveredSequence }
        undelivered.removeFirst(delivered.count)
        return (ended, delivered.flatMap(\.messages))
    }

    /// Call it once the run has completed or was cancelled. Returns all tasks as ended and delivered.
    mutating func finish() -> (ended: [BrokerTask], delivered: [Int]) {
        advance(areOpen: unfinished.map { _ in false }, lastSequence: .max, deliveredSequence: .max)
    }

    /// Removes and returns the unfinished tasks that `isMeant` selects and the run gives back.
    ///
    /// - Parameter withdraw: As `Engine.withdraw`.
    mutating func withdraw(where isMeant: (BrokerTask) -> Bool, _ withdraw: ([TaskKey]) -> [Bool]?)
        -> [BrokerTask]
    {
        // The run must keep a task that is also the task of another message.
        let kept = Set(unfinished.filter { !isMeant($0.task) }.map(\.key))
        let keys = unfinished.filter { !kept.contains($0.key) }.map(\.key)
        let gone = Set(zip(keys, withdraw(keys) ?? []).filter(\.1).map(\.0))
        defer { unfinished.removeAll { gone.contains($0.key) } }
        return unfinished.filter { gone.contains($0.key) }.map(\.task)
    }
}
