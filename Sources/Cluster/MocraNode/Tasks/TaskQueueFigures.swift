import MocraEngine

/// The state of a node's task queue, for `/status` and `/metrics`.
struct TaskQueueFigures: Sendable {
    struct Retry: Hashable, Sendable {
        let module: String
        let kind: ErrorKind
    }

    /// The `queue` object of `GET /status`.
    struct Status: Encodable {
        var broker: String
        var topic: String
        var connected: Bool
        var error: String?
        var partitions: [Int32]
        var inFlight: Int
        var lag: Int64?
        var deadLetters: Int
    }

    static let statusSchema = APISchema.object([
        .init("broker", .choice(BrokerKind.allCases.map(\.rawValue))), .init("topic", .string),
        .init("connected", .boolean), .init("error", .string, isRequired: false),
        .init("partitions", .array(.integer(nil))), .init("in_flight", .integer(nil)),
        .init("lag", .integer(nil), isRequired: false), .init("dead_letters", .integer(nil)),
    ])

    var broker = ""
    /// The topic of task streams, and its unacknowledged messages by partition.
    var stream: (topic: String, lag: [Int32: Int64]) = ("", [:])
    /// As `BrokerIntakeMachine.deferredCount`.
    var deferredTasks: Int = 0
    var topic = ""
    var deadLetterTopic = ""
    /// Nil while the broker is reachable.
    var error: String?
    /// The partitions that this node reads.
    var partitions: Set<Int32> = []
    /// The whole consumer group's lag, by partition. Empty while it is unknown.
    var lag: [Int32: Int64] = [:]
    /// Unacknowledged tasks on this node, and their size.
    var inFlight = 0
    var bytes = 0
    var isPaused = false
    var pauses = 0
    // These start at zero, because Prometheus counts no increase for a counter's first sample.
    var operations = ["publish": 0, "receive": 0, "ack": 0, "nack": 0, "redeliver": 0]
    var deadLettered = [
        ErrorKind.decode.rawValue: 0, ErrorKind.config.rawValue: 0, ErrorKind.internal.rawValue: 0,
    ]
    var retries: [Retry: Int] = [:]
    var codecMismatches = 0
    /// How often each limit was enforced, besides the pauses.
    var enforced = ["max_inflight_per_partition": 0, "nack_max_retries": 0, "task_size": 0]
    /// Open dead letters of all nodes.
    var deadLetters = 0

    var status: Status {
        Status(
            broker: broker, topic: topic, connected: error == nil, error: error,
            partitions: partitions.sorted(),
            inFlight: inFlight, lag: lag.isEmpty ? nil : lag.values.reduce(0, +), deadLetters: deadLetters)
    }

    /// Writes the families that only a node with a broker has.
    func writeFamilies(_ writer: inout MetricsWriter) {
        writer.family("mocra_broker_up", .gauge, "1 if the last check of the task broker succeeded.")
        writer.sample(error == nil ? 1 : 0, ["broker": broker])
        writer.family("mocra_broker_limits_enforced_total", .counter, "Task limits that took effect.")
        writer.samples(enforced.merging(["capacity": pauses]) { $1 }) { ["limit": $0] }
        writer.family("mocra_queue_lag", .gauge, "Unacknowledged tasks of the whole consumer group.")
        writer.samples(lag.mapValues { Int($0) }) { ["topic": topic, "partition": "\($0)"] }
        writer.samples(stream.lag.mapValues { Int($0) }) { ["topic": stream.topic, "partition": "\($0)"] }
        writer.family(
            "mocra_stream_deferred_tasks", .gauge, "Tasks in deferred batches that this node has seen.")
        writer.sample(deferredTasks, ["topic": stream.topic])
        writer.family("mocra_queue_codec_mismatches_total", .counter, "Envelopes not in queue_codec.")
        writer.sample(codecMismatches, ["queue": "task"])
    }
}
