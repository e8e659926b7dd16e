package import MocraConfiguration
import Synchronization

/// The clients of a node's broker sinks. All runs share one client for each set of connection settings.
package final class BrokerClients: Sendable {
    private enum Settings: Equatable {
        case kafka(KafkaConfiguration, timeoutMs: Int)
        case nats(NATSConfiguration, timeoutMs: Int)
    }

    private let clients = Mutex<[(settings: Settings, broker: any Broker)]>([])

    package init() {}

    /// Opens the client on first use, without waiting for the network.
    package func client(for sink: BrokerSinkDeclaration) throws(BrokerError) -> any Broker {
        var kafka = sink.kafka
        // librdkafka keeps the password that it started with, so a rotated one needs a new client.
        if sink.kind == .kafka { kafka.password = try Brokers.secret(sink.kafka.readPassword) }
        let timeoutMs = sink.timeoutMs ?? Brokers.timeoutMs
        let settings: Settings =
            sink.kind == .kafka ? .kafka(kafka, timeoutMs: timeoutMs) : .nats(sink.nats, timeoutMs: timeoutMs)
        return try clients.withLock { clients throws(BrokerError) in
            if let known = clients.first(where: { $0.settings == settings }) { return known.broker }
            let broker =
                switch settings {
                case .kafka(let kafka, _): try Brokers.open(kafka, timeoutMs: timeoutMs)
                case .nats(let nats, _): try Brokers.open(nats, timeoutMs: timeoutMs)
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
