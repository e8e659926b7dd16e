import Glibc
import HummingbirdCore
import Logging
import MocraEngine
import NIOCore
import ServiceLifecycle
import Synchronization

/// The API's listening socket. It has its own thread, so that it responds while crawls use all the others.
final class APIListener: Sendable {
    /// The idle timeout of a connection. Units: seconds.
    static let idleS: Int64 = 60

    let port: Int
    private let group: ServiceGroup
    private let running: Task<Void, any Error>

    /// Returns once the socket is listening.
    ///
    /// Errors: `NodeError.address`.
    init(
        _ server: APIServer, bind: String, port: Int, _ certificate: APICertificate? = nil, _ logger: Logger
    ) async throws {
        // Hummingbird's own messages are of no use to an operator.
        var quiet = logger
        quiet.logLevel = .error
        let (ports, found) = AsyncStream.makeStream(of: Int.self)
        // Clients get at most a quarter of the descriptors. Stores and fetches need the rest.
        let connectionsMax = min(4_096, max(8, Int(getdtablesize()) / 4))
        let connections = APIConnections(max: connectionsMax)
        let builder = HTTPServerBuilder { responder in
            let base = HTTP1Channel(
                responder: responder, configuration: .init(idleTimeout: .seconds(Self.idleS)))
            return APIChannel(base: base, server: server, connections: connections, certificate: certificate)
        }
        let service = try builder.buildServer(
            configuration: ServerConfiguration(
                address: .hostname(bind, port: port), backlog: 1_024,
                availableConnectionsDelegate: CountedConnections(
                    meter: server.meter, max: connectionsMax)),
            eventLoopGroup: APIThread.shared.loop, logger: quiet,
            responder: { request, writer, channel in
                try await server.respond(request, writer, channel)
            }, onServerRunning: { channel in found.yield(channel.localAddress?.port ?? port) })
        let group = ServiceGroup(configuration: .init(services: [service], logger: quiet))
        // Detached, so that an enclosing service group's shutdown does not stop it. The API closes last.
        let running = Task.detached {
            defer { found.finish() }
            try await group.run()
        }
        var listening: Int?
        for await port in ports {
            listening = port
            break
        }
        guard let listening else {
            var reason = "the listener closed"
            if case .failure(let error) = await running.result { reason = "\(error)" }
            throw NodeError.address("\(bind):\(port)", reason: reason)
        }
        self.port = listening
        self.group = group
        self.running = running
    }

    /// Closes the listener, and gives responses in flight five seconds to finish.
    func close() async {
        await group.triggerGracefulShutdown()
        let limit = Task {
            // Cancelled if the server stops in time.
            guard (try? await Task.sleep(for: .seconds(5))) != nil else { return }
            running.cancel()
        }
        // An error during shutdown is irrelevant.
        _ = await running.result
        limit.cancel()
    }
}

/// Counts connections, and stops accepting new ones at the limit.
private struct CountedConnections: AvailableConnectionsDelegate {
    let meter: APIMeter
    let max: Int
    /// This listener's connections. The meter counts those of all listeners.
    var count = 0

    mutating func connectionOpened() { change(by: 1) }
    mutating func connectionClosed() { change(by: -1) }
    func isAcceptingNewConnections() -> Bool { count < max }

    /// 1 at or above the count that `APIConnections` trims down to; otherwise 0.
    private var crowding: Int { count >= max - max / 8 * 2 ? 1 : 0 }

    private mutating func change(by step: Int) {
        let before = crowding
        count += step
        meter.connections(step, crowding: crowding - before)
        if count >= max { meter.enforced(.connections) }
    }
}
