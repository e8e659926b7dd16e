// The socket behind the API: opened, and closed once its last answer is out. Must not know routes.

import Glibc
import HummingbirdCore
import Logging
import MocraEngine
import NIOCore
import NIOPosix
import ServiceLifecycle
import Synchronization

/// An API that listens. On a thread of its own, so that it answers while crawls take all others.
final class APIListener: Sendable {
    /// One for the process, and never shut down: Hummingbird ends a server in a task that nobody can wait
    /// for, which may still need the loop.
    private static let threads = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    /// An unused connection is closed after so long. Units: seconds.
    static let idleS: Int64 = 60

    let port: Int
    private let group: ServiceGroup
    private let running: Task<Void, any Error>

    /// Returns once it listens.
    ///
    /// Errors: `NodeError.address`.
    init(
        _ server: APIServer, bind: String, port: Int, _ certificate: APICertificate? = nil, _ logger: Logger
    ) async throws {
        // The server's own lines are for its authors.
        var quiet = logger
        quiet.logLevel = .error
        let (ports, found) = AsyncStream.makeStream(of: Int.self)
        // Callers get a quarter of the descriptors at most: stores and fetches need the others.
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
            eventLoopGroup: Self.threads, logger: quiet,
            responder: { request, writer, channel in
                try await server.respond(request, writer, channel)
            }, onServerRunning: { channel in found.yield(channel.localAddress?.port ?? port) })
        let group = ServiceGroup(configuration: .init(services: [service], logger: quiet))
        // Detached: the shutdown of a group around the node is not this one's, which ends last.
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

    /// Lets answers that are under way go out, for a few seconds.
    func close() async {
        await group.triggerGracefulShutdown()
        let limit = Task {
            // Cancelled when all are out.
            guard (try? await Task.sleep(for: .seconds(5))) != nil else { return }
            running.cancel()
        }
        // Whatever it meets now, it is over.
        _ = await running.result
        limit.cancel()
    }
}

/// Counts connections, and lets others wait while there are too many.
private struct CountedConnections: AvailableConnectionsDelegate {
    let meter: APIMeter
    let max: Int
    /// Of this listener; the meter has those of all.
    var count = 0

    mutating func connectionOpened() { change(by: 1) }
    mutating func connectionClosed() { change(by: -1) }
    func isAcceptingNewConnections() -> Bool { count < max }

    /// 1 from the count down to which `APIConnections` closes idle ones.
    private var crowding: Int { count >= max - max / 8 * 2 ? 1 : 0 }

    private mutating func change(by step: Int) {
        let before = crowding
        count += step
        meter.connections(step, crowding: crowding - before)
        if count >= max { meter.enforced(.connections) }
    }
}
