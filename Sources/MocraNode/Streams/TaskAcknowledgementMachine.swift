import MocraBrokers
import MocraEngine

/// The broker messages whose tasks one standing run has stored. A message is acknowledged only once its
/// task's items and result are in the sinks, so that a node's lost disk loses no task.
struct TaskAcknowledgementMachine: Sendable {
    private var unfinished: [(key: TaskKey, position: BrokerPosition)] = []
    /// With the outbox row that the sinks must reach, in ascending order.
    private var undelivered: [(sequence: UInt64, positions: [BrokerPosition])] = []

    var count: Int { undelivered.reduce(unfinished.count) { $0 + $1.positions.count } }
    /// The tasks to ask the run about.
    var unfinishedKeys: [TaskKey] { unfinished.map(\.key) }

    mutating func stored(_ key: TaskKey, at position: BrokerPosition) { unfinished.append((key, position)) }

    /// Takes the run's report on `unfinishedKeys`, and returns the messages to acknowledge.
    mutating func advance(areOpen: [Bool], lastSequence: UInt64, deliveredSequence: UInt64)
        -> [BrokerPosition]
    {
        let ended = zip(unfinished, areOpen).filter { !$1 }.map(\.0.position)
        if !ended.isEmpty {
            unfinished = zip(unfinished, areOpen).filter(\.1).map(\.0)
            undelivered.append((lastSequence, ended))
        }
        let delivered = undelivered.prefix { $0.sequence <= deliveredSequence }
        undelivered.removeFirst(delivered.count)
        return delivered.flatMap(\.positions)
    }

    /// The run has completed or was cancelled. Returns all messages.
    mutating func finish() -> [BrokerPosition] {
        defer { self = Self() }
        return undelivered.flatMap(\.positions) + unfinished.map(\.position)
    }

    /// Another member may have these partitions' messages now.
    mutating func revoke(_ partitions: [Int32]) {
        unfinished.removeAll { partitions.contains($0.position.partition) }
        for index in undelivered.indices {
            undelivered[index].positions.removeAll { partitions.contains($0.partition) }
        }
    }
}
