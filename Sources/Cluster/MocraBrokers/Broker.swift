/// A partitioned log: a Kafka cluster or a NATS JetStream server.
///
/// On NATS, a topic is a subject that a stream stores. It has one partition, 0, and its offsets are the
/// stream's sequence numbers. On both brokers, offsets increase and may have gaps.
///
/// A client connects in the background and reconnects by itself. A call that cannot reach the broker throws
/// ``BrokerError/unavailable(_:)`` after its timeout. No call blocks the cooperative thread pool.
package protocol Broker: Sendable {
    /// Creates the topic if it is missing, and validates it if it exists.
    ///
    /// - Returns: Warnings for the operator: what does not fit or could not be done, and what is needed.
    func prepare(_ topic: TopicSpecification) async throws(BrokerError) -> [String]

    /// Appends records, and waits until the broker has stored them. A retry may reorder them.
    ///
    /// - Returns: The records that failed, by index. A record that failed as
    ///   ``BrokerError/unavailable(_:)`` may have been stored.
    func append(_ records: [BrokerRecord], to topic: String) async -> [Int: BrokerError]

    /// Reads up to `limit` messages from `offset` on, and stops early after ``BrokerLimits/readBytes``.
    ///
    /// - Returns: An empty array only at the end of the partition.
    /// - Throws: ``BrokerError/offsetOutOfRange(_:)`` if `offset` was trimmed or lies beyond the end.
    func read(
        _ topic: String, partition: Int32, from offset: Int64, limit: Int
    ) async throws(BrokerError) -> [BrokerMessage]

    /// The stored offsets of each partition. The upper bound is the offset of the next append.
    func offsets(of topic: String) async throws(BrokerError) -> [Int32: Range<Int64>]

    /// Deletes the partition's messages below `offset`.
    ///
    /// - Throws: ``BrokerError/refused(_:)`` if the broker does not allow or support that.
    func trim(_ topic: String, partition: Int32, before offset: Int64) async throws(BrokerError)

    /// Joins the consumer group of a topic. A new group starts at the oldest message.
    func join(_ topic: String, options: GroupOptions) async throws(BrokerError) -> any GroupConsumer

    /// Makes one round trip to the broker, and throws the reason if that fails.
    func checkHealth() async throws(BrokerError)

    /// Disconnects. Close the consumers first. Later calls fail as ``BrokerError/unavailable(_:)``.
    func close() async
}

extension Broker {
    /// Appends one record, and waits until the broker has stored it.
    package func append(_ record: BrokerRecord, to topic: String) async throws(BrokerError) {
        if let error = await append([record], to: topic)[0] { throw error }
    }
}

/// Size limits that hold on both brokers with their default settings.
package enum BrokerLimits {
    /// A record whose key, headers and value together stay within this size is accepted.
    package static let recordBytes = 990_000
    /// A read stops once it has this many bytes.
    package static let readBytes = 4 << 20
}

/// What a topic is for, which decides how it is created and validated.
package struct TopicSpecification: Sendable, Equatable {
    /// How the topic is consumed.
    package enum Purpose: Sendable {
        /// A consumer group shares it. Kafka gives it the configured number of partitions, and NATS deletes
        /// a message once it is acknowledged.
        case tasks
        /// It keeps its messages until they are trimmed. A new topic has one partition, but an existing one
        /// may have more.
        case deadLetters
        /// Other programs consume it, with the broker's default retention.
        case items
        /// It holds the state of shards, so settings that could delete messages are refused.
        case journal
    }

    package var name: String
    package var purpose: Purpose

    package init(_ name: String, purpose: Purpose) {
        self.name = name
        self.purpose = purpose
    }
}
