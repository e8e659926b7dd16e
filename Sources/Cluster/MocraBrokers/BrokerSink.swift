package import MocraConfiguration
import MocraFastPath
import Synchronization

/// Publishes each item to a Kafka topic or a NATS subject as one JSON record, keyed by its `_mocra_id`.
///
/// Delivery is at least once. Items wait while the broker is down, and one that the broker rejects goes to
/// the file of refused items.
package final class BrokerSink: ServerSink {
    /// What the sink tells its owner.
    package struct Reports: Sendable {
        /// Called with the reason when the broker stops accepting items, and with nil when it recovers.
        var onTrouble: @Sendable (String?) -> Void
        /// Called with each new warning about the topic's setup.
        var onWarning: @Sendable (String) -> Void

        package init(
            onTrouble: @escaping @Sendable (String?) -> Void, onWarning: @escaping @Sendable (String) -> Void
        ) {
            self.onTrouble = onTrouble
            self.onWarning = onWarning
        }
    }

    private static let pagesMax = 64
    private static let retryMsMax = 10_000

    package let name: String
    package let sender: ItemSender

    /// Creates the sink without waiting for the network.
    ///
    /// - Parameter clients: The shared clients. If nil, the sink opens and closes its own.
    package init(
        _ declaration: BrokerSinkDeclaration, clients: BrokerClients? = nil, refusedFile: String?,
        reports: Reports
    ) throws(SinkError) {
        let broker: any Broker
        do throws(BrokerError) {
            broker = try (clients ?? BrokerClients()).client(for: declaration)
        } catch {
            throw .refused(place: declaration.place, reason: error.description)
        }
        var options = ItemSenderOptions()
        options.itemsMax = 1_000
        options.bytesMax = 4 << 20
        options.refusedFile = refusedFile
        // Brokers restart within seconds, and their clients pace reconnections themselves.
        options.schedule = .fullJitter(baseMs: 250, maxMs: Self.retryMsMax)
        options.breaker.openMsMax = Self.retryMsMax
        options.setBackoff(baseMs: declaration.retryBaseMs, maxMs: declaration.retryMaxMs)
        name = "BrokerSink \(declaration.place)"
        sender = ItemSender(
            BrokerReceiver(
                declaration, broker: broker, ownsBroker: clients == nil, onWarning: reports.onWarning),
            capacity: Self.pagesMax, options: options, onTrouble: reports.onTrouble)
    }

    package func write(_ items: ItemBatch) async throws(SinkError) { try await sender.write(items) }

    /// Returns when the broker has stored every item. A topic cannot be rewound.
    package func commit() async throws(SinkError) -> UInt64? {
        try await sender.flush()
        return nil
    }

    package func close() async throws(SinkError) { try await sender.close() }
}

/// Turns batches of items into appends.
private final class BrokerReceiver: ItemReceiver {
    private struct State {
        var needsTopic: Bool
        var warnings: [String] = []
        /// The stored items of a batch that failed in part. The sender repeats the whole batch.
        var stored: Set<String> = []
    }

    let place: String
    private let topic: String
    private let isNATS: Bool
    private let broker: any Broker
    private let ownsBroker: Bool
    private let onWarning: @Sendable (String) -> Void
    private let state: Mutex<State>

    init(
        _ declaration: BrokerSinkDeclaration, broker: any Broker, ownsBroker: Bool,
        onWarning: @escaping @Sendable (String) -> Void
    ) {
        place = declaration.place
        topic = declaration.topic
        isNATS = declaration.kind == .nats
        self.broker = broker
        self.ownsBroker = ownsBroker
        self.onWarning = onWarning
        // A node prepares the topic once, during its warm-up, instead of in every run.
        state = Mutex(State(needsTopic: ownsBroker))
    }

    func take(_ items: [OutgoingItem]) async -> ItemReceipt {
        do throws(BrokerError) {
            if state.withLock({ $0.needsTopic }) { try await prepareTopic() }
        } catch {
            return Self.receipt(for: error)
        }
        let unsent = state.withLock { state in items.filter { !state.stored.contains($0.identity) } }
        let records = unsent.map { item in
            // JetStream drops a repeated id within the stream's duplicate window.
            BrokerRecord(
                key: item.identity, headers: isNATS ? ["Nats-Msg-Id": item.identity] : [:], value: item.json)
        }
        let failures = await broker.append(records, to: topic)
        return state.withLock { state in
            guard let first = failures.values.first else {
                state.stored.subtract(items.lazy.map(\.identity))
                return .taken
            }
            for index in unsent.indices where failures[index] == nil {
                state.stored.insert(unsent[index].identity)
            }
            guard
                let error = failures.values.first(where: {
                    if case .recordRejected = $0 { false } else { true }
                })
            else { return Self.receipt(for: first) }
            // The topic may have been deleted, or the broker wiped.
            state.needsTopic = true
            return Self.receipt(for: error)
        }
    }

    func close() async { if ownsBroker { await broker.close() } }

    private func prepareTopic() async throws(BrokerError) {
        let warnings = try await broker.prepare(TopicSpecification(topic, purpose: .items))
        let earlier = state.withLock { state in
            defer { state.warnings = warnings }
            state.needsTopic = false
            return state.warnings
        }
        for warning in warnings where !earlier.contains(warning) { onWarning(warning) }
    }

    private static func receipt(for error: BrokerError) -> ItemReceipt {
        switch error {
        case .unavailable(let reason), .missingTopic(let reason), .offsetOutOfRange(let reason):
            .failed(reason)
        case .refused(let reason), .configuration(let reason): .refused(reason)
        case .recordRejected(let reason): .unfit(reason)
        }
    }
}

extension BrokerSinkDeclaration {
    /// `kafka://HOSTS/TOPIC` or `nats://HOSTS/SUBJECT`, without credentials.
    fileprivate var place: String {
        let hosts =
            kind == .kafka
            ? kafka.addresses
            : nats.urls.map { String($0.reversed().prefix { !"/@".contains($0) }.reversed()) }
        return "\(kind.rawValue)://\(hosts.joined(separator: ","))/\(topic)"
    }
}
