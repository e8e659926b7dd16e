import Foundation
import MocraClient
import MocraMessagingFoundation
import NIOCore
import NIOPosix

struct Job: Codable {
    var id: Int
    var url: String
}

@main
struct FetchWorker {
    typealias Connection = NIOAsyncChannel<ByteBuffer, ByteBuffer>

    static let workerCount: Int = 64

    let client: FetchClient
    let queue = BoundedQueue<Job>(capacity: 256)

    static func main() async {
        let arguments = CommandLine.arguments.dropFirst().filter { $0 != "--allow-private" }
        guard arguments.count == 2, let port = UInt16(arguments[0]), let rate = Double(arguments[1]), rate > 0
        else {
            log("usage: fetch-worker [--allow-private] PORT REQUESTS_PER_SECOND")
            exit(2)
        }
        var configuration = FetchClient.Configuration.untrustedURLs
        if CommandLine.arguments.contains("--allow-private") { configuration.network.addressPolicy = .any }
        configuration.middleware = [OriginLimiter(perSecond: rate, concurrency: .init(limitMax: workerCount))]
        // The deadline includes the wait for a turn, and all workers may be waiting for one origin.
        configuration.timeout += .seconds(min(Double(workerCount) / rate, 3_600))
        configuration.firstByteTimeout = .seconds(30)
        do {
            try await Self(client: FetchClient(configuration)).run(Int(port))
        } catch {
            log("\(error)")
            exit(1)
        }
    }

    func run(_ port: Int) async throws {
        signal(SIGTERM, SIG_IGN)
        let termination = DispatchSource.makeSignalSource(signal: SIGTERM)
        let listener = Task {
            do { try await listen(on: port) } catch { if !Task.isCancelled { queue.close(throwing: error) } }
            queue.close()
        }
        // Only the listener is cancelled, so the workers go on until the closed queue is empty.
        termination.setEventHandler { listener.cancel() }
        termination.activate()
        defer { termination.cancel() }
        await withDiscardingTaskGroup { group in
            for _ in 0..<Self.workerCount { group.addTask { await work() } }
        }
        await client.shutdown()
        if let failure = queue.failure { throw failure }
    }

    func listen(on port: Int) async throws {
        let server = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .bind(host: "127.0.0.1", port: port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    try Connection(wrappingChannelSynchronously: channel)
                }
            }
        log("listening on port \(server.channel.localAddress?.port ?? port)")
        try await withThrowingDiscardingTaskGroup { group in
            try await server.executeThenClose { connections in
                for try await connection in connections { group.addTask { await read(connection) } }
            }
        }
    }

    func read(_ connection: Connection) async {
        do {
            try await connection.executeThenClose { inbound, outbound in
                let encoder = MessagePackEncoder(.interoperable)
                let jobs = inbound.map(\.readableBytesView).messagePackValues(
                    of: Job.self, decoder: MessagePackDecoder(.interoperable), messageBytesMax: 8_192)
                for try await job in jobs {
                    try await queue.send(job)
                    try await outbound.write(ByteBuffer(bytes: encoder.encode(job.id)))
                }
            }
        } catch {
            if !Task.isCancelled { log("connection closed: \(error)") }
        }
    }

    func work() async {
        for await job in queue {
            let result: String
            do { result = "\(try await client.get(job.url).status)" } catch { result = "failed: \(error)" }
            FileHandle.standardOutput.write(Data("\(job.id) \(result)\n".utf8))
        }
    }
}

func log(_ text: String) { FileHandle.standardError.write(Data("fetch-worker: \(text)\n".utf8)) }
