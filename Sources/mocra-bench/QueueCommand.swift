// `mocra-bench queue`: measures the cost of passing a message within a loop, between loops, and via the disk.
import ArgumentParser
internal import MocraBrokers
internal import MocraEngine
internal import MocraFastPath

struct QueueCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "queue",
        abstract: "Benchmark the bounded queues, a task stream and the broker adapters.",
        discussion: """
            Prints nanoseconds and heap allocations per 500-byte inline message. "local" is LocalQueue on \
            one loop, "bounded" is BoundedQueue on one loop, and "across" is BoundedQueue between two loop \
            threads, with one sender and one receiver. "across" measures wall time and needs two idle \
            cores.

            With --backend rocksdb, each message is a task that a stream stores, crawls without a network \
            and gives a result, and the figure is messages/s. The number of publishers is --in-flight \
            divided by --batch. Data goes to a temporary directory under --directory, which is removed \
            afterwards. --backend memory-queue uses /dev/shm instead.

            With --backend kafka or nats, envelopes are published to --broker in acknowledged batches, and \
            then consumed and acknowledged. Each round also runs a C program that does the same with the \
            bare client library, and the result is the ratio of their messages/s. The topic, which the \
            output names, stays on the broker.

            Examples:
              mocra-bench queue
              mocra-bench queue --batch 1,16,64 --rounds 21 --json
              mocra-bench queue --backend rocksdb --seconds 60 --in-flight 1,64 --batch 1,16 --json
              mocra-bench queue --backend kafka --broker 127.0.0.1:9092
            """)

    enum Backend: String, CaseIterable, ExpressibleByArgument {
        case memory
        case memoryQueue = "memory-queue"
        case rocksdb
        case kafka
        case nats
    }

    @Option(help: "memory (the bounded queues), memory-queue or rocksdb (a task stream), kafka or nats.")
    var backend = Backend.memory
    @Option(help: "Message queues: seconds per row.")
    var seconds = 5.0
    @Option(help: "Message queues: in-flight message counts, comma-separated.")
    var inFlight = "1,64"
    @Option(help: "Message queues: fsync or async.")
    var syncMode = "fsync"
    @Option(help: "Message queues: parent of the temporary directory.")
    var directory = "/tmp"

    @Option(help: "Brokers: HOST:PORT of Kafka, or the URL of NATS.")
    var broker: String?
    @Option(help: "Brokers: the directory with the sources of the bare clients.")
    var peerFolder: String?

    @Option(
        help: ArgumentHelp(
            "Messages per round (default: 2000000, or 100000 with a broker).", valueName: "messages"))
    var messages: Int?
    @Option(
        help:
            "Batch sizes, comma-separated; 1 uses the single-message call (default: 1,64; brokers: 1000)."
    )
    var batch: String?
    @Option(help: "Queue capacity in messages.")
    var capacity = 1_024
    @Option(help: "Rounds per row.")
    var rounds = 9
    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    private var brokerKind: BrokerKind? { BrokerKind(rawValue: backend.rawValue) }
    private var messageCount: Int { messages ?? (brokerKind == nil ? 2_000_000 : 100_000) }

    func validate() throws {
        guard (brokerKind == nil) == (broker == nil) else {
            throw ValidationError("--backend kafka or nats and --broker ADDRESS require each other.")
        }
        let ranges: [(String, Int, ClosedRange<Int>)] = [
            ("messages", messageCount, 1_000...1_000_000_000), ("capacity", capacity, 1...1_000_000),
            ("rounds", rounds, 1...1_000),
        ]
        guard (0.1...3_600).contains(seconds) else {
            throw ValidationError("--seconds is \(seconds); expected 0.1 to 3600.")
        }
        guard syncMode == "fsync" || syncMode == "async" else {
            throw ValidationError("--sync-mode is \"\(syncMode)\"; expected fsync or async.")
        }
        _ = try numbers("in-flight", inFlight)
        for (name, value, range) in ranges where !range.contains(value) {
            throw ValidationError(
                "--\(name) is \(value); expected \(range.lowerBound) to \(range.upperBound).")
        }
        _ = try batches()
    }

    private func batches() throws -> [Int] {
        try numbers("batch", batch ?? (brokerKind == nil ? "1,64" : "1000"))
    }

    private func numbers(_ name: String, _ texts: String) throws -> [Int] {
        try texts.split(separator: ",", omittingEmptySubsequences: false).map { text in
            guard let size = Int(text), (1...10_000).contains(size) else {
                throw ValidationError("--\(name) \"\(text)\": expected 1 to 10000, comma-separated.")
            }
            return size
        }
    }

    func measure() async throws -> Measurements {
        if let brokerKind, let broker {
            let result = try await BrokerBench(kind: brokerKind, address: broker, messages: messageCount)
                .run(batches: try batches(), rounds: rounds, peerFolder: peerFolder)
            print(json ? result.json : result.text)
            return Measurements(series: result.series)
        }
        guard backend == .memory else { return try await runMessageQueue() }
        var rows: [QueueResult.Row] = []
        let bench = try QueueBench(messages: messageCount, capacity: capacity)
        for form in QueueBench.Form.allCases {
            for batch in try batches() {
                // The first round is a warm-up for memory, caches and one-time initialization.
                var row = QueueResult.Row(form: form, batch: batch)
                for round in 0...rounds {
                    let turn = try await bench.run(form, batch: batch)
                    if round > 0 { row.turns.append(turn) }
                }
                rows.append(row)
            }
        }
        await bench.shutdown()
        let result = QueueResult(messages: messageCount, capacity: capacity, rounds: rounds, rows: rows)
        print(json ? result.json : result.text)
        return Measurements(series: result.series)
    }

    private func runMessageQueue() async throws -> Measurements {
        var rows: [MessageQueueResult.Row] = []
        for inFlight in try numbers("in-flight", inFlight) {
            for batch in try batches() where batch <= inFlight {
                let bench = MessageQueueBench(
                    directory: backend == .rocksdb ? directory : "/dev/shm", isDurable: syncMode == "fsync",
                    inFlight: inFlight, batch: batch, seconds: seconds)
                rows.append(try await bench.run())
            }
        }
        guard !rows.isEmpty else {
            throw BenchFailure("every --batch exceeds every --in-flight: nothing to run", isWrongUse: true)
        }
        let result = MessageQueueResult(backend: backend.rawValue, syncMode: syncMode, rows: rows)
        print(json ? result.json : result.text)
        return Measurements(series: result.series)
    }
}
