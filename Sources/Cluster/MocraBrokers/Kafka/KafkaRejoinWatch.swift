import CRdKafka
import MocraFastPath
import Synchronization

/// Knows when a group member is rejoining, so that it can hold back its commits.
///
/// A commit that queues behind a JoinGroup request reaches the broker with an outdated generation. Before
/// 2.10, librdkafka then gives up all partitions (its issue 4059). It has no call that reveals a rejoin, so
/// this type watches the requests with an interceptor.
final class KafkaRejoinWatch: Sendable {
    private struct State {
        var isJoining: Bool = false
        var heartbeatAt: LoopInstant?
    }

    /// API keys of the Kafka protocol.
    private static let joinGroup: Int16 = 11
    private static let heartbeat: Int16 = 12
    /// How long after a heartbeat `mayJoinSoon` is true. A JoinGroup request that the heartbeat's response
    /// causes usually follows much sooner.
    private static let heartbeatMs: Int = 100

    private let state: Mutex<State> = Mutex(State())

    var isJoining: Bool { state.withLock { $0.isJoining } }

    /// Whether a JoinGroup request could overtake a commit that starts now.
    var mayJoinSoon: Bool {
        state.withLock { $0.heartbeatAt }.map { $0.milliseconds(to: .now()) < Self.heartbeatMs } ?? false
    }

    /// Call it for every rebalance event. librdkafka does not rejoin before the event is answered.
    func joined() { state.withLock { $0.isJoining = false } }

    /// The watch must outlive the client that is made from `configuration`.
    func install(in configuration: OpaquePointer?) {
        unsafe rd_kafka_conf_interceptor_add_on_new(
            configuration, "mocra",
            { handle, _, context, _, _ in
                unsafe rd_kafka_interceptor_add_on_request_sent(
                    handle, "mocra",
                    { _, _, _, _, key, _, _, _, context in
                        if let context = unsafe context {
                            unsafe Unmanaged<KafkaRejoinWatch>.fromOpaque(context).takeUnretainedValue()
                                .sent(key)
                        }
                        return RD_KAFKA_RESP_ERR_NO_ERROR
                    }, context)
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    private func sent(_ key: Int16) {
        if key == Self.joinGroup { state.withLock { $0.isJoining = true } }
        if key == Self.heartbeat { state.withLock { $0.heartbeatAt = .now() } }
    }
}
