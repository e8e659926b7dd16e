import MocraConfiguration
import MocraFastPath
import Synchronization

/// NATS JetStream through libnats.
final class NATSBroker: Broker {
    private let connector: NATSConnector
    private let replication: Int?

    init(_ configuration: NATSConfiguration, timeoutMs: Int) throws(BrokerError) {
        _ = try (Brokers.secret(configuration.readPassword), Brokers.secret(configuration.readToken))
        connector = NATSConnector(configuration, timeoutMs: timeoutMs)
        replication = configuration.replication
    }

    func prepare(_ topic: TopicSpecification) async throws(BrokerError) -> [String] {
        try await call(topic.name) { [replication] connection throws(BrokerError) in
            try NATSStreams(connection: connection).prepare(topic, replication: replication)
        }
    }

    func append(_ records: [BrokerRecord], to topic: String) async -> [Int: BrokerError] {
        guard !records.isEmpty else { return [:] }
        do throws(BrokerError) {
            return try await call(topic) { connection throws(BrokerError) in
                try NATSAppend(connection, topic: topic).run(records)
            }
        } catch {
            return Dictionary(uniqueKeysWithValues: records.indices.map { ($0, error) })
        }
    }

    func read(
        _ topic: String, partition: Int32, from offset: Int64, limit: Int
    ) async throws(BrokerError) -> [BrokerMessage] {
        try await call(topic, partition: partition) { connection throws(BrokerError) in
            try NATSStreams(connection: connection).read(topic, from: offset, limit: limit)
        }
    }

    func offsets(of topic: String) async throws(BrokerError) -> [Int32: Range<Int64>] {
        try await call(topic) { connection throws(BrokerError) in
            [0: try NATSStreams(connection: connection).stream(of: topic).offsets]
        }
    }

    func trim(_ topic: String, partition: Int32, before offset: Int64) async throws(BrokerError) {
        try await call(topic, partition: partition) { connection throws(BrokerError) in
            try NATSStreams(connection: connection).trim(topic, before: offset)
        }
    }

    func join(_ topic: String, options: GroupOptions) async throws(BrokerError) -> any GroupConsumer {
        try check(topic)
        return GroupMember(
            wakeup: try Wakeup(), canPostpone: true,
            driver: { [connector] in NATSGroupDriver(connector, topic: topic, options: options) },
            lag: { () async throws(BrokerError) in
                try await self.call(topic) { connection throws(BrokerError) in
                    [0: try NATSConsumer(connection, topic: topic, options: options).lag]
                }
            })
    }

    func checkHealth() async throws(BrokerError) {
        try await call(nil) { connection throws(BrokerError) in
            try NATSStreams(connection: connection).checkAccount()
        }
    }

    func close() async {
        let closed = Outcome<Void>()
        BlockingCall.detach { [connector] in closed.set(connector.close()) }
        await closed.wait(limitMs: 5_000)
    }

    /// Throws if the topic is not a valid subject. libnats would write it into the protocol unchecked.
    private func check(_ topic: String) throws(BrokerError) {
        let tokens = topic.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard tokens.allSatisfy({ !$0.isEmpty && $0.allSatisfy { $0 > 32 && !"*>\"\\".utf8.contains($0) } })
        else {
            throw .configuration(
                "\(connector.place): \(topic.debugDescription) is not a valid subject; use names separated by"
                    + " dots, without spaces or wildcards")
        }
    }

    private func call<Value: Sendable>(
        _ topic: String?, partition: Int32 = 0,
        _ body: @escaping @Sendable (NATSConnection) throws(BrokerError) -> Value
    ) async throws(BrokerError) -> Value {
        if let topic { try check(topic) }
        guard partition == 0 else { throw .missingTopic("\(connector.place): NATS has only partition 0") }
        return try await BlockingCall.run(
            { [connector] () throws(BrokerError) in try connector.retrying(body) },
            abandoned: { .unavailable("\(connector.place): no response; check that the server is running") })
    }
}

/// Keeps one connection open, and replaces it on demand once it is lost.
///
/// The library's own reconnection would buffer requests silently, and gives up after a rejected password.
final class NATSConnector: Sendable {
    private struct State {
        var connection: NATSConnection?
        var failure: (error: BrokerError, until: LoopInstant)?
        var isClosed = false
    }

    /// How long a connection error is cached, so that callers who waited for the attempt do not repeat it.
    private static let failureMs = 100

    let place: String
    let timeoutMs: Int
    private let configuration: NATSConfiguration
    private let state = Mutex(State())

    init(_ configuration: NATSConfiguration, timeoutMs: Int) {
        self.configuration = configuration
        self.timeoutMs = timeoutMs
        place = "NATS at " + configuration.urls.map(Redaction.text).joined(separator: ",")
    }

    /// Blocks while it connects.
    func connection() throws(BrokerError) -> NATSConnection {
        try state.withLock { state throws(BrokerError) in
            if state.isClosed { throw .unavailable("\(place): the client is closed") }
            if let connection = state.connection, !connection.isClosed { return connection }
            if let failure = state.failure, LoopInstant.now() < failure.until { throw failure.error }
            do throws(BrokerError) {
                let connection = try NATSConnection(configuration, place: place, timeoutMs: timeoutMs)
                state.connection = connection
                return connection
            } catch {
                state.failure = (error, LoopInstant.now().advanced(byMs: Self.failureMs))
                throw error
            }
        }
    }

    /// Runs idempotent requests, and repeats them after a transient error. If no server accepts a
    /// connection, it fails at once.
    func retrying<Value>(_ body: (NATSConnection) throws(BrokerError) -> Value) throws(BrokerError) -> Value {
        let retries = BrokerRetries(timeoutMs: timeoutMs)
        while true {
            let connection = try connection()
            do throws(BrokerError) {
                return try body(connection)
            } catch {
                try retries.pause(after: error)
            }
        }
    }

    func close() {
        state.withLock { state in
            state.isClosed = true
            state.connection.take()?.close()
        }
    }
}
