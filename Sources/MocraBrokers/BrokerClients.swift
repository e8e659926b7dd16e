package import MocraConfiguration
import Synchronization

/// The clients of a node's broker sinks. All runs share one client for each set of connection settings.
package final class BrokerClients: Sendable {
    private enum Settings: Equatable {
        case kafka(KafkaConfiguration)
        case nats(NATSConfiguration)
    }

    private let clients = Mutex<[(settings: Settings, broker: any Broker)]>([])

    package init() {}

    /// Opens the client on first use, without waiting for the network.
    package func client(for sink: BrokerSinkDeclaration) throws(BrokerError) -> any Broker {
        var kafka = sink.kafka
        // librdkafka keeps the password that it started with, so a rotated one needs a new client.
        if sink.kind == .kafka { kafka.password = try Brokers.secret(sink.kafka.readPassword) }
        let settings = sink.kind == .kafka ? Settings.kafka(kafka) : .nats(sink.nats)
        return try clients.withLock { clients throws(BrokerError) in
            if let known = clients.first(where: { $0.settings == settings }) { return known.broker }
            let broker =
                switch settings {
                case .kafka(let kafka): try Brokers.open(kafka)
                case .nats(let nats): try Brokers.open(nats)
                }
            clients.append((settings, broker))
            return broker
        }
    }

    /// Closes every client. Close the sinks first.
    package func close() async {
        for client in clients.withLock({ clients in exchange(&clients, with: []) }) {
            await client.broker.close()
        }
    }
}
