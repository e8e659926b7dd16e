import Foundation

/// A real nats-server with JetStream on loopback. It stops when the last reference is released.
public final class NATSServer: Sendable {
    private static let program = "/usr/sbin/nats-server"

    public let port: UInt16
    private let arguments: [String]
    private let directory: TemporaryDirectory
    private let process: Locked<RunningProcess>

    /// Starts the server, and blocks until its port accepts connections.
    ///
    /// - Parameter configuration: The text of a configuration file, for credentials or TLS.
    public init(configuration: String = "", hasJetStream: Bool = true) throws {
        try requireProgram(Self.program)
        directory = try TemporaryDirectory(prefix: "mocra-nats")
        let arguments =
            ["-a", "127.0.0.1", "-c", try directory.write("nats.conf", configuration + "\n")]
            + (hasJetStream ? ["-js", "-sd", directory.file("store")] : [])
        let started = try startServer("nats-server", addresses: ["127.0.0.1"]) { ports in
            try RunningProcess(Self.program, arguments + ["-p", "\(ports[0])"])
        }
        port = started.ports[0]
        self.arguments = arguments + ["-p", "\(port)"]
        process = Locked(started.process)
    }

    deinit { process.value.terminate() }

    public var url: String { "nats://127.0.0.1:\(port)" }

    /// Stops the server, and optionally deletes its streams. Blocks.
    public func stop(wiping: Bool = false) {
        process.value.terminate()
        if wiping { try? FileManager.default.removeItem(atPath: directory.file("store")) }
    }

    /// Starts the stopped server on the same port. Blocks.
    public func start() throws {
        process.set(try RunningProcess(Self.program, arguments))
        guard try waitUntil(withinMs: 30_000, { try answers(address: "127.0.0.1", port: port) }) else {
            throw TestSupportError("nats-server does not answer:\n\(process.value.standardError)")
        }
    }
}

/// librdkafka's mock cluster with one broker, in a process of its own.
///
/// It creates topics on first use with four partitions, and has no topic administration or SASL.
public final class KafkaMock: Sendable {
    private static let script = """
        import ctypes, signal
        kafka = ctypes.CDLL("librdkafka.so.1")
        pointer = ctypes.c_void_p
        signals = {signal.SIGUSR1, signal.SIGUSR2}
        signal.pthread_sigmask(signal.SIG_BLOCK, signals)
        kafka.rd_kafka_new.restype = kafka.rd_kafka_mock_cluster_new.restype = pointer
        kafka.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        client = pointer(kafka.rd_kafka_new(0, None, None, 0))
        cluster = pointer(kafka.rd_kafka_mock_cluster_new(client, 1))
        print(kafka.rd_kafka_mock_cluster_bootstraps(cluster).decode(), flush=True)
        while True:
            if signal.sigwait(signals) == signal.SIGUSR1:
                kafka.rd_kafka_mock_broker_set_down(cluster, 1)
            else:
                kafka.rd_kafka_mock_broker_set_up(cluster, 1)
            print("done", flush=True)
        """

    /// `HOST:PORT`.
    public let address: String
    private let process: RunningProcess

    /// Starts the cluster, and returns when it listens. Blocks.
    public init() throws {
        let process = try RunningProcess("/usr/bin/python3", ["-c", Self.script])
        self.process = process
        _ = waitUntil(withinMs: 60_000) { process.standardOutput.hasSuffix("\n") || !process.isRunning }
        guard let line = process.standardOutput.split(separator: "\n").first else {
            throw TestSupportError("the Kafka mock cluster did not start:\n\(process.standardError)")
        }
        address = String(line)
    }

    deinit { process.terminate() }

    /// Closes the broker's connections and its port, or opens the port again. Messages are kept. Blocks.
    public func setDown(_ isDown: Bool) {
        let before = process.standardOutput
        process.kill(isDown ? SIGUSR1 : SIGUSR2)
        _ = waitUntil(withinMs: 60_000) { process.standardOutput != before }
    }
}
