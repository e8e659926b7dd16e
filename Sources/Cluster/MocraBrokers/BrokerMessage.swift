/// What a producer appends to a topic.
package struct BrokerRecord: Sendable, Equatable {
    /// Chooses the Kafka partition. NATS has no keys, and carries it in the header `Mocra-Key`.
    package var key: String?
    /// Names and values without line breaks.
    package var headers: [String: String]
    package var value: [UInt8]
    /// Appends to this Kafka partition, whatever the key. It is nil in a record that was read.
    package var partition: Int32?

    package init(key: String? = nil, headers: [String: String] = [:], value: [UInt8], partition: Int32? = nil)
    {
        self.key = key
        self.headers = headers
        self.value = value
        self.partition = partition
    }
}

/// Where a message is stored in its topic.
package struct BrokerPosition: Sendable, Hashable {
    package var partition: Int32
    package var offset: Int64

    package init(partition: Int32, offset: Int64) {
        self.partition = partition
        self.offset = offset
    }
}

/// A stored record. Its position and timestamp are the same in every delivery.
package struct BrokerMessage: Sendable, Equatable {
    package var record: BrokerRecord
    package var position: BrokerPosition
    /// Unix time, or 0 if unknown. It tells apart messages at the same position of a recreated topic.
    package var timestampMs: Int64
    /// Whether the group is known to have received the message before. False does not prove the opposite.
    package var isRedelivered: Bool

    package init(
        _ record: BrokerRecord, position: BrokerPosition, timestampMs: Int64, isRedelivered: Bool = false
    ) {
        self.record = record
        self.position = position
        self.timestampMs = timestampMs
        self.isRedelivered = isRedelivered
    }
}
