package import MocraConfiguration

/// Makes broker clients. None of these functions waits for the network.
package enum Brokers {
    /// How long an operation waits for the broker.
    package static let timeoutMs = 10_000

    /// The client of `[channel_config.kafka]` or `[channel_config.nats]`, or nil if neither is enabled.
    package static func open(_ configuration: EngineConfiguration) throws(BrokerError) -> (any Broker)? {
        switch configuration.channel.broker {
        case .kafka: try open(configuration.channel.kafka)
        case .nats: try open(configuration.channel.nats)
        case nil: nil
        }
    }

    package static func open(
        _ configuration: KafkaConfiguration, timeoutMs: Int = timeoutMs
    ) throws(BrokerError) -> any Broker {
        try KafkaBroker(configuration, timeoutMs: timeoutMs)
    }

    package static func open(
        _ configuration: NATSConfiguration, timeoutMs: Int = timeoutMs
    ) throws(BrokerError) -> any Broker {
        try NATSBroker(configuration, timeoutMs: timeoutMs)
    }

    /// How a node takes part in the group of its task topic. `name` is the node file's `name`.
    package static func groupOptions(_ configuration: EngineConfiguration, name: String) -> GroupOptions {
        let (kafka, nats) = (configuration.channel.kafka, configuration.channel.nats)
        return kafka.isEnabled
            ? GroupOptions(
                group: kafka.group ?? name,
                inFlightPerPartitionMax: kafka.maxInflightPerPartition)
            : GroupOptions(group: name, inFlightPerPartitionMax: nats.maxInflightPerPartition)
    }

    static func secret(_ read: () throws(SecretFileError) -> String?) throws(BrokerError) -> String? {
        do {
            return try read()
        } catch {
            throw .configuration(error.description)
        }
    }

    /// Throws unless a read may start at `offset`.
    static func check(_ offset: Int64, in stored: Range<Int64>, of topic: String, place: String)
        throws(BrokerError)
    {
        guard offset < stored.lowerBound || offset > stored.upperBound else { return }
        throw .offsetOutOfRange(
            "\(place), topic \(topic): offset \(offset) does not exist; use one from \(stored.lowerBound) to"
                + " \(stored.upperBound)")
    }
}
