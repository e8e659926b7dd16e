import MocraBrokers

/// The messages that a node holds. A message is acknowledged once all its tasks are released.
///
/// Messages have numbers of their own, because a position can come again after its partition was revoked.
struct HeldMessagesMachine: Sendable {
    struct Message: Sendable {
        let position: BrokerPosition
        let key: String?
        let isBatch: Bool
        var taskCount: Int
    }

    private var messages: [Int: Message] = [:]
    private(set) var nextNumber: Int = 0

    /// Nil if the node no longer holds it.
    subscript(number: Int) -> Message? { messages[number] }

    func holdsAny(of partitions: Set<Int32>) -> Bool {
        messages.values.contains { partitions.contains($0.position.partition) }
    }

    /// The message gets `nextNumber`.
    mutating func add(_ message: BrokerMessage, isBatch: Bool, taskCount: Int) {
        messages[nextNumber] = Message(
            position: message.position, key: message.record.key, isBatch: isBatch, taskCount: taskCount)
        nextNumber += 1
    }

    /// Call it when one of a message's tasks is delivered, dead-lettered or republished. Returns the position
    /// to acknowledge if that task was the last.
    mutating func release(_ number: Int) -> BrokerPosition? {
        guard let index = messages.index(forKey: number) else { return nil }
        messages.values[index].taskCount -= 1
        return messages.values[index].taskCount == 0 ? messages.remove(at: index).value.position : nil
    }

    /// Leaves a message to the next owner of its partition.
    mutating func abandon(_ number: Int) { messages[number] = nil }

    mutating func revoke(_ partitions: Set<Int32>) {
        messages = messages.filter { !partitions.contains($0.value.position.partition) }
    }
}
