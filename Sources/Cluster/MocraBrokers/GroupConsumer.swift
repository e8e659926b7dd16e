/// One member of a consumer group.
///
/// A received message belongs to this member until it is acknowledged, however long that takes: the client
/// keeps the membership alive in the background. The group gets the message again if the member closes, dies
/// or loses the broker for the session timeout, or if Kafka moves its partition to another member.
package protocol GroupConsumer: Sendable {
    /// Waits for the next event, which holds at most `limit` messages. Only one task may wait at a time.
    ///
    /// Messages stay in the broker until this call asks for them, apart from a bounded prefetch on Kafka.
    /// - Returns: Nil once the consumer is closed or the task is cancelled.
    func receive(limit: Int) async -> GroupEvent?

    /// Marks a message as done, in any order. The client commits in the background and on ``close()``.
    /// A position that this member no longer holds is ignored.
    func acknowledge(_ position: BrokerPosition)

    /// Whether the broker can take a single message back, which Kafka cannot.
    var canPostpone: Bool { get }

    /// Gives a message back. The broker delivers it to any member after the delay. Only if ``canPostpone``.
    func postpone(_ position: BrokerPosition, byMs delayMs: Int)

    /// Ends the wait that ``GroupEvent/revoking(_:)`` began. Earlier acknowledgements are committed first.
    func handOver()

    /// Stops or resumes the delivery of messages, without leaving the group. Other events still arrive.
    func setPaused(_ isPaused: Bool)

    /// How many partitions are paused because they reached ``GroupOptions/inFlightPerPartitionMax``.
    var saturatedPartitions: Int { get }

    /// The group's unacknowledged messages in each partition of the topic, according to the broker.
    func lag() async throws(BrokerError) -> [Int32: Int64]

    /// Commits the acknowledgements, returns the other messages to the group, and leaves it.
    func close() async
}

/// What a group member receives.
package enum GroupEvent: Sendable, Equatable {
    /// At least one message. A message that this member still holds is not delivered to it again.
    case messages([BrokerMessage])
    /// This member now reads these partitions too. On NATS, all members share partition 0.
    case assigned([Int32])
    /// Kafka is moving these partitions to another member. This one keeps them until it has acknowledged
    /// their messages or calls ``GroupConsumer/handOver()``, for at most ``GroupOptions/handoverMs``.
    case revoking([Int32])
    /// Kafka took these partitions away. Their unacknowledged messages go to the next owner, which may be
    /// this member again.
    case revoked([Int32])
    /// Something went wrong that an operator should know about. The consumer keeps trying.
    case failure(BrokerError)
}

/// How a member takes part in its group.
package struct GroupOptions: Sendable {
    /// How long messages in progress get to finish before they move to another member. It is below Kafka's
    /// shortest session timeout, so a rebalance never drops a member that is still waiting.
    package static let handoverMs: Int = 5_000

    /// The Kafka group id, or the name of the durable NATS consumer.
    package var group: String
    /// A partition is paused while this member holds this many unacknowledged messages from it.
    package var inFlightPerPartitionMax: Int
    /// How long after a member's death its messages are redelivered.
    package var sessionTimeoutMs: Int

    package init(group: String, inFlightPerPartitionMax: Int = 50, sessionTimeoutMs: Int = 30_000) {
        self.group = group
        self.inFlightPerPartitionMax = inFlightPerPartitionMax
        self.sessionTimeoutMs = sessionTimeoutMs
    }
}
